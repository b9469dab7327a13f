/**
 * Reads processes, listening sockets and mounts from /proc, mainly for the agent's scan for copies of secrets. A
 * process can exit at any time, so a failed read does not throw. Such a process has no ports and the name `unknown`.
 */

import { constants, existsSync, lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { containersOfCgroup } from '../../scan/containers.ts';
import { unitOfCgroup, userUnitOfCgroup } from '../../scan/launchers.ts';
import type { RunningProcess } from '../../scan/process-owners.ts';
import { hidesProcesses, type Mount, parseMounts } from '../../scan/visibility.ts';
import { findAccount } from './user-accounts.ts';

/** Returns the ids of all visible processes except this one. */
export function listProcesses(): readonly number[] {
  return list('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => pid !== process.pid);
}

/**
 * Returns the ids of `root` and its descendants, except this process, without reading about any other process. Returns
 * `undefined` if `root` does not exist, or if the kernel does not list children.
 */
export function listProcessTree(root: number): readonly number[] | undefined {
  if (!existsSync(`/proc/${root}/task/${root}/children`)) return undefined;
  const tree = new Set([root]);
  // List the children twice, because the kernel can skip one child while another exits.
  for (const pid of tree) for (const child of [...listChildren(pid), ...listChildren(pid)]) tree.add(child);
  return [...tree].filter((pid) => pid !== process.pid);
}

function listChildren(pid: number): readonly number[] {
  const ofThread = (thread: string) => read(`/proc/${pid}/task/${thread}/children`).match(/\d+/g) ?? [];
  return list(`/proc/${pid}/task`).flatMap(ofThread).map(Number);
}

/** Returns a text that changes at each boot, or `undefined` on systems other than Linux. */
export function readBootId(): string | undefined {
  return read('/proc/sys/kernel/random/boot_id') || undefined;
}

/** Returns the kernel's short name for a process (`comm`), or `unknown`. */
export function processName(pid: number): string {
  return read(`/proc/${pid}/comm`).trim() || 'unknown';
}

/** Returns the id of the parent, or `undefined` if the process has none or has exited. */
export function parentOfProcess(pid: number): number | undefined {
  return Number(/^PPid:\s*(\d+)$/m.exec(read(`/proc/${pid}/status`))?.[1]) || undefined;
}

/** Describes a process. If it has exited, the result has no arguments and the user id 0. */
export function readProcess(pid: number): RunningProcess {
  const args = read(`/proc/${pid}/cmdline`).split('\0').filter(Boolean);
  const cgroup = read(`/proc/${pid}/cgroup`);
  return {
    pid,
    parent: parentOfProcess(pid),
    name: processName(pid),
    unit: findUnitOfCgroup(cgroup),
    containers: containersOfCgroup(cgroup),
    args,
    uid: Number(/^Uid:\s*(\d+)/m.exec(read(`/proc/${pid}/status`))?.[1] ?? 0),
  };
}

/** Returns the system unit or user unit of a process, or `undefined` if it has none. `text` is its /proc/PID/cgroup. */
export function findUnitOfCgroup(text: string): string | undefined {
  return unitOfCgroup(text) ?? userUnitOfCgroup(text, findAccount);
}

/** Returns the environment with which the process started, as NAME=VALUE entries. */
export function readVariables(pid: number): string[] {
  return read(`/proc/${pid}/environ`).split('\0');
}

/**
 * Returns the working directory of a process. Returns `undefined` if it cannot be read, or if the process has another
 * root directory, as in a container, where the same path refers to another file.
 */
export function workingDirectory(pid: number): string | undefined {
  return attempt(() => {
    const own = statSync('/');
    const ofProcess = statSync(`/proc/${pid}/root`);
    return own.dev === ofProcess.dev && own.ino === ofProcess.ino ? readlinkSync(`/proc/${pid}/cwd`) : undefined;
  }, undefined);
}

/**
 * Returns when a process started, in milliseconds since boot. That is the 22nd field of /proc/PID/stat, in hundredths
 * of a second. Fields are counted from the end of the process name, which may contain spaces.
 */
function startOf(pid: number): number {
  return 10 * Number(read(`/proc/${pid}/stat`).split(') ').at(-1)?.split(' ')[19]);
}

/** Returns how many milliseconds ago a process started, or `NaN` if it has exited. */
export function ageOfProcess(pid: number): number {
  return performance.now() + startOf(process.pid) - startOf(pid);
}

/**
 * Returns whether a process started before the file was last modified, or less than a second afterward. Returns true if
 * the file cannot be inspected, and otherwise false if the process has exited.
 */
export function startedBeforeChange(pid: number, path: string): boolean {
  return attempt(
    () => performance.timeOrigin + startOf(pid) - startOf(process.pid) < statSync(path).mtimeMs + START_ERROR_MS,
    true,
  );
}

/** A margin for comparing times, because Node records its own start somewhat later than the kernel does. */
const START_ERROR_MS = 1_000;

/** Returns the paths that the process has open only for reading, as shown by the modes of its links in /proc. */
export function listReadFiles(pid: number): readonly string[] {
  const isReadOnly = (link: string): boolean => attempt(() => (lstatSync(link).mode & constants.S_IWUSR) === 0, false);
  return listDescriptors(pid).filter(isReadOnly).map(targetOf);
}

/** Returns the TCP ports on which these processes listen, sorted and without duplicates. */
export function listeningPorts(pids: readonly number[]): readonly number[] {
  const ports = listeningAddresses(pids).map((address) => Number(address.split(':').at(-1)));
  return [...new Set(ports)].sort((a, b) => a - b);
}

/**
 * Returns the TCP addresses on which these processes listen, as `HOST:PORT`, or `:PORT` for all interfaces. The
 * processes must share a network namespace, because only the socket tables of the first one are read.
 */
export function listeningAddresses(pids: readonly number[]): readonly string[] {
  const sockets = new Set(
    pids
      .flatMap(listDescriptors)
      .map(targetOf)
      .filter((target) => target.startsWith('socket:')),
  );
  const lines =
    sockets.size === 0 ? [] : ['tcp', 'tcp6'].flatMap((table) => read(`/proc/${pids[0]}/net/${table}`).split('\n'));
  const addresses = lines.flatMap((line) => {
    const [, local = '', , state, , , , , , inode = ''] = line.trim().split(/\s+/);
    return state === LISTEN && sockets.has(`socket:[${inode}]`) ? decodeAddress(local) : [];
  });
  return [...new Set(addresses)].sort();
}

/** Decodes an address in /proc/net/tcp. The kernel prints each 32 bits of the host in the processor's byte order. */
function decodeAddress(local: string): string {
  const [hex = '', port = ''] = local.replace(/^0{16}FFFF0000/, '').split(':');
  const bytes = Buffer.from(hex, 'hex').swap32();
  const host =
    bytes.length === 4 ? bytes.join('.') : new URL(`http://[${bytes.toString('hex').match(/.{4}/g)?.join(':')}]`).host;
  return `${bytes.some(Boolean) ? host : ''}:${Number.parseInt(port, 16)}`;
}

function listDescriptors(pid: number): readonly string[] {
  return list(`/proc/${pid}/fd`).map((fd) => `/proc/${pid}/fd/${fd}`);
}

function targetOf(link: string): string {
  return attempt(() => readlinkSync(link), '');
}

/** The state of a listening socket in /proc/net/tcp. */
const LISTEN = '0A';

/** Returns the mounts that this process sees, by mount point. */
export function readMounts(): ReadonlyMap<string, Mount> {
  return parseMounts(read('/proc/self/mountinfo'));
}

/** Returns whether /proc hides some of the host's processes from this process, as it does with `hidepid`. */
export function areProcessesHidden(): boolean {
  // In a user namespace, capabilities do not extend to the processes outside it, such as the first one.
  return hidesProcesses(readMounts().get('/proc'), read('/proc/self/status')) || !list('/proc').includes('1');
}

function list(directory: string): readonly string[] {
  return attempt(() => readdirSync(directory), []);
}

function read(path: string): string {
  return attempt(() => readFileSync(path, 'utf8'), '');
}

function attempt<T>(act: () => T, otherwise: T): T {
  try {
    return act();
  } catch {
    return otherwise;
  }
}
