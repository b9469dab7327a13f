/** The parts of `Machine` that a front needs: who has a port, and the front's own user. */
import { execFile } from 'node:child_process';
import { readdir, readFile, readlink } from 'node:fs/promises';
import { promisify } from 'node:util';
import { RollcallError } from '@rollcall/core/errors';
import { readTcpSockets, type TcpSocket } from '@rollcall/protocol/internal/tcp-sockets';
import type { PortListener } from '../connect/plan/evaluate-ports.ts';

type Endpoint = TcpSocket['remote'];

const run = promisify(execFile);
const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' };

export async function inspectPort(controlGroup: string, port: number, pid?: string): Promise<PortListener[]> {
  const { readListenerOptions } = await import('@rollcall/run/internal/divert');
  const listeners = (await readTcpSockets(port, undefined, pid)).filter(({ isListening }) => isListening);
  const holders = await findHolders(controlGroup);
  return listeners.map(({ address, inode }) => {
    const holder = holders.get(`socket:[${inode}]`);
    return { address, isOwn: holder !== undefined, options: holder && readListenerOptions(...holder) };
  });
}

export async function listOwnConnections(controlGroup: string, port: number, pid?: string): Promise<string[]> {
  const sockets = await readTcpSockets(port, new Set([port]), pid);
  const holders = await findHolders(controlGroup);
  const own = sockets.filter(({ isListening, inode }) => !isListening && holders.has(`socket:[${inode}]`));
  const pairOf = (from: Endpoint, to: Endpoint): string => `${from.address} ${from.port} ${to.address} ${to.port}`;
  const pairs = new Set(own.map((one) => pairOf(one, one.remote)));
  return own.flatMap((one) => (one.port === port && pairs.has(pairOf(one.remote, one)) ? one.inode : []));
}

/** By the target of each descriptor in the control group. */
async function findHolders(controlGroup: string): Promise<Map<string, readonly [pid: number, fd: number]>> {
  const holders = new Map<string, readonly [pid: number, fd: number]>();
  for (const pid of controlGroup === '' ? [] : (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const groups = (await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '')).split('\n');
    if (!groups.some((line) => `${line}/`.includes(`:${controlGroup}/`))) continue;
    for (const fd of await readdir(`/proc/${pid}/fd`).catch(() => [])) {
      const target = await readlink(`/proc/${pid}/fd/${fd}`).catch(() => '');
      // The oldest process is the least likely to have ended meanwhile.
      if (!holders.has(target)) holders.set(target, [Number(pid), Number(fd)]);
    }
  }
  return holders;
}

export async function addUser(name: string): Promise<void> {
  const flags = [
    '--system',
    '--user-group',
    '--no-create-home',
    '--home-dir=/nonexistent',
    '--shell=/usr/sbin/nologin',
  ];
  if (!(await hasUser(name))) await changeUsers('useradd', [...flags, '--comment=Rollcall front', name]);
}

export async function removeUser(name: string): Promise<void> {
  if (await hasUser(name)) await changeUsers('userdel', [name]);
}

function hasUser(name: string): Promise<boolean> {
  return run('getent', ['passwd', name], { env }).then(
    () => true,
    () => false,
  );
}

async function changeUsers(program: string, args: readonly string[]): Promise<void> {
  await run(program, args, { env }).catch((error: unknown) => {
    throw new RollcallError('front_failed', {
      cause: (error as { stderr?: string }).stderr?.trim() || `${program} did not start.`,
      hint: `The front needs a user of its own. Repair ${program}, and repeat the command.`,
    });
  });
}
