/**
 * `rollcall audit list`, which filters and prints the records of the hub's audit log, and the list of all `audit`
 * subcommands. The commands that export and verify the log are in `audit-tree.ts`.
 */

import { limits } from '@rollcall/core/limits';
import { describeOutcome, fingerprintStart, formatClock } from '@rollcall/core/wording';
import { type AuditQuery, type AuditRecord, routes } from '@rollcall/protocol';
import { pastOption } from '../../input/time-option.ts';
import { indented, type View } from '../../output/page.ts';
import { formatTable } from '../../output/table.ts';
import { usageError, wholeNumber } from '../../usage-error.ts';
import { type Context, defineVerb, type Noun } from '../../verb.ts';
import { auditTreeVerbs } from './audit-tree.ts';

interface ListOptions {
  readonly after?: string;
  readonly limit?: string;
  readonly last?: string;
  readonly actor?: string;
  readonly action?: string;
  readonly target?: string;
  readonly since?: string;
  readonly outcome?: 'done' | 'refused';
}

type Filter = Omit<AuditQuery, 'after' | 'limit'>;

const list = defineVerb<ListOptions>({
  usage: 'list',
  summary: 'List audit records, oldest first',
  examples: [
    'rollcall audit list --last 20',
    'rollcall audit list --action pin --since 24h',
    'rollcall audit list --target fleet-token',
    'rollcall audit list --target agent-7 --outcome refused --json',
  ],
  options: [
    { flags: '--after <seq>', description: 'start after this sequence number' },
    { flags: '--limit <n>', description: `maximum number of records (default: ${limits.auditListRecords})` },
    { flags: '--last <n>', description: 'show only the newest N records' },
    { flags: '--actor <id>', description: 'filter by the host or operator that acted' },
    { flags: '--action <word>', description: 'filter by action (pin.set) or prefix (pin)' },
    { flags: '--target <id>', description: 'filter by target; a secret includes its rotations' },
    { flags: '--since <time>', description: 'start at this time, or this long ago (24h)' },
    { flags: '--outcome <word>', description: 'filter by outcome', choices: ['done', 'refused'] },
  ],
  run: async (context, _args, options) => {
    const after = wholeNumber('--after', options.after ?? '0', 0);
    const limit = wholeNumber('--limit', options.limit ?? String(limits.auditListRecords), 1);
    const last = options.last === undefined ? undefined : wholeNumber('--last', options.last, 1);
    if (last !== undefined && options.limit !== undefined) throw usageError('--last and --limit cannot be combined');
    const filter = await readFilter(context, options);
    const records = await readRecords(context, filter, {
      after,
      limit: last === undefined ? limit : Number.POSITIVE_INFINITY,
      last,
    });
    const isTruncated = last === undefined && records.length === limit;
    if (isTruncated) context.progress(`note: showing ${limit} records; continue with --after ${records.at(-1)?.seq}`);
    return { json: { records }, text: formatRecords(records, context.view) };
  },
});

export const auditNoun: Noun = {
  verbs: [list, ...auditTreeVerbs],
};

async function readFilter(context: Context, options: ListOptions): Promise<Filter> {
  const { actor, action, target, since, outcome } = options;
  if (action !== undefined && !/^[a-z0-9_.]{1,64}$/.test(action))
    throw usageError(
      '--action must be an action such as pin.set, or a prefix such as pin',
      'See `rollcall audit list`.',
    );
  return {
    ...(actor === undefined ? {} : { actor }),
    ...(action === undefined ? {} : { action }),
    ...(target === undefined ? {} : { target }),
    ...(since === undefined ? {} : { since: await pastOption('--since', since, context.hubTimeMs) }),
    ...(outcome === undefined ? {} : { outcome }),
  };
}

/**
 * Returns up to `limit` matching records after the sequence number `after`, oldest first. Reads page by page to keep
 * responses small. With `last`, returns only that many of the newest records, and discards older ones as it reads.
 */
async function readRecords(
  context: Context,
  filter: Filter,
  { after, limit, last }: { readonly after: number; readonly limit: number; readonly last: number | undefined },
): Promise<AuditRecord[]> {
  const hub = context.hub();
  let records: AuditRecord[] = [];
  for (let cursor = after; records.length < limit; ) {
    const pageLimit = Math.min(limits.auditPageRecords, limit - records.length);
    const { records: page, archived = 0 } = await hub.call(routes.listAudit, {
      query: { after: String(cursor), limit: String(pageLimit), ...filter },
    });
    if (cursor === after && after < archived) context.progress(`note: the records up to ${archived} are archived`);
    const newest = page.at(-1)?.seq;
    if (newest === undefined || newest <= cursor) break;
    records = [...records, ...page].slice(-(last ?? Number.POSITIVE_INFINITY));
    if (page.length < pageLimit) break;
    cursor = newest;
  }
  return records;
}

function formatRecords(records: readonly AuditRecord[], view: View): string[] {
  if (records.length === 0) return ['No audit records found.'];
  const rows = records.map((record) => {
    // Omit the evidence of a rotation phase, which can fill pages. `rotation report` and --json show it.
    const { evidence: _evidence, ...shown } = record.details;
    const details = Object.entries(shown).map(([name, value]) => `${name}=${detailText(value)}`);
    return {
      cells: [
        String(record.seq),
        formatClock(record.at),
        `${record.actor.id}${record.actor.verified ? '' : '?'}`,
        record.action,
        record.target,
        describeOutcome(record),
      ],
      below: details.length === 0 ? [] : indented(details.join(' '), view, 6).map(view.style.dim),
    };
  });
  const columns = [
    { title: 'SEQ', align: 'right' as const },
    { title: 'TIME' },
    { title: 'ACTOR', elastic: 8 },
    { title: 'ACTION', elastic: 12 },
    { title: 'TARGET', elastic: 8 },
    { title: 'OUTCOME', elastic: 6 },
  ];
  const table = formatTable(columns, rows, view.width);
  const hasUnverifiedActor = records.some((record) => !record.actor.verified);
  return hasUnverifiedActor ? [...table, view.style.dim('? = self-reported name, not verified')] : table;
}

/**
 * Formats one value of a record's details. Truncates fingerprints, as `pin list` does, so that an operator who approves
 * a key has to read its fingerprint on the host.
 */
function detailText(value: unknown): string {
  if (typeof value !== 'string') return JSON.stringify(value);
  return /^[0-9a-f]{64}$/.test(value) ? fingerprintStart(value) : value;
}
