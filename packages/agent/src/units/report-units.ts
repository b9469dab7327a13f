/** Adds the connected units of a managed file to its state. The file is loaded once none of them is behind it. */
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

export interface Reader {
  readonly config: UnitConfig;
  readonly memory: UnitMemory;
  /** Absent until the first look, and while systemd does not answer. */
  readonly facts: UnitFacts | undefined;
  readonly problem?: string | undefined;
  readonly lacksFront?: boolean;
  readonly frontProblem?: FrontProblem | undefined;
  /** systemd is restarting it, because the agent is restarting a unit to which it is tied. */
  readonly isRestartedByTie?: boolean;
  readonly tiedUnits?: ProgramReport['tiedUnits'] | undefined;
  readonly reencryption?: Reencryption | undefined;
  readonly pendingEdit?: ProgramReport['pendingEdit'] | undefined;
}

/** systemd's default is 90 seconds. */
const LONG_STOP_MS = 120_000;
const UNHEALTHY: Obstacle = { problem: 'compose_unusable', cause: 'it fails its health check' };
const EMPTY: Obstacle = { problem: 'run_daemon_gone', cause: 'it has no running process' };

export function programIdOf({ unit }: UnitConfig): string {
  return programIdOfUnit(unit);
}

/** Returns the tied units as a heartbeat lists them. The connected ones come first, because they share the restart slot. */
export function describeTiedUnits(
  names: readonly string[],
  connected: readonly UnitConfig[],
): ProgramReport['tiedUnits'] {
  const described = names
    // The hub refuses a whole heartbeat with another name.
    .filter((unit) => /^\w[\w:.@/\\-]{0,254}$/.test(unit))
    .map((unit) => {
      const config = connected.find((one) => one.unit === unit);
      return config === undefined ? { unit } : { unit, program: programIdOf(config) };
    });
  return described.sort((a, b) => Number('program' in b) - Number('program' in a)).slice(0, MAX_TIED_UNITS);
}

