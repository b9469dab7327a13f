/** Reads from /proc which sockets the processes of a unit have. */
import { readdir, readFile, readlink } from 'node:fs/promises';
import { readTcpSockets } from '@rollcall/protocol/internal/tcp-sockets';
import type { UnitSockets } from '../connect/prove/evaluate-move.ts';

const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');
const list = (path: string): Promise<string[]> => readdir(path).catch(() => []);

export async function socketsOf(unit: string, ports: readonly number[]): Promise<UnitSockets> {
  const { findUnitOfCgroup } = await import('@rollcall/agent/internal/units');
  const pids: number[] = [];
  for (const name of await list('/proc'))
    if (/^\d+$/.test(name) && findUnitOfCgroup(await read(`/proc/${name}/cgroup`)) === unit) pids.push(Number(name));
  return readSockets(pids, ports);
}

export async function readSockets(pids: readonly number[], ports: readonly number[]): Promise<UnitSockets> {
  const targets = new Set<string>();
  for (const directory of pids.map((pid) => `/proc/${pid}/fd`)) {
    const links = (await list(directory)).map((fd) => readlink(`${directory}/${fd}`).catch(() => ''));
    for (const target of await Promise.all(links)) targets.add(target);
  }
  const isOwn = (inode: string | undefined): boolean => targets.has(`socket:[${inode}]`);
  const tcp = (await Promise.all(ports.map((port) => readTcpSockets(port)))).flat();
  const udp = (await read('/proc/net/udp')) + (await read('/proc/net/udp6'));
  const unix = await read('/proc/net/unix');
  return {
    tcp: tcp.filter((one) => one.isListening && isOwn(one.inode)).map(({ address, port }) => ({ address, port })),
    udp: [...udp.matchAll(/^ *\d+: (\w+):(\w{4}) 0+:0000(?: +\S+){6} +(\d+)/gm)].flatMap(
      ([, address = '', port = '', inode]) => (isOwn(inode) ? { address, port: Number.parseInt(port, 16) } : []),
    ),
    unix: [...unix.matchAll(/^\w+:(?: \w+){5} +(\d+) (.+)$/gm)].flatMap(([, inode, path = '']) =>
      isOwn(inode) ? path : [],
    ),
  };
}
