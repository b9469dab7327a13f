/**
 * Decides what happens next to a connected unit. A daemon has a file's version only if it has started since that file
 * last changed. Otherwise its files change in its turn, and systemd restarts it. If it does not come back, the files
 * return to the versions that worked, and it restarts with those. Behind a front, a reload can stand for a restart.
 * A container also needs the version in its settings, even while it is stopped.
 */
import { holdsOnly, versionIn } from '@rollcall/core/internal/run';
import { STAY_UP_MS } from '@rollcall/core/internal/units';
import { judgeRestart, type RestartLook } from './judge-restart.ts';
import { type FileStamp, hasProcess, type UnitFile } from './unit-facts.ts';
import {
  type Before,
  type ByFile,
  type Failure,
  hasLoaded,
  isBehind,
  type Restart,
  type UnitMemory,
} from './unit-memory.ts';
import type { Request } from './unit-ports.ts';
import { findReloadable, isDrained, isHeld, judgeReload } from './use-front.ts';

export interface Look extends RestartLook {
  /** Read before `facts`. */
  readonly files: readonly UnitFile[];
  readonly hasTurn: boolean;
  /** It has a front, which does not answer. */
  readonly lacksFront?: boolean;
  /** Its front runs on demand, and still has time to start and to prove its diversion. */
  readonly awaitsFront?: boolean;
  /** The failures of the units that share a file with this one. */
  readonly peers: readonly Pick<Failure, 'isReturning'>[];
}

export interface Step {
  readonly memory: UnitMemory;
  /** The holdings that its files must get before it can restart. */
  readonly awaits?: ByFile<number>;
  /** Its front, if it has one, must hold new requests. */
  readonly isDraining?: boolean;
  readonly request?: Request;
}

/** Each retry interrupts a program that works. */
export const RETRY_MS = 60_000;
const MAX_RETRY_MS = 3_600_000;

export function followUnit(last: UnitMemory, look: Look): Step {
  const seen = byFile(look.files, ({ holding, writes }) => ({ holding, writes }));
  if (look.facts.isJob) return { memory: { seen, run: noteRun(last, look).run } };
  const noted = { ...noteReloadEnd(noteSettings(noteDaemon(noteRun(last, look), look), look), look), seen };
  if (isReloading(last.restart) && isEndedByReload(look)) {
    const restart = { ...last.restart, reloads: undefined, readyAtMs: undefined };
    return { memory: { ...noted, restart }, request: 'restart' };
  }
  // An engine takes a container whose restart a boot has cut off for one that a person has stopped.
  if (last.restart?.isAfterBoot && !last.restart.to && look.facts.hasContainers && !hasProcess(look.facts)) {
    const restart = { ...last.restart, isAfterBoot: false, askedAtMs: look.nowMs };
    return { memory: { ...noted, restart }, request: 'restart' };
  }
  const memory = judge(last, noted, look);
  if (memory.restart !== undefined) return { memory };
  if (memory.failure?.isReturning) return goBack(memory, memory.failure, look);
  // An obstacle must not keep a unit down that a restart has ended.
  if (look.facts.obstacle !== undefined && (memory.failure?.isDown !== true || hasProcess(look.facts)))
    return { memory };
  if (memory.run === undefined && memory.failure === undefined) return renewStopped(memory, look);
  return mayRestart(memory, look) ? goForward(memory, look) : { memory };
}

/** What the settings of a container show replaces what its start suggests. */
function noteSettings(memory: UnitMemory, { facts: { settings }, files }: Look): UnitMemory {
  if (settings === undefined) return memory;
  const isOutdated = ({ name }: UnitFile): boolean => settings.outdated.includes(name);
  const has = byFile(files, (file) => (isOutdated(file) ? (memory.settings?.[file.name] ?? 0) : file.holding));
  const { run } = memory;
  const loadedOf = (file: UnitFile): FileStamp => {
    const { name, holding, writes } = file;
    if (isOutdated(file)) return { holding: has[name] || holding };
    return (settings.unmounted.includes(name) ? undefined : run?.loaded[name]) ?? { holding, writes };
  };
  return {
    ...memory,
    settings: has,
    run: run && { ...run, loaded: byFile(files, loadedOf) },
    ...(settings.outdated.length === 0 && { renewedAtMs: undefined }),
  };
}

