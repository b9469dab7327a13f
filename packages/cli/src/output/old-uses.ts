/** Formats who has used the old version during a rotation. */
import { isDisabling } from '@rollcall/core/auth-methods';
import { AUTHORITY, keepFairly } from '@rollcall/core/rotation';
import { countOf, describeUsageGap, formatAge, nameOf } from '@rollcall/core/wording';
import { networkOf, type RotationStatus } from '@rollcall/protocol';
import type { View } from './page.ts';
import type { Cell } from './table.ts';

export function formatOldUses(status: RotationStatus, view: View): (readonly [string, Cell])[] {
  return [...formatUses(status, view), ...formatUsageGap(status, view), ...formatCallersBehind(status, view)];
}

/** Returns the label of the count of uses, and when counting began. A rollback counts uses of the new version. */
function describeCount(rotation: RotationStatus['rotation']): readonly [label: string, since: string] {
  if (isDisabling(rotation.secret)) return ['usage', 'counting began'];
  const isRollback = ['reverting', 'withdrawing', 'rolled_back'].includes(rotation.phase);
  return isRollback ? ['new usage', 'the rollback started'] : ['old usage', 'the rotation started'];
}

/** Lists the callers that used the old version, such as a forgotten cron job. */
function formatUses({ rotation, oldUses, callersBehind }: RotationStatus, view: View): (readonly [string, Cell])[] {
  // The hub does not count uses of certificates.
  if (rotation.secret === AUTHORITY) return [];
  const { count, lastAt } = oldUses;
  const isBehind = ({ address, userAgent }: Source) =>
    callersBehind.some((caller) => caller.address === address && caller.userAgent === userAgent);
  const isAgent = ({ proven, verifier = '' }: Source) => proven === true && verifier.startsWith('replica:');
  const sources = oldUses.sources.filter((source) => !isBehind(source));
  const agents = formatSources(sources.filter(isAgent), view);
  const programs = sources.filter((source) => !isAgent(source));
  const heading = agents.length === 0 ? [] : ['the agents’ own requests, such as heartbeats:'];
  const [what, since] = describeCount(rotation);
  if (count === 0 && oldUses.hasGap === true) return [[what, 'none recorded']];
  if (count === 0) return [[what, `none since ${since}`]];
  return [
    [what, `${countOf(count, 'time')}, last ${formatAge(lastAt, view.nowMs)}`],
    ...[...formatSources(programs, view), ...heading, ...agents].map((line) => ['', line] as const),
  ];
}

function formatUsageGap(status: RotationStatus, { style }: View): (readonly [string, Cell])[] {
  const gap = describeUsageGap(status);
  return gap === null ? [] : [['', { text: gap.replace(/^./, (letter) => letter.toLowerCase()), paint: style.warn }]];
}

/** Lists programs that the disable phase would lock out. The quiet window misses jobs that run rarely. */
function formatCallersBehind({ callersBehind }: RotationStatus, view: View): (readonly [string, Cell])[] {
  return formatSources(callersBehind, view).map((text, at) => {
    return [at === 0 ? 'not switched' : '', { text, paint: view.style.warn }] as const;
  });
}

/** One line per caller, followed by the number of omitted ones. */
function formatSources(sources: readonly Source[], view: View): string[] {
  const more = sources.length - SHOWN_SOURCES;
  return [
    ...keepFairly(sources, SHOWN_SOURCES, ({ address }) => networkOf(address)).map(
      (source) => `${formatSource(source)}, ${formatAge(source.at, view.nowMs)}`,
    ),
    ...(more > 0 ? [`… and ${more} more (see --json)`] : []),
  ];
}

type Source = RotationStatus['oldUses']['sources'][number];

/** `CALLER from ADDRESS to VERIFIER`. A host name that was not authenticated is marked. */
function formatSource({ host, proven, address, userAgent, verifier }: Source): string {
  const named = proven === true ? host : host === null ? null : `${host} (unverified)`;
  const who = named ?? (userAgent || 'unknown caller');
  return `${who} from ${address}${verifier === undefined ? '' : ` to ${nameOf(verifier)}`}`;
}

const SHOWN_SOURCES = 5;
