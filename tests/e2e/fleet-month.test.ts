/**
 * A month in a fleet of 20 real agents that may only use mTLS, with certificates of seven days. The tests run in order.
 * The month begins in the past and ends now, because OpenSSL checks the calls between hosts by the real clock.
 */

import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, get, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { AuditRecord, HostRow, RotationStatus } from '@rollcall/protocol';
import { afterAll, describe, expect, it } from 'vitest';
import { Identity } from '../../integrations/typescript/identity.ts';
import type { Child } from './harness/child.ts';
import { expectAccepted, rotateMaster, succeed } from './harness/operations.ts';
import { sweepsAll } from './harness/sweep.ts';
import { useFleet } from './harness/use-fleet.ts';
import { NotYet, sleep } from './harness/wait-until.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** Agents renew at least 67 hours before expiry, so no certificate expires within one step. */
const STEP_MS = 60 * HOUR_MS;
const CONTROL_PLANE = '/service/control-plane';

const awake = ['api', ...Array.from({ length: sweepsAll ? 16 : 3 }, (_, index) => `web-${index + 1}`)];
/** `off` is shut down. The other two keep their process, and the monotonic clock of `paused` misses the month. */
const asleep = ['off', 'paused', 'suspended'];
const hosts = [...awake, ...asleep];

const dir = mkdtempSync(join(tmpdir(), 'rc-month-'));
const all = { wallMs: -30 * DAY_MS, elapsedMs: 0 };
const agents = new Map<string, Child>();
const daemons = new Map<string, Server>();

// This runs after the fleet has stopped, because its processes read their time from the directory.
afterAll(() => {
  for (const daemon of daemons.values()) daemon.close();
  rmSync(dir, { recursive: true });
});

const fleet = useFleet(() => {
  setClocks();
  const preload = join(import.meta.dirname, 'harness/fleet-time.mjs');
  return {
    hubFlags: ['--heartbeat', '1s', '--quiet-window', '3s', '--certificate-lifetime', '7d'],
    env: { NODE_OPTIONS: `--import "${preload}"`, FLEET_TIME: join(dir, 'time') },
  };
});

describe(`a fleet of ${hosts.length} hosts`, { timeout: 300_000 }, () => {
  let pins: unknown;

  it('disables host tokens', async () => {
    for (const host of hosts) startAgent(host, '--join', fleet().write(`${host}.token`, await fleet().addHost(host)));
    await untilHealthy(hosts.slice(1));
    await rollcall('identity', 'assign', CONTROL_PLANE, 'api');
    await untilHealthy(hosts);
    await rollcall('disable', 'host-token', '--auto', 'all');
    await reach('auth-method:host-token', 'done');
    pins = await readPins();
  });

  it('renews for a month, and rotates the master key and the hub’s keys twice, while three hosts sleep', async () => {
    await agents.get('off')?.kill('SIGTERM');
    for (const host of ['paused', 'suspended']) void agents.get(host)?.kill('SIGSTOP');
    for (const _half of [1, 2]) {
      await pass(15 * DAY_MS);
      await rotateMaster(fleet(), awake, asleep);
      const { pending } = JSON.parse(await rollcall('hub-key', 'request', '--json')) as { pending: { public: string } };
      const signature = await rollcall('hub-key', 'sign', pending.public, '--root-key-file', fleet().files.offlineKey);
      await fleet().waitUntil('the keys are replaced', () => rollcall('hub-key', 'rotate', signature.trim()), {
        refusals: ['hub_key_blocked'],
      });
      await untilHealthy(awake);
    }
  });

  it('moves to a new root without a failed call, and waits for wrong clocks but not for sleeping hosts', async () => {
    const oldPair = readFile('api', 'combined.pem');
    const withOldPair = () => call('web-3', new Agent({ cert: oldPair, key: oldPair, rejectUnauthorized: false }));
    expect(await withOldPair()).toBe(200);
    await underLoad(awake, async () => {
      setClocks({ 'web-1': 75 * MINUTE_MS, 'web-2': 75 * HOUR_MS });
      const request = fleet().write('request.pem', await rollcall('authority', 'request'));
      const newRoot = ['--new-root', join(dir, 'root.pem'), '--trust-domain', 'rollcall.internal'];
      const chain = fleet().write('chain.pem', await rollcall('authority', 'sign', request, ...newRoot));
      await rollcall('authority', 'rotate', chain, '--auto', 'all');
      await reach('authority', 'switch web-1:clock_unsynchronized web-2:clock_unsynchronized');
      const { stdout } = await fleet().rollcall('rotation', 'status', 'authority', '--verbose');
      expect(stdout).toContain('its clock is wrong');
      expect(stdout).toContain(asleep.join(', '));
      setClocks();
      await reach('authority', 'done');
    });
    expect(await withOldPair()).not.toBe(200);
  });

  it('gets the three back, two with clocks 75 minutes and 75 hours behind', async () => {
    expect(await call('off')).not.toBe(200);
    await underLoad(awake, async () => {
      setClocks({ suspended: 75 * MINUTE_MS, paused: 75 * HOUR_MS });
      startAgent('off');
      for (const host of ['paused', 'suspended']) void agents.get(host)?.kill('SIGCONT');
      await untilEach(asleep, 'is back', ({ fresh, proven }) => fresh && proven['master']?.version === 3);
      await untilEach(['paused', 'suspended'], 'is flagged', ({ flags }) => flags.includes('clock_unsynchronized'));
      await rotateMaster(fleet(), hosts);
      setClocks();
      await untilHealthy(hosts);
    });
    for (const host of asleep) expect(await call(host)).toBe(200);
  });

  it('has refused no valid heartbeat, kept every host key, and left nothing for an operator', async () => {
    await Promise.all(awake.map((host) => expectAccepted(fleet(), [host])));
    const { records } = await fleet().ask<{ records: AuditRecord[] }>('GET', '/v1/audit?action=host.recovered');
    expect(records.map(({ target }) => String(target)).sort()).toEqual(asleep);
    expect(await readPins()).toEqual(pins);
    expect(await fleet().metrics()).toContain(`rollcall_hosts_by_auth_method{auth_method="mtls"} ${hosts.length}`);
    await untilEach(hosts, 'has no flags', ({ flags }) => flags.length === 0);
    expect(await rollcall('status')).toMatch(new RegExp(`${hosts.length} hosts\nrotations +none running\nagent `));
  });
});

