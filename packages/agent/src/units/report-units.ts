/**
 * Adds the state of connected units to the state of a managed file, for the heartbeat. A managed file is one of the
 * operator's files, in which the agent replaces a secret. A connected unit is a systemd unit or Compose container that
 * the agent restarts after such a change. `run-units.ts` calls these pure functions.
 *
 * The file is reported as `unreloaded`, which makes a rotation wait, until all of its units have loaded it. A front is
 * a proxy that can hold a unit's requests during a restart. Tied units are those that systemd restarts together with a
 * unit.
 */
import type { ErrorCode } from '@rollcall/core/errors';
import {
  DEFAULT_BUDGET,
  MAX_STALE_VARIABLES,
  MAX_TIED_UNITS,
  type ProgramState,
  type Reencryption,
  versionIn,
} from '@rollcall/core/internal/run';
import { isComposeUnit, programIdOfUnit } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import type { ProgramReport } from '@rollcall/protocol';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { failureOf, hasProcess, isActive } from '@rollcall/restarts/internal/engine';
import {
  hasExitedInRotation,
  hasLoaded,
  isBehind,
  isRateLimited,
  isTrialDue,
  listPassedTrials,
  listTiedUnitsDown,
  type Obstacle,
  type UnitFacts,
  type UnitFile,
  type UnitMemory,
} from '@rollcall/restarts/internal/units';
import { PAUSED_PROGRAM } from '../pauses/paused-state.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import { WAITING } from '../token-files/token-file-memory.ts';
import type { FrontProblem } from './watch-front.ts';

/** A connected unit that reads the managed file. */
export interface Reader {
  readonly config: UnitConfig;
  readonly memory: UnitMemory;
  /** The last observation of the unit. Absent before the first one, and while systemd does not answer. */
  readonly facts: UnitFacts | undefined;
  /** Why the unit could not be observed. */
  readonly problem?: string | undefined;
  /** The unit should have a front, but the front is not running or not working. */
  readonly lacksFront?: boolean;
  readonly frontProblem?: FrontProblem | undefined;
  /** systemd is restarting this unit, because the agent is restarting a unit to which it is tied. */
  readonly isRestartedByTie?: boolean;
  readonly tiedUnits?: ProgramReport['tiedUnits'] | undefined;
  readonly reencryption?: Reencryption | undefined;
  readonly pendingEdit?: ProgramReport['pendingEdit'] | undefined;
}

/** A stop timeout of at least this length is reported to the hub. systemd's default is 90 seconds. */
const LONG_STOP_MS = 120_000;
const UNHEALTHY: Obstacle = { problem: 'compose_unusable', cause: 'it fails its health check' };
const EMPTY: Obstacle = { problem: 'run_daemon_gone', cause: 'it has no running process' };

/** Returns the ID by which the hub knows the unit's program, and grants it restart slots. */
export function programIdOf({ unit }: UnitConfig): string {
  return programIdOfUnit(unit);
}

/**
 * Returns the tied units as a heartbeat lists them, at most `MAX_TIED_UNITS`. Connected units come first, because they
 * share the restart slot.
 */
export function describeTiedUnits(
  names: readonly string[],
  connected: readonly UnitConfig[],
): ProgramReport['tiedUnits'] {
  const described = names
    // The hub rejects the whole heartbeat if a unit name does not match this pattern.
    .filter((unit) => /^\w[\w:.@/\\-]{0,254}$/.test(unit))
    .map((unit) => {
      const config = connected.find((one) => one.unit === unit);
      return config === undefined ? { unit } : { unit, program: programIdOf(config) };
    });
  return described.sort((a, b) => Number('program' in b) - Number('program' in a)).slice(0, MAX_TIED_UNITS);
}

/**
 * Returns the managed file's state, extended with the reports of `all` its units. `file` is `undefined` while the agent
 * does not know which version the file contains, and then only the names of the units are added.
 *
 * The state becomes `unreloaded` for the first of these reasons that applies: a unit has not been observed, an obstacle
 * prevents a restart, a restart has failed, a front is broken or stopped, a daemon has yet to load the file, or a job
 * that started before the change is still running. A problem of the file itself takes precedence over these. The state
 * becomes `drifted` if the file was reverted so often that a unit has reached its limit of restarts for repairs.
 */
