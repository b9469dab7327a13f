/**
 * Decides what the hub's pod from the Helm chart must do before the hub starts. The "KEK" is the key-encryption key,
 * which encrypts the secrets in the hub's database. New keys are created only if there is no sign of an earlier hub, so
 * that a lost volume or Secret is never silently replaced with an empty hub.
 */
import type { Chart } from './chart.ts';

export interface PodFacts {
  /** Whether the file with the KEK exists. */
  readonly hasKek: boolean;
  /** Whether the hub's database exists. */
  readonly hasData: boolean;
  /** Whether an earlier hub left traces: a trust record, or a hub-root file on the volume or in the cluster. */
  readonly hasTraces: boolean;
}

export type FirstStep = 'prepare' | 'create_kek' | 'need_kek' | 'await_restore';

/**
 * Returns the pod's first step:
 * - `create_kek`: there is no KEK, the hub is new, and the chart is set to create the KEK.
 * - `need_kek`: there is no KEK in any other case, so an operator must provide it.
 * - `prepare`: the KEK exists, and the hub is new or has its data.
 * - `await_restore`: the KEK exists but the data does not, and either an earlier hub left traces or the chart is set to
 *   restore a backup.
 */
export function decideFirstStep(
  { createsKek, restores }: Pick<Chart, 'createsKek' | 'restores'>,
  { hasKek, hasData, hasTraces }: PodFacts,
): FirstStep {
  const isNew = !hasData && !hasTraces && !restores;
  if (!hasKek) return isNew && createsKek ? 'create_kek' : 'need_kek';
  return isNew || hasData ? 'prepare' : 'await_restore';
}
