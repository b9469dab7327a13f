/**
 * The restart engine's driver for Docker Compose services, whose units are named `compose:PROJECT/SERVICE`. On each
 * step, the engine asks the driver to observe a service, and then passes it any request to stop, start or restart it.
 *
 * A replacement is the background job, run as a systemd unit, that carries out such a request. An obstacle is a reason
 * why the service cannot be restarted safely (see `check-service.ts`). A dependent is another service of the project
 * that must restart after this one.
 */
import { stat } from 'node:fs/promises';
import { composeFilesOf, countReplicas, parseComposeUnit } from '@rollcall/core/internal/units';
import type { Clock } from '@rollcall/core/ports';
import { listContainersOf } from '@rollcall/platforms/internal/docker';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { isActive, type Request, type RestartState, requestedOf } from '@rollcall/restarts/internal/engine';
import { isOverdue, type Obstacle, type UnitFacts, type UnitMemory } from '@rollcall/restarts/internal/units';
import { logOf, subjectOf, type Target } from '../../compose/compose-commands.ts';
import { containerFacts } from '../../compose/container-facts.ts';
import { type DetailReader, readDetails } from '../../units/read-details.ts';
import type { Question, Supervisor, UnitDriver } from '../../units/unit-ports.ts';
import { findLostAddress, forgetAddresses } from './address-record.ts';
import { findObstacle, type Reading, readService } from './check-service.ts';
import { EngineEvents } from './engine-events.ts';
import { listServerCopies } from './list-server-copies.ts';
import { readActivity, readEnding } from './read-containers.ts';
import { forgetReplacing, readReplacing, requestReplacement } from './replace-containers.ts';
import { type Dependent, DependentWatch, groupOf } from './watch-dependents.ts';
import { LayerWatch } from './watch-layers.ts';
import { findTeamCommand } from './watch-team.ts';

/** The cached result of comparing a service with its Compose files. */
interface Checked {
  /** All inputs of the check that the agent can observe without running Compose. */
  readonly cacheKey: string;
  readonly atMs: number;
  readonly reading: Reading | undefined;
  readonly obstacle: Obstacle | undefined;
  /** The first-start variables of the project's database servers that contain an outdated copy of a secret. */
  readonly staleVariables?: UnitFacts['staleVariables'];
}

/** The state of one service at one moment, with a function that sends a request based on that state. */
interface Snapshot extends DetailReader {
  readonly facts: UnitFacts;
  readonly dependents: readonly Dependent[];
  request(verb: Request | 'renew', state: RestartState<unknown>): Promise<void>;
}

/**
 * How long a cached check stays valid. It must expire, because a project can include files that the agent does not
 * watch. It does not expire during a replacement, or while there is no rotation, obstacle or permitted restart.
 */
const CHECK_MAX_AGE_MS = { beforeRestart: 2_000, otherwise: 30_000 } as const;
const ONE_FRONT: Obstacle = { problem: 'compose_unusable', cause: 'its front serves only one of its containers' };

/**
 * Resolves to the project, service and containers (newest first) of a unit. Resolves to `undefined` if the name is not
 * that of a Compose service, or if the service has no containers.
 */
export async function findTarget(unit: string): Promise<Target | undefined> {
  const service = parseComposeUnit(unit);
  const [newest, ...rest] = await listContainersOf(unit);
  return service && newest && { ...service, containers: [newest, ...rest] };
}

