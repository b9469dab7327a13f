/**
 * Plans every file from which a unit receives its secrets, for `rollcall service connect`. The plan of a file lists its
 * places: the settings in which the agent will replace a secret.
 */
import { userDaemonReloadOf } from '@rollcall/core/internal/units';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import type { FoundUnit } from '../find/find-unit.ts';
import type { FileUse } from '../find/unit-files.ts';
import { assertChoicesUsed, type ManagedFilePlan, planManagedFile } from './managed-file.ts';

type UnitFile = ManagedFilePlan & FileUse;

const DAEMON_RELOAD = ['/bin/systemctl', 'daemon-reload'];

/** A unit with the plans of its files. The plans with and without a wrapper are both built from it. */
export interface UnitSurvey extends FoundUnit {
  readonly files: readonly UnitFile[];
}

/**
 * Returns the unit with a plan for each file that has a setting to update. If such a file is a unit file, the agent
 * reloads systemd after changing it. Throws like `planManagedFile` and `assertChoicesUsed`.
 */
export async function planPlaces(context: Context, setup: AgentSetup, found: FoundUnit): Promise<UnitSurvey> {
  const { unit, options, chosen, sources } = found;
  const unitFileOptions = { settings: { reload_command: unit.owner ? userDaemonReloadOf(unit.owner) : DAEMON_RELOAD } };
  const { allowTrackedFile, place, skip, plannedSecondary } = options;
  const plans: UnitFile[] = [];
  for (const { path, secrets, pairings, isUnitFile, isLoaded, isCurrent } of sources) {
    const file = await planManagedFile(context, setup, {
      path,
      secrets: secrets.length > 0 ? secrets : chosen,
      ...{ allowTrackedFile, place, skip, pairings, plannedSecondary },
      beside: sources.flatMap((other) => (other.path === path ? [] : [other.content])),
      ...(isUnitFile && unitFileOptions),
    });
    plans.push({ ...file, isUnitFile, isLoaded, isCurrent });
  }
  assertChoicesUsed(options, plans);
  return { ...found, files: plans.filter(({ secrets }) => secrets.length > 0) };
}
