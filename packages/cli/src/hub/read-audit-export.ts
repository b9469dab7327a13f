/** Reads a part of the audit log from the hub, in the format of an export. */
import { encodeExportHeader } from '@rollcall/core/audit';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { countOf } from '@rollcall/core/wording';
import { type AuditCheckpointAnswer, routes } from '@rollcall/protocol';
import type { HubClient } from './client.ts';

/** Throws `audit_export_invalid` at the end if records are missing. */
export async function* readAuditExport(
  hub: HubClient,
  head: AuditCheckpointAnswer,
  after: number,
): AsyncGenerator<string> {
  yield `${encodeExportHeader(head.checkpoint, after, head.subtrees)}\n`;
  let missing = head.size - after;
  for (let cursor = after; cursor < head.size; cursor += limits.auditPageRecords) {
    const query = { after: String(cursor), upTo: String(head.size) };
    const { leaves } = await hub.call(routes.auditLeaves, { query });
    yield leaves.map((leaf) => `${leaf}\n`).join('');
    missing -= leaves.length;
  }
  const reason = `the database has lost ${countOf(missing, 'record')}`;
  const hint = 'Only the records after the gap can be verified: export them with --after.';
  if (missing > 0) throw new RollcallError('audit_export_invalid', { reason, hint });
}
