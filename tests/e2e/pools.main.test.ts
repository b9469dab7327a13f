/** An ephemeral pool of real agents, each with a listener and a token file. */

import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import type { PoolRow, RotationStatus } from '@rollcall/protocol';
import { beforeAll, expect, it } from 'vitest';
import { askStatus } from './harness/ask-status.ts';
import type { Child } from './harness/child.ts';
import { freePort } from './harness/fleet.ts';
import { sweepsAll } from './harness/sweep.ts';
import { useFleet } from './harness/use-fleet.ts';
import { sleep, whileBlocked } from './harness/wait-until.ts';

const fleet = useFleet({
  env: { KUBERNETES_SERVICE_HOST: '' },
  hubFlags: ['--heartbeat', '1s', '--quiet-window', '8s'],
});
const PATIENTLY = { withinMs: 150_000, everyMs: 300 };

interface Machine {
  readonly disk: string;
  readonly port: number;
  readonly agent: Child;
}

const pathOf = (name: string) => join(fleet().dir, name);
const tokenOf = ({ disk }: Machine) => readFileSync(pathOf(`out-${disk}/send`), 'utf8');
const members = async () => (await fleet().ask<PoolRow>('GET', '/v1/pools/web')).members;

async function rollcall(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await fleet().rollcall(...args);
  expect(code, stderr).toBe(0);
  return stdout;
}

async function call({ port }: Machine, token: string): Promise<number> {
  return askStatus({ port, path: '/v1/echo', headers: { 'X-Node-Token': token } });
}

async function launch(disk: string, host = disk): Promise<Machine> {
  const port = await freePort();
  const config = fleet().write(
    `${disk}.yaml`,
    `leave_on_stop: true\ntoken_files:\n  - name: app\n    path: ${pathOf(`out-${disk}`)}\n    secret: api\n`,
  );
  const agent = fleet().startAgent(
    disk,
    '--join',
    pathOf('web.token'),
    '--host',
    host,
    '--config',
    config,
    '--listen',
    `127.0.0.1:${port}`,
  );
  const machine = { disk, port, agent };
  await fleet().waitUntil(`${host} serves`, async () => (await call(machine, tokenOf(machine))) === 200, PATIENTLY);
  return machine;
}

beforeAll(async () => {
  await rollcall('pool', 'add', 'web', '--hosts', 'web-*', '--max-hosts', '21', '--expire-after', '10m');
  await rollcall('pool', 'token', 'web', '--token-out', pathOf('web.token'));
  await rollcall('secret', 'create', 'api', '--used-by', 'pool:web');
});

it('refuses to run a copied state, and lets the original leave', { timeout: 200_000 }, async () => {
  const { agent } = await launch('web-image');
  expect(await rollcall('host', 'list', '--pool', 'web')).toContain('web-image');
  expect(await rollcall('pool', 'list')).toMatch(/web +1\/21 +\d +token +after 10/);
  const original = fleet().stateOf('web-image');
  const copy = fleet().stateOf('copy');
  await agent.kill('SIGKILL');
  cpSync(original, copy, { recursive: true, filter: (path) => !/sock|lock/.test(path.slice(original.length)) });
  // A test cannot change its machine, so it changes what the copy remembers.
  writeFileSync(
    join(copy, 'machine.json'),
    JSON.stringify({ hostname: 'builder', machineId: 'other', addresses: ['02:00'], namedBy: '*', volume: null }),
  );
  const copied = fleet().startAgent('copy');
  expect((await copied.ended).code).toBe(3);
  expect(copied.stderr()).toContain('state_copied');
  expect(await rollcall('pool', 'show', 'web')).toContain('a copy of the state directory of web-image');

  const restarted = await launch('web-image');
  expect(await rollcall('agent', 'leave', '--state', original)).toBe('web-image has left the fleet.\n');
  expect([await members(), existsSync(join(original, 'machine.json')), restarted.agent.hasEnded()]).toEqual([
    0,
    false,
    false,
  ]);
  await restarted.agent.kill('SIGTERM');
});