/** Otherwise its next start would bring back the old version. It serves nobody, so it needs no turn. */
function renewStopped(memory: UnitMemory, { facts, files, peers, nowMs }: Look): Step {
  const outdated = files.filter(({ name }) => facts.settings?.outdated.includes(name));
  const isSettled = !facts.isQueued && peers.length === 0 && outdated.every((one) => one.holding === one.wanted);
  const isDue = outdated.length > 0 && nowMs - (memory.renewedAtMs ?? Number.NEGATIVE_INFINITY) >= RETRY_MS;
  return isDue && isSettled ? { memory: { ...memory, renewedAtMs: nowMs }, request: 'renew' } : { memory };
}

function noteRun(memory: UnitMemory, { facts, files, startTimeoutMs }: Look): UnitMemory {
  if (!hasProcess(facts)) return { ...memory, run: undefined };
  const known = memory.run?.invocation === facts.invocation ? memory.run : undefined;
  const atFirstSight = ({ holding, writes, modifiedAtMs = Number.POSITIVE_INFINITY }: UnitFile): FileStamp =>
    modifiedAtMs < facts.startedAtMs ? { holding, writes } : { holding };
  const loaded = byFile(files, (file) => (known?.loaded ?? memory.seen)[file.name] ?? atFirstSight(file));
  const hasStayedUp = known?.hasStayedUp === true || facts.runningForMs >= startTimeoutMs;
  return { ...memory, run: { ...known, invocation: facts.invocation, loaded, hasStayedUp }, isCrashed: undefined };
}

/** systemd does not say that the daemon of such a unit has ended. */
function noteDaemon(memory: UnitMemory, { facts, activity, startTimeoutMs }: Look): UnitMemory {
  const { run } = memory;
  if (!facts.remainsActive || facts.state !== 'running' || run === undefined || activity === undefined) return memory;
  const isLasting = activity.hasProcesses && facts.runningForMs >= Math.min(STAY_UP_MS, startTimeoutMs);
  const hasDaemon = memory.hasDaemon === true || isLasting;
  return { ...memory, hasDaemon, run: { ...run, isEmpty: hasDaemon && !activity.hasProcesses } };
}

function isReloading(restart: Restart | undefined): restart is Restart {
  return restart?.reloads !== undefined && restart.isAfterBoot !== true;
}

/** Some units have an ExecReload whose signal ends their program, as Debian's node_exporter does. */
function noteReloadEnd(memory: UnitMemory, { facts }: Look): UnitMemory {
  const { restart } = memory;
  const hasEnded = isReloading(restart) && (!hasProcess(facts) || facts.invocation !== restart.from);
  return hasEnded ? { ...memory, ignoresReload: true } : memory;
}

/** During a reload: nobody has stopped the program, and systemd has not started it again. */
function isEndedByReload({ facts, ending }: Look): boolean {
  return ['inactive', 'failed'].includes(facts.state) && !facts.isQueued && ending?.wasStopped !== true;
}

