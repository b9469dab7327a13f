/** A hub with the shared token `api`, for agents that run as real processes. */
import { type ChildProcess, execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { AddHostAnswer } from '@rollcall/protocol';
import { freePort } from '../free-port.ts';
import { askOperator } from '../heartbeat/registry.ts';
import { type Replica, startReplica } from '../scale/replica.ts';
import { command } from '../scale/seed.ts';
import { waitFor } from '../wait-for.ts';
import type { Workspace } from '../workspace.ts';

export interface RealFleet {
  readonly hub: Replica;
  readonly ask: (path: string, body: object) => Promise<unknown>;
  /** Returns the path of the join token. */
  readonly addHost: (host: string) => Promise<string>;
  /** The token goes to the directory `host`, with the settings in `service`. Resolves once it is there. */
  readonly startAgent: (host: string, service?: object, ...otherFiles: object[]) => Promise<ChildProcess>;
  readonly read: (host: string, file: string) => string;
}

interface FleetOptions {
  readonly program?: readonly string[];
  readonly heartbeatMs?: number;
  readonly quietWindowMs?: number;
  /** Creates the master key and `api` in the hub's directory, before the hub starts. */
  readonly seed?: (dir: string) => Promise<void>;
}

export async function startFleet(
  { dir, write, start, atEnd }: Workspace,
  { program = [process.execPath, command], seed, ...settings }: FleetOptions = {},
): Promise<RealFleet> {
  const flags = [`--dir=${dir}/hub`, `--listen=127.0.0.1:${await freePort()}`];
  execFileSync(process.execPath, [command, 'hub', 'init', ...flags], { stdio: 'pipe' });
  const options = { dir: join(dir, 'hub'), metrics: '127.0.0.1:0', ...settings };
  await seed?.(options.dir);
  const hub = await startReplica(options);
  atEnd(hub.end);
  const ask: RealFleet['ask'] = (path, body) => askOperator(hub.address, path, body);
  if (seed === undefined) {
    await ask('/v1/secrets', { name: 'master' });
    await ask('/v1/secrets', { name: 'api', usedBy: ['all'] });
  }
  // Otherwise, every agent would search this whole machine for copies of the token.
  const searched = join(dir, 'searched');
  mkdirSync(searched);
  const read: RealFleet['read'] = (host, file) => readFileSync(join(dir, host, file), 'utf8');
  const addHost = async (host: string) =>
    write(`${host}.join`, ((await ask('/v1/hosts', { host })) as AddHostAnswer).token ?? '');
  const startAgent: RealFleet['startAgent'] = async (host, service = {}, ...otherFiles) => {
    const config = write(`${host}.yaml`, {
      state: join(dir, `${host}-state`),
      join: await addHost(host),
      scan_paths: [searched],
      token_files: [{ name: 'api', path: join(dir, host), secret: 'api', ...service }, ...otherFiles],
    });
    const agent = start([...program, 'agent', 'start', '--config', config]);
    await waitFor(`${host} has the token`, () => read(host, 'send'));
    return agent;
  };
  return { hub, ask, addHost, startAgent, read };
}
