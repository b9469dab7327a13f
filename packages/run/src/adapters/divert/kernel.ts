/** Installs a diversion. That needs root, and nothing afterward does. */
import { closeSync, existsSync, mkdirSync, openSync, renameSync, rmSync, statfsSync } from 'node:fs';
import { RollcallError } from '@rollcall/core/errors';
import type { Fates } from '../../divert/follow-order.ts';
import { divertProgram, peerProgram, type Route } from '../../divert/programs.ts';
import { FATES, type Fate, SLOT_BYTES, SLOTS, SWITCH, TICKET_BYTES } from '../../divert/slots.ts';
import { attempt } from '../files/usable-files.ts';
import {
  attach,
  createSocketMap,
  createTable,
  type Hook,
  loadProgram,
  mapTable,
  openPinned,
  pin,
  unmapTable,
} from './bpf.ts';
import { raiseMemoryLimit } from './memory-limit.ts';

const BPF_MOUNT = '/sys/fs/bpf';
const CGROUP_MOUNTS = ['/sys/fs/cgroup', '/sys/fs/cgroup/unified'];
const BPF_MAGIC = 0xcafe4a11;
const CGROUP2_MAGIC = 0x63677270;

export interface Installation {
  readonly routes: readonly Route[];
  /** Descriptors, in the order of their keys. */
  readonly listeners: readonly number[];
  readonly fates: Fates;
  /** With this folder, the diversion outlasts the process, and replaces the one that an earlier process has left there. */
  readonly pins?: string | undefined;
  /** The control group of the server, if others must not see its callers. Each container has the same slots. */
  readonly group?: string | undefined;
}

export interface Installed {
  /** The slots, shared with the kernel. */
  readonly table: Buffer;
  /** Ends a diversion without pins. */
  close(): void;
}

/** Throws `front_unsupported` or `front_memory_limit`. */
export function install({ routes, listeners, fates, pins, group = '' }: Installation): Installed {
  const typeOf = (path: string): number | undefined => attempt(() => statfsSync(path).type);
  const cgroups = CGROUP_MOUNTS.find((path) => typeOf(path) === CGROUP2_MAGIC);
  if (cgroups === undefined) throw new RollcallError('front_unsupported', { cause: 'cgroup v2 is not mounted' });
  if (typeOf(BPF_MOUNT) !== BPF_MAGIC)
    throw new RollcallError('front_unsupported', { cause: `${BPF_MOUNT} is not mounted` });

  using _limit = raiseMemoryLimit();
  // The server may still ask for the callers of the earlier process.
  const isKept = pins !== undefined && existsSync(`${pins}/slots`);
  const slots = isKept ? openPinned(`${pins}/slots`) : createTable(SLOTS + 1, SLOT_BYTES);
  const table = mapTable(slots, (SLOTS + 1) * SLOT_BYTES);
  if (isKept) for (let at = 0; at < SLOTS * SLOT_BYTES; at += SLOT_BYTES) table.fill(0, at, at + TICKET_BYTES);
  setFates(table, fates);
  const sockets = createSocketMap(listeners);
  const links = {
    // No connection may be diverted before its caller's address can be shown.
    peer4: link('peer4', loadProgram('peer4', peerProgram(false, slots)), cgroups + group),
    peer6: link('peer6', loadProgram('peer6', peerProgram(true, slots)), cgroups + group),
    divert: link('divert', loadProgram('divert', divertProgram(routes, { slots, sockets })), '/proc/self/ns/net'),
  };
  if (pins !== undefined) {
    mkdirSync(pins, { recursive: true, mode: 0o700 });
    for (const [name, object] of Object.entries({ slots, ...links })) {
      rmSync(`${pins}/next`, { force: true });
      pin(object, `${pins}/next`);
      renameSync(`${pins}/next`, `${pins}/${name}`);
    }
  }
  const close = (): void => {
    for (const fd of [slots, sockets, ...Object.values(links)]) closeSync(fd);
    unmapTable(table);
  };
  return { table, close };
}

/** Sets what new connections meet. `ofIPv6` can differ while the front runs. */
export function setFates(table: Buffer, { present, absent }: Fates, ofIPv6: Fate = present): void {
  // Single bytes, so that the kernel never reads half of a change.
  table[SLOTS * SLOT_BYTES + SWITCH.absent] = FATES[absent];
  table[SLOTS * SLOT_BYTES + SWITCH.present] = FATES[present];
  table[SLOTS * SLOT_BYTES + SWITCH.presentIPv6] = FATES[ofIPv6];
}

function link(hook: Hook, program: number, path: string): number {
  const target = openSync(path, 'r');
  try {
    return attach(hook, program, target);
  } finally {
    closeSync(target);
    closeSync(program);
  }
}
