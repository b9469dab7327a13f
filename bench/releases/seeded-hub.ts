/** Runs the hub of any build on a seeded fleet, and reads its processor time from outside. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeBase64url } from '@rollcall/core/bytes';
import { openStorage } from '@rollcall/hub/parts';
import { freePort } from '../free-port.ts';
import { askOperator, type HubAddress, readOperator } from '../heartbeat/registry.ts';
import { type SeededSecret, seedSecrets } from '../observe/secrets.ts';
import { master, writeHosts } from '../scale/seed.ts';
import { waitFor } from '../wait-for.ts';
import type { Workspace } from '../workspace.ts';

export interface SeededHub extends HubAddress {
  readonly hubRoot: Uint8Array;
  readonly database: string;
  /** Of all threads, in user and kernel mode. */
  readonly cpuMs: () => number;
}

const MS_PER_TICK = 10;

/** `main`: the bundled command. `flags` are for `hub start`. */
export async function startSeededHub(
  workspace: Workspace,
  main: string,
  hosts: number,
  flags: readonly string[] = [],
  secrets: readonly SeededSecret[] = [],
): Promise<SeededHub> {
  const dir = join(workspace.dir, 'hub');
  const address = { port: await freePort(), metricsPort: await freePort(), operatorSocket: join(dir, 'operator.sock') };
  const init = ['--dir', dir, '--root-key-file', `${dir}.key`, '--listen', `127.0.0.1:${address.port}`];
  execFileSync(process.execPath, [main, 'hub', 'init', ...init], { stdio: 'pipe' });
  const command = [
    process.execPath,
    main,
    'hub',
    'start',
    '--dir',
    dir,
    '--metrics',
    `127.0.0.1:${address.metricsPort}`,
  ];
  const start = async (): Promise<{ pid: number; stop: () => unknown }> => {
    const child = workspace.start([...command, ...flags]);
    await waitFor('the hub has loaded its hosts', () => readOperator(address, '/v1/secrets'), 100);
    return { pid: child.pid ?? 0, stop: () => child.kill() && once(child, 'exit') };
  };

  const empty = await start();
  await askOperator(address, '/v1/secrets', { name: 'master', value: encodeBase64url(master) });
  await empty.stop();
  const { root } = await writeHosts({ dir }, hosts);
  await seedSecrets({ dir }, secrets);
  // Brings the trust record and the checkpoint up to date.
  await (await start()).stop();
  const { pid } = await start();
  return { ...address, hubRoot: root, database: openStorage({ dir }).paths.database, cpuMs: () => cpuMsOf(pid) };
}

function cpuMsOf(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/.*\) /, '').split(' ');
  return (Number(fields[11]) + Number(fields[12])) * MS_PER_TICK;
}
