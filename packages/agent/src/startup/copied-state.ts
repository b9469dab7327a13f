/** Notices that the state of a pool's host has moved to another machine, as in an image that was made after joining. */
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

export interface Machine {
  readonly hostname: string;
  /** A digest of /etc/machine-id; empty if there is none. */
  readonly machineId: string;
  /** The hardware addresses of its network interfaces. */
  readonly addresses: readonly string[];
  /** Null unless the state directory is on a container's volume. Release 0.3.0 did not record it. */
  readonly volume?: Volume | null | undefined;
}

/** A copy of the state directory has another inode and creation time. Some file systems keep only one of them stable. */
export interface Volume {
  readonly inode: string;
  readonly created: string;
  /** Kubernetes moves and restores a volume by copying its files, too. */
  readonly isInPod: boolean;
}

export interface JoinedMachine extends Machine {
  /** The pattern of the pool token, if the hostname was the host id. */
  readonly namedBy?: string | undefined;
}

/**
 * What shows that this is another machine; empty if nothing does. One difference is not enough, because machines are
 * renamed and get new network cards. The exception is a hostname that names another host of the same pool.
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
  const isOtherMember = isRenamed && before.namedBy !== undefined && matchesPoolPattern(before.namedBy, now.hostname);
  return signs.length > 1 || isOtherMember ? signs : [];
}

/** Whether a new container has the volume of the one before. Its hostname and addresses are then expected to differ. */
export function hasSameVolume({ volume: before }: Machine, { volume: now }: Machine): boolean {
  // Docker fills a new volume from the image, so the state must have been on a volume before, too.
  if (!now || before === null) return false;
  return before === undefined || now.isInPod || before.inode === now.inode || before.created === now.created;
}

/** Records the machine on which a host joins its pool, and throws `state_copied` on another. `host`: the stored identity, if any. */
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
  // Single changes must not add up over the years. A full disk is no reason to stop.
  const next = { ...before, ...now, addresses: now.addresses.length > 0 ? now.addresses : before.addresses };
  if (JSON.stringify(next) !== JSON.stringify(before)) await write(place, file, next).catch(() => undefined);
}

/** The state to start with. A host that has left gives up its identity if it can join, and is now another machine or host. */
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

/** Tells the hub of the copy. Sends no heartbeat and no proof, which would disturb the original. Never rejects. */
export async function reportCopy(transport: Transport, state: AgentState, signal: AbortSignal): Promise<void> {
  if (state.durable.membership === undefined) return;
  const request = challengeRequest(state, 'recovery', { isCopy: true });
  const urls = state.hubs ?? knownHubs(state.durable);
  await Promise.any(urls.map((url) => transport.request({ ...request, url }, signal))).catch(() => undefined);
}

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
