import { groupBlockers } from '@rollcall/core/internal/group-blockers';
import type { RotationStatus } from '@rollcall/protocol';

/** The query for a rotation. In a large fleet, the full list of blockers has megabytes. */
export const fewBlockers = { perKind: '500' };

export type GroupList = NonNullable<RotationStatus['grouped']>['blockers'];
export type BlockerGroup = GroupList['groups'][number];

/** A caller that is a blocker is not repeated as an unverified item. */
export function groupsOf(status: RotationStatus, list: 'blockers' | 'unverified'): GroupList {
  const blockers = readGroups(status, 'blockers');
  if (list === 'blockers') return blockers;
  const callerOf = ({ address, userAgent }: BlockerGroup): string => `${address} ${userAgent}`;
  const named = new Set(blockers.groups.filter(({ code }) => code === 'old_version_used').map(callerOf));
  const all = readGroups(status, list);
  const groups = all.groups.filter((item) => item.code !== 'caller_not_switched' || !named.has(callerOf(item)));
  return { groups, total: all.total - all.groups.length + groups.length };
}

/** During an upgrade, an older replica may respond without groups. */
function readGroups(status: RotationStatus, list: 'blockers' | 'unverified'): GroupList {
  if (status.grouped !== undefined) return status.grouped[list];
  const groups = groupBlockers(status[list] ?? []);
  return { groups, total: groups.length };
}

/** The callers that were seen at one of `names`. A host includes its services. */
export function callersAt<T extends { readonly verifier: string }>(
  names: readonly string[],
  callers: readonly T[],
): T[] {
  return callers.filter(({ verifier }) => names.some((who) => verifier === who || verifier.startsWith(`${who}/`)));
}
