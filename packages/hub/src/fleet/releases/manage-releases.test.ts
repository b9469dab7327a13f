import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { createReleaseKey, signRelease } from '@rollcall/core/release';
import { expect, it } from 'vitest';
import { joinNew } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, operator } from '../../hub.fixture.ts';
import { addHost } from '../../operations/join/add-host.ts';
import { acceptRestore } from '../../operations/restore/accept-restore.ts';
import { downloadRelease, removeRelease, showReleases, startRollout, uploadRelease } from './manage-releases.ts';
import { createReleases, RELEASE_DOWNLOADS, RELEASE_TURN_MS } from './rollout.ts';

const name = { version: '2.0.0', platform: 'linux-x64' };
const packed = new Uint8Array(limits.releasePieceBytes + 1);

async function setUp() {
  const hub = await createTestHub();
  const manifest = signRelease(createReleaseKey(hub.random).private, name, utf8('program'), packed);
  return {
    hub,
    upload: (offset: number, data: Uint8Array) =>
      uploadRelease(hub, { manifest, offset, data: encodeBase64url(data) }, operator),
    start: (hosts: string[] | null = null) => codeOf(startRollout(hub, { version: name.version, hosts }, operator)),
    download: (host: string, offset = 0) => codeOf(downloadRelease(hub, host, name, offset)),
    offer: (host: string, version = '1.0.0') =>
      hub.releases.rollout?.offer(host, version, hub.clock.monotonic())?.version,
  };
}

it('rolls out only a complete and intact upload', async () => {
  const { upload, start } = await setUp();
  await upload(0, packed.subarray(1));
  expect(await start()).toBe('release_unknown');
  expect(await codeOf(upload(packed.length - 1, Uint8Array.of(1)))).toBe('release_invalid');
  expect(await start()).toBe('release_unknown');
  await upload(0, packed.subarray(1));
  await upload(packed.length - 1, Uint8Array.of(0));
  expect(await start()).toBe('done');
});

it('offers and serves a release only to the named hosts, until it is removed', async () => {
  const { hub, upload, start, download, offer } = await setUp();
  await upload(0, packed);
  expect(await start(['a'])).toBe('host_unknown');
  await addHost(hub, { host: 'a' }, operator);
  await start(['a']);
  expect((await createReleases(hub)).rollout?.stored.hosts).toEqual(['a']);
  expect([offer('a'), offer('a', '2.0.0'), offer('b')]).toEqual(['2.0.0', undefined, undefined]);
  expect([await download('a'), await download('b')]).toEqual(['done', 'release_unknown']);

  await removeRelease(hub, '2.0.0', operator);
  expect(await showReleases(hub)).toMatchObject({ rollout: null, releases: [] });
  expect((await createReleases(hub)).rollout).toBeUndefined();
  expect(await hub.db.selectFrom('release_pieces').select('start').execute()).toEqual([]);
  expect((await auditOf(hub)).filter((line) => line.startsWith('release.'))).toEqual(
    ['added', 'rollout_started', 'rollout_stopped', 'removed'].map((action) => `release.${action} 2.0.0 done`),
  );
});

it('limits concurrent downloads, and frees the slots of finished and silent hosts', async () => {
  const { hub, upload, start, download, offer } = await setUp();
  await upload(0, packed);
  await start();
  for (let host = 0; host < RELEASE_DOWNLOADS; host += 1) await download(String(host));
  expect([offer('a'), await download('a')]).toEqual([undefined, 'too_many_requests']);
  await download('0', limits.releasePieceBytes);
  expect([offer('a'), await download('a'), await download('b')]).toEqual(['2.0.0', 'done', 'too_many_requests']);
  await hub.wall.advance(limits.answerTimeoutMs + 1);
  expect(await download('b')).toBe('done');
});

it.each([
  ['repeat a piece', [0], limits.answerTimeoutMs],
  ['finish and start again', [limits.releasePieceBytes, 0], limits.answerTimeoutMs],
  ['retake an expired slot', [0], limits.answerTimeoutMs + 1],
])('takes the download slot from hosts that %s for a whole time slice', async (_what, offsets, pauseMs) => {
  const { hub, upload, start, download, offer } = await setUp();
  await upload(0, packed);
  await start();
  const occupy = async () => {
    for (let host = 0; host < RELEASE_DOWNLOADS; host += 1) {
      for (const offset of offsets) expect(await download(String(host), offset)).toBe('done');
    }
  };
  await occupy();
  for (let heldMs = 0; heldMs < RELEASE_TURN_MS; heldMs += pauseMs) {
    expect(await download('a')).toBe('too_many_requests');
    await hub.wall.advance(pauseMs);
    await occupy();
  }
  expect([offer('a'), await download('a'), await download('0')]).toEqual(['2.0.0', 'done', 'too_many_requests']);
  await download('a', limits.releasePieceBytes);
  expect(await download('0')).toBe('done');
});

it('does not resume a rollout from a restored database', async () => {
  const { hub, upload, start } = await setUp();
  const host = await joinNew(hub, 'a');
  await upload(0, packed);
  await start();
  expect((await host.heartbeat(hub)).upgrade?.version).toBe('2.0.0');

  hub.trustStorage.bytes = undefined;
  const restored = await hub.restart();
  expect((await host.heartbeat(restored)).upgrade).toBeUndefined();
  await acceptRestore(restored, operator);
  expect((await host.heartbeat(restored)).upgrade).toBeUndefined();
  expect(await auditOf(restored)).toContain('release.rollout_stopped 2.0.0 done');
});
