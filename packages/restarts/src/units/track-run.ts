/**
 * Infers which versions the current run of a unit has loaded. A daemon uses a file's version only if it has started since
 * that file last changed. A container also needs the version in its settings, even while it is stopped.
 */
import { hasProcess } from '../engine/observation.ts';
import { unitTimings } from '../engine/timings.ts';
import type { FileStamp, UnitFile } from './unit-facts.ts';
import { byFile, hasLoaded, stampsOf, type UnitMemory, withTrait } from './unit-memory.ts';
import type { UnitInput } from './unit-observation.ts';

/** Returns the memory with the run, the settings and the files of this observation. */
export function trackRun(last: UnitMemory, input: UnitInput): UnitMemory {
  const withRun = updateRun(last, input);
  const memory = input.facts.isJob
    ? withRun
    : fixStartFiles(updateSettings(updateDaemon(withRun, input), input), input);
  return { ...memory, seen: stampsOf(input.files) };
}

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

/** With `RemainAfterExit`, systemd does not report that the daemon has exited. */
function updateDaemon(memory: UnitMemory, { facts, activity, startTimeoutMs }: UnitInput): UnitMemory {
  const { run } = memory;
  if (!facts.remainsActive || facts.state !== 'running' || run === undefined || activity === undefined) return memory;
  const isLasting = activity.hasProcesses && facts.runningForMs >= unitTimings(startTimeoutMs).stayUpMs;
  const next = withTrait(memory, isLasting ? 'hasDaemon' : undefined);
  return { ...next, run: { ...run, isEmpty: next.traits.includes('hasDaemon') && !activity.hasProcesses } };
}

/** What the settings of a container show replaces what its start time suggests. */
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
 * A run gets its environment once, so a later edit and repair of such a file needs no restart. The file must still contain
 * the loaded version on disk, because a tool may have changed it just before the start, without the agent noticing yet.
 */
function fixStartFiles(memory: UnitMemory, { facts, files }: UnitInput): UnitMemory {
  const { run } = memory;
  if (run?.hasStayedUp !== true) return memory;
  const isFixed = (file: UnitFile): boolean =>
    run.fixed?.includes(file.name) === true ||
    (facts.startFiles?.includes(file.path) === true && file.isOnDisk === true && hasLoaded(memory, file));
  const fixed = files.filter(isFixed).map(({ name }) => name);
  return fixed.length === 0 ? memory : { ...memory, run: { ...run, fixed } };
}
