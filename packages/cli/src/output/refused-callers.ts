/** Callers that sent a disabled version of a shared token. */

import { limits } from '@rollcall/core/limits';
import { keepFairly, reporterOf } from '@rollcall/core/rotation';
import { countOf, formatClock, printable } from '@rollcall/core/wording';
import type { RefusedCallerRow } from '@rollcall/protocol';
import { indented, type View } from './page.ts';

/** `nightly-report/1 at 10.0.4.7 was refused 3 times since …`, and the command that accepts their version again. */
export function formatRefusedCallers(
  secret: string,
  callers: readonly RefusedCallerRow[] = [],
  view: View,
): readonly string[] {
  const [first] = callers;
  if (first === undefined) return [];
  const more = callers.length - limits.outputListRows;
  return [
    '',
    view.style.warn('These callers sent a version that is now disabled:'),
    ...keepFairly(callers, limits.outputListRows, reporterOf).flatMap((caller) => indented(describe(caller), view, 2)),
    ...(more > 0 ? [`  … and ${more} more (see --json)`] : []),
    ...(first.isLeaked === true
      ? [`Version ${first.version} counts as leaked. Give the current one only to callers that you know.`]
      : [
          'If they are yours, give them the current version, or re-enable the old one:',
          `  rollcall secret enable ${printable(secret)} --version ${first.version} --for 24h`,
        ]),
  ];
}

function describe({ userAgent, host, address, verifier, count, since, version }: RefusedCallerRow): string {
  const who = userAgent || 'An unknown program';
  const named = host === null ? '' : ` (claims to be ${host})`;
  const times = countOf(count, 'time');
  const caller = `${who} at ${address}${named}`;
  if (verifier.startsWith('replica:'))
    return `${caller} was refused ${times} since ${formatClock(since)}, by the hub, with version ${version}`;
  // A host reports uses later, and does not say whether it accepted them.
  return `${caller} sent version ${version} to ${verifier} ${times}, first reported at ${formatClock(since)}`;
}