function judge(last: UnitMemory, memory: UnitMemory, look: Look): UnitMemory {
  const { restart, failure, run } = memory;
  if (restart === undefined) return run === undefined ? noteEnd(last, memory, look) : noteRepair(last, memory, look);
  const verdict = (restart.reloads ? judgeReload : judgeRestart)(restart, look);
  const ended = { ...memory, restart: undefined };
  const reloaded = run?.invocation === restart.from ? restart.reloads : undefined;
  switch (verdict.is) {
    case 'ignored':
      return afterIgnoredReload(ended, restart, look);
    case 'pending':
      return { ...memory, restart: verdict.restart };
    case 'stopped':
      return { ...ended, failure: undefined };
    case 'back':
      return {
        ...ended,
        run: run && {
          ...run,
          hasStayedUp: true,
          ...(reloaded && { loaded: { ...run.loaded, ...reloaded }, hasReloaded: true }),
        },
        failure: restart.isWayBack && failure ? { ...failure, isDown: false } : undefined,
        restartMs: verdict.tookMs,
        ...(failure?.closesPort && { needsClosedPort: true }),
      };
    case 'failed':
      return {
        ...ended,
        failure:
          restart.isWayBack && failure
            ? afterFailedWayBack(memory, failure, look)
            : toFailure(verdict.cause, restart.before, failure, look),
      };
  }
}

/** A front must never be what keeps its server down. So the first such failure is tried again at once, with a closed port. */
function afterFailedWayBack(memory: UnitMemory, failure: Failure, { front, nowMs }: Look): Failure {
  const cause = `${failure.cause}, and does not work with the previous one either`;
  const suspectsFront = front !== undefined && isHeld(memory) && failure.count === 1;
  return { ...failure, cause, isDown: true, ...(suspectsFront && { closesPort: true, retryAtMs: nowMs }) };
}

/** A run that used to follow reloads probably has a broken configuration now, with which a restart would end it. */
function afterIgnoredReload(memory: UnitMemory, { isWayBack, before }: Restart, look: Look): UnitMemory {
  const { failure, run } = memory;
  if (isWayBack) return { ...memory, failure: failure && { ...failure, isReturning: true, isOfReload: false } };
  if (!run?.hasReloaded || look.files.some(({ isUrgent }) => isUrgent)) return { ...memory, ignoresReload: true };
  const cause = 'did not follow a reload as it did before, so check its configuration';
  return { ...memory, failure: { ...toFailure(cause, before, failure, look), isOfReload: true } };
}

function toFailure(cause: string, before: Before, earlier: Failure | undefined, { files, nowMs }: Look): Failure {
  const target = targetOf(files);
  const count = earlier?.target === target ? earlier.count + 1 : 1;
  const changed = files.filter(({ name, holding }) => holding !== before.holdings[name]);
  return {
    cause: `with version ${versionIn((changed[0] ?? files[0])?.holding ?? 0)}, it ${cause}`,
    before,
    target,
    count,
    retryAtMs: nowMs + Math.min(MAX_RETRY_MS, RETRY_MS * 4 ** (count - 1)),
    isReturning: changed.some((file) => wayBackOf(before, file) !== file.holding),
    isDown: true,
  };
}

/** A unit without a process, outside a restart. */
function noteEnd(last: UnitMemory, memory: UnitMemory, { facts, ending }: Look): UnitMemory {
  if (facts.isQueued) return memory;
  const { failure } = memory;
  const hasFailed = facts.state === 'failed' && (ending ? !ending.wasStopped : (last.isCrashed ?? true));
  // Only a person takes a unit from failed to inactive.
  const staysFailed = hasFailed || (failure?.isDown === true && ending?.wasStopped !== true && !last.isCrashed);
  return { ...memory, failure: staysFailed ? failure : undefined, isCrashed: hasFailed };
}

/** A rollback or a person can end a failure, without a further restart by the agent. */
function noteRepair(last: UnitMemory, memory: UnitMemory, { files, activity, nowMs }: Look): UnitMemory {
  const { failure, run } = memory;
  if (failure === undefined || failure.isReturning || run?.hasStayedUp !== true) return memory;
  if (failure.before.activity.hasProcesses && activity?.hasProcesses === false) return memory;
  const isNews = last.run?.invocation !== run.invocation || !last.run.hasStayedUp;
  const isCurrent = files.every((file) => file.holding === file.wanted && hasLoaded(memory, file));
  const listens = failure.before.activity.addresses.every((address) => activity?.addresses.includes(address));
  if (isCurrent && (listens || isNews)) return { ...memory, failure: undefined };
  if (!isNews) return memory;
  // Someone has started it again, perhaps with a fix or on another port.
  const before = { ...failure.before, activity: activity ?? failure.before.activity };
  return { ...memory, failure: { ...failure, before, retryAtMs: nowMs, isDown: false } };
}