const rollcall = (...args: string[]) => succeed(fleet(), ...args);
const filesOf = (host: string) => join(fleet().dir, `${host}.tls`);
const readFile = (host: string, name: string) => readFileSync(join(filesOf(host), name), 'utf8');
const readPins = () => Promise.all(hosts.map(async (host) => (await fleet().agentStatus(host)).fingerprint));

function startAgent(host: string, ...flags: readonly string[]): void {
  const file = { name: 'tls', path: filesOf(host), identity: host === 'api' ? CONTROL_PLANE : 'listener' };
  const config = fleet().write(`${host}.yaml`, JSON.stringify({ token_files: [file] }));
  agents.set(host, fleet().startAgent(host, '--config', config, ...flags));
}

/** Hosts that are not named get the right time, as from NTP. */
function setClocks(behindMs: Readonly<Record<string, number>> = {}): void {
  const wrong = Object.fromEntries(Object.entries(behindMs).map(([host, ms]) => [host, { wallMs: all.wallMs - ms }]));
  writeFileSync(join(dir, 'next'), JSON.stringify({ all, ...wrong, paused: { ...wrong['paused'], elapsedMs: 0 } }));
  renameSync(join(dir, 'next'), join(dir, 'time'));
}

async function pass(spanMs: number): Promise<void> {
  for (let passedMs = 0; passedMs < spanMs; passedMs += STEP_MS) {
    all.wallMs += STEP_MS;
    all.elapsedMs += STEP_MS;
    setClocks();
    await untilHealthy(awake);
  }
}

function untilEach(ids: readonly string[], what: string, holds: (row: HostRow) => boolean | Promise<boolean>) {
  const options = { withinMs: 90_000, everyMs: 200, story: () => '' };
  const until = (id: string) => fleet().waitUntil(`${id} ${what}`, async () => holds(await fleet().host(id)), options);
  return ids.reduce<Promise<unknown>>((before, id) => before.then(() => until(id)), Promise.resolve());
}

/** Each host is online, reports no problem, and has certificates that outlast the next step. */
function untilHealthy(ids: readonly string[]) {
  return untilEach(ids, 'is healthy', async ({ id: host, fresh, certificateExpiresAt }) => {
    const ends = [certificateExpiresAt ?? '', new X509Certificate(readFile(host, 'cert.pem')).validTo];
    const { problems } = await fleet().agentStatus(host);
    if (problems.length > 0) throw new NotYet(problems.map(({ code }) => code).join());
    return fresh && ends.every((end) => Date.parse(end) > Date.now() + all.wallMs + STEP_MS + 30 * MINUTE_MS);
  });
}

/** Waits for a phase, followed by its blockers. */
function reach(name: string, wanted: string): Promise<void> {
  const read = async () => {
    const { rotation, blockers } = await fleet().ask<RotationStatus>('GET', `/v1/rotations/${name}`);
    return [rotation.phase, ...blockers.map(({ who, code }) => `${who}:${code}`)].join(' ');
  };
  return expect.poll(read, { timeout: 60_000, interval: 200 }).toBe(wanted);
}

/** Calls a daemon that uses the host's files, on a new connection. Returns the status or an error message. */
async function call(host: string, agent = new Identity(filesOf('api')).createAgent([`/host/${host}/listener`])) {
  const daemon = daemons.get(host) ?? new Identity(filesOf(host)).createServer([CONTROL_PLANE], (_, out) => out.end());
  daemons.set(host, daemon);
  if (!daemon.listening) await new Promise<void>((resolve) => daemon.listen(0, '127.0.0.1', resolve));
  const { port } = daemon.address() as AddressInfo;
  return new Promise<number | string | undefined>((resolve) => {
    get(`https://127.0.0.1:${port}/`, { agent, headers: { Connection: 'close' } }, (answer) => {
      resolve(answer.resume().statusCode);
    }).on('error', ({ message }) => resolve(`${host}: ${message}`));
  });
}

/** The control plane calls the other hosts while `act` runs. No call may fail. */
async function underLoad(ids: readonly string[], act: () => Promise<void>): Promise<void> {
  const outcomes: unknown[] = [];
  const stop = new AbortController();
  const callers = ids
    .filter((host) => host !== 'api')
    .map(async (host) => {
      for (; !stop.signal.aborted; await sleep(500)) outcomes.push(await call(host));
    });
  await Promise.all([act().finally(() => stop.abort()), ...callers]);
  expect([...new Set(outcomes)]).toEqual([200]);
  console.info(`${outcomes.length} calls, none failed`);
}
