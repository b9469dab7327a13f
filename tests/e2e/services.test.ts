/** Programs that check a shared token themselves, while the token is rotated: the agent finds those that do it wrong. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, request, type Server } from 'node:http';
import { join } from 'node:path';
import type { AgentStatusAnswer, RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Child, root } from './harness/child.ts';
import { freePort } from './harness/fleet.ts';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', '2s'] });
const OLD = 'a-shared-token-of-an-older-fleet';
const LONG_WAIT = { withinMs: 60_000 };
/** How each program checks tokens: see own-check.py. */
const programs = ['well', 'all', 'once'] as const;
const names = [...programs, 'balanced'] as const;
type Name = (typeof names)[number];

const ports = new Map<Name, number>();
const children: ChildProcess[] = [];
const agents: Child[] = [];
let balancer: Server;
let startAgent: () => void;

const pathOf = (name: Name) => join(fleet().dir, 'tokens', name);
const socketOf = (name: Name) => join(fleet().dir, 'sockets', `${name}.sock`);
const pidFileOf = (name: Name) => join(fleet().dir, `${name}.pid`);
const urlOf = (name: Name) => `http://127.0.0.1:${ports.get(name)}/nodes`;

const call = (port: number, token: string, userAgent = 'test') =>
  new Promise<number>((resolve, reject) => {
    const headers = { 'x-node-token': token, 'user-agent': userAgent };
    const sent = request({ port, host: '127.0.0.1', path: '/nodes', headers, agent: false }, (answer) => {
      answer.resume();
      resolve(answer.statusCode ?? 0);
    });
    sent.once('error', reject).end();
  });

type ServiceStatus = NonNullable<AgentStatusAnswer['services']>[number];
const statusOf = async (name: Name): Promise<ServiceStatus | undefined> =>
  (await fleet().agentStatus('web-1')).services?.find((service) => service.name === name);
const until = (name: Name, expected: Partial<ServiceStatus>) => {
  let last: ServiceStatus | undefined;
  const matches = async () => {
    last = await statusOf(name);
    return Object.entries(expected).every(([key, value]) => last?.[key as keyof ServiceStatus] === value);
  };
  const story = () => `${JSON.stringify(last)}\n${fleet().story()}`;
  return fleet().waitUntil(`${name} is ${JSON.stringify(expected)}`, matches, { ...LONG_WAIT, story });
};

async function run(name: (typeof programs)[number]): Promise<void> {
  const args = [
    join(root, 'tests/e2e/services/own-check.py'),
    String(ports.get(name)),
    pathOf(name),
    socketOf(name),
    name,
  ];
  const child = spawn('python3', args, { stdio: ['ignore', 'ignore', 'inherit'] });
  children.push(child);
  // SIGHUP would kill the program before it has installed its handler.
  await fleet().waitUntil(`${name} answers`, () => call(ports.get(name) ?? 0, '').catch(() => undefined));
  writeFileSync(pidFileOf(name), String(child.pid), { mode: 0o600 });
}

beforeAll(async () => {
  for (const name of names) ports.set(name, await freePort());
  mkdirSync(join(fleet().dir, 'tokens'), { mode: 0o700 });
  const configured = names.map((name) => ({
    name,
    path: pathOf(name),
    secret: 'api',
    socket: socketOf(name),
    probe_url: urlOf(name),
    ...(name === 'well' ? { allowed_hosts: ['web-1', 'web-7'] } : {}),
    ...(name === 'balanced' ? {} : { reload_pid_file: pidFileOf(name) }),
  }));
  const join_ = fleet().write('web-1.token', await fleet().addHost('web-1'));
  const config = fleet().write('web-1.yaml', JSON.stringify({ join: join_, token_files: configured }));
  startAgent = () => void agents.push(fleet().startAgent('web-1', '--config', config));
  startAgent();
  const file = fleet().write('shared', `${OLD}\n`);
  expect((await fleet().rollcall('secret', 'import', 'api', '--file', file, '--used-by', 'all')).code).toBe(0);
  await fleet().waitUntil('the token files are there', async () => existsSync(join(pathOf('balanced'), 'accept')));
  await Promise.all(programs.map(run));
  // Alternates between two instances, one of which never reloads.
  let turn = 0;
  balancer = createServer((incoming, outgoing) => {
    turn += 1;
    const port = ports.get(turn % 2 === 0 ? 'well' : 'once') ?? 0;
    call(port, String(incoming.headers['x-node-token']), incoming.headers['user-agent']).then(
      (status) => outgoing.writeHead(status).end(),
      () => outgoing.destroy(),
    );
  }).listen(ports.get('balanced'), '127.0.0.1');
}, 120_000);

