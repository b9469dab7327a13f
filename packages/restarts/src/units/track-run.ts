/**
 * Infers which versions of its secrets the current run (execution) of a unit has loaded, so that `follow-unit.ts` can
 * decide whether the unit must restart. A daemon uses the version in a file only if it started after that file last
 * changed. A container also needs the version in its settings, even while it is stopped. A "holding" is a number for
 * the version, or pair of versions, in a file.
 */
import { hasProcess } from '../engine/observation.ts';
import { unitTimings } from '../engine/timings.ts';
import type { FileStamp, UnitFile } from './unit-facts.ts';
import { byFile, hasLoaded, stampsOf, type UnitMemory, withTrait } from './unit-memory.ts';
import type { UnitInput } from './unit-observation.ts';

/** Returns the unit's memory, updated with the run, the container settings and the files of this observation. */
export function trackRun(last: UnitMemory, input: UnitInput): UnitMemory {
  const withRun = updateRun(last, input);
  const memory = input.facts.isJob
    ? withRun
    : recordStartFiles(updateSettings(updateDaemon(withRun, input), input), input);
  return { ...memory, seen: stampsOf(input.files) };
}

/**
 * Records the current run. A new run has loaded the files as they were at the previous observation. For a file that the
 * agent has not seen before, it has loaded the content only if the file is older than the run.
 */
function updateRun(memory: UnitMemory, { facts, files, startTimeoutMs }: UnitInput): UnitMemory {
  if (!hasProcess(facts)) return { ...memory, run: undefined };
  const known = memory.run?.invocation === facts.invocation ? memory.run : undefined;
  const inferFromAge = ({ holding, writes, modifiedAtMs = Number.POSITIVE_INFINITY }: UnitFile): FileStamp =>
    modifiedAtMs < facts.startedAtMs ? { holding, writes } : { holding };
  const loaded = byFile(files, (file) => (known?.loaded ?? memory.seen)[file.name] ?? inferFromAge(file));
  const hasStayedUp = known?.hasStayedUp === true || facts.runningForMs >= startTimeoutMs;
  const run = { ...known, invocation: facts.invocation, loaded, hasStayedUp };
  return { ...memory, run, isCrashed: undefined, versionsAtExit: undefined };
}

/** Detects that the daemon of a unit with `RemainAfterExit` has exited, which systemd does not report. */
function updateDaemon(memory: UnitMemory, { facts, activity, startTimeoutMs }: UnitInput): UnitMemory {
  const { run } = memory;
  if (!facts.remainsActive || facts.state !== 'running' || run === undefined || activity === undefined) return memory;
  const isLasting = activity.hasProcesses && facts.runningForMs >= unitTimings(startTimeoutMs).stayUpMs;
  const next = withTrait(memory, isLasting ? 'hasDaemon' : undefined);
  return { ...next, run: { ...run, isEmpty: next.traits.includes('hasDaemon') && !activity.hasProcesses } };
}

/** Records the versions in a container's settings. They override what was inferred from its start time. */
function updateSettings(memory: UnitMemory, { facts: { settings }, files }: UnitInput): UnitMemory {
  if (settings === undefined) return memory;
  const isOutdated = ({ name }: UnitFile): boolean => settings.outdated.includes(name);
  const inSettings = byFile(files, (file) => (isOutdated(file) ? (memory.settings?.[file.name] ?? 0) : file.holding));
  const { run } = memory;
  const loadedOf = (file: UnitFile): FileStamp => {
    const { name, holding, writes } = file;
    if (isOutdated(file)) return { holding: inSettings[name] || holding };
    return (settings.unmounted.includes(name) ? undefined : run?.loaded[name]) ?? { holding, writes };
  };
  return {
    ...memory,
    settings: inSettings,
    run: run && { ...run, loaded: byFile(files, loadedOf) },
    ...(settings.outdated.length === 0 && { renewedAtMs: undefined }),
  };
}

/**
 * Records the files that the run read only at its start, such as environment files. If another tool later edits such a
 * file and the agent repairs it, no restart is needed. A file qualifies only while it still contains the loaded version
 * on disk, because a tool may have changed it just before the start, without the agent noticing yet.
 */
function recordStartFiles(memory: UnitMemory, { facts, files }: UnitInput): UnitMemory {
  const { run } = memory;
  if (run?.hasStayedUp !== true) return memory;
  const isFixed = (file: UnitFile): boolean =>
    run.fixed?.includes(file.name) === true ||
    (facts.startFiles?.includes(file.path) === true && file.isOnDisk === true && hasLoaded(memory, file));
  const fixed = files.filter(isFixed).map(({ name }) => name);
  return fixed.length === 0 ? memory : { ...memory, run: { ...run, fixed } };
}
