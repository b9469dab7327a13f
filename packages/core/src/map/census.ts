/** Counts equal items as they arrive, so that the hub can pause during a pass, and builds the map from a few cohorts. */
import type { MapItem } from './model.ts';

/** Up to this many similar items get a node each. */
export const FEW = 2;

/** Items that differ only in their place. */
export interface Cohort {
  /** The first `FEW`. */
  readonly members: [MapItem, ...MapItem[]];
  readonly verifiers: string[];
  readonly calls: Set<string>;
  count: number;
  seenAtMs: number;
}

export class Census {
  /** A family has the items of one kind, group and name. */
  readonly families: Map<string, Cohort[]> = new Map();

  add(item: MapItem): void {
    const key = `${item.kind}\n${item.group ?? ''}\n${item.name}`;
    const family = this.families.get(key);
    const cohort = family?.find(({ members }) => isEqual(members[0], item));
    if (cohort === undefined) {
      this.families.set(key, [...(family ?? []), cohortOf(item)]);
      return;
    }
    cohort.count += 1;
    cohort.seenAtMs = Math.max(cohort.seenAtMs, item.seenAtMs ?? 0);
    if (cohort.count <= FEW) cohort.members.push(item);
    if (item.verifier !== undefined) cohort.verifiers.push(item.verifier);
    for (const verifier of item.calls ?? []) cohort.calls.add(verifier);
  }
}

export function cohortOf(item: MapItem): Cohort {
  const { verifier, calls, seenAtMs = 0 } = item;
  return {
    members: [item],
    verifiers: verifier === undefined ? [] : [verifier],
    calls: new Set(calls),
    count: 1,
    seenAtMs,
  };
}

function isEqual(a: MapItem, b: MapItem): boolean {
  return (
    a.state === b.state &&
    a.note === b.note &&
    a.hidesCallers === b.hidesCallers &&
    a.versions.length === b.versions.length &&
    a.versions.every((version, at) => version === b.versions[at])
  );
}
