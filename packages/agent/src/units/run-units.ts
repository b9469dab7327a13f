/**
 * The agent's loop for connected units, which are the systemd units and Compose containers that it restarts after it
 * has changed a secret in their managed files. The loop runs beside the token file loop, polls each `WatchedUnit` about
 * twice a second, and adds the units' state to the state of their files.
 *
 * While a unit is running, its file changes when the unit has a restart slot, the hub's permission to restart, which
 * the code calls a "turn". The file counts as loaded after the restart. A front is a proxy that can hold the unit's
 * requests meanwhile.
 */
import { parseComposeUnit, parseUserUnit } from '@rollcall/core/internal/units';
import type { TokenFileConfig } from '@rollcall/protocol';
import { type UnitConfig, unitReads } from '@rollcall/protocol/internal/units';
import { failureOf, isActive, requestedOf } from '@rollcall/restarts/internal/engine';
import type { FailedPeer, UnitFile } from '@rollcall/restarts/internal/units';
import { valuesOf } from '../managed-files/find-places.ts';
import type { UnitNeeds } from '../managed-files/plan-file.ts';
import { createWakeup, joinReports, wakingReport } from '../reports/reports.ts';
import type { AgentState } from '../state/agent-state.ts';
import { causeOf } from '../state/files-on-disk.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { HeldAssignments, TokenFiles } from '../token-files/run-token-files.ts';
import { needsOf } from './file-needs.ts';
import { frontStepOf, isHeld } from './order-front.ts';
import { describeTiedUnits, programIdOf, withFront, withPausedUnits, withUnits } from './report-units.ts';
import type { KnownFile } from './unit-ports.ts';
import type { EditWatch } from './watch-edits.ts';
import { type UnitPorts, WatchedUnit } from './watch-unit.ts';

export interface Units {
  /**
   * Wraps the given token files: `states` includes the state of their units, and `run` also runs the loop for units.
   */
  readonly files: TokenFiles;
  /** Replaces the connected units. The stored state of a unit that is no longer listed is reset. */
  readonly configure: (units: readonly UnitConfig[]) => void;
  /** Sets the hub's instructions that say which programs should re-encrypt their data. */
  readonly mayReencrypt: (orders: AgentState['reencrypt']) => void;
  /**
   * Sets the cutovers and trial restarts from the hub's last response, or `undefined` before the first response. In a
   * cutover, all hosts switch to the new version at the same moment.
   */
  readonly followCutovers: (orders: CutoverOrders | undefined) => void;
  /** Returns what the units need from a managed file, such as the version that it must contain before they restart. */
  readonly needsOf: (file: Pick<TokenFileConfig, 'name' | 'path' | 'secret'>) => UnitNeeds;
}

type CutoverOrders = Pick<NonNullable<AgentState['lastAnswer']>, 'trials' | 'cutovers'>;

/**
 * The loop polls faster while a file changes before a restart, because the program may already be using a different
 * version than its peers.
 */
const POLL_MS = { usually: 500, beforeRestart: 100 } as const;
const IDLE_MS = 3_600_000;

