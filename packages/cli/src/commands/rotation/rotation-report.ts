/**
 * `rollcall rotation report`: builds the report of one rotation from its audit records. The older records come from the
 * archive files that the operator passes, and the rest come from the hub. A database rotation has two passes, each with
 * its own id, and both are in one report.
 */
import { type AuditTrust, verifyAuditExport } from '@rollcall/core/audit';
import { RollcallError } from '@rollcall/core/errors';
import { secondPassIdOf } from '@rollcall/core/internal/passes';
import {
  deriveReport,
  RecordSelection,
  readExportStart,
  readRecord,
  renderReport,
  reportIdOf,
} from '@rollcall/core/internal/report';
import { parseHubRootFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { isRehearsal } from '@rollcall/core/rotation';
import { type AuditQuery, type AuditRecord, routes } from '@rollcall/protocol';
import type { HubClient } from '../../hub/client.ts';
import { streamFile } from '../../input/input-file.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';

export const report: Verb = defineVerb<{ readonly archive?: readonly string[] }>({
  usage: 'report <rotation>',
  summary: 'Print a verifiable report of a rotation for an auditor',
  details:
    'Specify a rotation id, or a secret name for its newest rotation. Prints one HTML page, or JSON with --json. `rollcall audit verify --report` checks either format against the audit log.',
  examples: ['rollcall rotation report fleet-token > report.html'],
  options: [
    { flags: '--archive <file...>', description: 'the audit archives since the rotation started, oldest first' },
  ],
  run: async (context, [name = ''], { archive = [] }) => {
    const hub = context.hub();
    const { id, isKnown } = await findRotation(hub, name);
    const { trustDomain, root } = parseHubRootFile(JSON.stringify((await hub.call(routes.hubStatus)).hubRoot));
    const selection = new RecordSelection(id);
    const lastReadSeq = await readArchives(
      context,
      archive,
      { trustDomain, hubRoot: root, hubKeySerial: 0 },
      selection,
    );
    const { records, archived = 0 } = await hub.call(routes.listAudit, { query: { order: 'newest', limit: '1' } });
    // The rotation began in the given archives, but they end before the hub's own records begin.
    const hasGap = selection.legs.length > 0 && lastReadSeq < archived;
    // Limit all queries to the same last record, because the rotation may advance between them.
    const range = { after: String(Math.max(lastReadSeq, archived)), before: String((records[0]?.seq ?? 0) + 1) };
    await readLiveRecords(hub, id, range, selection);
    const derived = hasGap ? undefined : deriveReport(selection, trustDomain);
    if (derived === undefined) throw whyMissing(isKnown || hasGap, archived);
    if (context.global.json === true) return { json: derived, text: [] };
    context.io.stdout.write(renderReport(derived));
    return { json: undefined, text: [] };
  },
});

/**
 * Resolves a rotation id or secret name to the id of the report. `isKnown` is false if the hub knows no such rotation.
 *
 * It consults two sources: only the audit log has the rotations of a deleted secret, and only the list of rotations has
 * those whose records were archived.
 */
async function findRotation(hub: HubClient, name: string): Promise<{ readonly id: string; readonly isKnown: boolean }> {
  const query = { target: name, action: 'rotation.started', order: 'newest', limit: '1' } as const;
  const id =
    (await hub.call(routes.listAudit, { query })).records[0]?.target ??
    (await hub.call(routes.listRotations)).rotations.find(
      (one) => !isRehearsal(one) && [one.id, one.secret].includes(name),
    )?.id;
  return { id: reportIdOf(id ?? name), isKnown: id !== undefined };
}

/** Returns the error that explains why no report could be built. `archived` is the last archived record's number. */
function whyMissing(isKnown: boolean, archived: number): RollcallError {
  if (isKnown && archived > 0)
    return new RollcallError('audit_records_archived', { reason: `the archives end with record ${archived}` });
  const older = archived > 0 ? ' For a rotation that is no longer listed, pass its id and --archive.' : '';
  return new RollcallError('rotation_unknown', {
    hint: `See \`rollcall rotation list\`. Rehearsals have no report.${older}`,
  });
}

/**
 * Verifies the archive files, and adds their records to `selection`. Returns the sequence number of the last record, or
 * 0 if there are no files.
 */
async function readArchives(
  context: Context,
  paths: readonly string[],
  trust: AuditTrust,
  selection: RecordSelection,
): Promise<number> {
  const archives = paths.map((path) => streamFile(context, path));
  const first = paths[0];
  const last = archives.pop();
  if (first === undefined || last === undefined) return 0;
  const after = await readExportStart(streamFile(context, first));
  const onRecord = (line: Uint8Array): void => selection.addLine(line);
  return (await verifyAuditExport(last, { trust, after, hosts: [], archives, onRecord })).size;
}

/**
 * Adds the hub's records about the rotation and its secret to `selection`, in the order of the log. Every query filters
 * by target, because that column has an index. The selection discards the records that it does not need.
 */
async function readLiveRecords(
  hub: HubClient,
  id: string,
  range: AuditQuery,
  selection: RecordSelection,
): Promise<void> {
  const found = new Map<number, AuditRecord>();
  const read = async (filter: AuditQuery): Promise<boolean> => {
    const { records } = await hub.call(routes.listAudit, { query: { ...range, ...filter } });
    for (const record of records) found.set(record.seq, record);
    if (records.length === limits.auditPageRecords) await read({ ...filter, after: String(records.at(-1)?.seq) });
    return records.length > 0;
  };
  const archivedPasses = selection.legs.map(([start]) => start.target);
  // Read the records of each pass in order, until a pass has none on the hub or in the archives.
  for (let target = id; (await read({ target })) || archivedPasses.includes(target); ) target = secondPassIdOf(target);
  const secret = (selection.legs[0]?.[0] ?? [...found.values()][0])?.details['secret'];
  if (typeof secret !== 'string') return;
  for (const action of ['secret', 'version', 'rotation.started']) await read({ target: secret, action });
  await read({ target: 'hub', action: 'audit.adopted' });
  for (const record of [...found.values()].sort((a, b) => a.seq - b.seq)) selection.add(readRecord(record));
}
