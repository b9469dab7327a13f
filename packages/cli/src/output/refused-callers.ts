/** Callers that sent a disabled version of a shared token. */

import { citeCommand, formatCommand } from '@rollcall/core/internal/fixes';
import { limits } from '@rollcall/core/limits';
import { keepFairly, reporterOf } from '@rollcall/core/rotation';
import { countOf, formatClock, printable } from '@rollcall/core/wording';
import type { RefusedCallerRow, SecretRow } from '@rollcall/protocol';
import { indented, type View } from './page.ts';

const RECENT_MS = 3_600_000;

/** `nightly-report/1 at 10.0.4.7 was refused 3 times since …`, and the command that accepts their version again. */
export function formatRefusedCallers(
  secret: string,
  callers: readonly RefusedCallerRow[] = [],
  view: View,
): readonly string[] {
  const failed = callers.filter(({ isVersionValid }) => isVersionValid);
  const disabled = callers.filter(({ isVersionValid }) => !isVersionValid);
  return [...formatDisabled(secret, disabled, view), ...formatFailed(secret, failed, view)];
}

/** One line for `rollcall status`, if a caller was refused within the last hour. */
export function summarizeRefused(
  { name, issuer, refusedCallers = [] }: SecretRow,
  { nowMs }: View,
): string | undefined {
  const recent = refusedCallers.filter(({ lastAt }) => nowMs - Date.parse(lastAt) < RECENT_MS);
  // A caller has a row for each service that it has called.
  const [first, ...more] = new Set(recent.map(({ userAgent, address }) => `${userAgent || 'a caller'} at ${address}`));
  if (first === undefined) return undefined;
  const [others, was] = more.length === 0 ? ['', 'was'] : [` and ${more.length} more`, 'were'];
  // A service may have accepted the version before it learned of its end.
  const what = issuer === undefined ? 'sent a disabled version' : `${was} refused`;
  return printable(`${first}${others} ${what} in the last hour; see ${citeCommand('secret show', name)}`);
}

function formatFailed(secret: string, callers: readonly RefusedCallerRow[], view: View): readonly string[] {
  if (callers.length === 0) return [];
  const earlier = callers.find(({ earlierVersion }) => earlierVersion !== undefined)?.earlierVersion;
  return [
    '',
    view.style.warn('These callers could not log in, perhaps because of an earlier password or their address:'),
    ...list(callers, view),
    'If they are yours, check that they have the current version, and that the server allows that version’s user to log in from their address.',
    ...(earlier === undefined ? [] : ['To re-enable the earlier password:', formatEnable(secret, earlier)]),
  ];
}

function list(callers: readonly RefusedCallerRow[], view: View): readonly string[] {
  const more = callers.length - limits.outputListRows;
  return [
    ...keepFairly(callers, limits.outputListRows, reporterOf).flatMap((caller) => indented(describe(caller), view, 2)),
    ...(more > 0 ? [`  … and ${more} more (see --json)`] : []),
  ];
}

function formatDisabled(secret: string, callers: readonly RefusedCallerRow[], view: View): readonly string[] {
  const [first] = callers;
  if (first === undefined) return [];
  return [
    '',
    view.style.warn('These callers sent a version that is now disabled:'),
    ...list(callers, view),
    ...(first.isLeaked === true
      ? [`Version ${first.version} counts as leaked. Give the current version only to callers that you know.`]
      : [
          'If they are yours, give them the current version, or re-enable the old one:',
          formatEnable(secret, first.version),
        ]),
  ];
}

function formatEnable(secret: string, version: number): string {
  return `  ${formatCommand('secret enable', printable(secret), '--version', version, '--for', '24h')}`;
}

function describe({
  userAgent,
  host,
  address,
  verifier,
  count,
  since,
  version,
  isVersionValid,
}: RefusedCallerRow): string {
  const who = userAgent || 'An unknown program';
  const named = host === null ? '' : ` (claims to be ${host})`;
  const times = countOf(count, 'time');
  const caller = `${who} at ${address}${named}`;
  if (isVersionValid)
    return `${caller} was refused ${times} since ${formatClock(since)}, with the user of version ${version}`;
  if (verifier.startsWith('replica:'))
    return `${caller} was refused ${times} since ${formatClock(since)}, by the hub, with version ${version}`;
  // A host reports uses later, and does not say whether it accepted them.
  return `${caller} sent version ${version} to ${verifier} ${times}, first reported at ${formatClock(since)}`;
}
