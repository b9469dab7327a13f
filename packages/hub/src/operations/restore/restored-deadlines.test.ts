/** The database is restored, and the trust record survives. A version still ends when the operator said it would. */
import { X509Certificate } from 'node:crypto';
import { copyFileSync, rmSync } from 'node:fs';
import { decodeUtf8, encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveHostKey, tokenFileDigest } from '@rollcall/core/keys';
import { shortestDeadlineMs } from '@rollcall/core/rotation';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { certify, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { checkHosts } from '../../monitoring/health/host-checks.ts';
import { versionValues } from '../../monitoring/metrics/rotation-values.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { enableVersion, endEnabledVersion } from '../manage-secrets/disabled-versions.ts';
import { evaluateRefused, showSecret } from '../manage-secrets/show-secret.ts';
import { setDeadline } from '../rotate/change-rotation.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../rotate/rotation.ts';
import { acceptRestore } from './accept-restore.ts';
import { adoptTokens } from './adopt-tokens.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'web-1');
  await importToken(hub, ['all']);
  await heartbeats();
});

async function heartbeats(): Promise<void> {
  for (let round = 0; round < 3; round += 1) {
    await host.heartbeat(hub);
    while (await stepRotations(hub));
  }
}

const rotation = (secret = 'fleet') => findRotation(hub.db, hub.vault, secret);
const accepted = () => host.tokens.get('fleet')?.accept.map(({ version }) => version);
const backUp = () => hub.tamper(`vacuum into '${hub.file}.backup'`);
const enable = (forMs: number, version = 1) => enableVersion(hub, 'fleet', { version, forMs }, operator);
const start = (changes: Partial<StartInput> = {}) =>
  rotateSecret(hub, { secret: 'fleet', exclude: ['replica:local'], ...changes });
const newToken = () => decodeUtf8(hub.secrets.read('fleet', 2).value.reveal()) ?? '';

async function runUntil(wanted: string): Promise<void> {
  for (let round = 0; round < 8 && (await rotation())?.phase !== wanted; round += 1) {
    await heartbeats();
    if ((await rotation())?.phase !== wanted) await codeOf(advanceRotation(hub, 'fleet', undefined, operator));
  }
  expect((await rotation())?.phase).toBe(wanted);
}

async function rotate(): Promise<void> {
  await start();
  await runUntil('done');
}

async function restore(): Promise<void> {
  await hub.clock.save(hub.db);
  await hub.trust.save();
  await hub.close();
  for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  hub = await hub.restart();
}

async function pass(ms: number): Promise<void> {
  await hub.wall.advance(ms);
  await hub.secrets.catchUp();
}

async function expectEndIn(ms: number): Promise<void> {
  await pass(ms - 1);
  expect(await probeHub(hub, OLD_TOKEN)).toBe('accepted');
  await pass(1);
  expect(await probeHub(hub, OLD_TOKEN)).toBe('refused');
}

/** The host confirms a file with the versions 1 and 2. */
async function confirm(token: string, send: number) {
  const accept = [
    { version: 2, token },
    { version: 1, token: OLD_TOKEN },
  ];
  const key = deriveHostKey(hub.secrets.read('master', 1).value.reveal(), 'heartbeat', host.id, 1);
  const digests = accept.map((one) => ({
    version: one.version,
    digest: encodeHex(tokenFileDigest(key, 'fleet', utf8(one.token))),
  }));
  const [sent, alsoAccepts] = (send === 2 ? digests : digests.reverse()) as [(typeof digests)[0], (typeof digests)[0]];
  const tokenFiles = [{ name: 'api', secret: 'fleet', revision: 9, state: 'reloaded', ...sent, alsoAccepts } as const];
  const issued = await certify(hub, proofBody(hub, host, newRequest().csr, { use: 'client' }));
  const certificate = new X509Certificate(Buffer.from(issued.certificate[0] ?? '', 'base64url'));
  await host.heartbeat(hub, { certificate, body: { tokenFiles } });
  return { send, accept };
}

async function adopt(token: string, send = 2): Promise<string> {
  return codeOf(adoptTokens(hub, 'fleet', await confirm(token, send), operator));
}

async function loseRotationAndEnable(): Promise<string> {
  backUp();
  await rotate();
  await enable(HOUR_MS);
  await heartbeats();
  const token = newToken();
  await restore();
  return token;
}

it.each([false, true])('keeps the expiry of an enabled version; restore accepted: %s', async (isAccepted) => {
  await loseRotationAndEnable();
  if (isAccepted) expect((await acceptRestore(hub, operator)).deadlines).toMatchObject([{ version: 1 }]);
  await expectEndIn(HOUR_MS);
});

