/** A program that gets no turn to restart still drops a leaked token at the deadline. Here, a restart on another host has failed. */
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
  const start = async (host: string, path: string, command: string) => {
    const config = fleet().write(
      `${host}.yaml`,
      `token_files:
  - name: api
    path: ${dir}/${path}
    secret: fleet
    probe_url: http://127.0.0.1:${(service.address() as AddressInfo).port}/
    socket: ${dir}/${host}.sock
    restart_command: [${command}]
`,
    );
    fleet().startAgent(host, '--config', config, '--join', fleet().write(`${host}.token`, await fleet().addHost(host)));
  };
  const reports = (host: string, code: string) =>
    fleet().waitUntil(`${host} reports ${code}`, async () =>
      JSON.stringify(await fleet().ask('GET', `/v1/hosts/${host}`)).includes(code),
    );
  await fleet().rollcall('secret', 'import', 'fleet', '--file', fleet().write('first', LEAKED), '--used-by', 'all');
  await start('broken', 'other-token', '/bin/false');
  await reports('broken', 'token_file_reload_failed');
  await start('a', 'token', `/bin/sh, ${restart}`);
  await reports('a', 'token_file_restart_waiting');
  await fleet().rollcall('rotation', 'start', 'fleet', '--reason', 'leak', '--deadline', '15s');
  await fleet().waitUntil('the program rejects the leaked token', async () => !accepts(LEAKED), { withinMs: 60_000 });
  await fleet().waitUntil('the host has confirmed that', async () => {
    const status = await fleet().ask<{ unconfirmed?: { hosts: string[] }[] }>('GET', '/v1/rotations/fleet');
    return !status.unconfirmed?.some(({ hosts }) => hosts.includes('a'));
  });
  expect(readFileSync(starts, 'utf8')).toBe('started\n');
});
