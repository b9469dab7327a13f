/** Callers that were refused because they still send a disabled version of a shared token. */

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
    view.style.warn('These callers still send a disabled version:'),
    ...keepFairly(callers, limits.outputListRows, reporterOf).flatMap((caller) => indented(describe(caller), view, 2)),
    ...(more > 0 ? [`  … and ${more} more (see --json)`] : []),
    'Give them the current version. Until then, you can re-enable the old one:',
    `  rollcall secret enable ${printable(secret)} --version ${first.version} --for 24h`,
  ];
}

function describe({ userAgent, host, address, verifier, count, since, version }: RefusedCallerRow): string {
  const who = userAgent || 'An unknown program';
  const named = host === null ? '' : ` (claims to be ${host})`;
  const by = verifier.startsWith('replica:') ? 'the hub' : verifier;
  const times = countOf(count, 'time');
  return `${who} at ${address}${named} was refused ${times} since ${formatClock(since)}, by ${by}, with version ${version}`;
}
