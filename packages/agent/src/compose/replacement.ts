/** Replaces or restarts the containers of one service. A command of the team that meets this goes first, and has the last word. */
import { type Container, isRunning } from '@rollcall/core/internal/units';
import type { Intent, Subject } from './team-commands.ts';

export type Command = readonly string[];

export interface Replacement {
  readonly subject: Subject;
  /** The containers that the agent has checked. */
  readonly ids: readonly string[];
  /** A container from scratch would get empty ones. */
  readonly hasUnnamedVolumes: boolean;
  /** Absent if the service is stopped, and stays so. */
  readonly stop?: Command | undefined;
  readonly start?: Command | undefined;
  /** Absent if the containers stay. */
  readonly create?: Command | undefined;
  /** A front must be waiting when its server starts, or the first callers would go past it. */
  readonly restartFront?: Command | undefined;
}

export interface ReplacementPorts {
  /** Resolves to whether the command has succeeded. */
  run(command: Command): Promise<boolean>;
  listContainers(): Promise<readonly Container[]>;
  /** Waits for the team's commands, within a limit. Resolves to the intent of the last one since the replacement began. */
  yieldToTeam(): Promise<Intent | undefined>;
}

/** Resolves to false if the service does not have what the agent has asked for, and nobody has decided otherwise. */
export async function replaceContainers(plan: Replacement, ports: ReplacementPorts): Promise<boolean> {
  const { ids, stop, create, start, restartFront } = plan;
  const listOld = async (): Promise<Container[]> => (await ports.listContainers()).filter(({ Id }) => ids.includes(Id));

  // Stopping takes the longest, and conflicts with nothing. Compose would have two containers during all that time.
  if ((await ports.yieldToTeam()) === 'stops') return true;
  if (stop !== undefined && (await listOld()).length > 0) await ports.run(stop);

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
  const containers = await ports.listContainers();
  if (containers.length === 0 && intent === undefined) return !hasFailed;
  if (containers.length === 0 && plan.hasUnnamedVolumes) return false;
  if (start === undefined || (containers.length > 0 && containers.every(isRunning))) return isRenewed;
  // The server must start also if its front does not, and also in its old container.
  if (restartFront !== undefined) await ports.run(restartFront);
  return (await ports.run(start)) && isRenewed;
}
