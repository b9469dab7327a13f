/** A program that gets no turn to restart still drops a leaked token at the deadline. A new hub grants no turns. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '200ms'] });
const LEAKED = 'what-the-fleet-has-always-had';

it('restarts the program once, and only after its token file has dropped the leaked token', async () => {
  const { dir } = fleet();
  const loaded = fleet().write('loaded', LEAKED);
  const starts = fleet().write('starts', '');
  const accepts = (token: unknown) => readFileSync(loaded, 'utf8').split('\n').includes(String(token));
  const service = createServer(({ headers }, response) => {
    response.writeHead(accepts(headers['x-node-token']) ? 200 : 401).end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void service.close());
  await once(service, 'listening');
  const restart = fleet().write('restart.sh', `cd ${dir} && cp token/accept loaded && echo started >> starts\n`);
  const config = fleet().write(
    'agent.yaml',
    `token_files:
  - name: api
    path: ${dir}/token
    secret: fleet
    probe_url: http://127.0.0.1:${(service.address() as AddressInfo).port}/
    socket: ${dir}/api.sock
    restart_command: [/bin/sh, ${restart}]
`,
  );
  fleet().startAgent('a', '--config', config, '--join', fleet().write('a.token', await fleet().addHost('a')));
  await fleet().rollcall('secret', 'import', 'fleet', '--file', fleet().write('first', LEAKED), '--used-by', 'a');
  await fleet().rollcall('rotation', 'start', 'fleet', '--reason', 'leak', '--deadline', '15s');
  await fleet().waitUntil('the program rejects the leaked token', async () => !accepts(LEAKED), { withinMs: 60_000 });
  await fleet().waitUntil('the host has confirmed that', async () => {
    const status = await fleet().ask<{ unconfirmed?: unknown }>('GET', '/v1/rotations/fleet');
    return status.unconfirmed === undefined;
  });
  expect(readFileSync(starts, 'utf8')).toBe('started\n');
});
