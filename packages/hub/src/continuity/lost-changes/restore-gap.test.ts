/** Every way to change a shared token, on a restored hub that has not heard from one of its hosts. */
import { copyFileSync, rmSync } from 'node:fs';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { resumeHost, suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { changeParticipants } from '../../operations/manage-secrets/create-secret.ts';
import {
  destroyDisabledVersion,
  enableVersion,
  endEnabledVersion,
} from '../../operations/manage-secrets/disabled-versions.ts';
import { acceptRestore } from '../../operations/restore/accept-restore.ts';
import { excludeRotation, setDeadline } from '../../operations/rotate/change-rotation.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { startRehearsal } from '../../operations/schedule/rehearse.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { listUnreportedHosts } from './restore-gap.ts';

let hub: TestHub;
let early: TestHost;
let late: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  [early, late] = [await joinNew(hub, 'early'), await joinNew(hub, 'late')];
  await importToken(hub, ['early', 'late']);
  await heartbeats();
});

async function heartbeats(hosts = [early, late]): Promise<void> {
  for (let round = 0; round < 3; round += 1) {
    for (const host of hosts) await host.heartbeat(hub);
    while (await stepRotations(hub));
  }
}

/** Excludes the hub as a verifier, which other tests cover. */
const start = ({ exclude = [], ...changes }: Partial<StartInput> = {}) =>
  rotateSecret(hub, { secret: 'fleet', exclude: ['replica:local', ...exclude], ...changes });
const advance = () => advanceRotation(hub, 'fleet', undefined, operator);
const enable = () => enableVersion(hub, 'fleet', { version: 1, forMs: HOUR_MS }, operator);
const disable = () => endEnabledVersion(hub, 'fleet', 1, operator);
const status = () => showRotation(hub, 'fleet');
const accepted = (host: TestHost) => host.tokens.get('fleet')?.accept.map(({ version }) => version);
const nothing = async () => undefined;

async function rotateUntil(phase: string): Promise<void> {
  await start();
  await advanceUntil(phase);
}

async function advanceUntil(phase: string): Promise<void> {
  for (let round = 0; round < 12 && (await status()).rotation.phase !== phase; round += 1) {
    await heartbeats();
    await codeOf(advance());
  }
  expect((await status()).rotation.phase).toBe(phase);
}

async function rotate(): Promise<void> {
  await rotateUntil('done');
  await heartbeats();
}

async function putBackupBack(): Promise<void> {
  await hub.close();
  for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
}

/** Loses the trust record and the changes of `lost`. By default, only `early` reports. */
async function restore(lost: () => Promise<unknown> = nothing, reporting = [early]): Promise<void> {
  hub.tamper(`vacuum into '${hub.file}.backup'`);
  await lost();
  await putBackupBack();
  hub.trustStorage.bytes = undefined;
  hub = await hub.restart();
  for (const host of reporting) await host.heartbeat(hub);
  await acceptRestore(hub, operator);
}

it.each<[string, () => Promise<unknown>, () => Promise<unknown>]>([
  ['a rotation', nothing, start],
  ['a rehearsal', nothing, () => startRehearsal(hub, { secret: 'fleet' }, operator)],
  ['a rollback', start, () => rollBackRotation(hub, 'fleet', 'a test', operator)],
  [
    'a deadline',
    () => rotateUntil('observe'),
    () => setDeadline(hub, 'fleet', { untilMs: hub.clock.now() + HOUR_MS, exclude: [] }, operator),
  ],
  ['enabling a version', rotate, enable],
  ['a new holder', () => joinNew(hub, 'new'), () => changeParticipants(hub, 'fleet', { add: ['new'] }, operator)],
])('%s waits for every report, also across a restart', async (_what, prepare, change) => {
  await prepare();
  await restore();
  hub = await hub.restart();
  await expect(change()).rejects.toMatchObject({ code: 'hosts_unreported', details: { hosts: ['late'] } });
  expect(await listUnreportedHosts(hub, 'fleet')).toEqual(['late']);
  await late.heartbeat(hub);
  expect([await listUnreportedHosts(hub, 'fleet'), await codeOf(change())]).toEqual([[], 'done']);
});

it.each<[string, () => Promise<unknown>]>([
  ['reports', () => late.heartbeat(hub)],
  ['is excluded', () => excludeRotation(hub, 'fleet', { exclude: ['late'], reason: 'a test' }, operator)],
])('a restored rotation switches no host until the last one %s', async (_what, release) => {
  await rotateUntil('switch');
  await restore();
  await heartbeats([early]);
  expect((await status()).progress.switched).toBe(0);
  await release();
  await heartbeats([early]);
  expect((await status()).progress.switched).toBeGreaterThan(0);
});

it('ends no phase on restored proofs', async () => {
  await start();
  await heartbeats();
  await restore();
  await expect(advance()).rejects.toMatchObject({ code: 'phase_blocked', details: { blockers: ['late'] } });
  await late.heartbeat(hub);
  expect(await codeOf(advance())).toBe('done');
});

it.each<[string, () => Promise<unknown>]>([
  ['without an excluded host', () => start({ exclude: ['late'] })],
  ['without a suspended host', () => suspendHost(hub, 'late', operator).then(() => start())],
  ['of the master key, which hosts may need before they can report', () => rotateSecret(hub)],
])('starts a rotation %s', async (_what, change) => {
  await restore();
  expect(await codeOf(change())).toBe('done');
});

