/** Decides which process stands for a program, and whether its unit is its own. */

import { isUserUnit, localNameOf } from '@rollcall/core/internal/units';

export interface RunningProcess {
  readonly pid: number;
  readonly parent: number | undefined;
  readonly name: string;
  readonly unit: string | undefined;
  readonly args: readonly string[];
  readonly uid?: number | undefined;
  /** The ids of the containers that it runs in. */
  readonly containers?: readonly string[];
}

export type Processes = ReadonlyMap<number, RunningProcess>;

/** They start one program for their caller. */
const STARTER = /^(?:(?:ba|da|z)?sh|sudo|su|runuser|flock|timeout|tini|npm.*|yarn|uv|poetry|.*\.sh|rollcall.*)$/;
/** They start the programs of others, so restarting them is no fix. */
const SHARED_UNIT =
  /^(?:sshd?|crond?|anacron|atd|(?:\w+-)?getty|rc-local|cloud-\w+|pm2-\w+|docker|containerd|rollcall-(?:\w+|check-[\w-]+))[.@]/;

/** They serve the session of a user, and start or hold what the user's own programs ask for. */
const SESSION_UNIT = /^(?:dbus(?:-broker)?|(?:gpg|ssh)-agent|podman|tmux|screen|[\w.-]*terminal[\w.-]*)[.@]/i;

/** Whether the unit may be a reader, and the search may go where its processes live. */
export function isOrdinaryUnit(unit: string | undefined): unit is string {
  if (unit === undefined) return false;
  return !SHARED_UNIT.test(localNameOf(unit)) && !(isUserUnit(unit) && SESSION_UNIT.test(localNameOf(unit)));
}

/** Its configuration has the variables of its programs, and names files that only they read. */
export function isSupervisor(unit: string): boolean {
  return /^supervisord?[.@]/.test(localNameOf(unit));
}

const SHELL = /^-?(?:(?:ba|da|fi|k|z)?sh(?: -[il]+| --login)*|(?:sudo|su)(?: .*)?)$/;

/** Rollcall's own commands, and a person's shell. What either has started is searched like any other process. */
export function isOperators({ args: [program = '', ...rest] }: RunningProcess, hasTerminal: () => boolean): boolean {
  const name = program.slice(program.lastIndexOf('/') + 1);
  return name === 'rollcall' ? !rest.includes('run') : SHELL.test([name, ...rest].join(' ')) && hasTerminal();
}

/** Begins the name of the temporary unit of a check, which is also the last argument of its shell. */
export const CHECK_PREFIX = 'rollcall-check-';

/** Returns whether the process belongs to a check, which has a value in its environment only for one request. */
export function isOfCheck(one: RunningProcess, processes: Processes): boolean {
  const isShellOfCheck = ({ args }: RunningProcess): boolean =>
    args.length === 4 && args[3]?.startsWith(CHECK_PREFIX) === true;
  return one.unit?.startsWith(CHECK_PREFIX) === true || lineageOf(one, processes).some(isShellOfCheck);
}

/** The process, and then its ancestors. */
export function lineageOf(first: RunningProcess, processes: Processes): RunningProcess[] {
  const lineage = new Set([first]);
  for (const { parent = 0 } of lineage) lineage.add(processes.get(parent) ?? first);
  return [...lineage];
}

/** `undefined` if another program in the unit, such as a supervisor, has started the process. `holders` have a token. */
export function ownUnitOf(
  one: RunningProcess,
  processes: Processes,
  holders: ReadonlySet<number | undefined>,
): string | undefined {
  if (!isOrdinaryUnit(one.unit) || (isSupervisor(one.unit) && !isStartedBySystemd(one, processes))) return undefined;
  const inUnit = lineageOf(one, processes).filter(({ unit }) => unit === one.unit);
  const isOwn = ({ name, pid, args }: RunningProcess): boolean =>
    name === one.name ||
    holders.has(pid) ||
    [name, args[0]?.split('/').at(-1)].some((text) => STARTER.test(text ?? ''));
  return isStartedBySystemd(inUnit.at(-1) ?? one, processes) && inUnit.every(isOwn) ? one.unit : undefined;
}

/** The systemd of a user is a child of the first process, and belongs to none of its own units. */
function isStartedBySystemd({ parent = 0, unit = '' }: RunningProcess, processes: Processes): boolean {
  const starter = processes.get(parent);
  return parent === 1 || (isUserUnit(unit) && starter?.parent === 1 && starter.unit === undefined);
}

/** Workers have the arguments of the process that forked them. */
export function leaderOf(one: RunningProcess, processes: Processes): RunningProcess {
  return lineageOf(one, processes).findLast(({ args }) => args.join('\0') === one.args.join('\0')) ?? one;
}
