/** An export of 0.3.0. The hub now judges callers in `rotation/callers/settle.ts`. */
import { historyKey } from '../rotation/callers/history.ts';
import { type Caller, isGenericName, reportLagMs } from '../rotation/evidence/callers.ts';
import { retiringVersion } from '../rotation/model/participant.ts';
import type { Rotation } from '../rotation/model/phases.ts';

/**
 * The callers that may still need the retiring version. `uses` has the last use of each version by each caller, in the
 * order in which they happened.
 *
 * A later use of the other version usually shows that the caller has switched. It does not if the retiring version still
 * came after all hosts had switched, and either the versions alternated or the user agent is generic.
 */
export function callersNotSwitched(uses: Iterable<Caller>, rotation: Rotation, heartbeatMs: number): Caller[] {
  const retiring = retiringVersion(rotation);
  const lagMs = reportLagMs(heartbeatMs);
  return [...Map.groupBy(uses, historyKey).values()].flatMap((same): Caller[] => {
    const old = same.find(({ version }) => version === retiring);
    const latest = same.at(-1);
    if (old === undefined || latest === undefined) return [];
    if (old === latest) return [old];
    if (old.atMs <= rotation.phaseStartedAtMs + lagMs) return [];
    const hasAlternated = old.atMs > (latest.sinceMs ?? latest.atMs) + lagMs;
    const isGeneric = rotation.phase === 'observe' && isGenericName(old.userAgent);
    return hasAlternated || isGeneric ? [{ ...old, isAmbiguous: true }] : [];
  });
}
