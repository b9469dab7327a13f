/**
 * Finds and observes the dependents of a connected Compose service. A connected service is one that the agent restarts
 * after changing its secrets, and its dependents are the services of the same project that must restart after it. The
 * driver in `compose.ts` passes them to the restart engine as "tied" units, which the engine verifies together with the
 * service.
 */
import { stat } from 'node:fs/promises';
import { composeFilesOf, isRunning } from '@rollcall/core/internal/units';
import type { Clock } from '@rollcall/core/ports';
import { listContainers, listContainersOf } from '@rollcall/platforms/internal/docker';
import {
  baselineOf,
  type ProgramObservation,
  type RestartState,
  requestedOf,
} from '@rollcall/restarts/internal/engine';
import type { UnitFacts } from '@rollcall/restarts/internal/units';
import type { DependentTarget, Target } from '../../compose/compose-commands.ts';
import { type ComposeConfig, hasHooks } from '../../compose/compose-config.ts';
import { containerFacts } from '../../compose/container-facts.ts';
import { configFromLabels, listDependents } from '../../compose/dependents.ts';
import type { Command } from '../../compose/replacement.ts';
import { readDetails } from '../../units/read-details.ts';
import type { Question } from '../../units/unit-ports.ts';
import { readActivity, readEnding } from './read-containers.ts';
import { readReplacing } from './replace-containers.ts';
import { findCompose, readProjectConfig } from './run-compose.ts';

export interface Dependent extends DependentTarget {
  readonly unit: string;
  /** The dependent is connected too, and the agent is replacing its containers. */
  readonly isBeingReplaced: boolean;
}

interface Project {
  /** The change times of the Compose files. */
  readonly stamp: string;
  readonly atMs: number;
  readonly compose: Command | undefined;
  readonly config: ComposeConfig;
}

/** The maximum age of a cached project before a restart, because `stamp` does not cover included files. */
const BEFORE_RESTART_MS = 30_000;

/** Returns the units of the dependents that a restart includes. */
export function groupOf(state: RestartState<unknown>): string[] {
  return Object.keys(baselineOf(state)?.tied ?? {});
}

/** Finds the dependents of connected services. It runs Compose again only after an edit, and before a restart. */
export class DependentWatch {
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>;
  /** The cached projects, by project name and Compose files. */
  readonly #projects = new Map<string, Project>();
  /** The names of the secrets that each connected unit uses. */
  readonly #secrets = new Map<string, readonly string[]>();

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.#clock = clock;
  }

  /**
   * Resolves to the service's dependents, in the order in which they restart. These are the running ones or, during a
   * restart, the ones that were running when it began.
   */
  async list(target: Target, { config: own, files, memory, mayRestart }: Question): Promise<Dependent[]> {
    const secrets = files.map(({ secret }) => secret);
    this.#secrets.set(own.unit, secrets);
    const secretsInCutover = files.flatMap(({ secret, isInCutover }) => (isInCutover ? secret : []));
    const mayAddMembers = requestedOf(memory.state) === undefined;
    const { compose, config } = await this.#read(target, mayRestart && mayAddMembers);
    const dependents: Dependent[] = [];
    for (const service of listDependents(config, target.service)) {
      const unit = `compose:${target.project}/${service}`;
      // Skip a dependent that takes part in the same cutover (a switch of all users of a secret at once). The cutover
      // restarts it anyway, and its current container uses a version that no longer works.
      if (this.#secrets.get(unit)?.some((secret) => secretsInCutover.includes(secret))) continue;
      const isBeingReplaced = (await readReplacing(unit)) === 'running';
      const containers = await listContainersOf(unit);
      const isMember = groupOf(memory.state).includes(unit)
        ? containers.length > 0
        : mayAddMembers && containers.some(isRunning);
      if (isMember)
        dependents.push({
          unit,
          service,
          containers,
          isBeingReplaced,
          compose: hasHooks(config, service) ? compose : undefined,
        });
    }
    return dependents;
  }

  /** Resolves to an observation of each dependent, by unit name. `main` and `state` describe the connected service. */
  async observe(
    dependents: readonly Dependent[],
    main: UnitFacts,
    state: RestartState<unknown>,
    { mayRestart }: Question,
  ): Promise<Record<string, ProgramObservation>> {
    const tied: Record<string, ProgramObservation> = {};
    for (const { unit, containers, isBeingReplaced } of dependents) {
      const context = { nowMs: this.#clock.now(), isQueued: main.isQueued || isBeingReplaced, invocation: undefined };
      const mayFinish = containers.every(({ HostConfig }) => ['', 'no'].includes(HostConfig.RestartPolicy.Name));
      const facts = { ...containerFacts(containers, context), mayFinish };
      const reader = { readActivity: () => readActivity(containers), readEnding: () => readEnding(containers) };
      tied[unit] = { facts, ...(await readDetails(reader, facts, state, { mayRestart, isTied: true })) };
    }
    return tied;
  }

  /** Reads the project's configuration from the cache or from Compose, or else derives it from container labels. */
  async #read(target: Target, mayRestart: boolean): Promise<Project> {
    const { composeFiles } = composeFilesOf(target.containers[0]);
    const key = JSON.stringify([target.project, composeFiles]);
    const times = composeFiles.map(async (path) => (await stat(path).catch(() => undefined))?.ctimeMs);
    const stamp = (await Promise.all(times)).join();
    const last = this.#projects.get(key);
    const isCacheValid =
      last?.stamp === stamp && (!mayRestart || this.#clock.monotonic() - last.atMs < BEFORE_RESTART_MS);
    if (isCacheValid) return last;
    const compose = await findCompose(target);
    const config =
      (compose && (await readProjectConfig(compose, target))) ??
      configFromLabels(await listContainers([`com.docker.compose.project=${target.project}`]));
    const project = { stamp, atMs: this.#clock.monotonic(), compose, config };
    this.#projects.set(key, project);
    return project;
  }
}
