/** Faults that need a person. Each fix happens on a host, without a command for the hub. */
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { sleep } from '../e2e/harness/wait-until.ts';
import type { Secret } from './fleet/site.ts';
import type { World } from './fleet/world.ts';
import { callService, logIn } from './programs/requests.ts';

export interface Fault {
  readonly name: string;
  readonly secret: Secret;
  /** The share of the secret's rotations that come before the fault. */
  readonly after: number;
  /** What the text of the notification must contain. */
  readonly named: string;
  /** Restarts the hub after its call, which must not cause another. Only for a fault before memory is measured. */
  readonly restartsHub?: true;
  /** Returns the fix. */
  readonly plant: (world: World) => Promise<() => void>;
}

/** Ten quiet windows. With the default window, the job would run every three weeks. */
const RARE_JOB_PAUSE_MS = 20_000;

export const faults: readonly Fault[] = [
  {
    name: 'dead issuer',
    secret: 'app-db',
    after: 0,
    named: 'db-1',
    restartsHub: true,
    async plant({ issuer }) {
      await issuer.process.kill('SIGKILL');
      return () => void issuer.start();
    },
  },
  {
    name: 'broken reload',
    secret: 'api-token',
    after: 0.3,
    named: 'edge-1/nginx',
    async plant({ edge: { proxy, nginx } }) {
      const working = readFileSync(proxy.config);
      appendFileSync(proxy.config, 'misspelled_directive on;\n');
      return () => {
        writeFileSync(proxy.config, working);
        // A signal has no result, so the agent does not repeat it.
        nginx.kill('SIGHUP');
      };
    },
  },
  {
    name: 'forgotten job',
    secret: 'api-token',
    after: 0.6,
    named: 'nightly-export',
    async plant({ apps: [app], edge, storedToken, traffic }) {
      const job = { name: 'nightly-export/1', address: '127.0.3.1' };
      const copy = join(app.agent.etc, 'export.token');
      writeFileSync(copy, await storedToken());
      let readToken = async (): Promise<string> => readFileSync(copy, 'utf8');
      traffic.repeat(1_000, async () => callService(job, edge.url, await readToken()));
      return () => {
        readToken = storedToken;
        rmSync(copy);
      };
    },
  },
  {
    // It logs in in a burst, and no search can find its copy.
    name: 'rare job',
    secret: 'app-db',
    after: 0.8,
    named: 'invoices',
    async plant({ apps: [app], traffic }) {
      const job = { name: 'invoices', address: '127.0.4.1' };
      const readLogin = (): string => readFileSync(`${app.agent.state}.d/tokens/run-app-db/url`, 'utf8');
      let copy: string | undefined;
      traffic.repeat(RARE_JOB_PAUSE_MS, () => Promise.all([1, 2, 3, 4, 5].map(() => logIn(job, copy ?? readLogin()))));
      // Its first three runs are correct. No rotation could wait for a job that it has never seen.
      await sleep(2.5 * RARE_JOB_PAUSE_MS);
      copy = readLogin();
      return () => {
        copy = undefined;
      };
    },
  },
];