it('adopts an enabled version until its expiry, and lets the operator extend it', async () => {
  const token = await loseRotationAndEnable();
  await acceptRestore(hub, operator);
  expect(await adopt(token)).toBe('done');
  expect(hub.secrets.versions('fleet').find(({ version }) => version === 1)?.enabledUntilMs).toBe(
    hub.clock.now() + HOUR_MS,
  );
  await enable(2 * HOUR_MS);
  await expectEndIn(2 * HOUR_MS);
});

it('adopts a file without its expired version', async () => {
  const token = await loseRotationAndEnable();
  await pass(HOUR_MS);
  expect((await acceptRestore(hub, operator)).versions).toMatchObject([{ version: 1, action: 'adopt' }]);
  expect(await adopt(token)).toBe('done');
  await heartbeats();
  expect([accepted(), await probeHub(hub, OLD_TOKEN), await probeHub(hub, token)]).toEqual([
    [2],
    'refused',
    'accepted',
  ]);
});

it.each([false, true])('takes a version from hosts at a shortened expiry; accepted after it: %s', async (isLate) => {
  await rotate();
  await enable(5 * HOUR_MS);
  await heartbeats();
  backUp();
  await enable(HOUR_MS);
  await restore();
  if (!isLate) await acceptRestore(hub, operator);
  await expectEndIn(HOUR_MS);
  if (isLate) expect((await acceptRestore(hub, operator)).versions).toMatchObject([{ action: 'none' }]);
  await heartbeats();
  expect(accepted()).toEqual([2]);
});

