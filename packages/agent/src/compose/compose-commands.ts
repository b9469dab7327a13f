/**
 * Builds the Docker Compose commands with which the agent checks and replaces the containers of one service, and the
 * systemd unit that runs a replacement. Nothing here runs a command; `replacement.ts` executes the resulting plan. A
 * "front" is Rollcall's proxy for a server's port. A "dependent" is a Compose service that restarts after this one.
 */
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
  /** The service's containers, newest first. */
  readonly containers: readonly [Container, ...Container[]];
}

/** The programs and options with which a replacement runs. */
export interface Means {
  /** The Compose program that recreates the containers. Absent if they are only restarted. */
  readonly compose: Command | undefined;
  /** The Compose program, if the service has lifecycle hooks. Docker alone does not run them. */
  readonly composeForHooks?: Command | undefined;
  readonly docker: string;
  /** Whether to stop and start the service. False for a stopped service, which is only recreated. */
  readonly starts: boolean;
  /** Stop the containers even if a `pre_stop` hook fails or their addresses cannot be kept. */
  readonly mustStop?: boolean;
  /** The systemd unit of the service's front, if it has one. */
  readonly front: string | undefined;
  /** The services to restart afterwards, in this order. */
  readonly dependents?: readonly DependentTarget[];
}

export interface DependentTarget {
  readonly service: string;
  readonly containers: readonly Container[];
  /** The Compose program, if the service has lifecycle hooks. */
  readonly compose: Command | undefined;
}

export const DOCKER_CONFIG = '/root/.docker';
export const REPLACING_PREFIX = 'rollcall-compose-';
const UNNAMED_VOLUME = /\/volumes\/[\da-f]{64}\/_data$/;
/** The time that a replacement may take for each service, in addition to the time for stopping its containers. */
const SPARE_SECONDS = 600;
/** Matches the words with which Compose reports that it changes something. */
const CHANGE = /\b(?:Recreate|Creating|Removing|Stopping|Pulling|Building)\b/;

/**
 * Returns the environment for Compose commands. It selects the local Docker engine, because root's Docker context may
 * point to another. It also turns off the removal of orphan containers, which the project's `.env` may turn on.
 */
export function environmentOf({ containers }: Target): Record<string, string> {
  // Compose expands `~` in a volume from HOME, so infer it from the mounts. A wrong one would make the dry run report a
  // change.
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

/**
 * Returns the Compose options that select the project, as recorded in its newest container. `files` replaces the
 * Compose files from which that container was created.
 */
export function projectArguments({ project, containers }: Target, files?: readonly string[]): string[] {
  const { directory, composeFiles, envFiles } = composeFilesOf(containers[0]);
  return [
    ...['--project-name', project, '--project-directory', directory, '--ansi', 'never', '--progress', 'plain'],
    ...envFiles.flatMap((path) => ['--env-file', path]),
    ...(files ?? composeFiles).flatMap((path) => ['--file', path]),
  ];
}

/**
 * Returns the arguments of an `up` for this service alone, which keeps its number of replicas and neither builds nor
 * pulls. Specifying the service also enables its profiles.
 */
export function upArguments({ service, containers }: Target, ...flags: readonly string[]): string[] {
  const scale = `${service}=${countReplicas(containers)}`;
  return ['up', ...flags, '--no-deps', '--no-build', '--pull', 'never', '--scale', scale, service];
}

/** Whether the output of `up --dry-run` shows that Compose would leave everything as it is. */
export function changesNothing(output: string, isRunning: boolean): boolean {
  return !CHANGE.test(output) && (!isRunning || /\bContainer \S+ +Running\b/.test(output));
}

/** Returns whether every change in the output of a dry run concerns a container, and not a network, volume or image. */
export function changesOnlyContainers(output: string): boolean {
  return output.split('\n').every((line) => !CHANGE.test(line) || /\bContainer /.test(line));
}

/** Returns whether each container was created from settings with one of these hashes. */
export function hasConfigHash({ containers }: Target, hashes: readonly string[]): boolean {
  return containers.every(({ Config }) => hashes.includes(Config.Labels?.['com.docker.compose.config-hash'] ?? ''));
}

/** Returns the name of the systemd unit that runs replacements for the Compose service `unit`. */
export function replacingUnitOf(unit: string): string {
  return `${REPLACING_PREFIX}${hash('sha256', unit).slice(0, 12)}.service`;
}

/** Returns the path of the file that receives the output of a service's replacements. */
export function logOf({ project, service }: ComposeService): string {
  return `/run/rollcall-compose-${project}-${service}.log`;
}

/** Returns what `team-commands.ts` needs to recognize an operator's Compose commands for this service. */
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
 * Returns the text of the systemd unit that runs the replacement, so that the replacement finishes even if the agent
 * exits. The second word of `program` becomes the process name (`argv[0]`). `stopMs` is how long all containers of the
 * service and its dependents may take to stop.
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
    // Keep the log private, because a message from Compose can quote a password.
    'UMask=0077',
    `StandardOutput=append:${logOf(target)}`,
    `TimeoutStartSec=${SPARE_SECONDS * (1 + (plan.dependents?.length ?? 0)) + Math.ceil(stopMs / 1_000)}`,
    `Environment=${quote(variables, '')}`,
    `ExecStart=${quote([...program, JSON.stringify(plan)], '@:')}`,
    '',
  ].join('\n');
}
