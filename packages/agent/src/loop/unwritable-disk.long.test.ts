/** An agent that starts on an unwritable disk runs on its stored state, reports the problem, and recovers. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { readAgentStatus } from '../control/main.ts';
import { assignment, joining } from '../fleet.fixture.ts';
import { FakeHub } from '../hub/fake-hub.fixture.ts';
import { serveFakeHub } from '../hub/fake-hub-server.fixture.ts';
import { issueHubCertificate, type Listening, makeAuthority } from '../hub/tls-hub.fixture.ts';
import { type AgentOptions, runAgent } from '../main.ts';

const mount = (...args: readonly string[]) => spawnSync('mount', args).status === 0;
const canMount = (() => {
  const probe = mkdtempSync(join(tmpdir(), 'rollcall-mount-'));
  const mounted = mount('-t', 'tmpfs', 'tmpfs', probe);
  if (mounted) spawnSync('umount', ['-l', probe]);
  rmSync(probe, { recursive: true });
  return mounted;
})();

const authority = makeAuthority();
const certificate = issueHubCertificate(authority);
let place: string;
let hub: FakeHub;
let listening: Listening;
const agents: (() => Promise<unknown>)[] = [];

const state = () => join(place, 'state');
const poll = <T>(inspect: () => T) => expect.poll(inspect, { timeout: 10_000, interval: 20 });
const lastHeartbeat = () => hub.heartbeats.at(-1);
const heldRevision = () => lastHeartbeat()?.held['master']?.revision;

function start(more: Partial<AgentOptions> = {}) {
  const stopping = new AbortController();
  const ended = runAgent(
    { scanProcesses: 'none', stateDir: state(), logLevel: 'silent', ...more },
    { signal: stopping.signal },
  );
  const error = ended.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  const stop = () => {
    stopping.abort();
    return error;
  };
  agents.push(stop);
  return { error, stop };
}

/** Uses up all free inodes. */
function takeInodes(): void {
  expect(() => {
    for (let count = 0; count < 100; count += 1) writeFileSync(join(state(), `filler-${count}`), '');
  }).toThrow('ENOSPC');
}

function freeInodes(): void {
  for (const name of readdirSync(state())) if (name.startsWith('filler-')) rmSync(join(state(), name));
}

const faults: readonly [string, string, () => void, () => void][] = [
  [
    'that is read-only',
    'state_unwritable',
    () => expect(mount('-o', 'remount,ro', state())).toBe(true),
    () => expect(mount('-o', 'remount,rw', state())).toBe(true),
  ],
  ['without inodes', 'disk_full', takeInodes, freeInodes],
];

// Skipped if this user cannot mount file systems, which a real read-only disk requires.
describe.skipIf(!canMount)('an agent that starts on a disk', () => {
  beforeEach(async () => {
    place = mkdtempSync(join(tmpdir(), 'rollcall-disk-'));
    mkdirSync(state(), { mode: 0o700 });
    expect(mount('-t', 'tmpfs', '-o', 'size=256k,nr_inodes=20,mode=700', 'tmpfs', state())).toBe(true);
    hub = new FakeHub(authority.certificateDer);
    listening = await serveFakeHub(certificate, hub);
    const token = joining({ hubs: [listening.url], spki: [certificate.spki] });
    Object.assign(hub, { token });
    writeFileSync(join(place, 'token'), token.text, { mode: 0o600 });
    const first = start({ join: join(place, 'token') });
    await poll(heldRevision).toBe(5);
    expect(lastHeartbeat()?.refused).toEqual([]);
    expect(await first.stop()).toBeUndefined();
  });
  afterEach(async () => {
    for (const stop of agents.splice(0)) await stop();
    await listening.close();
    spawnSync('umount', ['-l', state()]);
    rmSync(place, { recursive: true });
  });

  it.each(faults)('%s sends heartbeats, reports %s, and recovers', async (_what, code, fail, repair) => {
    fail();
    const before = hub.heartbeats.length;
    const agent = start();
    await poll(() => hub.heartbeats.length).toBeGreaterThan(before + 1);
    expect(lastHeartbeat()?.refused).toEqual([{ secret: 'master', reason: code }]);

    // A delivery that cannot be written does not take effect.
    hub.wanted = assignment({ revision: 6, versions: [2, 1] });
    const sent = hub.heartbeats.length;
    await poll(() => hub.heartbeats.length).toBeGreaterThan(sent + 2);
    expect([heldRevision(), hub.provenBy.has(2)]).toEqual([5, false]);

    repair();
    await poll(heldRevision).toBe(6);
    await poll(() => hub.provenBy.has(2)).toBe(true);
    await poll(() => lastHeartbeat()?.refused).toEqual([]);
    await poll(() => readAgentStatus(state())).toMatchObject({ held: { master: { revision: 6 } }, problems: [] });
    expect(await start().error).toMatchObject({ code: 'state_locked' });
    expect(await agent.stop()).toBeUndefined();
  });

  it.each(faults)('%s recovers even if the hub delivers nothing new', async (_what, code, fail, repair) => {
    fail();
    const before = hub.heartbeats.length;
    start();
    await poll(() => hub.heartbeats.length).toBeGreaterThan(before + 1);
    expect(lastHeartbeat()?.refused).toEqual([{ secret: 'master', reason: code }]);
    repair();
    await poll(() => lastHeartbeat()?.refused).toEqual([]);
    await poll(() => readAgentStatus(state())).toMatchObject({ problems: [] });
  });

  it.each(faults)('%s fails if an earlier agent holds the lock', async (_what, _code, fail, repair) => {
    const first = start();
    await poll(() => readdirSync(state()).some((name) => name === 'agent.sock')).toBe(true);
    fail();
    expect(await start().error).toMatchObject({ code: 'state_locked' });
    repair();
    expect(await first.stop()).toBeUndefined();
  });

  it.each(faults)('%s exits when a second agent gets the lock first', async (_what, _code, fail, repair) => {
    fail();
    const both = [start(), start()];
    await poll(() => new Set(hub.heartbeats.slice(-4).map(({ instance }) => instance)).size).toBe(2);
    repair();
    expect(await Promise.race(both.map(({ error }) => error))).toMatchObject({ code: 'state_locked' });
    const ended = hub.heartbeats.length;
    await poll(() => hub.heartbeats.length).toBeGreaterThan(ended + 2);
    expect(new Set(hub.heartbeats.slice(-2).map(({ instance }) => instance)).size).toBe(1);
  });

  it.each(faults)('%s sends nothing on first start until its key is written', async (_what, _code, fail, repair) => {
    for (const name of ['state-a', 'state-b']) rmSync(join(state(), name));
    const before = hub.bodies.length;
    fail();
    const agent = start({ join: join(place, 'token') });
    await new Promise((resolve) => setTimeout(resolve, 300));
    expect(hub.bodies.length).toBe(before);
    repair();
    Object.assign(hub, { pin: undefined });
    await poll(() => hub.bodies.length).toBeGreaterThan(before);
    expect(await agent.stop()).toBeUndefined();
  });
});
