/** The engine's driver for Compose services. */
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

interface Checked {
  /** All that the check has depended on, as far as the agent can see that without Compose. */
  readonly cacheKey: string;
  readonly atMs: number;
  readonly reading: Reading | undefined;
  readonly obstacle: Obstacle | undefined;
  readonly staleVariables?: UnitFacts['staleVariables'];
}

/** One service at one moment. */
interface Snapshot extends DetailReader {
  readonly facts: UnitFacts;
  readonly dependents: readonly Dependent[];
  request(verb: Request | 'renew', state: RestartState<unknown>): Promise<void>;
}

/** A project can have files that the agent does not watch. So a check grows old, except between rotations. */
const CHECK_LASTS_MS = { beforeRestart: 2_000, otherwise: 30_000 } as const;
const ONE_FRONT: Obstacle = { problem: 'compose_unusable', cause: 'its front serves only one of its containers' };

export async function findTarget(unit: string): Promise<Target | undefined> {
  const service = parseComposeUnit(unit);
  const [newest, ...rest] = await listContainersOf(unit);
  return service && newest && { ...service, containers: [newest, ...rest] };
}

export class Compose implements Supervisor {
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly #events = new EngineEvents();
  readonly #layers: LayerWatch;
  readonly #dependents: DependentWatch;
  /** By unit. */
  readonly #checked = new Map<string, Checked>();
  readonly #projectFiles = new Map<string, readonly string[]>();

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.#clock = clock;
    this.#layers = new LayerWatch(clock);
    this.#dependents = new DependentWatch(clock);
  }

  async changeMarker({ unit, files }: UnitConfig): Promise<string> {
    const paths = new Set([...files, ...(this.#projectFiles.get(unit) ?? [])]);
    const stamps = [...paths].map(async (path) => (await stat(path).catch(() => undefined))?.ctimeMs);
    return `${this.#events.changeMarker(parseComposeUnit(unit)?.project ?? '')} ${(await Promise.all(stamps)).join()}`;
  }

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

  async #show(question: Question): Promise<Snapshot> {
    const { config, memory } = question;
    // In this order, the containers are never older than the end of their replacement.
    const replacing = await readReplacing(config.unit);
    const target = await findTarget(config.unit);
    const containers = target?.containers ?? [];
    const intent = replacing === 'running' ? undefined : target && findTeamCommand(subjectOf(target));
    const facts = containerFacts(containers, {
      nowMs: this.#clock.now(),
      isQueued: replacing === 'running' || (intent !== undefined && intent !== 'attaches'),
      invocation: memory.run?.invocation,
    });
    const checked = target && (await this.#check(target, question, facts));
    const isUnrenewed = replacing === 'failed' && memory.state.name === 'idle' && facts.state !== 'running';
    const obstacle =
      checked?.obstacle ??
      (isUnrenewed && target && checked?.reading?.outdated.length ? notRenewed(target) : undefined);
    if (
      replacing === 'failed' &&
      ((facts.state === 'running' && !isActive(memory.state)) || (isUnrenewed && !obstacle))
    )
      await forgetReplacing(config.unit);
    // The old container runs again if Compose could not create another. A rollback can begin only after the replacement.
    const hasCrashed = (facts.hasCrashed && replacing !== 'running') || replacing === 'failed';
    const lostAddress = replacing === 'running' ? undefined : await findLostAddress(config.unit);
    if (replacing !== 'running' && lostAddress === undefined && memory.state.name === 'idle')
      await forgetAddresses(config.unit);
    const dependents = target ? await this.#dependents.list(target, question) : [];
    // A changed address is reported again after the restart, and must not keep a leaked version in use.
    const isPastDeadline = question.files.some((file) => isOverdue(memory, file));
    const addressObstacle = isPastDeadline ? undefined : lostAddress;
    return {
      facts: {
        ...facts,
        hasCrashed,
        ...(checked && describe({ ...checked, obstacle: obstacle ?? addressObstacle }, question)),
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
          // With an obstacle, a service that is down only gets its present containers back.
          reading: obstacle ? undefined : checked?.reading,
          dependents: dependents.filter(({ unit }) => groupOf(state).includes(unit)),
          // After a failed replacement, the running containers may be the original ones.
          mustStop: isPastDeadline || (state.name === 'rollingBack' && replacing !== 'failed'),
        });
      },
    };
  }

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
    const lastsMs = mayRestart && !isRestarting ? CHECK_LASTS_MS.beforeRestart : CHECK_LASTS_MS.otherwise;
    if (last?.cacheKey === cacheKey && ((isIdle && !mayRestart) || isRestarting || atMs - last.atMs < lastsMs))
      return last;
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
  // A container that has failed its proof has only its own first files.
  if (obstacle !== undefined || memory.state.name === 'rollingBack') return { reading, obstacle };
  return { reading, obstacle: await layers.findObstacle(target, reading, question) };
}

/** Returns whether the agent has asked for new containers since the last boot, and has yet to verify them. */
function isBeingReplaced({ state }: UnitMemory): boolean {
  const step = requestedOf(state);
  return step !== undefined && step.interruptedBy !== 'boot';
}

function notRenewed(target: Target): Obstacle {
  const cause = `Compose could not recreate it; see ${logOf(target)}, and run \`docker compose up --no-start ${target.service}\``;
  return { problem: 'compose_unusable', cause };
}

function describe(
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
