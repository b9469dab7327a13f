/**
 * Detects at startup that the agent's state directory was copied to another machine, as happens when an image is made
 * from a host that has already joined. Two machines would then share one identity.
 *
 * The check applies to hosts of a pool, a group of hosts that join with a common token or JWT rule. Before such a host
 * joins, the agent records the machine in `machine.json`. Each later start compares that record with the current
 * machine.
 */
import { utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { isPoolPattern, matchesPoolPattern } from '@rollcall/core/keys';
import type { Transport } from '@rollcall/core/ports';
import { knownHubs } from '../hub/hub-addresses.ts';
import { challengeRequest } from '../hub/hub-requests.ts';
import type { AgentState } from '../state/agent-state.ts';
import type { DurableState } from '../state/durable-state.ts';
import { systemCode, unreadable, unwritable } from '../state/files-on-disk.ts';
import type { StateDirectory } from '../state/load.ts';
import { replaceStateFile } from '../state/persist.ts';
import type { Given } from './start.ts';
import { namesOtherHost } from './start.ts';

export const MACHINE_FILE = 'machine.json';
const MAX_BYTES = 65_536;

/** The properties by which the agent recognizes a machine. */
export interface Machine {
  readonly hostname: string;
  /** A digest of /etc/machine-id; empty if there is none. */
  readonly machineId: string;
  /** The hardware addresses of its network interfaces. */
  readonly addresses: readonly string[];
  /** The container volume that contains the state directory; `null` if there is none. Absent in records of 0.3.0. */
  readonly volume?: Volume | null | undefined;
}

/**
 * Identifies the state directory on a volume. A copy of the directory has a different inode and creation time. Both are
 * recorded because some file systems keep only one of them stable.
 */
export interface Volume {
  readonly inode: string;
  readonly created: string;
  /**
   * Whether the agent runs in a pod. Kubernetes may move or restore a volume by copying it, which changes both values.
   */
  readonly isInPod: boolean;
}

/** The content of `machine.json`. */
export interface JoinedMachine extends Machine {
  /** The pool token's pattern of host ids. Set only if the host id came from a hostname that matches the pattern. */
  readonly namedBy?: string | undefined;
}

/**
 * Returns the properties that differ if `now` is a different machine than `before`, and an empty list otherwise.
 *
 * At least two of hostname, machine id and hardware addresses must differ, because machines are renamed and get new
 * network cards. As an exception, a new hostname is enough if it is the id of another host in the same pool.
 */
export function findSignsOfCopy(before: JoinedMachine, now: Machine): string[] {
  const shortName = ({ hostname }: Machine) => hostname.toLowerCase().split('.', 1)[0];
  const isRenamed = shortName(before) !== shortName(now);
  const hasOtherId = before.machineId !== '' && now.machineId !== '' && before.machineId !== now.machineId;
  const hasOtherCards =
    before.addresses.length > 0 &&
    now.addresses.length > 0 &&
    !now.addresses.some((address) => before.addresses.includes(address));
  const signs = [isRenamed && 'hostname', hasOtherId && 'machine id', hasOtherCards && 'hardware addresses'].filter(
    (sign) => sign !== false,
  );
  const isOtherPoolHost = isRenamed && before.namedBy !== undefined && matchesPoolPattern(before.namedBy, now.hostname);
  return signs.length > 1 || isOtherPoolHost ? signs : [];
}

/**
 * Whether the state directory is on the same container volume as before. The hostname and addresses are then expected
 * to differ, because the container may be new. A volume in a pod counts as the same if the earlier state was on any
 * volume, and so does any volume if the earlier record lacks the field.
 */
export function hasSameVolume({ volume: before }: Machine, { volume: now }: Machine): boolean {
  // Docker fills a new volume from the image, so the state must have been on a volume before, too.
  if (!now || before === null) return false;
  return before === undefined || now.isInPod || before.inode === now.inode || before.created === now.created;
}

/**
 * Throws `state_copied` if the stored identity was created on another machine. `host` is the stored host id, or
 * `undefined` if there is none yet. In that case, the function only records the machine, if the host is about to join a
 * pool. A host without a record always passes.
 *
 * Also throws `state_unreadable` if the record cannot be read, and `state_unwritable` or `disk_full` if the first
 * record cannot be written.
 */
export async function assertSameMachine(
  place: StateDirectory,
  host: string | undefined,
  given: Given,
  readMachine: (directory: string) => Machine,
): Promise<void> {
  const file = `${place.directory}/${MACHINE_FILE}`;
  if (host === undefined) {
    const pattern = given.joining?.token.hosts;
    if (pattern === undefined ? given.pool === undefined : !isPoolPattern(pattern)) return;
    const machine = readMachine(place.directory);
    const isNamed =
      pattern !== undefined &&
      pattern !== '*' &&
      given.host === undefined &&
      matchesPoolPattern(pattern, machine.hostname);
    await write(place, file, { ...machine, namedBy: isNamed ? pattern : undefined }).catch((error: unknown) => {
      throw unwritable(file, error);
    });
    return;
  }
  const before = await read(place, file);
  if (before === undefined) return;
  const now = readMachine(place.directory);
  const signs = hasSameVolume(before, now) ? [] : findSignsOfCopy(before, now);
  if (signs.length > 0) throw new RollcallError('state_copied', { host, file, reason: `changed: ${signs.join(', ')}` });
  // Update the record, so that single changes do not add up to a false alarm over the years. A failed write, as on a
  // full disk, is no reason to stop the agent.
  const next = { ...before, ...now, addresses: now.addresses.length > 0 ? now.addresses : before.addresses };
  if (JSON.stringify(next) !== JSON.stringify(before)) await write(place, file, next).catch(() => undefined);
}

/**
 * Returns the state to start with: `state`, or `undefined` if the agent should discard it and join as a new host.
 *
 * The state is discarded only if the host left its pool when its agent stopped, the options let it join again, and
 * either the machine has changed or the options specify another host, pool or hub. Throws `state_unreadable` if the
 * record of the machine cannot be read.
 */
export async function unlessReplaced(
  place: StateDirectory,
  state: DurableState | undefined,
  given: Given,
  readMachine: (directory: string) => Machine,
): Promise<DurableState | undefined> {
  if (state?.membership?.away !== 'stopped' || (given.joining ?? given.pool) === undefined) return state;
  const before = await read(place, `${place.directory}/${MACHINE_FILE}`);
  const hasMoved = before !== undefined && findSignsOfCopy(before, readMachine(place.directory)).length > 0;
  return hasMoved || namesOtherHost(state, given) ? undefined : state;
}

/**
 * Tells the hub that this machine has a copy of a pool host's state. Does nothing for a host outside a pool, and never
 * rejects. Sends neither a heartbeat nor a proof of the host key, because those would disturb the original host.
 */
export async function reportCopy(transport: Transport, state: AgentState, signal: AbortSignal): Promise<void> {
  if (state.durable.membership === undefined) return;
  const request = challengeRequest(state, 'recovery', { isCopy: true });
  const urls = state.hubs ?? knownHubs(state.durable);
  await Promise.any(urls.map((url) => transport.request({ ...request, url }, signal))).catch(() => undefined);
}

/** Returns the recorded machine, or `undefined` if the file does not exist. Throws `state_unreadable`. */
async function read({ files }: StateDirectory, file: string): Promise<JoinedMachine | undefined> {
  try {
    const { hostname, machineId, addresses, namedBy, volume } = JSON.parse(
      Buffer.from(await files.read(file, MAX_BYTES)).toString(),
    ) as JoinedMachine;
    return { hostname: hostname.trim(), machineId, addresses: [...addresses], namedBy, volume };
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined;
    throw unreadable(file, error);
  }
}

async function write({ files }: StateDirectory, file: string, machine: JoinedMachine): Promise<void> {
  await replaceStateFile(files, file, utf8(JSON.stringify(machine)), { sync: 'file' });
}
