/**
 * Formats the output of `rollcall host list` and `rollcall host show`. Without `--verbose`, Rollcall's own credentials
 * are shown only if they need attention. These are the "pin" (the hub's record of a host's public key) and the master
 * key, which counts as "untouched" until its first rotation.
 */

import { withoutFileProblems } from '@rollcall/core/internal/faults';
import { citeCommand, formatCommand } from '@rollcall/core/internal/fixes';
import { countOf, formatAge, formatInstant, formatSpan } from '@rollcall/core/wording';
import type { HostRow, ShowHostAnswer } from '@rollcall/protocol';
import { authMethodFields } from './auth-methods.ts';
import { formatDependents, nameWithSecret } from './dependents.ts';
import { fieldsIf, hasPinProblem, isUntouchedMaster } from './internals.ts';
import { leaseFields } from './lease.ts';
import { formatReverted } from './old-versions.ts';
import { formatFields, indented, type View, wrap } from './page.ts';
import { type Cell, formatTable } from './table.ts';

/** Returns the table of `host list`, followed by the number of hosts and how many are online. */
export function formatHosts(hosts: readonly HostRow[], view: View, isVerbose = false): string[] {
  if (hosts.length === 0) return ['No hosts are registered. Add one: rollcall host add web-1'];
  const { style } = view;
  const showsPins = isVerbose || hosts.some(hasPinProblem);
  const showsProven = isVerbose || !hosts.every(usesOnlyUntouchedMaster);
  const rows = hosts.map((host) => ({
    cells: [
      host.id,
      statusCell(host, view),
      authMethodText(host, view),
      { text: formatAge(host.lastSeenAt, view.nowMs), paint: host.fresh ? style.good : style.warn },
      ...(showsPins ? [pinCell(host, view)] : []),
      ...(showsProven ? [provenText(host)] : []),
    ],
    below: host.flags.length === 0 ? [] : indented(host.flags.join(', '), view, 2).map(style.warn),
  }));
  const columns = [
    { title: 'HOST', elastic: 12 },
    { title: 'STATUS' },
    { title: 'AUTH METHOD', elastic: 7 },
    { title: 'SEEN' },
    ...(showsPins ? [{ title: 'PIN', elastic: 9 }] : []),
    ...(showsProven ? [{ title: 'USING', elastic: 8 }] : []),
  ];
  const fresh = hosts.filter((host) => host.fresh).length;
  return [...formatTable(columns, rows, view.width), style.dim(`${countOf(hosts.length, 'host')}, ${fresh} online`)];
}

/**
 * Returns the output of `host show`: the host's fields, the versions that it should accept and send, and its problems.
 */