/** `file` is absent while the agent does not know what the managed file has. */
export function withUnits(state: TokenFileState, file: UnitFile | undefined, all: readonly Reader[]): TokenFileState {
  const hasList = state.inFile?.hasList === true;
  // The hub takes a unit that is missing among the programs for disconnected, so they are named together or not at all.
  const { programs: others = [], ...rest } = state;
  const known = {
    ...rest,
    units: all.map(({ config }) => config.unit),
    // A wrapper that reads the same file gives the list only to its own program.
    ...(state.hasList !== undefined && state.inFile && { hasList }),
  };
  if (file === undefined) return known;
  const unseen = all.find(({ facts }) => facts === undefined);
  if (unseen !== undefined) {
    const cause = unseen.problem && `${unseen.config.unit}: ${unseen.problem}`;
    // Until the unit is observed, its host must not count as switched.
    const mayRestart = { ...known, ...(!hasList && { restartsAtSwitch: true }) };
    return unloaded(mayRestart, cause ? { problem: 'unit_state_unknown', cause } : {});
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
  // What only keeps a unit from restarting does not hold a rotation that needs no further restart.
  const [obstacle] = daemons
    .filter((one) => restartsAgain || isPending(one) || one.facts?.obstacle?.problem === 'compose_unusable')
    .flatMap((one) => obstacleOf(one) ?? []);
  if (obstacle !== undefined) return unloaded(reported, obstacle);
  const [failure] = daemons.flatMap(({ memory }) => describeFailure(memory) ?? []);
  if (failure !== undefined) return unloaded(reported, failure);
  const [frontProblem] = daemons.flatMap((one) => one.frontProblem ?? []);
  if (frontProblem !== undefined) return unloaded(reported, frontProblem);
  const unheld = daemons.find(({ lacksFront }) => lacksFront)?.config.front;
  if (unheld !== undefined) return unloaded(reported, { problem: 'front_stopped', cause: unheld });
  if (!daemons.some(isPending)) return withJobs(reported, file, all.filter(isPending));
  // The hub gives no restart slot for a drifted file, and a switch or a rollback needs one.
  const isChanging = programs.some((one) => one.isBehind || one.state === 'restarting');
  if (daemons.some(({ memory }) => isRateLimited(memory, file)) && !isChanging)
    return { ...reported, state: 'drifted', problem: 'managed_file_reverted' };
  const isWaiting = programs.some((one) => one.isBehind && one.state !== 'restarting');
  return unloaded(reported, isWaiting ? WAITING : {});
}

/** Adds what the agent knows about a front and its server to the state of that front's own token file. */
export function withFront(
  state: TokenFileState,
  { memory, facts, frontProblem }: Pick<Reader, 'memory' | 'facts' | 'frontProblem'>,
): TokenFileState {
  // The front has loaded its tokens, and its claims still count.
  if (frontProblem !== undefined) return state.problem === undefined ? { ...state, ...frontProblem } : state;
  return facts !== undefined && !hasProcess(facts) && !isActive(memory.state)
    ? { ...state, isServerBehindFrontDown: true }
    : state;
}

/** Returns the error for a failed restart. A failed drain and a tied unit that is down each need another remedy. */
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

/** Adds its units to the state of a paused file. The state has no problem until the agent has stopped following all of them. */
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

function lacksFile({ memory, facts }: Reader, file: UnitFile): boolean {
  return (
    isActive(memory.state) ||
    isTrialDue(memory) ||
    (file.isInCutover !== false && hasExitedInRotation(memory, file)) ||
    awaitsSettings(facts, file) ||
    // A stopped unit may have started between the last look and a write.
    memory.seen[file.name]?.writes !== file.writes ||
    (memory.run !== undefined && (file.holding !== file.wanted || !hasLoaded(memory, file)))
  );
}

/** An unhealthy unit still restarts in its turn, which may cure it. But it keeps the other instances from restarting. */
function obstacleOf({ config, facts, memory }: Reader): Obstacle | undefined {
  const sickness = memory.run?.isEmpty ? EMPTY : facts?.isHealthy === false ? UNHEALTHY : undefined;
  const obstacle = facts?.obstacle ?? (memory.state.name === 'idle' ? sickness : undefined);
  return obstacle && { ...obstacle, cause: `${config.unit}: ${obstacle.cause}`.slice(0, limits.placeCharacters) };
}

/** A rotation must not pass a phase before the containers were checked in it. */
function awaitsSettings(facts: UnitFacts | undefined, { name, accepted }: UnitFile): boolean {
  if (facts?.hasContainers !== true) return false;
  return facts.settings?.accepted[name] !== accepted.join() || facts.settings.outdated.includes(name);
}

/** A job is never interrupted. One that began before the change may still use the old version, or encrypt with it. */
function withJobs(state: TokenFileState, file: UnitFile, pending: readonly Reader[]): TokenFileState {
  const running = pending.find(({ memory }) => memory.run !== undefined && !hasLoaded(memory, file));
  if (running !== undefined)
    return unloaded(state, { problem: 'run_process_running', cause: `${running.config.unit} is still running` });
  return pending.length > 0 ? unloaded(state, {}) : state;
}

/** The file's own problem comes first, because no restart can help before that is fixed. */
function unloaded(state: TokenFileState, reason: Pick<TokenFileState, 'problem' | 'cause'>): TokenFileState {
  if (state.problem === undefined) return { ...state, state: 'unreloaded', ...reason };
  return state.state === 'reloaded' ? { ...state, state: 'unreloaded' } : state;
}

function reportProgram(reader: Reader, file: UnitFile): ProgramReport {
  const { config, memory, facts, reencryption } = reader;
  const { restartMs } = memory;
  const failure = failureOf(memory.state);
  const obstacle = obstacleOf(reader);
  const needsRestart = failure !== undefined || isBehind(memory, file) || isTrialDue(memory);
  const staleVariables = (facts?.staleVariables ?? [])
    // The hub refuses a whole heartbeat with another name.
    .filter(({ secret, variable }) => secret === file.secret && /^\w{1,64}$/.test(variable))
    .map(({ unit, variable }) => ({ unit, variable }))
    .slice(0, MAX_STALE_VARIABLES);
  const holds = config.front !== undefined && !memory.traits.includes('needsClosedPort') && !isComposeUnit(config.unit);
  return {
    id: programIdOf(config),
    service: config.name ?? file.name,
    state: stateOf(reader),
    isBehind: needsRestart || (facts?.hasContainers === true && facts.isQueued),
    // For `holds`, a hub promises that no request is lost, and may restart the last healthy instance.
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
