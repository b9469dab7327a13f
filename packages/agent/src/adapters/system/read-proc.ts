/** Reads processes and mounts from /proc. A process that has since exited has no ports and the name `unknown`. */

import { constants, existsSync, lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { containersOfCgroup } from '../../scan/containers.ts';
import { unitOfCgroup, userUnitOfCgroup } from '../../scan/launchers.ts';
import type { RunningProcess } from '../../scan/process-owners.ts';
import { hidesProcesses, type Mount, parseMounts } from '../../scan/visibility.ts';
import { findAccount } from './user-accounts.ts';

/** Excludes this process. */
export function listProcesses(): readonly number[] {
  return list('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => pid !== process.pid);
}

/**
 * A process and its descendants, except this process. Reads nothing about any other. `undefined` if the process does not
 * exist, or the kernel does not list children.
 */
export function listProcessTree(root: number): readonly number[] | undefined {
  if (!existsSync(`/proc/${root}/task/${root}/children`)) return undefined;
  const tree = new Set([root]);
  // Twice, because the kernel can skip a child while another one exits.
  for (const pid of tree) for (const child of [...listChildren(pid), ...listChildren(pid)]) tree.add(child);
  return [...tree].filter((pid) => pid !== process.pid);
}

function listChildren(pid: number): readonly number[] {
  const ofThread = (thread: string) => read(`/proc/${pid}/task/${thread}/children`).match(/\d+/g) ?? [];
  return list(`/proc/${pid}/task`).flatMap(ofThread).map(Number);
}

/** Changes at each boot. `undefined` on systems other than Linux. */
export function readBootId(): string | undefined {
  return read('/proc/sys/kernel/random/boot_id') || undefined;
}

export function processName(pid: number): string {
  return read(`/proc/${pid}/comm`).trim() || 'unknown';
}

export function parentOfProcess(pid: number): number | undefined {
  return Number(/^PPid:\s*(\d+)$/m.exec(read(`/proc/${pid}/status`))?.[1]) || undefined;
}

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

/** Returns the system unit or user unit of a process. `text` is its /proc/PID/cgroup. */
export function findUnitOfCgroup(text: string): string | undefined {
  return unitOfCgroup(text) ?? userUnitOfCgroup(text, findAccount);
}

/** Returns the variables with which the process has started, as NAME=VALUE. */
export function readVariables(pid: number): string[] {
  return read(`/proc/${pid}/environ`).split('\0');
}

/** `undefined` for a process with another root, as in a container, whose paths mean other files. */
export function workingDirectory(pid: number): string | undefined {
  return attempt(() => {
    const own = statSync('/');
    const its = statSync(`/proc/${pid}/root`);
    return own.dev === its.dev && own.ino === its.ino ? readlinkSync(`/proc/${pid}/cwd`) : undefined;
  }, undefined);
}

/** The 22nd field is the start, in hundredths of a second since the boot. The name before it may have spaces. */
function startOf(pid: number): number {
  return 10 * Number(read(`/proc/${pid}/stat`).split(') ').at(-1)?.split(' ')[19]);
}

export function ageOfProcess(pid: number): number {
  return performance.now() + startOf(process.pid) - startOf(pid);
}

export function startedBeforeChange(pid: number, path: string): boolean {
  return attempt(
    () => performance.timeOrigin + startOf(pid) - startOf(process.pid) < statSync(path).mtimeMs + START_ERROR_MS,
    true,
  );
}

/** Node notes its own start somewhat later than the kernel does. */
const START_ERROR_MS = 1_000;

/** What the process has open only for reading. The mode of a link in /proc shows that. */
export function listReadFiles(pid: number): readonly string[] {
  const isReadOnly = (link: string): boolean => attempt(() => (lstatSync(link).mode & constants.S_IWUSR) === 0, false);
  return listDescriptors(pid).filter(isReadOnly).map(targetOf);
}

/** TCP ports, sorted. */
export function listeningPorts(pids: readonly number[]): readonly number[] {
  const ports = listeningAddresses(pids).map((address) => Number(address.split(':').at(-1)));
  return [...new Set(ports)].sort((a, b) => a - b);
}

/** Of processes that share a network. Each is `HOST:PORT`, or `:PORT` for all addresses. */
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

/** The kernel prints each 32 bits of the host in the processor's byte order. */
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

const LISTEN = '0A';

export function readMounts(): ReadonlyMap<string, Mount> {
  return parseMounts(read('/proc/self/mountinfo'));
}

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
