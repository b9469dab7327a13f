/** A host of the ephemeral pool `web`, which runs `programs/shop.ts`. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { compileCache } from '../../e2e/harness/child.ts';
import { freePort } from '../../e2e/harness/fleet.ts';
import type { Outcome } from '../programs/requests.ts';
import { Agent } from './agent.ts';
import type { EdgeHost } from './edge-host.ts';
import type { Site } from './site.ts';

export interface WebHost {
  readonly agent: Agent;
  readonly url: string;
  /** Like a pod, the program has another address after each start. */
  readonly startProgram: () => Promise<void>;
  readonly stopProgram: (signal: NodeJS.Signals) => Promise<void>;
}

export async function startWebHost(site: Site, poolToken: string, edge: EdgeHost, number: number): Promise<WebHost> {
  const host = `web-${number}`;
  const tokenFile = join(site.fleet.dir, `${host}-shop`);
  const loginFile = join(site.fleet.dir, `${host}-db`);
  const port = await freePort();
  const url = `http://127.0.0.1:${port}/`;
  const agent = new Agent(site, host, poolToken, {
    token_files: [
      { name: 'shop', secret: 'api-token', path: tokenFile, probe_url: url, socket: `${tokenFile}.sock` },
      { name: 'shop-db', secret: 'app-db', path: loginFile, send_only: true },
    ],
  });
  let starts = 0;
  let stop: WebHost['stopProgram'] | undefined;

  const startProgram = async (): Promise<void> => {
    starts += 1;
    const args = [tokenFile, loginFile, `${port}`, `127.1.${number % 256}.${starts}`, edge.url];
    const program = fork(join(import.meta.dirname, '../programs/shop.ts'), args, {
      execArgv: [],
      env: { NODE_COMPILE_CACHE: compileCache },
    });
    const ended = once(program, 'exit');
    program.on('message', (outcomes: Outcome[]) => {
      for (const outcome of outcomes) site.traffic.count(outcome);
    });
    await Promise.race([once(program, 'message'), ended]);
    const drain = site.sendTraffic(url);
    stop = async (signal) => {
      await drain();
      program.kill(signal);
      await ended;
    };
  };
  site.cleanup.defer(() => stop?.('SIGKILL'));
  await agent.ready(tokenFile, loginFile);
  await startProgram();
  return { agent, url, startProgram, stopProgram: async (signal) => stop?.(signal) };
}