it('keeps the deadline of a lost rotation after a leak, and does not make the leaked version current', async () => {
  backUp();
  await start({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  await heartbeats();
  const token = newToken();
  await restore();
  await acceptRestore(hub, operator);
  expect([await adopt(token, 1), await adopt(token)]).toEqual(['tokens_mismatch', 'done']);
  await expectEndIn(HOUR_MS);
});

it('adopts only the new version if the hub had disabled the old one, and no host had learned of that', async () => {
  backUp();
  await rotate();
  const token = newToken();
  await restore();
  await acceptRestore(hub, operator);
  expect([await adopt(token, 1), await adopt(token)]).toEqual(['tokens_mismatch', 'done']);
  expect([await probeHub(hub, token), await probeHub(hub, OLD_TOKEN)]).toEqual(['accepted', 'refused']);
  await heartbeats();
  expect(accepted()).toEqual([2]);
});

it('refuses to adopt if the hosts accept a second version that was already disabled in the backup', async () => {
  await rotate();
  backUp();
  await enable(HOUR_MS);
  await heartbeats();
  await endEnabledVersion(hub, 'fleet', 1, operator);
  await restore();
  await acceptRestore(hub, operator);
  expect(await adopt(newToken())).toBe('tokens_mismatch');
});

it.each([
  ['fleet', 0],
  ['fleet', 2 * HOUR_MS],
  ['master', 0],
  ['master', 2 * HOUR_MS],
])('sets a planned deadline of %s again after %i ms, and leaves hosts time to switch', async (secret, waitMs) => {
  await start({ secret, ...(secret === 'master' && { exclude: [] }) });
  backUp();
  const untilMs = hub.clock.now() + HOUR_MS;
  await setDeadline(hub, secret, { untilMs, exclude: ['web-1'] }, operator);
  await restore();
  await pass(waitMs);
  await acceptRestore(hub, operator);
  expect(hub.secrets.accepts(secret)).toContain(1);
  const soonestMs = hub.clock.now() + shortestDeadlineMs(hub.settings.heartbeatMs);
  expect((await rotation(secret))?.terms.deadlineMs).toBe(waitMs === 0 ? untilMs : soonestMs);
});

it('does not continue a rotation to a version that expires', async () => {
  await start();
  backUp();
  await rollBackRotation(hub, 'fleet', 'a test', operator);
  await runUntil('rolled_back');
  await enable(HOUR_MS, 2);
  await restore();
  await acceptRestore(hub, operator);
  expect((await rotation())?.phase).toBe('withdrawing');
});

it.each(['ahead', 'silent'])(
  'asks before a planned rotation replaces the lost token of a host that is %s',
  async (is) => {
    backUp();
    await rotate();
    await heartbeats();
    await restore();
    await acceptRestore(hub, operator);
    if (is === 'ahead') await heartbeats();
    expect([await codeOf(start()), await codeOf(start({ overwrite: true }))]).toEqual(['hosts_ahead', 'done']);
  },
);

const leak = (ms = HOUR_MS) => start({ reason: 'leak', deadlineMs: hub.clock.now() + ms });
const lostMetric = async () => (await versionValues(hub, [])).rollcall_rotation_lost.map(({ value }) => value);
const naming = (command: string) => expect.stringContaining(`rollcall ${command}`);

it.each([0, HOUR_MS])('names the rotation after a leak as the only next step, %i ms after losing it', async (ms) => {
  backUp();
  await leak();
  await restore();
  await pass(ms);
  const ending = { secret: 'fleet', version: 1, next: 'rotate_after_leak' };
  expect((await acceptRestore(hub, operator)).endings).toMatchObject([ending]);
  const hint = naming('rotation start fleet --reason leak');
  expect(await checkHosts(hub)).toContainEqual({ name: 'lost_rotation', ok: false, detail: hint });
  expect(await showSecret(hub, hub.db, 'fleet')).toMatchObject({ ending });
  expect(await lostMetric()).toEqual([0, 1]);
  const file = { send: 1, accept: [{ version: 1, token: OLD_TOKEN }] };
  for (const act of [start, () => enable(HOUR_MS), () => adoptTokens(hub, 'fleet', file, operator)])
    await expect(act()).rejects.toMatchObject({ details: { hint } });
  await leak();
  expect(await lostMetric()).toEqual([0, 0]);
  // An agent retries without a token that the hub rejects.
  await host.heartbeat(hub, { tokens: [] });
  await runUntil('done');
  await heartbeats();
  expect([await checkHosts(hub), accepted()]).toEqual([[], [2]]);
});

it.each([
  [1, 'rotation start fleet --reason leak'],
  [2, 'secret adopt fleet'],
])('advises a host that is ahead and sends version %i: %s', async (send, command) => {
  backUp();
  await leak();
  await heartbeats();
  const token = newToken();
  await restore();
  await acceptRestore(hub, operator);
  await confirm(token, send);
  const checks = await checkHosts(hub);
  expect(checks).toContainEqual({ name: 'lost_rotation', ok: false, detail: naming(command) });
  expect(checks.filter(({ detail }) => detail.includes('secret adopt')).length > 0).toBe(send === 2);
});

it.each([
  ['a later deadline', 0, { reason: 'leak', deadlineMs: 3 * HOUR_MS }, 3 * HOUR_MS],
  ['an earlier deadline', 0, { reason: 'leak', deadlineMs: HOUR_MS / 2 }, HOUR_MS / 2],
  ['no deadline', 0, { overwrite: true, deadlineMs: null }, HOUR_MS],
  ['a deadline after the lost one has passed', HOUR_MS, { reason: 'leak', deadlineMs: HOUR_MS }, 0],
] as const)('ends a leaked version when the repeated rotation says so: %s', async (_name, waitMs, input, endsInMs) => {
  backUp();
  await leak();
  await restore();
  await acceptRestore(hub, operator);
  await pass(waitMs);
  const nowMs = hub.clock.now();
  const { terms } = await start({ ...input, deadlineMs: input.deadlineMs && nowMs + input.deadlineMs });
  expect(terms.deadlineMs).toBe(nowMs + endsInMs);
  if (endsInMs === 0) return expect(await probeHub(hub, OLD_TOKEN)).toBe('refused');
  // The record keeps the new deadline too.
  await restore();
  await expectEndIn(endsInMs);
});

it('gives a repeated rotation of the master key the lost deadline instead of the default', async () => {
  backUp();
  const deadlineMs = hub.clock.now() + HOUR_MS;
  await start({ secret: 'master', exclude: [], reason: 'leak', deadlineMs });
  await restore();
  expect((await acceptRestore(hub, operator)).endings).toMatchObject([{ secret: 'master', next: 'rotate_after_leak' }]);
  expect((await start({ secret: 'master', exclude: [], reason: 'leak' })).terms.deadlineMs).toBe(deadlineMs);
});

it.each([0, HOUR_MS])('does not enable a leaked version that was adopted after %i ms', async (ms) => {
  backUp();
  await leak();
  await heartbeats();
  const token = newToken();
  await restore();
  await pass(ms);
  await acceptRestore(hub, operator);
  expect([await adopt(token), await codeOf(enable(24 * HOUR_MS))]).toEqual(['done', 'version_leaked']);
  const caller = {
    version: 1,
    verifier: 'web-1',
    address: '',
    userAgent: '',
    host: null,
    count: 1,
    since: '',
    lastAt: '',
  };
  expect(await evaluateRefused(hub, hub.db, 'fleet', [caller])).toMatchObject([{ isLeaked: true }]);
});
