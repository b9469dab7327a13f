/**
 * Replaces or restarts the containers of one Docker Compose service, so that it loads a new version of a secret. It
 * runs in a systemd unit of its own, from a plan that `compose-commands.ts` builds. The steps are:
 * 1. Reserve the service's IP addresses, and stop its containers.
 * 2. Create new containers, unless the plan only restarts them.
 * 3. Restart the front (Rollcall's proxy for the service's port), and start the service.
 * 4. Restart the dependent services, one at a time.
 *
 * Compose has no lock, so the replacement waits between the steps for any Compose command of an operator (the "team").
 * Such a command takes precedence: after a `stop` or `down`, the replacement starts nothing.
 */
import { type Container, isRunning } from '@rollcall/core/internal/units';
import type { Intent, Subject } from './team-commands.ts';

export type Command = readonly string[];

export interface Replacement {
  readonly subject: Subject;
  readonly docker: string;
  /**
   * The containers have failed their health test, or use a version past its deadline. They are stopped even if a
   * `pre_stop` hook fails or their addresses cannot be kept.
   */
  readonly mustStop: boolean;
  /** The ids of the containers that the agent has checked, and that the plan replaces. */
  readonly ids: readonly string[];
  /** The containers have anonymous volumes, which would be empty in a container that is created from scratch. */
  readonly hasUnnamedVolumes: boolean;
  /** `stop` and `start` are absent if the service is stopped and is to remain stopped. */
  readonly stop?: Command | undefined;
  readonly start?: Command | undefined;
  /** Runs before `stop` if the service has hooks. It skips a container that has crashed and is waiting to restart. */
  readonly stopWithHooks?: Command | undefined;
  /** Creates the new containers without starting them. Absent if the existing containers are only restarted. */
  readonly create?: Command | undefined;
  /** Runs before `start`. A front must be waiting when its server starts, or the first callers would bypass it. */
  readonly restartFront?: Command | undefined;
  /** The services that restart afterwards, in this order. */
  readonly dependents?: readonly DependentRestart[] | undefined;
}

export interface DependentRestart {
  readonly service: string;
  readonly ids: readonly string[];
  readonly restart: Command;
}

export interface ReplacementPorts {
  /** Resolves to whether the command has succeeded. */
  run(command: Command): Promise<boolean>;
  listContainers(service: string): Promise<readonly Container[]>;
  /**
   * Arranges that the service keeps its current or recorded IP addresses at its next start. Resolves to false on
   * failure.
   */
  keepAddresses(service: string): Promise<boolean>;
  /** Removes the placeholder containers that `keepAddresses` has started. */
  releaseAddresses(): Promise<void>;
  /** Waits briefly before the next observation. */
  pause(): Promise<void>;
  /**
   * Waits, up to a time limit, for operators' Compose commands to finish. Resolves to the intent of the last such
   * command since the replacement began, or to `undefined` if there was none.
   */
  yieldToTeam(): Promise<Intent | undefined>;
}

/**
 * Executes the plan. Resolves to false if the service could not be replaced or started, or a dependent could not be
 * restarted. Resolves to true on success, and also if an operator has stopped or removed the service in the meantime.
 * It does not report whether the service becomes healthy, which the agent tests separately.
 */
export async function replaceContainers(plan: Replacement, ports: ReplacementPorts): Promise<boolean> {
  try {
    if (!(await replaceService(plan, ports))) return false;
  } finally {
    await ports.releaseAddresses();
  }
  return restartDependents(plan, ports);
}