export function formatHost(answer: ShowHostAnswer, view: View, isVerbose = false): string[] {
  const { host } = answer;
  const showsAll = isVerbose || hasPinProblem(host);
  const assignments = answer.assignments.filter(
    ({ secret, send, wanted, acked }) =>
      showsAll || !isUntouchedMaster(secret, send) || (acked !== null && acked.revision !== wanted.revision),
  );
  const { style } = view;
  const from = answer.seenFrom === null ? '' : ` from ${answer.seenFrom}`;
  const fields: [string, Cell][] = [
    ['status', statusCell(host, view)],
    [
      'seen',
      {
        text: `${formatInstant(host.lastSeenAt, view.nowMs)}${from}${host.fresh || host.lastSeenAt === null ? '' : ', offline'}`,
        paint: host.fresh ? style.good : style.warn,
      },
    ],
    ...fieldsIf(showsAll, ['incarnation', String(host.incarnation)]),
    ...fieldsIf(host.pool !== undefined, ['pool', host.pool ?? '']),
    ['address', host.address ?? 'none (outbound-only)'],
    ['auth method', host.authMethod ?? 'none seen'],
    ...certificateFields(host, view),
    ...leaseFields(host.lease, view, showsAll || Boolean(host.inventory)),
    ['agent', answer.agentVersion ?? 'unknown'],
    ['clock skew', host.skewMs === null ? 'unknown' : `${host.skewMs >= 0 ? '+' : ''}${host.skewMs} ms`],
    ['added', answer.addedAt === null ? 'unknown' : formatInstant(answer.addedAt, view.nowMs)],
    ...fieldsIf(showsAll || !usesOnlyUntouchedMaster(host), [
      'using',
      Object.entries(host.proven)
        .map(([secret, { version, epoch }]) => `${secret} version ${version} (epoch ${epoch})`)
        .join(', ') || 'nothing yet',
    ]),
    ...(answer.identities ?? []).map((identity): [string, string] => ['identity', identity]),
    ...inventoryFields(host),
    ...authMethodFields(answer.authMethods, view),
    ...tokenFields(answer, view),
    ...joinTokenFields(answer, view),
    ...fieldsIf(showsAll, [
      'pin',
      host.pin === null ? { text: 'none', paint: style.warn } : `trust source ${host.pin.trustSource}`,
    ]),
    ...(host.pin === null || !showsAll
      ? []
      : ([
          ['', suiteCell(host.pin.suite, view)],
          ['', host.pin.fingerprint],
        ] as [string, Cell][])),
    ...(host.pending
      ? ([
          [
            'pending',
            { text: `another key claims to be this host: ${citeCommand('pin show', host.id)}`, paint: style.bad },
          ],
        ] as [string, Cell][])
      : []),
    ...(host.flags.length === 0
      ? []
      : ([['flags', { text: host.flags.join(', '), paint: style.warn }]] as [string, Cell][])),
  ];
  return [
    style.bold(host.id),
    ...formatFields(fields, view),
    ...(assignments.length === 0 ? [] : ['', ...formatAssignments({ ...answer, assignments }, view)]),
    ...formatReleased(answer, view),
    ...answer.refused.flatMap(({ secret, reason }) =>
      indented(`The host rejected ${secret}: ${reason}`, view, 2).map(style.bad),
    ),
    ...(answer.tokenFileProblems ?? []).flatMap(({ name, path = name, message, hint }) =>
      indented(`Token file ${path}: ${message} ${hint}`, view, 2).map(style.bad),
    ),
    ...formatDependents(withoutFileProblems(answer), view, nameWithSecret),
    ...formatReverted(answer.reverted, view),
    ...(answer.unreadable.length > 0 ? formatUnreadable(host.id, answer.unreadable, view) : formatRejected(host, view)),
  ];
}

/** Formats the entries as `name=value`, separated by commas. */
export function formatPairs(values: Readonly<Record<string, string | number>> = {}): string {
  return Object.entries(values)
    .map(([name, value]) => `${name}=${value}`)
    .join(', ');
}

/** Returns the fields about the host's reported capacity and its limits. Older hubs send none of them. */
function inventoryFields({ inventory, ceilings }: Partial<HostRow>): [string, Cell][] {
  return Object.entries({
    capacity: formatPairs(inventory?.capacity),
    claimed: formatPairs(inventory?.clamped),
    ceilings: formatPairs(ceilings),
    attributes: formatPairs(inventory?.attributes),
  }).filter(([, text]) => text !== '');
}

/** Returns the auth method. For mTLS, adds how long the certificate is still valid. */
function authMethodText({ authMethod, certificateExpiresAt: end }: HostRow, { nowMs }: View): string {
  if (authMethod !== 'mtls' || end === null) return authMethod ?? '-';
  const leftMs = Date.parse(end) - nowMs;
  return leftMs > 0 ? `mtls, ${formatSpan(leftMs)} left` : 'mtls, expired';
}

function certificateFields({ certificateExpiresAt: end }: HostRow, { nowMs, style }: View): [string, Cell][] {
  if (end === null) return [];
  const when = formatInstant(end, nowMs);
  return [
    ['certificate', Date.parse(end) > nowMs ? `expires ${when}` : { text: `expired ${when}`, paint: style.warn }],
  ];
}

function tokenFields({ tokens }: ShowHostAnswer, { nowMs }: View): [string, Cell][] {
  return tokens.map(({ id, issuedAt, seenAt }, at): [string, Cell] => [
    at === 0 ? 'tokens' : '',
    `${id} issued ${formatInstant(issuedAt, nowMs)}, ${seenAt === null ? 'not seen yet' : 'in use'}`,
  ]);
}

function joinTokenFields({ joinToken }: ShowHostAnswer, { nowMs }: View): [string, Cell][] {
  if (joinToken === undefined) return [];
  return [
    ['join token', `unused, issued by ${joinToken.issuedBy ?? 'unknown'}`],
    ['', `expires ${formatInstant(joinToken.expiresAt, nowMs)}`],
  ];
}