/** Observes and restarts the Compose services that are connected to this agent. */
export class Compose implements Supervisor {
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly #events = new EngineEvents();
  readonly #layers: LayerWatch;
  readonly #dependents: DependentWatch;
  /** The last check of each unit. */
  readonly #checked = new Map<string, Checked>();
  /** The Compose files and env files of each unit, as of its last observation. */
  readonly #projectFiles = new Map<string, readonly string[]>();

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.#clock = clock;
    this.#layers = new LayerWatch(clock);
    this.#dependents = new DependentWatch(clock);
  }

  /**
   * Resolves to a text that changes when Docker reports an event for the unit's project, or when one of the unit's
   * managed files or project files changes.
   */
  async changeMarker({ unit, files }: UnitConfig): Promise<string> {
    const paths = new Set([...files, ...(this.#projectFiles.get(unit) ?? [])]);
    const stamps = [...paths].map(async (path) => (await stat(path).catch(() => undefined))?.ctimeMs);
    return `${this.#events.changeMarker(parseComposeUnit(unit)?.project ?? '')} ${(await Promise.all(stamps)).join()}`;
  }

  /**
   * Returns a driver for one step of the engine. `observe` resolves to an error text if the service cannot be read.
   * `apply` acts on the snapshot from the last `observe`, and does nothing if there is none.
   */
  driverFor(question: Question): UnitDriver {
    let snapshot: Snapshot | undefined;
    return {
      observe: async (state) => {
        snapshot = await this.#show(question).catch(() => undefined);
        if (snapshot === undefined) return 'Docker does not answer';
        const { facts, dependents } = snapshot;
        const tied = await this.#dependents.observe(dependents, facts, state, question);
        const details = await readDetails(snapshot, facts, state, question);
        return { facts, ...details, tied, nowMs: this.#clock.monotonic() };
      },
      apply: async (state, request) => (request === undefined ? undefined : snapshot?.request(request, state)),
    };
  }

  /** Takes a snapshot of the service, and deletes the records of a finished replacement that are no longer needed. */
  async #show(question: Question): Promise<Snapshot> {
    const { config, memory } = question;
    // Read the replacement's state first. If it has finished, the containers that are read next reflect its result.
    const replacing = await readReplacing(config.unit);
    const target = await findTarget(config.unit);
    const containers = target?.containers ?? [];
    const teamCommand = replacing === 'running' ? undefined : target && findTeamCommand(subjectOf(target));
    const facts = containerFacts(containers, {
      nowMs: this.#clock.now(),
      isQueued: replacing === 'running' || (teamCommand !== undefined && teamCommand !== 'attaches'),
      invocation: memory.run?.invocation,
    });
    const checked = target && (await this.#check(target, question, facts));
    const isDownAfterFailure = replacing === 'failed' && memory.state.name === 'idle' && facts.state !== 'running';
    const obstacle =
      checked?.obstacle ??
      (isDownAfterFailure && target && checked?.reading?.outdated.length ? recreationFailed(target) : undefined);
    // Forget a failed replacement once the service runs and no restart is in progress, or once the service is down and
    // there is no obstacle to report.
    const isFailureObsolete =
      replacing === 'failed' &&
      ((facts.state === 'running' && !isActive(memory.state)) || (isDownAfterFailure && !obstacle));
    if (isFailureObsolete) await forgetReplacing(config.unit);
    // A failed replacement counts as a crash, even though the old container runs again if Compose could not create a
    // new one. A crash does not count during a replacement, because a rollback can begin only afterward.
    const hasCrashed = (facts.hasCrashed && replacing !== 'running') || replacing === 'failed';
    const lostAddress = replacing === 'running' ? undefined : await findLostAddress(config.unit);
    if (replacing !== 'running' && lostAddress === undefined && memory.state.name === 'idle')
      await forgetAddresses(config.unit);
    const dependents = target ? await this.#dependents.list(target, question) : [];
    // After a deadline, a changed address must not block the restart, which would keep a leaked version in use. The
    // address is reported again after the restart.
    const isPastDeadline = question.files.some((file) => isOverdue(memory, file));
    const addressObstacle = isPastDeadline ? undefined : lostAddress;
    return {
      facts: {
        ...facts,
        hasCrashed,
        ...(checked && toFacts({ ...checked, obstacle: obstacle ?? addressObstacle }, question)),
      },
      dependents,
      readActivity: () => readActivity(containers),
      readEnding: async () => {
        const ending = await readEnding(containers);
        const exit = target ? `was not restarted by Compose; see ${logOf(target)}` : 'needs `docker compose up -d`';
        return replacing === 'failed' ? { wasStopped: false, exit } : ending;
      },
      request: async (verb, state) => {
        if (target === undefined) return;
        await requestReplacement(verb, target, {
          config,
          // If there is an obstacle, a service that is down is started with its existing containers, and not recreated.
          reading: obstacle ? undefined : checked?.reading,
          dependents: dependents.filter(({ unit }) => groupOf(state).includes(unit)),
          // A rollback must stop the containers, except after a failed replacement, when they may be the original ones.
          mustStop: isPastDeadline || (state.name === 'rollingBack' && replacing !== 'failed'),
        });
      },
    };
  }

  /** Compares the service with its Compose files, or returns the last result if that is still valid. */
  async #check(target: Target, question: Question, { isQueued }: UnitFacts): Promise<Checked> {
    const { config, files, memory, mayRestart } = question;
    const { directory, composeFiles, envFiles } = composeFilesOf(target.containers[0]);
    this.#projectFiles.set(config.unit, [...composeFiles, ...envFiles, `${directory}/.env`]);
    const last = this.#checked.get(config.unit);
    const atMs = this.#clock.monotonic();
    // Compose must not be asked about containers that it is changing.
    if (isQueued) return { cacheKey: '', atMs, reading: undefined, obstacle: undefined };
    const isRestarting = isBeingReplaced(memory);
    const stamps = files.map(({ name, holding, writes, accepted }) => [name, holding, writes, accepted]);
    const ids = target.containers.map(({ Id, State }) => [Id, State.Status]);
    const cacheKey = JSON.stringify([config, stamps, ids, isRestarting || (await this.changeMarker(config))]);
    const isIdle = isRestarting || (last?.obstacle === undefined && files.every(({ accepted }) => accepted.length < 2));
    const maxAgeMs = mayRestart && !isRestarting ? CHECK_MAX_AGE_MS.beforeRestart : CHECK_MAX_AGE_MS.otherwise;
    const isAgeIrrelevant = (isIdle && !mayRestart) || isRestarting;
    const isCacheValid = last?.cacheKey === cacheKey && (isAgeIrrelevant || atMs - last.atMs < maxAgeMs);
    if (isCacheValid) return last;
    const staleVariables = (await listServerCopies(target.project, files)).filter(({ isStale }) => isStale);
    const checked = {
      ...(await check(target, question, this.#layers)),
      staleVariables,
      cacheKey,
      atMs: this.#clock.monotonic(),
    };
    this.#checked.set(config.unit, checked);
    return checked;
  }
}

/** Reads the service, and finds the first obstacle to a restart. During a replacement, only a failed read is one. */
async function check(
  target: Target,
  question: Question,
  layers: LayerWatch,
): Promise<Pick<Checked, 'reading' | 'obstacle'>> {
  const { config, files, memory } = question;
  const reading = await readService(target, files);
  if ('problem' in reading) return { reading: undefined, obstacle: reading };
  if (isBeingReplaced(memory)) return { reading, obstacle: undefined };
  if (config.front !== undefined && countReplicas(target.containers) > 1) return { reading, obstacle: ONE_FRONT };
  const obstacle = await findObstacle(target, files, reading);
  // Skip the check for data during a rollback. The new container failed verification, and contains only the files that
  // it created at startup.
  if (obstacle !== undefined || memory.state.name === 'rollingBack') return { reading, obstacle };
  return { reading, obstacle: await layers.findObstacle(target, reading, question) };
}

/** Returns whether the agent has requested new containers since the last boot, and has not verified them yet. */
function isBeingReplaced({ state }: UnitMemory): boolean {
  const step = requestedOf(state);
  return step !== undefined && step.interruptedBy !== 'boot';
}

function recreationFailed(target: Target): Obstacle {
  const cause = `Compose could not recreate it; see ${logOf(target)}, and run \`docker compose up --no-start ${target.service}\``;
  return { problem: 'compose_unusable', cause };
}

function toFacts(
  { reading, obstacle, staleVariables }: Checked,
  { files }: Question,
): Pick<UnitFacts, 'settings' | 'obstacle' | 'staleVariables'> {
  const namesOf = (some: readonly { name: string }[]): string[] => some.map(({ name }) => name);
  const accepted = Object.fromEntries(files.map((file) => [file.name, file.accepted.join()]));
  return {
    obstacle,
    staleVariables,
    settings: reading && { unmounted: namesOf(reading.unmounted), outdated: namesOf(reading.outdated), accepted },
  };
}