/** Stops, recreates and starts the service itself. The result has the same meaning as that of `replaceContainers`. */
async function replaceService(plan: Replacement, ports: ReplacementPorts): Promise<boolean> {
  const { subject, ids, stop, stopWithHooks, create, start, restartFront } = plan;
  const listOld = (): Promise<Container[]> => listPlanned({ service: subject.service, ids }, ports);

  // Stop in a separate step, which is the slowest one but cannot conflict with an operator's command. If Compose
  // stopped the old container while recreating it, two containers would exist for all that time.
  if ((await ports.yieldToTeam()) === 'stops') return true;
  if (stop !== undefined && (await listOld()).length > 0) {
    const mustStayUp = async (): Promise<boolean> => !plan.mustStop && (await listOld()).some(isRunning);
    if (!(await ports.keepAddresses(subject.service)) && (await mustStayUp())) return false;
    // As under Compose itself, a container keeps running if its `pre_stop` fails.
    if (stopWithHooks !== undefined && !(await ports.run(stopWithHooks)) && (await mustStayUp())) return false;
    await ports.run(stop);
  }

  const intentAfterStop = await ports.yieldToTeam();
  if (intentAfterStop === 'stops') return true;
  const old = await listOld();
  // Create nothing after an operator's command, which may come with an edit or an image that the agent has not checked.
  // The old container then starts again, and the agent schedules another restart.
  const mayCreate =
    create !== undefined &&
    intentAfterStop === undefined &&
    old.length > 0 &&
    (stop !== undefined || !old.some(isRunning));
  const hasFailed = mayCreate && !(await ports.run(create));

  const intent = await ports.yieldToTeam();
  if (intent === 'stops') return true;
  const isRenewed = !hasFailed || (await listOld()).length === 0;
  const containers = await ports.listContainers(subject.service);
  // Without containers and without an operator's Compose command, do not bring the service back: someone may have
  // removed it on purpose. After a conflict with such a command, `start` recreates it, unless that would lose volumes.
  if (containers.length === 0 && intent === undefined) return !hasFailed;
  if (containers.length === 0 && plan.hasUnnamedVolumes) return false;
  const isAlreadyRunning = containers.length > 0 && containers.every(isRunning);
  if (start === undefined || isAlreadyRunning) return isRenewed;
  // Another container may have freed an address since the stop. The agent reports it if the service moves nevertheless.
  await ports.keepAddresses(subject.service);
  // Start the server even if its front fails to restart, and even if only its old container exists.
  if (restartFront !== undefined) await ports.run(restartFront);
  return (await ports.run(start)) && isRenewed;
}

/**
 * Restarts the dependents one at a time, each after the previous service has finished starting. Resolves to false if a
 * dependent could not be restarted. Restarts none if the replaced service does not come up.
 */
async function restartDependents({ subject, dependents = [] }: Replacement, ports: ReplacementPorts): Promise<boolean> {
  // The agent's own health test reports a service that has not come up.
  if (dependents.length === 0 || !(await waitForStart(subject.service, ports))) return true;
  let hasFailed = false;
  for (const dependent of dependents) {
    const intent = await ports.yieldToTeam();
    if (intent === 'stops') break;
    // Restart a dependent even if it is down, because it may have crashed while its dependency was away. After an
    // operator's command, skip it instead, because the operator may have stopped it.
    const containers = await listPlanned(dependent, ports);
    const mayBeStoppedByOperator = intent !== undefined && !containers.some(isRunning);
    if (containers.length === 0 || mayBeStoppedByOperator) continue;
    try {
      const mayRestart = (await ports.keepAddresses(dependent.service)) || !containers.some(isRunning);
      if (!mayRestart || !(await ports.run(dependent.restart))) hasFailed = true;
    } finally {
      await ports.releaseAddresses();
    }
    if (dependent !== dependents.at(-1)) await waitForStart(dependent.service, ports);
  }
  return !hasFailed;
}

/**
 * Waits while the service's health check is `starting`, which Docker limits in time. Resolves to true if all containers
 * run and none is unhealthy. Resolves to false otherwise, and if a container that is still starting has been restarted.
 */
async function waitForStart(service: string, ports: ReplacementPorts): Promise<boolean> {
  for (;;) {
    const containers = await ports.listContainers(service);
    const starting = containers.filter(({ State }) => State.Health?.Status === 'starting');
    const isDown = (one: Container): boolean => !isRunning(one) || one.State.Health?.Status === 'unhealthy';
    if (containers.length === 0 || containers.some(isDown) || starting.some((one) => one.RestartCount > 0))
      return false;
    if (starting.length === 0) return true;
    await ports.pause();
  }
}

/** Returns those containers in the plan that still exist. */
async function listPlanned(
  { service, ids }: Pick<DependentRestart, 'service' | 'ids'>,
  ports: ReplacementPorts,
): Promise<Container[]> {
  return (await ports.listContainers(service)).filter(({ Id }) => ids.includes(Id));
}