/** Explains how to recover a host whose heartbeats the hub rejects. */
function formatRejected({ id, authFailing }: HostRow, view: View): string[] {
  if (!authFailing) return [];
  return [
    '',
    ...wrap(
      'The hub is rejecting heartbeats that claim to come from this host. Check `rollcall agent status` on the host. If the host lost its credentials, or the hub was restored from a backup made before the host last joined, let the host rejoin:',
      view.width,
    ).map(view.style.bad),
    `  ${formatCommand('host rejoin', id)}`,
  ];
}

/**
 * Reports that the host's rows in these database tables are corrupt, with the commands that repair them. Returns no
 * lines if `tables` is empty.
 */
export function formatUnreadable(host: string, tables: readonly string[], view: View): string[] {
  if (tables.length === 0) return [];
  return [
    '',
    ...wrap(
      `The rows for ${host} in ${tables.join(', ')} are corrupt or were not written by this hub, so the hub does not trust them. If someone changed them, follow docs/operations/backup.md#after-tampering. Otherwise, rejoin or remove the host:`,
      view.width,
    ).map(view.style.bad),
    `  ${formatCommand('host rejoin', host)}`,
    `  ${formatCommand('host remove', host)}`,
  ];
}

function formatAssignments(answer: ShowHostAnswer, view: View): string[] {
  const rows = answer.assignments.map((row) => ({
    cells: [
      row.secret,
      `${row.wanted.epoch}.${row.wanted.revision}`,
      row.acked === null ? { text: 'none', paint: view.style.warn } : `${row.acked.epoch}.${row.acked.revision}`,
      row.accept.join(', '),
      String(row.send),
    ],
  }));
  const columns = ['SECRET', 'DESIRED', 'APPLIED', 'SHOULD ACCEPT', 'SHOULD SEND'].map((title, at) =>
    at === 0 ? { title, elastic: 10 } : { title },
  );
  const unconfirmed = (answer.unconfirmed ?? []).flatMap(({ secret, version }) =>
    indented(`The host has not confirmed that it rejects ${secret} version ${version}.`, view, 2),
  );
  return [...formatTable(columns, rows, view.width), ...unconfirmed.map(view.style.bad)];
}

/**
 * Warns about secrets that were unassigned from the host, but whose deletion it has not confirmed. Until the host
 * deletes them, an attacker on the host can use them.
 */
function formatReleased({ released = [] }: ShowHostAnswer, view: View): string[] {
  return released.flatMap(({ secret, wanted, acked }) => {
    const revision = `${wanted.epoch}.${wanted.revision}`;
    const seen = acked === null ? 'none' : `${acked.epoch}.${acked.revision}`;
    return indented(
      `The host has not confirmed deleting ${secret} (desired ${revision}, applied ${seen}).`,
      view,
      2,
    ).map(view.style.warn);
  });
}

function statusCell(host: HostRow, { style }: View): Cell {
  const paint = host.status === 'active' ? style.good : host.status === 'invited' ? style.warn : style.bad;
  return { text: host.status, paint };
}

function pinCell(host: HostRow, { style }: View): Cell {
  if (host.pending) return { text: 'PENDING', paint: style.bad };
  if (host.pin === null) return { text: 'none', paint: style.warn };
  const { trustSource, suite } = host.pin;
  return suite === 'x25519' ? { text: `${trustSource} (x25519)`, paint: style.warn } : trustSource;
}

/** Returns the cell for a host key's algorithm, styled as a warning unless it is post-quantum. */
export function suiteCell(suite: string | undefined, { style }: View): Cell {
  if (suite === 'x-wing') return 'x-wing (post-quantum)';
  return { text: `${suite ?? 'x25519'} (not post-quantum)`, paint: style.warn };
}

/** Lists the version of each secret that the host has been seen to use. */
function provenText(host: HostRow): string {
  const proven = Object.entries(host.proven).map(([secret, { version }]) => `${secret} ${version}`);
  return proven.length === 0 ? '-' : proven.join(', ');
}

function usesOnlyUntouchedMaster({ proven }: HostRow): boolean {
  return Object.entries(proven).every(([secret, { version }]) => isUntouchedMaster(secret, version));
}
