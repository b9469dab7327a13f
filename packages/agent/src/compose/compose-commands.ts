/** The commands with which Compose checks and replaces one service, and the unit that runs them. */
import { hash } from 'node:crypto';
import {
  type ComposeService,
  type Container,
  composeFilesOf,
  countReplicas,
  formatCommand,
  toWord,
} from '@rollcall/core/internal/units';
import { SYSTEM_PATH, SYSTEMCTL } from '../token-files/reload-program.ts';
import type { Command, Replacement } from './replacement.ts';
import type { Subject } from './team-commands.ts';

export interface Target extends ComposeService {
  /** The newest first. */
  readonly containers: readonly [Container, ...Container[]];
}

export interface Means {
  /** Absent if the containers stay, and only restart. */
  readonly compose: Command | undefined;
  /** Present if the service has hooks, which only Compose runs. */
  readonly composeForHooks?: Command | undefined;
  readonly docker: string;
  readonly starts: boolean;
  readonly mustStop?: boolean;
  /** The unit of its front. */
  readonly front: string | undefined;
  /** In the order of their restarts. */
  readonly dependents?: readonly DependentTarget[];
}

export interface DependentTarget {
  readonly service: string;
  readonly containers: readonly Container[];
  /** Present if the service has hooks. */
  readonly compose: Command | undefined;
}

export const DOCKER_CONFIG = '/root/.docker';
export const REPLACING_PREFIX = 'rollcall-compose-';
const UNNAMED_VOLUME = /\/volumes\/[\da-f]{64}\/_data$/;
/** For each service, beyond the time that its containers may take to stop. */
const SPARE_SECONDS = 600;
const CHANGE = /\b(?:Recreate|Creating|Removing|Stopping|Pulling|Building)\b/;

/** Root's own context may name another engine, and the project's `.env` may ask to remove other containers. */
export function environmentOf({ containers }: Target): Record<string, string> {
  // For `~` in a volume. With a wrong home, the dry run finds a difference.
  const homes = containers[0].Mounts.flatMap(({ Source }) => /^\/(?:root|home\/[^/]+)(?=\/|$)/.exec(Source) ?? []);
  return {
    PATH: SYSTEM_PATH,
    HOME: homes.includes('/root') ? '/root' : (homes[0] ?? '/root'),
    DOCKER_CONFIG,
    PWD: composeFilesOf(containers[0]).directory,
    DOCKER_HOST: 'unix:///run/docker.sock',
    COMPOSE_REMOVE_ORPHANS: 'false',
    COMPOSE_IGNORE_ORPHANS: 'true',
  };
}

/** `files` replace those from which the containers were created. */
export function projectArguments({ project, containers }: Target, files?: readonly string[]): string[] {
  const { directory, composeFiles, envFiles } = composeFilesOf(containers[0]);
  return [
    ...['--project-name', project, '--project-directory', directory, '--ansi', 'never', '--progress', 'plain'],
    ...envFiles.flatMap((path) => ['--env-file', path]),
    ...(files ?? composeFiles).flatMap((path) => ['--file', path]),
  ];
}

/** Naming the service also enables its profiles. */
export function upArguments({ service, containers }: Target, ...flags: readonly string[]): string[] {
  const scale = `${service}=${countReplicas(containers)}`;
  return ['up', ...flags, '--no-deps', '--no-build', '--pull', 'never', '--scale', scale, service];
}

/** Whether the output of `up --dry-run` shows that Compose would leave everything as it is. */
export function changesNothing(output: string, isRunning: boolean): boolean {
  return !CHANGE.test(output) && (!isRunning || /\bContainer \S+ +Running\b/.test(output));
}

export function changesOnlyContainers(output: string): boolean {
  return output.split('\n').every((line) => !CHANGE.test(line) || /\bContainer /.test(line));
}

/** Returns whether each container was created from settings with one of these hashes. */
export function hasConfigHash({ containers }: Target, hashes: readonly string[]): boolean {
  return containers.every(({ Config }) => hashes.includes(Config.Labels?.['com.docker.compose.config-hash'] ?? ''));
}

export function replacingUnitOf(unit: string): string {
  return `${REPLACING_PREFIX}${hash('sha256', unit).slice(0, 12)}.service`;
}

export function logOf({ project, service }: ComposeService): string {
  return `/run/rollcall-compose-${project}-${service}.log`;
}

export function subjectOf({ project, service, containers }: Target): Subject {
  const { directory, composeFiles } = composeFilesOf(containers[0]);
  return { project, service, directory, composeFiles };
}

/** Returns the commands that replace or restart the containers of a service, and then restart its dependents. */
export function planReplacement(target: Target, means: Means): Replacement {
  const { compose, composeForHooks, docker, starts, mustStop = false, front, dependents = [] } = means;
  const idsOf = (containers: readonly Container[]): string[] => containers.map(({ Id }) => Id);
  const ids = idsOf(target.containers);
  const inProject = (program: Command | undefined, ...words: string[]): Command | undefined =>
    program && [...program, ...projectArguments(target), ...words];
  const start = inProject(compose ?? composeForHooks, ...upArguments(target, '--detach', '--no-recreate'));
  return {
    subject: subjectOf(target),
    docker,
    ids,
    mustStop,
    hasUnnamedVolumes: target.containers.some(({ Mounts }) => Mounts.some(({ Source }) => UNNAMED_VOLUME.test(Source))),
    create: inProject(compose, ...upArguments(target, '--no-start', '--force-recreate')),
    ...(starts && {
      stopWithHooks: inProject(composeForHooks, 'stop', target.service),
      stop: [docker, 'stop', ...ids],
      restartFront: front === undefined ? undefined : [...SYSTEMCTL, 'restart', front],
      start: start ?? [docker, 'start', ...ids],
      dependents: dependents.map(({ service, containers, compose: own }) => ({
        service,
        ids: idsOf(containers),
        restart: inProject(own, 'restart', '--no-deps', service) ?? [docker, 'restart', ...idsOf(containers)],
      })),
    }),
  };
}

/**
 * Returns the unit in which systemd runs the replacement, so that it also finishes if the agent exits. The second word of
 * `program` is its name. `stopMs` is how long all containers of the service and its dependents may take to stop.
 */
export function formatReplacingUnit(target: Target, program: Command, plan: Replacement, stopMs: number): string {
  const quote = (words: readonly string[], prefix: string): string =>
    formatCommand({ prefix, words: words.map((word) => toWord(word, ':')) });
  const environment = environmentOf(target);
  const variables = Object.entries(environment).map((pair) => pair.join('='));
  return [
    '[Unit]',
    `Description=Rollcall restarts compose:${target.project}/${target.service}`,
    '[Service]',
    'Type=oneshot',
    // A message of Compose can quote a password.
    'UMask=0077',
    `StandardOutput=append:${logOf(target)}`,
    `TimeoutStartSec=${SPARE_SECONDS * (1 + (plan.dependents?.length ?? 0)) + Math.ceil(stopMs / 1_000)}`,
    `Environment=${quote(variables, '')}`,
    `ExecStart=${quote([...program, JSON.stringify(plan)], '@:')}`,
    '',
  ].join('\n');
}