afterAll(async () => {
  balancer?.close();
  for (const child of children) child.kill('SIGKILL');
});

it('finds which services accept the right tokens, and which report their callers', async () => {
  await until('well', { passed: true, reports: true, problem: null });
  await until('once', { passed: true, reports: true });
  await until('balanced', { passed: true });
  await until('all', { passed: false, problem: 'service_probe_failed' });
  const probed = await fleet().rollcall('agent', 'probe', '--state', fleet().stateOf('web-1'));
  expect([probed.code, probed.stdout]).toEqual([3, expect.stringMatching(/all:?[\s\S]*ACCEPTED[\s\S]*FAILED/)]);

  expect((await fleet().rollcall('rotation', 'start', 'api')).code).toBe(0);
  await fleet().waitUntil(
    'the new token is there',
    async () => readFileSync(join(pathOf('well'), 'accept'), 'utf8').split('\n').length > 2,
  );
  await until('once', { passed: false, problem: 'service_probe_failed' });
  await until('balanced', { passed: false, problem: 'service_probe_failed' });
  await until('well', { passed: true, reports: true, problem: null });
  expect(await call(ports.get('well') ?? 0, OLD)).toBe(200);

  const { blockers } = await fleet().ask<RotationStatus>('GET', '/v1/rotations/api');
  const blocking = new Set(blockers.map(({ who }) => who));
  for (const name of ['all', 'once', 'balanced']) expect(blocking).toContain(`web-1/${name}`);
  expect(blocking).not.toContain('web-1/well');
});

/** Asks the agent about a caller, as a proxy does. */
const check = (name: Name, headers: Readonly<Record<string, string>>) =>
  new Promise<{ status: number; host: unknown; version: unknown }>((resolve, reject) => {
    const sent = request({ socketPath: socketOf(name), path: '/v1/check', headers }, (answer) => {
      answer.resume();
      const { 'x-rollcall-host': host, 'x-rollcall-version': version } = answer.headers;
      resolve({ status: answer.statusCode ?? 0, host, version });
    });
    sent.once('error', reject).end();
  });

it('verifies the id of a host with the hub', async () => {
  const { token } = (await fleet().rollcall('host', 'add', 'web-7', '--token', '--json')).json<{ token: string }>();
  const credential = { 'x-rollcall-host': 'web-7', authorization: `Bearer ${token}` };
  expect(await check('well', credential)).toEqual({ status: 200, host: 'web-7', version: '' });
  expect(await check('once', credential)).toEqual({ status: 401, host: '', version: '' });
  expect(await check('well', { ...credential, 'x-rollcall-host': 'web-1' })).toMatchObject({ status: 401, host: '' });
  expect(await check('well', { 'x-node-token': OLD, 'x-rollcall-host': 'web-7' })).toEqual({
    status: 200,
    host: '',
    version: '1',
  });
});

it('a service keeps working without its agent, and a restarted agent probes it again', async () => {
  const agent = agents.at(-1) as Child;
  await agent.kill('SIGKILL');
  expect(await call(ports.get('well') ?? 0, OLD, 'while no agent ran')).toBe(200);
  expect(await call(ports.get('well') ?? 0, 'wrong')).toBe(401);
  startAgent();
  await until('well', { passed: true, reports: true, problem: null });
});
