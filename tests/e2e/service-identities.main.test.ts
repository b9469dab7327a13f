/** A control plane calls nginx and a Python daemon over mTLS, through a renewal and a rotation to a new root. */

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { Agent, get } from 'node:https';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import type { RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Identity } from '../../integrations/typescript/identity.ts';
import { type Child, root, startChild } from './harness/child.ts';
import { findNginx } from './harness/debian-tools.ts';
import { freePort } from './harness/fleet.ts';
import { sweepsAll } from './harness/sweep.ts';
import { useFleet } from './harness/use-fleet.ts';
import { during, sleep } from './harness/wait-until.ts';
import { pythonProgram, type Running, startService } from './integrations/services.ts';

const nginx = await findNginx();
const python = pythonProgram('mtls.py', 'threads');
const missing = nginx.missing ?? python.missing;
if (missing !== undefined) console.warn(`service identities are not tested: ${missing}`);

// Skipped without nginx or Python.
describe.skipIf(missing !== undefined)('daemons that accept only /service/control-plane', () => {
  const fleet = useFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', '1s'] });
  const agents: Child[] = [];
  const ports: number[] = [];
  let proxy: ChildProcess | undefined;
  let daemon: Running | undefined;
  let controlPlane: Agent;

  const at = (name: string) => join(fleet().dir, name);
  const read = (name: string) => readFileSync(at(name), 'utf8');
  const tokenFile = (name: string, identity: string) => ({ name, path: at(name), identity });
  const clientOf = (name: string, server = '/host/web-7/listener') => new Identity(at(name)).createAgent([server]);
  const callBoth = (agent: Agent) => Promise.all(ports.map((port) => call(agent, port)));
  const outcomes = async (agent: Agent) => (await callBoth(agent)).map(({ outcome }) => outcome);
  const rotation = () => fleet().ask<RotationStatus>('GET', '/v1/rotations/authority');

  async function rollcall(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await fleet().rollcall(...args);
    expect(code, stderr).toBe(0);
    return stdout;
  }

  async function startAgent(name: string, settings: object): Promise<void> {
    const token = fleet().write(`${name}.token`, await fleet().addHost(name));
    const config = fleet().write(
      `${name}.yaml`,
      JSON.stringify({ state: fleet().stateOf(name), join: token, ...settings }),
    );
    const nodeArgs = ['--import', join(import.meta.dirname, 'harness/skip-hours.mjs')];
    agents.push(
      startChild({ name, args: ['agent', 'start', '--config', config], recorder: fleet().recorder, nodeArgs }),
    );
  }

  /** Calls both daemons on new connections while `act` runs. No call may fail, and both must get a new certificate. */
  async function underLoad(act: () => Promise<void>): Promise<void> {
    const ownBefore = read('control-plane/cert.pem');
    const calls = await callBoth(controlPlane);
    const before = calls.map(({ serial }) => serial);
    const stop = new AbortController();
    const callers = Array.from({ length: 3 }, async () => {
      for (; !stop.signal.aborted; await sleep(sweepsAll ? 5 : 100)) calls.push(...(await callBoth(controlPlane)));
    });
    try {
      await act();
      const isNew = ({ serial }: Called) => !before.includes(serial);
      await fleet().waitUntil(
        'all have new certificates',
        () => read('control-plane/cert.pem') !== ownBefore && calls.slice(-100).every(isNew),
      );
    } finally {
      stop.abort();
      await Promise.all(callers);
    }
    expect(calls.filter(({ outcome }) => outcome !== 200)).toEqual([]);
    console.info(`${calls.length} calls, none failed`);
  }

  beforeAll(async () => {
    await startAgent('api-1', {
      token_files: [tokenFile('control-plane', '/service/control-plane'), tokenFile('billing', '/service/billing')],
      workload_api: [{ socket: at('workload.sock'), identity: '/service/control-plane' }],
    });
    await startAgent('web-7', {
      token_files: [
        { ...tokenFile('nginx', 'listener'), reload_pid_file: at('nginx.pid') },
        tokenFile('python', 'listener'),
        tokenFile('not-assigned', '/service/control-plane'),
      ],
    });
    for (const name of ['control-plane', 'billing']) await rollcall('identity', 'assign', `/service/${name}`, 'api-1');
    const paths = ['control-plane', 'billing', 'nginx/crl.pem', 'python', 'workload.sock'].map(at);
    await fleet().waitUntil('the files are written', () => paths.every((path) => existsSync(path)));
    const port = await freePort();
    const config = fleet().write('nginx.conf', nginxConfig(fleet().dir, port));
    proxy = spawn(nginx.program ?? '', ['-p', fleet().dir, '-e', 'stderr', '-c', config], { stdio: 'inherit' });
    daemon = await startService(python, at('python'));
    ports.push(port, daemon.port);
    controlPlane = clientOf('control-plane');
    await fleet().waitUntil('nginx answers', async () => (await call(controlPlane, port)).outcome === 200);
  });

  afterAll(async () => {
    proxy?.kill();
    await Promise.all([daemon?.stop(), ...agents.map((agent) => agent.kill())]);
  });

  it('refuse every other identity of the fleet', async () => {
    const closed = expect.any(String);
    expect(await outcomes(controlPlane)).toEqual([200, 200]);
    expect(await outcomes(clientOf('billing'))).toEqual([403, closed]);
    expect(await outcomes(clientOf('python'))).toEqual([400, closed]);
    expect(await outcomes(clientOf('control-plane', '/host/web-8/listener'))).toEqual(
      ports.map(() => expect.stringContaining('not allowed')),
    );
    expect(existsSync(at('not-assigned'))).toBe(false);
    expect(await rollcall('agent', 'status', '--state', fleet().stateOf('web-7'))).toContain('identity_not_assigned');
  });

  it('lose no call during a renewal', () =>
    underLoad(async () => {
      for (const { pid } of agents) process.kill(pid, 'SIGUSR2');
    }));

  it('lose no call during a rotation to a new root, which waits until nginx has reloaded', () =>
    underLoad(async () => {
      const oldRoot = read('nginx/bundle.pem');
      const oldPair = read('control-plane/combined.pem');
      const pid = read('nginx.pid');
      const request = fleet().write('request.pem', await rollcall('authority', 'request'));
      const domain = new URL(read('nginx/spiffe-id')).host;
      const chain = await rollcall(
        'authority',
        'sign',
        request,
        '--new-root',
        at('root-2.pem'),
        '--trust-domain',
        domain,
      );
      rmSync(at('nginx.pid'));
      await rollcall('authority', 'rotate', fleet().write('chain.pem', chain), '--auto', 'all');
      await fleet().waitUntil(
        'only web-7 blocks',
        async () => read('nginx/bundle.pem') !== oldRoot && (await rotation()).blockers.length === 1,
      );
      await during(3_000, async () => expect((await rotation()).rotation.phase).toBe('accept'));
      await expect
        .poll(async () => (await rotation()).blockers, { timeout: 10_000 })
        .toMatchObject([{ who: 'web-7', code: 'certificate_files_outdated' }]);
      expect((await fleet().host('web-7')).flags).toContain('renewal_overdue');
      const withOldPair = () => new Agent({ cert: oldPair, key: oldPair, rejectUnauthorized: false });
      expect(await outcomes(withOldPair())).toEqual([200, 200]);

      fleet().write('nginx.pid', pid);
      await fleet().waitUntil('the rotation is done', async () => (await rotation()).rotation.phase === 'done', {
        withinMs: 90_000,
      });
      expect((await fleet().host('web-7')).flags).not.toContain('renewal_overdue');
      expect(read('nginx/bundle.pem')).not.toContain(oldRoot);
      expect(await outcomes(withOldPair())).toEqual([400, expect.any(String)]);
    }));

  it('an unassigned identity disappears from its host, and the other one stays', async () => {
    await rollcall('identity', 'unassign', '/service/billing', 'api-1');
    await fleet().waitUntil('the files are removed', () => !existsSync(at('billing')));
    expect(await outcomes(clientOf('control-plane'))).toEqual([200, 200]);
  });
});

interface Called {
  /** The status, or the message of an error. */
  readonly outcome: number | string | undefined;
  readonly serial?: string;
}

function call(agent: Agent, port: number): Promise<Called> {
  return new Promise((resolve) => {
    get(`https://127.0.0.1:${port}/`, { agent, headers: { Connection: 'close' } }, (answer) => {
      resolve({ outcome: answer.statusCode, serial: (answer.socket as TLSSocket).getPeerCertificate().serialNumber });
      answer.resume();
    }).on('error', ({ message }) => resolve({ outcome: message }));
  });
}

/** Uses the lines of the documentation. */
function nginxConfig(dir: string, port: number): string {
  const page = readFileSync(join(root, 'docs/concepts/service-identities.md'), 'utf8');
  return `
daemon off;
pid ${dir}/nginx.pid;
events {}
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${dir}/temp;`).join(' ')}
  server {
    listen 127.0.0.1:${port} ssl;
    ${/```nginx\n([^`]*)/.exec(page)?.[1]?.replaceAll('/etc/rollcall/tls', `${dir}/nginx`)}
    location / { return 200; }
  }
}`;
}
