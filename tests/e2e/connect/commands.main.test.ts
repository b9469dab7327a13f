/** `rollcall service` against a running agent: repetition, mistakes, and files that people wrote. */
import { once } from 'node:events';
import { chmodSync, existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { freePort, type Ran } from '../harness/fleet.ts';
import { runTool } from '../harness/tool.ts';
import { gid, uid, useUserHost } from './user-host.ts';

const TOKEN = 'the-shared-token-0123456789abcdef';
const host = useUserHost(TOKEN);
const read = (name: string): string => readFileSync(host.path(name), 'utf8');
const addSender = (name: string, ...flags: string[]): Promise<Ran> =>
  host.service('add', name, '--secret', 'fleet-token', '--send-only', '--json', ...flags);
const expectRefusal = ({ code, stdout, stderr }: Ran, error: string): void =>
  expect([code, stdout + stderr]).toEqual([2, expect.stringContaining(error)]);

it('adds, changes and removes a service, and says when nothing has changed', async () => {
  expect((await addSender('job')).json()).toMatchObject({ changed: true, check: { ok: true } });
  expect(read('web-1.d/tokens/job/send')).toBe(TOKEN);
  expect((await addSender('job')).json()).toMatchObject({ changed: false });
  expect((await addSender('job', '--set', 'variable=API_KEY')).json()).toMatchObject({ changed: true });
  expect(read('web-1.d/tokens/job/env')).toBe(`API_KEY=${TOKEN}\n`);
  expect((await host.service('list', '--json')).json()).toMatchObject({ services: [{ name: 'job', ok: true }] });
  for (const changed of [true, false])
    expect((await host.service('remove', 'job', '--json')).json()).toEqual({ name: 'job', changed });
  expectRefusal(await host.service('check', 'job'), 'service_unknown');
  expectRefusal(await host.service('check'), 'service_unknown');
});

it('says which question a service fails', async () => {
  let statusFor = (_token: unknown): number => 200;
  const server = createServer(({ headers }, response) => response.writeHead(statusFor(headers['x-node-token'])).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const added = await host.service('add', 'api', '--secret', 'fleet-token', '--url', url);
  expect(added).toMatchObject({ code: 0, stdout: expect.stringMatching(/rejects a wrong token +NO/) });
  const expectAnswers = async (answers: RegExp): Promise<void> =>
    expect(await host.service('check', 'api', '--timeout', '1ms')).toMatchObject({
      code: 3,
      stdout: expect.stringMatching(answers),
    });
  statusFor = () => 401;
  await expectAnswers(/accepts the token +NO.*wrong token +yes.*401/s);
  statusFor = (token) => (token === TOKEN ? 200 : 401);
  await expectAnswers(/accepts the token +yes.*wrong token +yes.*callers +NO/s);
  expect((await host.service('list', '--json')).json()).toMatchObject({ services: [{ name: 'api', ok: false }] });
  statusFor = () => 502;
  await expectAnswers(/accepts the token +unknown.*502/s);
});

it('names the command that gives the host a missing token', async () => {
  const added = await host.service('add', 'typo', '--secret', 'flete', '--send-only', '--timeout', '1ms');
  expect(added).toMatchObject({ code: 3, stdout: expect.stringContaining('rollcall secret assign flete web-1') });
  expect((await addSender('typo')).json()).toMatchObject({ check: { ok: true } });
});

// Skipped unless root runs it, because the agent must have another user.
it.skipIf(process.getuid?.() !== 0)(
  'adds an unknown service once the user of the agent repeats the command',
  async () => {
    expectRefusal(await host.service('check', 'new'), 'service_unknown');
    const add = ['add', 'new', '--secret', 'fleet-token', '--send-only', '--state', host.path('web-1')];
    const refused = await host.fleet().rollcall('service', ...add);
    expectRefusal(refused, `'#${uid}'`);
    const prefix = /`(setpriv .*?)`/.exec(refused.stderr.replaceAll(/\s+/g, ' '))?.[1] ?? 'false';
    const added = await runTool('sh', ['-c', `${prefix} ./rollcall service ${add.join(' ')} --json`], {
      cwd: host.path(''),
      env: { PATH: `${host.path('')}:/usr/bin:/bin` },
    });
    expect(JSON.parse(added.stdout.toString())).toMatchObject({ check: { ok: true } });
  },
);

it('loads a drop-in file that a person wrote, and never changes it', async () => {
  const text = `\ufefftoken_files:\r\n  - { name: own, secret: fleet-token, path: ${host.path('own')} }\r\n`;
  host.write('web-1.d/own.yaml', text);
  host.write('web-1.d/own.yaml~', 'not: [yaml');
  expect(await host.sh('rollcall agent reload; rollcall service check own')).toMatchObject({ code: 0 });
  expectRefusal(await addSender('own'), 'service_configured_elsewhere');
  expectRefusal(await host.service('remove', 'own'), 'service_configured_elsewhere');
  expect(await addSender('another')).toMatchObject({ code: 0 });
  expect(read('web-1.d/own.yaml')).toBe(text);
  chmodSync(host.path('web-1.d/own.yaml'), 0o666);
  expectRefusal(await host.sh('rollcall agent reload'), 'chmod o-w');
  rmSync(host.path('web-1.d/own.yaml'));
});

it('restores the content and the readers of its files after a failure', async () => {
  const url = `http://127.0.0.1:${await freePort()}/`;
  const add = (token: string, ...flags: string[]): Promise<Ran> =>
    host.service(
      'add',
      'kept',
      '--secret',
      'fleet-token',
      '--proxy',
      'nginx',
      '--url',
      url,
      '--reload-command',
      '/bin/true',
      '--inner-token-file',
      host.write('inner', token),
      ...flags,
    );
  expect(await add('first-token')).toMatchObject({ code: 0 });
  const failed = await add(
    'second-token',
    '--group',
    String(gid),
    '--set',
    `access_log=${host.path('inner/in-a-file/log')}`,
  );
  expectRefusal(failed, 'in-a-file');
  const file = 'web-1.d/proxy/kept/nginx-http.conf';
  expect([read(file), statSync(host.path(file)).mode & 0o777]).toEqual([expect.stringContaining('first-token'), 0o600]);
});

it('takes its file back if the agent reads another configuration', async () => {
  expectRefusal(await addSender('late', '--config', host.write('other.yaml', '')), 'drop_in_ignored');
  expect(existsSync(host.path('other.d/late.yaml'))).toBe(false);
  expect(await addSender('late', '--config', 'web-1.yaml')).toMatchObject({ code: 0 });
});