function mayRestart(memory: UnitMemory, { facts, files, hasTurn, lacksFront, peers, nowMs }: Look): boolean {
  const { failure, run } = memory;
  const due = files.filter((file) => failure !== undefined || isBehind(memory, file));
  const isUrgent = due.some((file) => file.isUrgent);
  if (due.length === 0 || !(hasTurn || isUrgent)) return false;
  const mayInterrupt = facts.state === 'starting' && (isUrgent || failure !== undefined);
  if ((facts.isQueued && !mayInterrupt) || facts.state === 'stopping' || peers.some(({ isReturning }) => isReturning))
    return false;
  if (failure !== undefined) return nowMs >= failure.retryAtMs || failure.target !== targetOf(files);
  // The same file has just broken another unit, and each retry of that one would restart this one again.
  return isUrgent || (peers.length === 0 && run?.hasStayedUp === true && !run.isEmpty && !lacksFront);
}

function goForward(memory: UnitMemory, look: Look): Step {
  const { failure, run } = memory;
  const { addresses = [], hasProcesses = false } = look.activity ?? {};
  const before = failure?.before ?? {
    activity: { addresses, hasProcesses: hasProcesses || run?.isEmpty === true },
    holdings: byFile(look.files, ({ name, holding }) => run?.loaded[name]?.holding ?? holding),
  };
  const awaits = byFile(look.files, ({ wanted }) => wanted);
  return restartWith(awaits, memory, { before, isWayBack: false }, look);
}

function goBack(memory: UnitMemory, failure: Failure, look: Look): Step {
  const awaits = byFile(look.files, (file) => wayBackOf(failure.before, file));
  const step = restartWith(awaits, memory, { before: failure.before, isWayBack: true }, look);
  return step.request ? { ...step, memory: { ...step.memory, failure: { ...failure, isReturning: false } } } : step;
}

function restartWith(
  awaits: ByFile<number>,
  memory: UnitMemory,
  purpose: { readonly before: Before; readonly isWayBack: boolean },
  look: Look,
): Step {
  const { facts, files, nowMs } = look;
  // Some servers read a changed file at once, so none is written before the requests are held.
  if (!isDrained(memory, look)) return { memory, isDraining: true };
  const isReady = ({ name, holding, writes, isStuck }: UnitFile): boolean =>
    isStuck || (holding === awaits[name] && writes !== undefined);
  // Nothing is known about a container's settings while someone else is changing its project.
  if (!files.every(isReady) || (facts.hasContainers && facts.isQueued)) return { memory, awaits, isDraining: true };
  const file = !purpose.isWayBack || memory.failure?.isOfReload ? findReloadable(memory, look) : undefined;
  const reloads = file && { reloads: byFile([file], ({ holding, writes }) => ({ holding, writes })) };
  return {
    memory: { ...memory, restart: { ...purpose, ...reloads, from: facts.invocation, askedAtMs: nowMs } },
    request: file ? 'reload' : memory.failure === undefined ? 'try-restart' : 'restart',
  };
}

function wayBackOf({ holdings }: Before, { name, holding, accepted, isStuck }: UnitFile): number {
  const former = holdings[name];
  return former !== undefined && holdsOnly(former, accepted) && !isStuck ? former : holding;
}

function targetOf(files: readonly UnitFile[]): string {
  return JSON.stringify(files.map(({ name, wanted, accepted }) => [name, wanted, accepted]));
}

function byFile<Value>(files: readonly UnitFile[], pick: (file: UnitFile) => Value): ByFile<Value> {
  return Object.fromEntries(files.map((file) => [file.name, pick(file)]));
}