export function withUnits(state: TokenFileState, file: UnitFile | undefined, all: readonly Reader[]): TokenFileState {
  const hasList = state.inFile?.hasList === true;
  // The hub treats a unit that is missing from `programs` as disconnected, so either all programs are listed or none.
  const { programs: others = [], ...rest } = state;
  const known = {
    ...rest,
    units: all.map(({ config }) => config.unit),
    // `hasList` means that programs receive every accepted version of a key. Only the file's own content counts here,
    // because a wrapper that reads the same file passes the list only to its own program.
    ...(state.hasList !== undefined && state.inFile && { hasList }),
  };
  if (file === undefined) return known;
  const unobserved = all.find(({ facts }) => facts === undefined);
  if (unobserved !== undefined) {
    const cause = unobserved.problem && `${unobserved.config.unit}: ${unobserved.problem}`;
    // Until the unit is observed, its host must not count as switched.
    const mayRestart = { ...known, ...(!hasList && { restartsAtSwitch: true }) };
    return markUnreloaded(mayRestart, cause ? { problem: 'unit_state_unknown', cause } : {});
  }
  const daemons = all.filter(({ facts }) => facts?.isJob === false);
  const programs = daemons.map((one) => reportProgram(one, file));
  const reported = {
    ...known,
    restartsAtSwitch: state.restartsAtSwitch === true || (!hasList && programs.some((one) => one.state !== 'stopped')),
    programs: [...others, ...programs].slice(0, limits.programsPerTokenFile),
  };
  const isPending = (reader: Reader): boolean => lacksFile(reader, file);
  const restartsAgain =
    file.accepted.some((one) => one > versionIn(file.holding)) || (hasList && file.accepted.length > 1);
  // An obstacle that only prevents a restart does not block a rotation that needs no further restart.
  const [obstacle] = daemons
    .filter((one) => restartsAgain || isPending(one) || one.facts?.obstacle?.problem === 'compose_unusable')
    .flatMap((one) => obstacleOf(one) ?? []);
  if (obstacle !== undefined) return markUnreloaded(reported, obstacle);
  const [failure] = daemons.flatMap(({ memory }) => describeFailure(memory) ?? []);
  if (failure !== undefined) return markUnreloaded(reported, failure);
  const [frontProblem] = daemons.flatMap((one) => one.frontProblem ?? []);
  if (frontProblem !== undefined) return markUnreloaded(reported, frontProblem);
  const stoppedFront = daemons.find(({ lacksFront }) => lacksFront)?.config.front;
  if (stoppedFront !== undefined) return markUnreloaded(reported, { problem: 'front_stopped', cause: stoppedFront });
  if (!daemons.some(isPending)) return withJobs(reported, file, all.filter(isPending));
  // The hub grants no restart slot for a drifted file, so do not report drift while a switch or a rollback needs a
  // slot.
  const isChanging = programs.some((one) => one.isBehind || one.state === 'restarting');
  if (daemons.some(({ memory }) => isRateLimited(memory, file)) && !isChanging)
    return { ...reported, state: 'drifted', problem: 'managed_file_reverted' };
  const isWaiting = programs.some((one) => one.isBehind && one.state !== 'restarting');
  return markUnreloaded(reported, isWaiting ? WAITING : {});
}

/**
 * Returns the state of a front's own token file, extended with the front's problem, or with `isServerBehindFrontDown`
 * if the server has no process and is not being restarted.
 */
export function withFront(
  state: TokenFileState,
  { memory, facts, frontProblem }: Pick<Reader, 'memory' | 'facts' | 'frontProblem'>,
): TokenFileState {
  // Only the problem is added. The front has loaded its tokens, so the rest of its state remains valid.
  if (frontProblem !== undefined) return state.problem === undefined ? { ...state, ...frontProblem } : state;
  return facts !== undefined && !hasProcess(facts) && !isActive(memory.state)
    ? { ...state, isServerBehindFrontDown: true }
    : state;
}

/**
 * Returns the error for the unit's failed restart, or `undefined` if there is none. A failed drain and a tied unit that
 * is down have their own codes, because each needs a different remedy.
 */
export function describeFailure(
  memory: UnitMemory,
): { readonly problem: ErrorCode; readonly cause: string } | undefined {
  const failure = failureOf(memory.state);
  if (failure === undefined) return undefined;
  const { of, cause, tiedUnit } = failure;
  if (of === 'drain') return { problem: 'run_drain_failed', cause };
  const isOnlyTied = tiedUnit !== undefined && memory.state.name === 'failed' && memory.run !== undefined;
  return {
    problem: isOnlyTied && listTiedUnitsDown(memory).length > 0 ? 'run_tied_unit_down' : 'run_restart_failed',
    cause,
  };
}

/**
 * Returns the state of a paused file, extended with its units. The problem that confirms the pause is omitted until the
 * agent has stopped managing all of the units.
 */
export function withPausedUnits(
  state: TokenFileState,
  all: readonly { readonly config: UnitConfig; readonly isPaused: boolean }[],
): TokenFileState {
  const { problem: _problem, cause: _cause, ...unconfirmed } = state;
  const programs = all.map(
    ({ config }): ProgramReport => ({
      ...{ id: programIdOf(config), service: config.name ?? state.name, state: PAUSED_PROGRAM, isBehind: false },
      ...{ handover: 'closes', budget: config.maxUnavailable ?? DEFAULT_BUDGET },
    }),
  );
  return {
    ...(all.every(({ isPaused }) => isPaused) ? state : unconfirmed),
    units: all.map(({ config }) => config.unit),
    programs: [...(state.programs ?? []), ...programs].slice(0, limits.programsPerTokenFile),
  };
}

