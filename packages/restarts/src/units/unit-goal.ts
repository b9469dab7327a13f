/** Describes the files of a connected unit to the engine. */
import { holdsOnly, versionIn } from '@rollcall/core/internal/run';
import type { Goal, ReloadGoal } from '../engine/goal.ts';
import { unitTimings } from '../engine/timings.ts';
import type { UnitFile } from './unit-facts.ts';
import { type ByFile, byFile, hasLoaded, isOverdue, type Stamps, stampsOf, type UnitMemory } from './unit-memory.ts';
import type { UnitInput } from './unit-observation.ts';

const REMOVED = 'removed the secret from its file, perhaps to store a hash instead';

/** Returns the goal of a unit at this observation. */
export function goalOf(memory: UnitMemory, input: UnitInput): Goal<Stamps> {
  const { facts, files, startTimeoutMs } = input;
  return {
    timings: unitTimings(startTimeoutMs),
    target: targetOf(files),
    isUrgent: files.some((file) => isOverdue(memory, file)),
    written: stampsOf(files),
    needsClosedPort: memory.traits.includes('needsClosedPort'),
    reload: reloadGoalOf(memory, input),
    isWritten(rollbackTo, isStopped) {
      const needed = neededHoldings(files, rollbackTo);
      // The agent may not have noticed yet what the program wrote when it stopped.
      const isReady = ({ name, holding, writes, isStuck, isOnDisk }: UnitFile): boolean =>
        isStuck || (holding === needed[name] && writes !== undefined && !(isStopped && isOnDisk === false));
      // Nothing is known about a container's settings while someone else is changing its project.
      return files.every(isReady) && !(facts.hasContainers && facts.isQueued);
    },
    canRollBack: (to) => files.some((file) => rollbackHoldingOf(to, file) !== file.holding),
    findDamage: (baseline) =>
      files.some(({ name, holding, isLost }) => isLost && holding !== baseline[name]?.holding) ? REMOVED : undefined,
    describeFailure(phrase, baseline) {
      const changed = files.find(({ name, holding }) => holding !== baseline[name]?.holding) ?? files[0];
      return `with version ${versionIn(changed?.holding ?? 0)}, it ${phrase}`;
    },
  };
}

/** Returns what each file must contain before the unit restarts: the wanted version, or that of a rollback. */
export function neededHoldings(files: readonly UnitFile[], rollbackTo: Stamps | undefined): ByFile<number> {
  return byFile(files, (file) => (rollbackTo === undefined ? file.wanted : rollbackHoldingOf(rollbackTo, file)));
}

/** Returns a text that changes when there is something else to try after a failure, or when a deadline passes. */
export function targetOf(files: readonly UnitFile[]): string {
  const versions = JSON.stringify(files.map(({ name, wanted, accepted }) => [name, wanted, accepted]));
  return files.some(({ isUrgent }) => isUrgent) ? `${versions} urgent` : versions;
}

/** A file never returns to a version that is no longer accepted. */
function rollbackHoldingOf(baseline: Stamps, { name, holding, accepted, isStuck }: UnitFile): number {
  const former = baseline[name]?.holding;
  return former !== undefined && holdsOnly(former, accepted) && !isStuck ? former : holding;
}

/** Only a front can prove a reload. Its probe sees one secret, and cannot tell from which of two files that came. */
function reloadGoalOf(memory: UnitMemory, { facts, front, files }: UnitInput): ReloadGoal<Stamps> {
  const [file, ...more] = files.filter(({ secret }) => secret !== undefined && secret === front?.secret);
  const isProbed = file !== undefined && more.length === 0 && front?.isProven === true;
  const loadsAtReload =
    facts.canReload === true && facts.state === 'running' && !facts.startFiles?.includes(file?.path ?? '');
  const areOthersLoaded = files.every((other) => other === file || hasLoaded(memory, other));
  return {
    isPossible: isProbed && loadsAtReload && areOthersLoaded && file.holding === versionIn(file.holding),
    hasWorked: memory.run?.hasReloaded === true,
    hasLoaded: (written) =>
      isProbed && front.serving === facts.invocation && front.version === written[file.name]?.holding,
  };
}
