/**
 * Lets the wrapper (the `rollcall run` process) find and reap its descendants, inspect their terminal, and exit in the
 * same way as its program. It reads `/proc` and calls libc, so it works only on Linux.
 */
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

/** Makes this process a subreaper, so that the program's workers remain its descendants when their parent exits. */
export function adoptOrphans(): void {
  libc().prctl(PR_SET_CHILD_SUBREAPER, 1n);
}

/**
 * Reaps adopted processes that have exited. It returns at the first exited process that is in `children`, because Node
 * must reap those itself to learn their exit status.
 */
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
 * Returns the ids of this process's live descendants, or an empty list if `/proc` is unusable. Omits processes in
 * another session, because they are meant to outlive the program. With `isRoot`, lists only the descendants for which
 * it returns true, and their descendants.
 */
export function listDescendants(isRoot: (pid: number) => boolean = () => true): number[] {
  const tree = readTree();
  if (tree === undefined) return [];
  const found = tree.withDescendants(tree.withDescendants(tree.children).filter(({ pid }) => isRoot(pid)));
  return found.filter(({ session, isZombie }) => session === tree.own.session && !isZombie).map(({ pid }) => pid);
}

/**
 * Returns the ids of the live descendants in any session, except the children in `programs` and their descendants.
 * Returns `undefined` if `/proc` is unusable.
 */
export function listOrphans(programs: readonly number[]): number[] | undefined {
  const tree = readTree();
  const found = tree?.withDescendants(tree.children.filter(({ pid }) => !programs.includes(pid)));
  return found?.filter(({ isZombie }) => !isZombie).map(({ pid }) => pid);
}

/** Returns whether the process exists and is not a zombie. */
export function isRunning(pid: number): boolean {
  return readStat(pid)?.isZombie === false;
}

/** Returns whether the process was forked without a later `exec`, and so still runs its parent's program. */
export function isForkOnly(pid: number): boolean {
  return readStat(pid)?.isForkOnly === true;
}

/** Returns whether the process is in its terminal's foreground process group, and so receives Ctrl-C directly. */
export function isInForeground(pid: number): boolean {
  return readStat(pid)?.isInForeground === true;
}

/** Returns whether this process has a controlling terminal. */
export function hasTerminal(): boolean {
  return readStat('self')?.hasTerminal === true;
}

/** Terminates this process in the same way as the program: by the same signal, or else with the same exit status. */
export function exitAs({ status, signal }: Ending): never {
  if (signal !== undefined) {
    // The wrapper's core dump would contain the tokens, and overwrite the program's core dump.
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

/** Returns a snapshot of the process tree, or `undefined` if `/proc` is missing or belongs to another namespace. */
function readTree(): Tree | undefined {
  const own = readStat('self');
  // In the `/proc` of another PID namespace, the same ids refer to other processes.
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