/** Creates the loop for connected units on top of `files`. It starts when the returned `files.run` is called. */
export function runUnits(ports: UnitPorts, files: TokenFiles, initial: HeldAssignments, edits: EditWatch): Units {
  const { clock, log } = ports;
  const changed = createWakeup();
  const reconfigured = createWakeup();
  let units: readonly WatchedUnit[] = [];
  let held = initial;
  let grants: { readonly turns: AgentState['turns']; readonly urgent: readonly string[] } = { turns: [], urgent: [] };
  let reencryptInstructions: AgentState['reencrypt'];
  let cutoverOrders: CutoverOrders | undefined;
  /** A summary of the states in the last round. A change triggers a heartbeat. */
  let announced: string | undefined;

  const readersOf = (file: Pick<TokenFileConfig, 'path' | 'secret'>): WatchedUnit[] =>
    units.filter(({ config }) => unitReads(config, file));
  const listManaged = (): TokenFileState[] =>
    files.states().filter((state) => state.inPlace && readersOf(state).length > 0);
  const acceptedOf = (secret: string): number[] => held.get(secret)?.accept.map(({ version }) => version) ?? [];

  /** Returns the managed file as the restart logic sees it, or `undefined` while its content is unknown. */
  function toUnitFile({ name, path, secret, inFile, problem, state }: TokenFileState): UnitFile | undefined {
    if (inFile === undefined) return undefined;
    const { holding, wanted } = inFile;
    // A write does not count until systemd or a command has loaded the file, as with `daemon-reload` for a unit file.
    const writes = state === 'unreloaded' ? undefined : inFile.writes;
    const isStuck = problem !== undefined && problem !== 'store_record_unusable';
    const accepted = acceptedOf(secret);
    const isUrgent = grants.urgent.includes(name);
    const isLost = problem === 'managed_file_no_copy';
    const isInCutover = cutoverOrders && cutoverOrders.cutovers?.includes(secret) === true;
    return { name, path, secret, holding, writes, wanted, accepted, isStuck, isLost, isUrgent, isInCutover };
  }

  /**
   * Adds the secret's values and the expected content. Returns `undefined` if the host has no assignment for the
   * secret, or if the file has changed since `file` was read.
   */
  function know(file: UnitFile): KnownFile | undefined {
    const { inFile, secret = '' } = files.states(file.name).find(({ name }) => name === file.name) ?? {};
    const assignment = held.get(secret);
    if (!assignment || inFile?.holding !== file.holding || inFile.writes !== (file.writes ?? inFile.writes))
      return undefined;
    const hasHash = inFile.found.copies.some(({ hash }) => hash !== undefined);
    const content = inFile.contentWith(file.holding);
    return { ...file, secret, values: valuesOf(assignment), earlier: inFile.earlier, hasHash, content };
  }

  /**
   * Returns the front that holds the requests of the named unit, if there is one. An on-demand front is never returned,
   * because it runs only while its own unit restarts.
   */
  function frontOf(name: string): string | undefined {
    const unit = units.find(({ config }) => config.unit === name);
    return unit !== undefined && !unit.config.onDemand && isHeld(unit.memory) ? unit.config.front : undefined;
  }

  /** Returns whether the agent is restarting a unit whose restart systemd propagates to this unit. */
  function isRestartedByTie({ config }: WatchedUnit): boolean {
    return units.some(({ memory, tiedUnits }) => isActive(memory.state) && tiedUnits.includes(config.unit));
  }

  /**
   * Returns whether the unit's files are being written for its restart, or the unit has a restart slot and its files
   * have yet to be updated to a new assignment.
   */
  function isAboutToRestart({ config, memory }: WatchedUnit): boolean {
    const hasSlot = grants.turns !== 'ungranted' && grants.turns?.includes(programIdOf(config)) === true;
    const hasOutdatedFile = (): boolean => listManaged().some((state) => unitReads(config, state) && isOutdated(state));
    return memory.state.name === 'writing' || (hasSlot && hasOutdatedFile());
  }

  function isOutdated({ secret, revision }: TokenFileState): boolean {
    return revision !== (held.get(secret)?.revision ?? null);
  }

  /**
   * Advances one unit: updates its front, its restart, its pending edits, and its commands that verify or re-encrypt.
   */
  async function poll(unit: WatchedUnit, signal: AbortSignal): Promise<void> {
    const { config } = unit;
    // This also runs for a paused unit, because its front keeps admitting callers.
    await unit.front?.poll(config);
    const own = listManaged().filter((state) => unitReads(config, state));
    if (own.some(({ pausedAs }) => pausedAs !== undefined)) return unit.pause();
    // A new assignment must reach all of the unit's files first, or the unit would restart twice.
    if (own.length === 0 || own.some(isOutdated)) return;
    const peers = [...new Set(own.flatMap(readersOf))].filter((other) => other !== unit);
    await edits.resume(unit);
    const hasTurn = grants.turns === 'ungranted' || grants.turns?.includes(programIdOf(config)) === true;
    const given = {
      files: own.flatMap((state) => toUnitFile(state) ?? []),
      hasTurn:
        hasTurn && !isRestartedByTie(unit) && !units.some((other) => other !== unit && blocksRestartOf(other, unit)),
      trials: cutoverOrders?.trials?.filter(({ program }) => program === programIdOf(config)).map(({ id }) => id),
      peers: peers.flatMap((peer) => describeFailedPeer(peer) ?? []),
      restarting: units.flatMap((other) => (other !== unit && isActive(other.memory.state) ? other.config.unit : [])),
    };
    await unit.poll(given, { know, frontOf });
    await edits.poll(unit, files.states());
    if (config.verify === undefined) return;
    for (const [secret, same] of Map.groupBy(own, (state) => state.secret)) {
      const other = held.get(secret)?.list && acceptedOf(secret).find((one) => one !== held.get(secret)?.send);
      const order = reencryptInstructions?.find(
        (one) => one.secret === secret && one.program === programIdOf(config),
      )?.order;
      unit.keys.follow(secret, { config, files: same, other, order }, signal);
    }
  }

  /** Adds the state of the units that read this file, or of the server behind the front that reads it. */
  function withUnitState(state: TokenFileState): TokenFileState {
    const readers = state.inPlace ? readersOf(state) : [];
    // A front with --listen has a token file with the name of its service.
    const fronted = state.inPlace ? undefined : units.find(({ config }) => config.front && config.name === state.name);
    if (fronted !== undefined) {
      const { memory, facts, front } = fronted;
      return withFront(state, { memory, facts, frontProblem: front?.problem });
    }
    if (readers.length === 0) return state;
    if (state.pausedAs !== undefined) return withPausedUnits(state, readers);
    return withUnits(
      state,
      toUnitFile(state),
      readers.map((unit) => ({
        ...{
          config: unit.config,
          memory: unit.memory,
          facts: unit.facts,
          problem: unit.problem,
          lacksFront: unit.lacksFront,
        },
        frontProblem: unit.front?.problem,
        isRestartedByTie: isRestartedByTie(unit),
        tiedUnits: describeTiedUnits(
          unit.tiedUnits,
          units.map(({ config }) => config),
        ),
        pendingEdit: edits.pendingOf(unit),
        reencryption: unit.config.verify === undefined ? undefined : unit.keys.reportOf(state.secret),
      })),
    );
  }

  /** Polls all units until `signal` aborts, and then starts any unit that a restart in progress has stopped. */
  async function watch(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', reconfigured.notify, { once: true });
    const busy = new Set<string>();
    const follow = async (some: readonly WatchedUnit[]): Promise<void> => {
      for (const unit of some) {
        // While a front in this Compose project holds requests, skip the other containers. Polling them could delay the
        // instructions to that front, which would then open its port again.
        if (projectOf(unit) !== undefined && !isHolding(unit) && some.some(isHolding)) continue;
        await poll(unit, signal).catch((error: unknown) => {
          log.error('the agent failed unexpectedly while managing a unit; report this bug', { cause: causeOf(error) });
        });
      }
    };
    while (!signal.aborted) {
      for (const [queue, same] of Map.groupBy(units, queueOf)) {
        if (queue === undefined) await follow(same);
        // Poll these in the background. A container or a user's systemd can take a minute to answer, and the front of
        // another unit may be holding requests meanwhile.
        else if (!busy.has(queue)) {
          busy.add(queue);
          void follow(same).finally(() => busy.delete(queue));
        }
      }
      const shown = listManaged().map(withUnitState);
      const summary = JSON.stringify(shown.map(({ state, problem, programs }) => [state, problem, programs]));
      if (summary !== (announced ?? '[]')) changed.notify();
      announced = summary;
      const pauseMs = units.some(isAboutToRestart) ? POLL_MS.beforeRestart : POLL_MS.usually;
      await clock.sleep(units.length === 0 ? IDLE_MS : pauseMs, reconfigured.wait());
      reconfigured.wake();
    }
    await Promise.all(units.map((unit) => unit.release()));
  }

  return {
    configure(configs) {
      for (const unit of units) if (configs.every((one) => one.unit !== unit.config.unit)) void unit.forget();
      units = configs.map((config) =>
        Object.assign(units.find((one) => one.config.unit === config.unit) ?? new WatchedUnit(ports, config), {
          config,
        }),
      );
      reconfigured.notify();
    },
    mayReencrypt(next) {
      reencryptInstructions = next;
    },
    followCutovers(next) {
      cutoverOrders = next;
    },
    needsOf: (file) => needsOf(file, readersOf(file).some(projectOf) ? listManaged() : [], units),
    files: {
      ...files,
      hold(next) {
        held = next;
        files.hold(next);
      },
      mayRestart(names, urgent = [], turns) {
        if (JSON.stringify(turns) !== JSON.stringify(grants.turns)) reconfigured.notify();
        grants = { turns, urgent };
        files.mayRestart(names, urgent, turns);
      },
      states: (name) => (units.length === 0 ? files.states(name) : files.states(name).map(withUnitState)),
      reports: joinReports(files.reports, wakingReport(changed)),
      async run(signal) {
        await Promise.all([files.run(signal), watch(signal)]);
      },
    },
  };
}