/** Returns whether the unit may not have loaded the file's wanted content yet, or must still restart or start. */
function lacksFile({ memory, facts }: Reader, file: UnitFile): boolean {
  return (
    isActive(memory.state) ||
    isTrialDue(memory) ||
    (file.isInCutover !== false && hasExitedInRotation(memory, file)) ||
    awaitsSettings(facts, file) ||
    // A stopped unit may have started between the last observation and a write.
    memory.seen[file.name]?.writes !== file.writes ||
    (memory.run !== undefined && (file.holding !== file.wanted || !hasLoaded(memory, file)))
  );
}

/**
 * Returns what is wrong with the unit apart from a failed restart, or `undefined`. An unhealthy unit still restarts
 * when it receives a restart slot, which may fix it, but it prevents the other instances from restarting.
 */
function obstacleOf({ config, facts, memory }: Reader): Obstacle | undefined {
  const healthProblem = memory.run?.isEmpty ? EMPTY : facts?.isHealthy === false ? UNHEALTHY : undefined;
  const obstacle = facts?.obstacle ?? (memory.state.name === 'idle' ? healthProblem : undefined);
  return obstacle && { ...obstacle, cause: `${config.unit}: ${obstacle.cause}`.slice(0, limits.placeCharacters) };
}

/**
 * Returns whether the settings of the unit's containers are outdated, or were last checked for different accepted
 * versions. A rotation must not finish a phase before the containers have been checked in that phase.
 */
function awaitsSettings(facts: UnitFacts | undefined, { name, accepted }: UnitFile): boolean {
  if (facts?.hasContainers !== true) return false;
  return facts.settings?.accepted[name] !== accepted.join() || facts.settings.outdated.includes(name);
}

/**
 * Marks the file as `unreloaded` while jobs are `pending`. The agent never interrupts a job, and a job that started
 * before the change may still use the old version, or encrypt with it.
 */
function withJobs(state: TokenFileState, file: UnitFile, pending: readonly Reader[]): TokenFileState {
  const running = pending.find(({ memory }) => memory.run !== undefined && !hasLoaded(memory, file));
  if (running !== undefined)
    return markUnreloaded(state, { problem: 'run_process_running', cause: `${running.config.unit} is still running` });
  return pending.length > 0 ? markUnreloaded(state, {}) : state;
}

/**
 * Marks the state as `unreloaded` for this reason. A problem of the file itself takes precedence, because no restart
 * can help before that problem is fixed.
 */
function markUnreloaded(state: TokenFileState, reason: Pick<TokenFileState, 'problem' | 'cause'>): TokenFileState {
  if (state.problem === undefined) return { ...state, state: 'unreloaded', ...reason };
  return state.state === 'reloaded' ? { ...state, state: 'unreloaded' } : state;
}

/** Returns the heartbeat's report for one daemon, from which the hub decides when to grant it a restart slot. */
function reportProgram(reader: Reader, file: UnitFile): ProgramReport {
  const { config, memory, facts, reencryption } = reader;
  const { restartMs } = memory;
  const failure = failureOf(memory.state);
  const obstacle = obstacleOf(reader);
  const needsRestart = failure !== undefined || isBehind(memory, file) || isTrialDue(memory);
  const staleVariables = (facts?.staleVariables ?? [])
    // The hub rejects the whole heartbeat if a variable name does not match this pattern.
    .filter(({ secret, variable }) => secret === file.secret && /^\w{1,64}$/.test(variable))
    .map(({ unit, variable }) => ({ unit, variable }))
    .slice(0, MAX_STALE_VARIABLES);
  const holds = config.front !== undefined && !memory.traits.includes('needsClosedPort') && !isComposeUnit(config.unit);
  return {
    id: programIdOf(config),
    service: config.name ?? file.name,
    state: stateOf(reader),
    isBehind: needsRestart || (facts?.hasContainers === true && facts.isQueued),
    // For `holds`, the hub assumes that no request is lost, and may restart the last healthy instance.
    handover: holds && !config.onDemand ? 'holds' : 'closes',
    ...(holds && config.onDemand && { holdsOnDemand: true }),
    budget: config.maxUnavailable ?? DEFAULT_BUDGET,
    passedTrials: listPassedTrials(memory),
    ...(config.drain !== undefined && { drains: true }),
    ...(restartMs !== undefined && { restartMs }),
    ...(facts !== undefined && facts.stopMs >= LONG_STOP_MS && { stopMs: facts.stopMs }),
    ...(failure && { cause: failure.cause.replace(/^with version \d+, it /, '') }),
    ...(reader.tiedUnits?.length && { tiedUnits: reader.tiedUnits }),
    ...(obstacle && { obstacle }),
    ...(staleVariables.length > 0 && { staleVariables }),
    ...(reencryption && { reencryption }),
    ...(reader.pendingEdit && { pendingEdit: reader.pendingEdit }),
  };
}

function stateOf({ memory: { state, run, isCrashed }, facts, isRestartedByTie }: Reader): ProgramState {
  if (failureOf(state) !== undefined) return 'failed';
  if (isActive(state) || isRestartedByTie) return 'restarting';
  if (run?.isEmpty) return 'crashed';
  if (run !== undefined) return run.hasStayedUp && facts?.isHealthy !== false ? 'up' : 'starting';
  return isCrashed ? 'crashed' : 'stopped';
}
