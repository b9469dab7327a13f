/** Plans the places in each file from which a unit gets its secrets. */
import { userDaemonReloadOf } from '@rollcall/core/internal/units';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import type { FoundUnit } from '../find/find-unit.ts';
import type { FileUse } from '../find/unit-files.ts';
import { assertChoicesUsed, type ManagedFilePlan, planManagedFile } from './managed-file.ts';

type UnitFile = ManagedFilePlan & FileUse;

const DAEMON_RELOAD = ['/bin/systemctl', 'daemon-reload'];

/** A unit with the plans of its files. Each way of connecting begins with it. */
export interface UnitSurvey extends FoundUnit {
  readonly files: readonly UnitFile[];
}

export async function planPlaces(context: Context, setup: AgentSetup, found: FoundUnit): Promise<UnitSurvey> {
  const { unit, options, chosen, sources } = found;
  const ofUnitFile = { settings: { reload_command: unit.owner ? userDaemonReloadOf(unit.owner) : DAEMON_RELOAD } };
  const { allowTrackedFile, place, skip, plannedSecondary } = options;
  const plans: UnitFile[] = [];
  for (const { path, secrets, pairings, isUnitFile, isLoaded, isCurrent } of sources) {
    const file = await planManagedFile(context, setup, {
      path,
      secrets: secrets.length > 0 ? secrets : chosen,
      ...{ allowTrackedFile, place, skip, pairings, plannedSecondary },
      beside: sources.flatMap((other) => (other.path === path ? [] : [other.content])),
      ...(isUnitFile && ofUnitFile),
    });
    plans.push({ ...file, isUnitFile, isLoaded, isCurrent });
  }
  assertChoicesUsed(options, plans);
  return { ...found, files: plans.filter(({ secrets }) => secrets.length > 0) };
}