it('names the host after a leak, and goes on', async () => {
  await restore();
  await start({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  await heartbeats([early]);
  expect([(await status()).unreported, early.tokens.get('fleet')?.send]).toEqual([['late'], 2]);
  const [record] = await hub.db.selectFrom('audit').selectAll().where('action', '=', 'rotation.started').execute();
  expect(JSON.parse(record?.details ?? '')).toMatchObject({ hostsUnreported: 1, firstHostsUnreported: ['late'] });
});

it('holds a rotation whose end was lost, but replaces both of its tokens after a leak', {
  timeout: 60_000,
}, async () => {
  await start();
  await heartbeats();
  await restore(() => advanceUntil('done').then(() => heartbeats()), []);
  const leaked = [OLD_TOKEN, early.tokenText('fleet', 2)];
  expect(await codeOf(advance())).toBe('phase_blocked');
  expect(await codeOf(rollBackRotation(hub, 'fleet', 'a test', operator))).toBe('hosts_unreported');

  await start({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  expect((await status()).unreported).toEqual(['early', 'late']);
  // An agent that starts sends no shared token, and reports the token file of the lost rotation.
  const file = {
    name: 'api',
    secret: 'fleet',
    revision: 9,
    state: 'reloaded',
    version: 2,
    digest: '00'.repeat(16),
  } as const;
  for (const host of [early, late]) await host.heartbeat(hub, { tokens: [], body: { tokenFiles: [file] } });
  for (const host of [early, late]) await host.heartbeat(hub, { body: { tokenFiles: [] } });
  for (const _batch of [1, 2]) await heartbeats();
  expect((await status()).rotation.phase).toBe('observe');
  for (const host of [early, late]) expect(leaked).not.toContain(host.tokenText('fleet'));
});

it('begins an epoch that no host has seen, even if the same copy comes back twice', async () => {
  await restore();
  await heartbeats();
  await rotate();
  const seen = late.tokens.get('fleet')?.epoch ?? Number.NaN;
  await putBackupBack();
  hub = await hub.restart();
  await acceptRestore(hub, operator);
  expect(hub.epoch).toBeGreaterThan(seen);
});

it('does not forget a lost switch when an older version is destroyed', async () => {
  await rotate();
  await start();
  await heartbeats();
  await restore(() => advance().then(() => heartbeats()));
  await destroyDisabledVersion(hub, 'fleet', 1, operator);
  const digest = '00'.repeat(16);
  const file = { name: 'api', secret: 'fleet', revision: 9, state: 'reloaded', version: 3, digest } as const;
  const body = { tokenFiles: [{ ...file, alsoAccepts: { version: 2, digest } }] };
  for (const host of [early, late]) await host.heartbeat(hub, { body });
  while (await stepRotations(hub));
  expect(await codeOf(rollBackRotation(hub, 'fleet', 'a test', operator))).toBe('hosts_ahead');
});

it('accepts a withdrawn version until the expiry that a lost rotation after a leak gave it', async () => {
  await rotateUntil('observe');
  hub.tamper(`vacuum into '${hub.file}.backup'`);
  await rollBackRotation(hub, 'fleet', 'a test', operator);
  await start({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  await putBackupBack();
  hub = await hub.restart();
  await acceptRestore(hub, operator);
  expect(hub.secrets.accepts('fleet')).toContain(2);
  await hub.wall.advance(HOUR_MS);
  expect(hub.secrets.accepts('fleet')).not.toContain(2);
});

it('leaves a resumed host its newer token', async () => {
  await restore(rotate);
  await suspendHost(hub, 'late', operator);
  await resumeHost(hub, 'late', operator);
  await heartbeats();
  expect(accepted(late)).toEqual([2]);
});

describe.each<[string, () => Promise<unknown>]>([
  ['is disabled', disable],
  ['is destroyed', () => disable().then(() => destroyDisabledVersion(hub, 'fleet', 1, operator))],
  ['expires', () => hub.wall.advance(HOUR_MS).then(() => stepRotations(hub))],
])('an enabled version that %s', (_what, end) => {
  beforeEach(async () => {
    await rotate();
    await enable();
    await heartbeats();
  });

  it('ends at the hub at once, and on a host with its first report', async () => {
    await restore();
    await end();
    expect(await probeHub(hub, OLD_TOKEN)).toBe('refused');
    await late.heartbeat(hub);
    expect(accepted(late)).toEqual([2]);
  });

  it('moves no host back from a lost version', async () => {
    await restore(() => disable().then(rotate));
    await end();
    await heartbeats();
    expect([accepted(early), accepted(late)]).toEqual([[3], [3]]);
  });
});

it.each([
  ['issues another revision to a host that has this one with other content', 1, { revision: 3, acked_revision: 1 }],
  ['takes the proof of a host that has the same assignment', 0, { revision: 2, acked_revision: 2 }],
])('%s', async (_what, earlierMs, expected) => {
  await start();
  const row = hub.db.selectFrom('assignments').selectAll().where('host', '=', 'late').where('secret', '=', 'fleet');
  const { epoch, revision, issued_at } = await row.executeTakeFirstOrThrow();
  await late.heartbeat(hub, { body: { held: { fleet: { epoch, revision, issuedAtMs: issued_at - earlierMs } } } });
  expect(await row.executeTakeFirst()).toMatchObject(expected);
});
