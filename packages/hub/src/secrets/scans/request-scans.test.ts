/** One host has two secrets. The program of `fleet` does not return from a rollback, while `other` rotates. */
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveProofKey } from '@rollcall/core/internal/proofs';
import { tokenFileDigest } from '@rollcall/core/keys';
import type { MasterValue } from '@rollcall/core/seal';
import type { HeartbeatBody } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { scanHosts, showScan } from '../../operations/manage-secrets/scan-hosts.ts';
import { acceptUnverified } from '../../operations/rotate/accept-unverified.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';

const HEARTBEAT_MS = 10_000;

let hub: TestHub;
let host: TestHost;
/** Whether the program of `fleet` keeps the version that the rollback withdraws. */
let isStuck: boolean;
/** The error that the agent reports for the file of that program. */
let problem: string | undefined;
/** The ids of the scans that the hub has requested. */
let requested: Set<number>;

beforeEach(async () => {
  hub = await createTestHub({
    settings: { quietWindowMs: 60 * MINUTE_MS, heartbeatMs: HEARTBEAT_MS },
    ask: { replica: (token) => probeHub(hub, token) },
  });
  host = await joinNew(hub, 'a');
  problem = undefined;
  [host.scan, isStuck, requested] = [undefined, false, new Set()];
  for (const name of ['fleet', 'other']) {
    await createSecret(hub, { name, usedBy: ['all'] }, operator);
    const risk = { code: 'no_service', who: ['all'], inAdvance: true, reason: 'only sent' };
    await acceptUnverified(hub, name, risk, operator);
  }
  await host.heartbeat(hub);
  await rounds(2);
  await startRotation('fleet');
  await rounds(8);
  expect(await status('fleet')).toBe('observe');
});

function reportFile(secret: string): NonNullable<HeartbeatBody['tokenFiles']>[number] {
  const { send: version = 0, revision = 0 } = host.tokens.get(secret) ?? {};
  const master = host.assignment?.accept[0]?.value as MasterValue;
  const key = deriveProofKey((purpose) => master.keys[purpose]?.reveal()) as Uint8Array;
  const digest = encodeHex(tokenFileDigest(key, secret, utf8(host.tokenText(secret))));
  const state = secret === 'fleet' && isStuck ? 'unreloaded' : 'reloaded';
  const failure = secret === 'fleet' && problem !== undefined && { problem };
  return {
    name: secret,
    secret,
    version,
    revision,
    digest,
    state,
    restartsAtSwitch: true,
    checksTokens: false,
    ...failure,
  };
}

/** Runs heartbeats and the hub's jobs. A scan finds what the host has when the request arrives. */
async function rounds(times: number): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(HEARTBEAT_MS);
    const { scan } = await host.heartbeat(hub, {
      body: { seesUnits: true, tokenFiles: ['fleet', 'other'].map(reportFile) },
    });
    if (scan !== undefined) requested.add(scan);
    host.copies = isStuck ? [{ secret: 'fleet', version: 2, place: 'gunicorn', pid: 7 }] : [];
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

async function startRotation(secret: string): Promise<void> {
  await hub.wall.advance(1_000);
  await rotateSecret(hub, { secret, auto: 'to_disable' });
}

async function rollBack({ returns }: { readonly returns: boolean }): Promise<void> {
  await hub.wall.advance(1_000);
  await rollBackRotation(hub, 'fleet', 'not today', operator);
  isStuck = !returns;
  requested.clear();
}

/** Returns the phase, and the blockers that come from scans. */
async function status(secret: string): Promise<string> {
  const { rotation, blockers } = await showRotation(hub, secret);
  const codes = blockers.map(({ code }) => code).filter((code) => code === 'scan_pending' || code === 'copy_found');
  return [rotation.phase, ...codes].join(' ');
}

describe.each([
  { program: 'returns', returns: true, ofFleet: 'reverting' },
  { program: 'does not return', returns: false, ofFleet: 'reverting scan_pending' },
])('a rollback whose program $program', ({ returns, ofFleet }) => {
  it('lets another secret pass the search of its accept phase', async () => {
    await startRotation('other');
    await rollBack({ returns });
    await observeRotations(hub, new AbortController().signal);
    await rounds(10);
    expect([await status('fleet'), await status('other')]).toEqual([ofFleet, 'observe']);
  });

  it('lets the host answer an earlier request of another secret', async () => {
    await hub.wall.advance(1_000);
    await scanHosts(hub, 'other', operator);
    await rollBack({ returns });
    await observeRotations(hub, new AbortController().signal);
    await rounds(4);
    expect((await showScan(hub, 'other')).hosts).toMatchObject([{ host: 'a', isPending: false }]);
    expect(requested.size).toBeGreaterThan(0);
    expect(await status('fleet')).toBe(ofFleet);
  });

  it('does not mistake its waiting program for a copy after a later search of another secret', async () => {
    await rollBack({ returns });
    await rounds(4);
    await startRotation('other');
    await rounds(10);
    expect([await status('fleet'), await status('other')]).toEqual([ofFleet, 'observe']);
  });
});

it('requests no scan for a rollback until its program has returned, and then one', async () => {
  await rollBack({ returns: false });
  await rounds(6);
  expect([requested.size, await status('fleet')]).toEqual([0, 'reverting scan_pending']);
  isStuck = false;
  await rounds(6);
  expect([requested.size, await status('fleet')]).toEqual([1, 'reverting']);
});

it('reports the error of a file that the search waits for, instead of the search', async () => {
  await rollBack({ returns: false });
  problem = 'managed_file_unusable';
  await rounds(6);
  expect(await status('fleet')).toBe('reverting');
  expect((await showRotation(hub, 'fleet')).blockers).toContainEqual(
    expect.objectContaining({ who: 'a', tokenFile: 'fleet', problem, verdict: 'blocked' }),
  );
});

it('reports a restart as stuck after 90 heartbeats, but not the search behind it', async () => {
  const listStuck = async () =>
    (await showRotation(hub, 'fleet')).blockers.filter(({ stuckSince }) => stuckSince).map(({ code }) => code);
  await rollBack({ returns: false });
  await rounds(85);
  expect(await listStuck()).toEqual([]);
  await rounds(10);
  expect(await listStuck()).toEqual(['token_file_outdated']);
  isStuck = false;
  await rounds(6);
  expect(await listStuck()).toEqual([]);
});

it.each(['fleet', 'other'])('repeats a scan of %s that arrives together with the restart', async (secret) => {
  await rollBack({ returns: false });
  await rounds(3);
  await scanHosts(hub, secret, operator);
  await rounds(1);
  expect(requested.size).toBe(1);
  isStuck = false;
  await rounds(1);
  expect(hub.scans.of({ id: 'a', incarnation: 1 })?.copies).toHaveLength(1);
  expect(await status('fleet')).toBe('reverting scan_pending');
  await rounds(3);
  expect([requested.size, await status('fleet')]).toEqual([2, 'reverting']);
});

it('reports a copy that remains after the restart', async () => {
  await rollBack({ returns: false });
  await rounds(3);
  isStuck = false;
  await rounds(1);
  host.copies = [{ secret: 'fleet', version: 2, place: '/etc/cron.d/report' }];
  await rounds(1);
  expect(await status('fleet')).toBe('reverting copy_found');
});