/** Returns the unit's Compose project, or `undefined` for a systemd unit. */
function projectOf({ config }: WatchedUnit): string | undefined {
  return parseComposeUnit(config.unit)?.project;
}

/**
 * Returns the queue in which the unit is polled, or `undefined` for a system unit. The units of one Compose project, or
 * of one user, share a queue and wait only for each other.
 */
function queueOf(unit: WatchedUnit): string | undefined {
  const user = parseUserUnit(unit.config.unit)?.user;
  return user === undefined ? projectOf(unit) : `user:${user}`;
}

/**
 * Returns whether `unit` must wait because `other`, in the same Compose project, is being replaced or is about to be.
 * Two containers of a project that are down at the same time can swap their IP addresses.
 */
function blocksRestartOf(other: WatchedUnit, unit: WatchedUnit): boolean {
  const { facts, memory } = other;
  if (facts === undefined || projectOf(unit) === undefined || projectOf(other) !== projectOf(unit)) return false;
  const step = requestedOf(memory.state);
  const isBeingReplaced = step !== undefined && (facts.isQueued || step.name !== 'verifying');
  return !isHolding(unit) && (isHolding(other) || isBeingReplaced);
}

/** Returns whether the unit's front is holding requests, or its files are changing, before its restart. */
function isHolding({ memory }: WatchedUnit): boolean {
  return frontStepOf(memory.state) === 'drain';
}

/**
 * Returns `undefined` unless the unit's restart has failed. The result says whether a rollback is restoring its files.
 */
function describeFailedPeer({ memory: { state } }: WatchedUnit): FailedPeer | undefined {
  if (failureOf(state) === undefined) return undefined;
  const step = state.name === 'rollingBack' ? state.step.name : undefined;
  return { isRestoringFiles: step === 'holding' || step === 'stopping' || step === 'writing' };
}
