/** Finds the programs that refuse callers of their own since they have restarted with the new version. */
import { type CoverageGap, isExcluded, type Participant, serviceId } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { isEvicted } from '../model/registry.ts';

type Drop = CoverageGap & { readonly who: string; readonly warning?: string };

const NO_ROLLBACK = 'A rotation with a deadline cannot be rolled back, so it continues.';

/** A stop helps only while a rollback can bring those callers back. */
export function findDrops({ phase, terms, excluded }: Rotation, participants: readonly Participant[]): Drop[] {
  if (phase !== 'switch' && phase !== 'observe') return [];
  const drops: Drop[] = [];
  const look = (id: string, file: string | undefined, gaps: readonly CoverageGap[] | undefined): void => {
    const gap = gaps?.find(({ code }) => code === 'callers_dropped');
    if (gap === undefined) return;
    drops.push({
      who: file === undefined ? id : serviceId(id, file),
      code: gap.code,
      ...(gap.place && { place: gap.place }),
      ...(terms.deadlineMs !== null && { warning: NO_ROLLBACK }),
    });
  };
  for (const one of participants) {
    if (isEvicted(one)) continue;
    // Pods report through their service, and the wrappers of a host through their token file.
    look(one.id, undefined, one.gaps);
    for (const { name, gaps } of one.tokenFiles ?? []) look(one.id, name, gaps);
  }
  const left = new Set(excluded);
  return drops.filter(({ who }) => !isExcluded(who, left));
}
