/** The wrapper's descendants and terminal. */
import { readdirSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import type { Ending } from '../../supervisor/state.ts';
import { attempt } from '../files/usable-files.ts';
import { libc, SIG_DFL } from '../system/libc.ts';

const PR_SET_DUMPABLE = 4;
const PR_SET_CHILD_SUBREAPER = 36;
const P_ALL = 0;
const P_PID = 1;
const WNOHANG = 1;
const WEXITED = 4;
const WNOWAIT = 0x1000000;
const PF_FORKNOEXEC = 0x40;

/** Keeps the program's workers among the descendants when their parent ends. */
export function adoptOrphans(): void {
  libc().prctl(PR_SET_CHILD_SUBREAPER, 1n);
}

/** Leaves `children` to Node, which needs their exit status. */
export function reapOrphans(children: readonly (number | undefined)[]): void {
  for (;;) {
    const info = Buffer.alloc(128);
    libc().waitid(P_ALL, 0, info, WEXITED | WNOHANG | WNOWAIT);
    const pid = info.readInt32LE(16);
    if (pid === 0 || children.includes(pid)) return;
    libc().waitid(P_PID, pid, info, WEXITED | WNOHANG);
  }
}

/**
 * Leaves out processes that began their own session, because they are meant to outlive the program. With `isRoot`, lists
 * only the descendants that it chooses, and theirs.
 */
export function listDescendants(isRoot: (pid: number) => boolean = () => true): number[] {
  const tree = readTree();
  if (tree === undefined) return [];
  const found = tree.withDescendants(tree.withDescendants(tree.children).filter(({ pid }) => isRoot(pid)));
  return found.filter(({ session, isZombie }) => session === tree.own.session && !isZombie).map(({ pid }) => pid);
}

/** The descendants in any session, apart from `programs` and theirs. `undefined` if /proc cannot tell. */
export function listOrphans(programs: readonly number[]): number[] | undefined {
  const tree = readTree();
  const found = tree?.withDescendants(tree.children.filter(({ pid }) => !programs.includes(pid)));
  return found?.filter(({ isZombie }) => !isZombie).map(({ pid }) => pid);
}

export function isRunning(pid: number): boolean {
  return readStat(pid)?.isZombie === false;
}

/** Whether the process still runs the program of its parent. */
export function isForkOnly(pid: number): boolean {
  return readStat(pid)?.isForkOnly === true;
}

/** Whether the terminal sends Ctrl-C to this process too. */
export function isInForeground(pid: number): boolean {
  return readStat(pid)?.isInForeground === true;
}

export function hasTerminal(): boolean {
  return readStat('self')?.hasTerminal === true;
}

/** Ends this process as the program ended. */
export function exitAs({ status, signal }: Ending): never {
  if (signal !== undefined) {
    // A core dump would contain the tokens, and replace that of the program.
    libc().prctl(PR_SET_DUMPABLE, 0n);
    libc().signal(constants.signals[signal], SIG_DFL);
    process.kill(process.pid, signal);
  }
  process.exit(status);
}

interface Stat {
  readonly pid: number;
  readonly parent: number;
  readonly session: number;
  readonly isZombie: boolean;
  readonly isForkOnly: boolean;
  readonly hasTerminal: boolean;
  readonly isInForeground: boolean;
}

interface Tree {
  readonly own: Stat;
  readonly children: readonly Stat[];
  withDescendants(roots: readonly Stat[]): Stat[];
}

function readTree(): Tree | undefined {
  const own = readStat('self');
  // This /proc belongs to another namespace, where the same numbers mean other processes.
  if (own?.pid !== process.pid) return undefined;
  const all = (attempt(() => readdirSync('/proc')) ?? []).flatMap(
    (name) => (/^\d+$/.test(name) && readStat(Number(name))) || [],
  );
  const children = Map.groupBy(all, ({ parent }) => parent);
  const withDescendants = (roots: readonly Stat[]): Stat[] => {
    const tree = new Set(roots);
    for (const { pid } of tree) for (const child of children.get(pid) ?? []) tree.add(child);
    return [...tree];
  };
  return { own, children: children.get(process.pid) ?? [], withDescendants };
}

function readStat(of: number | 'self'): Stat | undefined {
  const text = attempt(() => readFileSync(`/proc/${of}/stat`, 'latin1'));
  if (text === undefined) return undefined;
  const [state, parent, group, session, terminal, foreground, flags] = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return {
    pid: Number.parseInt(text, 10),
    parent: Number(parent),
    session: Number(session),
    isZombie: state === 'Z',
    isForkOnly: (Number(flags) & PF_FORKNOEXEC) !== 0,
    hasTerminal: terminal !== '0',
    isInForeground: group === foreground,
  };
}