it('returns after a stop without a valid pool token, and joins again once its key no longer counts', {
  timeout: 200_000,
}, async () => {
  const bootAndStop = async (disk: string) => {
    rmSync(pathOf(`out-${disk}`), { force: true });
    await (await launch(disk, 'web-back')).agent.kill('SIGTERM');
    expect(await members()).toBe(0);
  };
  await bootAndStop('first');
  await rollcall('pool', 'token', 'web', '--overlap', '0s', '--token-out', pathOf('next.token'));
  await bootAndStop('first');
  cpSync(pathOf('next.token'), pathOf('web.token'));
  await bootAndStop('successor');
  await bootAndStop('first');
});

it('leaves on record only the service that still answers when its agent stops', { timeout: 200_000 }, async () => {
  await rollcall('secret', 'create', 'own', '--used-by', 'pool:web');
  const ports = { running: await freePort(), ended: await freePort() };
  const server = createServer((_, response) => response.writeHead(401).end()).listen(ports.running, '127.0.0.1');
  try {
    const token_files = Object.entries(ports).map(([name, port]) => ({
      name,
      secret: 'own',
      path: pathOf(name),
      socket: pathOf(`${name}.sock`),
      probe_url: `http://127.0.0.1:${port}/`,
    }));
    const config = fleet().write('own.yaml', JSON.stringify({ leave_on_stop: true, token_files }));
    const agent = fleet().startAgent('own', '--join', pathOf('web.token'), '--host', 'web-own', '--config', config);
    await fleet().waitUntil('it has the token', () => existsSync(pathOf('ended/send')), {
      ...PATIENTLY,
      story: agent.stderr,
    });
    await agent.kill('SIGTERM');
    expect((await rollcall('secret', 'show', 'own')).match(/service \w+ on web-own/g)).toEqual([
      'service running on web-own',
    ]);
  } finally {
    server.close();
  }
});

const SIZE = sweepsAll ? 20 : 4;

it(`rotates a token on ${SIZE} agents under traffic, while one is replaced every few seconds`, {
  timeout: 400_000,
}, async () => {
  const serving = await Promise.all(Array.from({ length: SIZE }, (_, at) => launch(`web-${at}`)));
  const oldToken = tokenOf(serving[0] as Machine);
  const statuses: number[] = [];
  const load = { isOver: false, replaced: 0, inFlight: Promise.resolve(0) };
  const traffic = async () => {
    for (let at = 0; !load.isOver; at += 1) {
      const [from, to] = [serving[at % (SIZE - 1)], serving.at(-1 - (at % SIZE))] as [Machine, Machine];
      load.inFlight = call(to, tokenOf(from));
      statuses.push(await load.inFlight);
      await sleep(20);
    }
  };
  const autoscale = async () => {
    for (; !load.isOver; load.replaced += 1) {
      const pause = sleep(2_000);
      serving.push(await launch(`web-new-${load.replaced}`));
      const oldest = serving.shift();
      await load.inFlight;
      await oldest?.agent.kill('SIGTERM');
      await pause;
    }
  };
  const rotate = async () => {
    let last = await fleet().ask<RotationStatus>('POST', '/v1/rotations', { secret: 'api' });
    const advance = async () => {
      last = await fleet().ask<RotationStatus>('GET', '/v1/rotations/api');
      const { phase } = last.rotation;
      if (phase !== 'done' && last.blockers.length === 0)
        await fleet().ask('POST', '/v1/rotations/api/advance', { from: phase });
      return phase === 'done' && last;
    };
    return fleet().waitUntil('the rotation is done', advance, {
      ...whileBlocked,
      ...PATIENTLY,
      story: () => JSON.stringify(last.blockers),
    });
  };
  const [{ rotation }] = await Promise.all([
    rotate().finally(() => {
      load.isOver = true;
    }),
    traffic(),
    autoscale(),
  ]);

  expect(new Set(statuses)).toEqual(new Set([200]));
  expect(rotation.excluded).toEqual([]);
  expect(load.replaced).toBeGreaterThan(1);
  expect(await members()).toBe(SIZE);
  expect(new Set(await Promise.all(serving.map((machine) => call(machine, oldToken))))).toEqual(new Set([401]));

  // A disk whose host left before or after the rotation boots as a new host, with the current token.
  await serving.shift()?.agent.kill('SIGTERM');
  for (const disk of ['web-image', `web-${load.replaced % SIZE}`])
    expect(tokenOf(await launch(disk, `${disk}-again`))).toBe(tokenOf(serving[0] as Machine));
});
