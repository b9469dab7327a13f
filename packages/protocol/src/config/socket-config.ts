/** Sockets that the agent opens for other users' programs: the SPIFFE Workload API, and the API for host daemons. */
import { limits } from '@rollcall/core/limits';
import { accountKind, socketPath } from './config-kinds.ts';
import { type ConfigList, type ItemProblem, listOf } from './config-list.ts';
import { identityKind } from './token-file-config.ts';

export interface SocketConfig {
  readonly socket: string;
  readonly owner?: string;
  readonly group?: string;
}

export interface WorkloadSocketConfig extends SocketConfig {
  readonly identity: string;
}

const itemTable = {
  socket: {
    key: 'socket',
    kind: socketPath,
    about: 'Path of the Unix socket.',
    example: '/run/rollcall/workload/api.sock',
    isRequired: true,
  },
  identity: {
    key: 'identity',
    kind: identityKind,
    about:
      'Identity that the socket serves. Every program that can open the socket receives the private key of this identity.',
    example: '/service/control-plane',
    isRequired: true,
  },
  owner: {
    key: 'owner',
    kind: accountKind,
    about: 'User that can open the socket; by default the user that the agent runs as.',
    example: 'api',
  },
  group: {
    key: 'group',
    kind: accountKind,
    about: 'Group that can also open the socket; none by default.',
    example: 'api',
  },
} as const;

export const workloadSocketList: ConfigList<WorkloadSocketConfig> = listOf(itemTable, {
  maxItems: limits.workloadSockets,
  problemsOf: () => [],
  build: (item) => item,
  problemsOfAll: duplicates,
});

const daemonTable = {
  socket: { ...itemTable.socket, example: '/run/rollcall/daemon.sock' },
  owner: { ...itemTable.owner, example: 'worker' },
  group: { ...itemTable.group, example: 'worker' },
} as const;

export const daemonSocketList: ConfigList<SocketConfig> = listOf(daemonTable, {
  maxItems: limits.workloadSockets,
  problemsOf: () => [],
  build: (item) => item,
  problemsOfAll: duplicates,
});

function duplicates(items: readonly SocketConfig[]): ItemProblem[] {
  return items.flatMap(({ socket }, index) =>
    items.findIndex((other) => other.socket === socket) < index
      ? [{ index, name: 'socket', problem: 'is listed twice' }]
      : [],
  );
}
