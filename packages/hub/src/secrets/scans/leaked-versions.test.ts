import { copyFileSync, rmSync } from 'node:fs';
import { decodeBase64url, encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { createFingerprintSearch } from '@rollcall/core/internal/fingerprints';
import { limits } from '@rollcall/core/limits';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { destroyDisabledVersion } from '../../operations/manage-secrets/disabled-versions.ts';
import { scanHosts, showScan } from '../../operations/manage-secrets/scan-hosts.ts';
import { acceptRestore } from '../../operations/restore/accept-restore.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';

const heartbeatMs = 10_000;
let hub: TestHub;
let host: TestHost;

beforeEach(async () => {
  hub = await createTestHub({
    settings: { quietWindowMs: heartbeatMs, heartbeatMs },
    ask: { replica: (token) => probeHub(hub, token) },
  });
  host = await joinNew(hub, 'a');
});

async function round(): Promise<void> {
  await hub.wall.advance(heartbeatMs);
  await host.heartbeat(hub);
  do await observeRotations(hub, new AbortController().signal);
  while (await stepRotations(hub));
}

async function rotate(reason: 'leak' | 'planned' = 'leak'): Promise<void> {
  const phase = async () => (await showRotation(hub, 'fleet')).rotation.phase;
  await round();
  await round();
  const deadlineMs = reason === 'leak' ? hub.clock.now() + 20 * heartbeatMs : null;
  await rotateSecret(hub, { secret: 'fleet', auto: 'all', reason, deadlineMs });
  for (let rounds = 0; rounds < 40 && (await phase()) !== 'done'; rounds += 1) await round();
  expect(await phase()).toBe('done');
}

/** Requests a scan, and returns the fingerprints that the host gets. */
async function askFor(asked = host) {
  await hub.wall.advance(1_000);
  await scanHosts(hub, 'fleet', operator);
  return (await asked.heartbeat(hub, { body: { scan: undefined as never } })).leaked;
}

async function versionsFoundIn(text: string, asked = host): Promise<number[]> {
  const { key = '', fingerprints = [] } = (await askFor(asked)) ?? {};
  const search = createFingerprintSearch(fingerprints, decodeBase64url(key) as Uint8Array);
  return [...search(Buffer.from(`\n${text}\n`)).keys()].map(({ version }) => version);
}

it('lets a host that joins after a leak recognize the destroyed token, which stays rejected', async () => {
  await importToken(hub);
  await rotate();
  const late = await joinNew(hub, 'late');
  await late.heartbeat(hub);
  expect(await versionsFoundIn(`TOKEN=${OLD_TOKEN}`, late)).toEqual([1]);
  expect(hub.secrets.versions('fleet')[0]).toMatchObject({ state: 'destroyed', value: undefined });
  const leaked = await askFor();
  for (const text of [OLD_TOKEN, leaked?.fingerprints[0]?.digest ?? ''])
    expect(await probeHub(hub, text)).toBe('refused');
  expect(JSON.stringify(await hub.db.selectFrom('meta').selectAll().execute())).not.toContain(leaked?.key);
});

it('sends fingerprints only after a leak, with a request for a scan, and to hosts that have the secret', async () => {
  await importToken(hub, ['a']);
  await rotate('planned');
  expect(await askFor()).toBeUndefined();
  await rotate();
  await round();
  expect((await host.heartbeat(hub)).leaked).toBeUndefined();
  const other = await joinNew(hub, 'b');
  await createSecret(hub, { name: 'other', usedBy: ['b'] }, operator);
  await other.heartbeat(hub);
  await hub.wall.advance(1_000);
  await scanHosts(hub, 'other', operator);
  const answer = await other.heartbeat(hub, { body: { scan: undefined as never } });
  expect([answer.scan !== undefined, answer.leaked]).toEqual([true, undefined]);
  expect((await askFor())?.fingerprints).toMatchObject([{ secret: 'fleet', version: 2 }]);
});

it('lists a host whose agent ignores the fingerprints', async () => {
  await importToken(hub);
  await rotate();
  await round();
  expect((await showScan(hub, 'fleet')).hosts[0]?.unsearchedLeaks).toEqual([1]);
  const scan = { id: hub.clock.now(), copies: [], more: 0, unread: 0, skipped: [], isComplete: true, fingerprints: 1 };
  await host.heartbeat(hub, { body: { scan } });
  expect((await showScan(hub, 'fleet')).hosts[0]).not.toHaveProperty('unsearchedLeaks');
});

it('lets a later rotation finish while a host has a copy of the leaked version', async () => {
  await importToken(hub);
  await rotate();
  host.copies = [{ secret: 'fleet', version: 1, place: '/etc/app.conf', isLeaked: true }];
  await rotate('planned');
  expect((await showScan(hub, 'fleet')).hosts[0]?.copies).toMatchObject([{ version: 1, isLeaked: true }]);
});

it('reports a short token as unsearchable, and lets the next rotation finish', async () => {
  const value = encodeBase64url(utf8('only-21-characters-xy'));
  await createSecret(hub, { name: 'fleet', value, usedBy: ['all'], weak: true }, operator);
  await rotate();
  expect(await askFor()).toBeUndefined();
  await rotate('planned');
  expect((await showScan(hub, 'fleet')).unsearchable).toEqual([{ version: 1, reason: 'too_short' }]);
});

it.each([
  ['an earlier release has destroyed it', "delete from meta where key = 'leaked_tokens fleet'"],
  ['its record is damaged', "update meta set value = '[]' where key = 'leaked_tokens fleet'"],
])('reports a leaked version as unsearchable if %s', async (_, statement) => {
  await importToken(hub);
  await rotate();
  expect(await showScan(hub, 'fleet')).not.toHaveProperty('unsearchable');
  hub.tamper(statement);
  hub = await hub.restart();
  await rotate();
  expect((await showScan(hub, 'fleet')).unsearchable).toEqual([{ version: 1, reason: 'no_fingerprint' }]);
});

it('keeps only the newest fingerprints of a secret', async () => {
  await importToken(hub);
  for (let leaks = 0; leaks <= limits.fingerprintsPerSecret; leaks += 1) await rotate();
  expect((await askFor())?.fingerprints).toHaveLength(limits.fingerprintsPerSecret);
  expect((await showScan(hub, 'fleet')).unsearchable).toEqual([{ version: 1, reason: 'no_fingerprint' }]);
});

const backUp = () => hub.tamper(`vacuum into '${hub.file}.backup'`);

async function restore(): Promise<void> {
  await hub.trust.save();
  await hub.close();
  for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  hub = await hub.restart();
  await acceptRestore(hub, operator);
  await round();
}

it('keeps the fingerprints in a backup', async () => {
  await importToken(hub);
  await rotate();
  await round();
  backUp();
  await rotateSecret(hub, { secret: 'master' });
  await restore();
  expect(await versionsFoundIn(OLD_TOKEN)).toEqual([1]);
});

it('stores a fingerprint when it later destroys a version that the trust record shows as leaked', async () => {
  await importToken(hub);
  await rotate('planned');
  await hub.trust.save();
  await rotate();
  await hub.trust.save();
  expect(await versionsFoundIn(OLD_TOKEN)).toEqual([]);
  await destroyDisabledVersion(hub, 'fleet', 1, operator);
  expect(await versionsFoundIn(OLD_TOKEN)).toEqual([1]);
});
