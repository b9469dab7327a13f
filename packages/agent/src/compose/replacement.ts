/** Replaces or restarts the containers of one service. A command of the team that meets this goes first, and has the last word. */
import { type Container, isRunning } from '@rollcall/core/internal/units';
import type { Intent, Subject } from './team-commands.ts';

export type Command = readonly string[];

export interface Replacement {
  readonly subject: Subject;
  readonly docker: string;
  /** The running containers have failed their health test, or use a version past its deadline. Nothing may keep them from stopping. */
  readonly mustStop: boolean;
  /** The containers that the agent has checked. */
  readonly ids: readonly string[];
  /** A container from scratch would get empty ones. */
  readonly hasUnnamedVolumes: boolean;
  /** Absent if the service is stopped, and stays so. */
  readonly stop?: Command | undefined;
  readonly start?: Command | undefined;
  /** Precedes `stop` if the service has hooks. It leaves a container alone that is between a crash and its next start. */
  readonly stopWithHooks?: Command | undefined;
  /** Absent if the containers stay. */
  readonly create?: Command | undefined;
  /** A front must be waiting when its server starts, or the first callers would go past it. */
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
  /** Makes the next start of a service get its present or recorded addresses. Resolves to false if that has failed. */
  keepAddresses(service: string): Promise<boolean>;
  releaseAddresses(): Promise<void>;
  /** Waits briefly before the next observation. */
  pause(): Promise<void>;
  /** Waits for the team's commands, within a limit. Resolves to the intent of the last one since the replacement began. */
  yieldToTeam(): Promise<Intent | undefined>;
}

/** Resolves to false if the service does not have what the agent has asked for, and nobody has decided otherwise. */
export async function replaceContainers(plan: Replacement, ports: ReplacementPorts): Promise<boolean> {
  try {
    if (!(await replaceOwn(plan, ports))) return false;
  } finally {
    await ports.releaseAddresses();
  }
  return restartDependents(plan, ports);
}

async function replaceOwn(plan: Replacement, ports: ReplacementPorts): Promise<boolean> {
  const { subject, ids, stop, stopWithHooks, create, start, restartFront } = plan;
  const listOld = (): Promise<Container[]> => listPlanned({ service: subject.service, ids }, ports);

  // Stopping takes the longest, and conflicts with nothing. Compose would have two containers during all that time.
  if ((await ports.yieldToTeam()) === 'stops') return true;
  if (stop !== undefined && (await listOld()).length > 0) {
    const mustStayUp = async (): Promise<boolean> => !plan.mustStop && (await listOld()).some(isRunning);
    if (!(await ports.keepAddresses(subject.service)) && (await mustStayUp())) return false;
    // As under Compose itself, a container keeps running if its `pre_stop` fails.
    if (stopWithHooks !== undefined && !(await ports.run(stopWithHooks)) && (await mustStayUp())) return false;
    await ports.run(stop);
  }

  const met = await ports.yieldToTeam();
  if (met === 'stops') return true;
  const old = await listOld();
  // A command of the team may come with an edit or an image that the agent has not checked. It then takes another turn.
  const mayCreate =
    create !== undefined && met === undefined && old.length > 0 && (stop !== undefined || !old.some(isRunning));
  const hasFailed = mayCreate && !(await ports.run(create));

  const intent = await ports.yieldToTeam();
  if (intent === 'stops') return true;
  const isRenewed = !hasFailed || (await listOld()).length === 0;
  const containers = await ports.listContainers(subject.service);
  if (containers.length === 0 && intent === undefined) return !hasFailed;
  if (containers.length === 0 && plan.hasUnnamedVolumes) return false;
  if (start === undefined || (containers.length > 0 && containers.every(isRunning))) return isRenewed;
  // Another container may have freed an address since the stop. The agent reports it if the service moves nevertheless.
  await ports.keepAddresses(subject.service);
  // The server must start also if its front does not, and also in its old container.
  if (restartFront !== undefined) await ports.run(restartFront);
  return (await ports.run(start)) && isRenewed;
}

/** Restarts the dependents one by one, each once the service before it has finished its start. */
async function restartDependents({ subject, dependents = [] }: Replacement, ports: ReplacementPorts): Promise<boolean> {
  // The agent's own health test reports a service that has not come up.
  if (dependents.length === 0 || !(await waitForStart(subject.service, ports))) return true;
  let hasFailed = false;
  for (const dependent of dependents) {
    const intent = await ports.yieldToTeam();
    if (intent === 'stops') break;
    // A dependent may have crashed while its dependency was down. After a command of the team, it may have been stopped.
    const containers = await listPlanned(dependent, ports);
    if (containers.length === 0 || (intent !== undefined && !containers.some(isRunning))) continue;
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

/** Resolves to whether the service runs, and passes its health check if it has one. Docker limits how long that check can be starting. */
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

async function listPlanned(
  { service, ids }: Pick<DependentRestart, 'service' | 'ids'>,
  ports: ReplacementPorts,
): Promise<Container[]> {
  return (await ports.listContainers(service)).filter(({ Id }) => ids.includes(Id));
}
