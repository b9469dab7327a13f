import { beforeEach, describe, expect, it } from 'vitest';
import { encodeTrustRecord } from '../../continuity/trust-record/trust-record-file.ts';
import { keyProofBody, prove, sendProof } from '../../fleet/key-proofs/key-proof.fixture.ts';
import {
  addExisting,
  attackerBearer,
  createHostKey,
  createTestHost,
  joinNew,
  type TestHost,
} from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { certify, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { checkHosts } from '../../monitoring/health/host-checks.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { addHost } from '../join/add-host.ts';
import { issueHostToken } from '../manage-access/issue-host-token.ts';
import { evictHost, removeHost } from '../manage-hosts/end-host.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { acceptFirstUse } from '../pin-keys/accept-first-use.ts';
import { approvePin, confirmPin } from '../pin-keys/decide-pin.ts';
import { acceptRestore } from '../restore/accept-restore.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotations } from '../rotate/rotation.ts';
import { showPin } from '../show-fleet/show-pins.ts';
import { approveRecovery, requestKeyRotation } from './decide-recovery.ts';

let hub: TestHub;
let host: TestHost;
let awake: TestHost;
const next = createHostKey();
beforeEach(async () => {
  hub = await createTestHub({ settings: { firstUseMinAgeMs: 0 } });
  host = await joinNew(hub, 'agent-7');
  awake = await joinNew(hub, 'awake');
});

async function settle(): Promise<void> {
  for (let round = 0; round < 4; round += 1) {
    await stepRotations(hub);
    await awake.heartbeat(hub);
  }
}

/** `host` is offline. The rotation ends by its exclusion, or by the deadline. */
async function missRotation(reason: 'planned' | 'leak' = 'planned', isExcluded = true): Promise<void> {
  await hub.wall.advance(HOUR_MS);
  await awake.heartbeat(hub);
  await rotateSecret(hub, { reason, deadlineMs: hub.clock.now() + HOUR_MS });
  await settle();
  if (isExcluded) await retireRotation(hub, 'master', { now: true, exclude: [host.id] }, operator);
  else await hub.wall.advance(HOUR_MS);
  await settle();
}

const recorded = async (action: string) => (await auditOf(hub)).filter((line) => line.startsWith(`${action} `)).length;
const checks = async () => (await checkHosts(hub)).map(({ name }) => name);

describe.each([
  ['a recovery', {}],
  ['a key rotation', { next }],
])('%s', (_name, asked) => {
  it('accepts only an unmodified proof made with the pinned key, and accepts it only once', async () => {
    expect(await codeOf(prove(hub, { ...host, key: createHostKey() }, asked))).toBe('challenge_unopenable');
    const body = keyProofBody(hub, host, asked);
    const { nextKey, attempt } = keyProofBody(hub, host, { next: createHostKey(), attempt: 9 });
    for (const change of [
      { answer: 'A'.repeat(43) },
      { counter: 1 },
      { attempt },
      { nextKey },
      { host: 'awake' },
      { host: 'unknown' },
    ]) {
      expect(await codeOf(sendProof(hub, { ...body, ...change } as typeof body))).toBe('unauthenticated');
    }
    await sendProof(hub, body);
    expect(await codeOf(sendProof(hub, body))).toBe('unauthenticated');
  });

  it.each<[string, string, () => Promise<unknown>]>([
    ['nothing', 'done', async () => undefined],
    ['a suspension', 'unauthenticated', () => suspendHost(hub, host.id, operator)],
    ['an eviction', 'unauthenticated', () => evictHost(hub, host.id, false, operator)],
    ['a removal', 'unauthenticated', () => removeHost(hub, host.id, operator)],
    ['a new pin', 'unauthenticated', () => prove(hub, host, { next: createHostKey() })],
    ['an hour', 'unauthenticated', () => hub.wall.advance(HOUR_MS)],
  ])('with %s between challenge and answer is %s', async (_what, code, act) => {
    const body = keyProofBody(hub, host, asked);
    await act();
    expect(await codeOf(sendProof(hub, body))).toBe(code);
  });

  it('is refused for a first-use pin until an operator confirms it', async () => {
    const old = await addExisting(hub, 'old');
    const bearer = attackerBearer(hub, 'old', 1, 1);
    await old.heartbeat(hub, { bearer });
    const until = new Date(hub.clock.now() + HOUR_MS).toISOString();
    await acceptFirstUse(hub, { on: true, exposed: 0, until }, operator);
    await old.heartbeat(hub, { bearer });
    expect(await codeOf(prove(hub, old, asked))).toBe('unauthenticated');
    expect(await codeOf(approveRecovery(hub, 'old', operator))).toBe('pin_unconfirmed');
    await confirmPin(hub, 'old', old.key.public.fingerprint, operator);
    await prove(hub, old, asked);
  });

  it('counts once if it is repeated after a restart of the hub', async () => {
    await prove(hub, host, asked);
    hub = await hub.restart();
    await prove(hub, host, asked);
    expect(hub.registry.get(host.id)?.proofs).toMatchObject({ counter: 1, isFrozen: false });
  });

  it('waits until an operator accepts a restored database', async () => {
    hub.trustStorage.bytes = encodeTrustRecord(hub.vault, { ...hub.trust.record, isBehind: true });
    hub = await hub.restart();
    expect(await codeOf(prove(hub, host, { ...asked, counter: 5 }))).toBe('unavailable');
    await acceptRestore(hub, operator);
    await prove(hub, host, { ...asked, counter: 5 });
  });
});

describe('a host that missed a rotation', () => {
  it('gets no certificate and no new pin until it has recovered', async () => {
    await missRotation();
    const attempts = async () => [
      await codeOf(certify(hub, proofBody(hub, host, newRequest().csr))),
      await codeOf(prove(hub, host, { next, counter: 1 })),
      await codeOf(host.heartbeat(hub)),
    ];
    expect(await attempts()).toEqual(['recovery_required', 'recovery_required', 'unauthenticated']);
    await prove(hub, host);
    expect(await attempts()).toEqual(['done', 'done', 'done']);
  });

  it.each([true, false])('gets no delivery for a random host token (used a derived token: %s)', async (hasUsed) => {
    if (!hasUsed) {
      await removeHost(hub, host.id, operator);
      host = createTestHost('printer');
      await addHost(hub, { host: host.id, token: true }, operator);
      await approvePin(hub, host.id, host.key.public.fingerprint, operator);
    }
    const { token: bearer } = await issueHostToken(hub, host.id, operator);
    const deliveries = async () => (await host.heartbeat(hub, { bearer, lost: true, body: { held: {} } })).deliveries;
    expect(await deliveries()).toHaveLength(hasUsed ? 0 : 1);
    await missRotation('leak');
    expect(await deliveries()).toEqual([]);
    expect(await codeOf(prove(hub, host))).toBe('recovery_needs_approval');
    await approveRecovery(hub, host.id, operator);
    await prove(hub, host);
    expect((await host.heartbeat(hub, { body: { held: {} } })).deliveries).toHaveLength(1);
    // A copy of the disk gains nothing from the recovery of the real host.
    expect(await deliveries()).toEqual([]);
  });

  it('needs no approval after a leak if only the deadline cut it off', async () => {
    await missRotation('leak', false);
    await prove(hub, host);
    expect(host.assignment?.accept.map(({ version }) => version)).toEqual([2]);
  });

  it.each([
    ['policy', 'operator', 'planned', 'recovery_needs_approval'],
    ['excluded_after_leak', 'automatic', 'leak', 'done'],
  ] as const)('waits for approval: %s', async (because, policy, reason, nextTime) => {
    hub.settings.recovery = policy;
    await missRotation(reason);
    await missRotation();
    for (const _retry of [1, 2]) expect(await codeOf(prove(hub, host))).toBe('recovery_needs_approval');
    expect(await recorded('host.recovery_requested')).toBe(1);
    expect((await showPin(hub, host.id)).recovery).toMatchObject({ because, from: '192.0.2.1' });
    expect(await checks()).toEqual(['recoveries']);
    await approveRecovery(hub, host.id, operator);
    await prove(hub, host);
    await host.heartbeat(hub);
    expect(await checks()).toEqual([]);
    await missRotation();
    expect(await codeOf(prove(hub, host, { counter: 1 }))).toBe(nextTime);
  });
});

const isAsked = async (counter: number) => (await host.heartbeat(hub, { body: { counter } })).pin.rotate === true;

it('asks for a new key after 90 days and on request, and keeps the incarnation', async () => {
  await hub.wall.advance(89 * DAY_MS);
  expect(await isAsked(0)).toBe(false);
  await hub.wall.advance(DAY_MS);
  expect(await isAsked(0)).toBe(true);
  await prove(hub, host, { next });
  expect(await isAsked(1)).toBe(false);
  await requestKeyRotation(hub, host.id, false, operator);
  expect(await isAsked(1)).toBe(true);
  await prove(hub, host, { next: createHostKey(), counter: 1 });
  expect(await isAsked(2)).toBe(false);
  expect(hub.registry.get(host.id)).toMatchObject({ incarnation: 1, pinFingerprint: host.key.public.fingerprint });
});

const mayErase = async () => (await host.heartbeat(hub)).pin.eraseFormer === true;

it('follows a changed age of keys, and starts the overlap again with each key', async () => {
  await hub.wall.advance(59 * DAY_MS);
  expect(await mayErase()).toBe(false);
  await hub.wall.advance(DAY_MS);
  expect([await mayErase(), await isAsked(0)]).toEqual([true, false]);
  Object.assign(hub.settings, { hostKeyMaxAgeMs: DAY_MS, hostKeyOverlapMs: 21 * HOUR_MS });
  expect(await isAsked(0)).toBe(true);
  await prove(hub, host, { next });
  expect(await mayErase()).toBe(false);
  await hub.wall.advance(21 * HOUR_MS);
  expect([await mayErase(), await isAsked(1)]).toEqual([true, false]);
  expect(Date.parse((await showPin(hub, host.id)).rotatesAt ?? '')).toBeLessThanOrEqual(hub.clock.now() + 3 * HOUR_MS);
});

it('ends no overlap in a hub of release 0.3.0 until the operator sets one', async () => {
  await hub.db.deleteFrom('meta').where('key', '=', 'strict_dependents').execute();
  hub = await hub.restart();
  await hub.wall.advance(80 * DAY_MS);
  expect(await mayErase()).toBe(false);
  hub.settings.hostKeyOverlapMs = 60 * DAY_MS;
  expect(await mayErase()).toBe(true);
});

it('notices a copy that recovered silently, but lets no bearer freeze a key', async () => {
  await prove(hub, { ...host }, { attempt: 9 });
  expect(await isAsked(0)).toBe(true);
  expect(await checks()).toEqual([]);
  for (const _retry of [1, 2]) expect(await codeOf(prove(hub, host, { next }))).toBe('host_key_frozen');
  expect(await recorded('pin.frozen')).toBe(1);
  hub = await hub.restart();
  expect(await checks()).toEqual(['copied_disks']);
  expect(await isAsked(0)).toBe(false);
  expect(await codeOf(requestKeyRotation(hub, host.id, false, operator))).toBe('host_key_frozen');
  await requestKeyRotation(hub, host.id, true, operator);
  await prove(hub, host, { next });
  expect(await checks()).toEqual([]);
});

it('does not mistake a delayed request for a copy', async () => {
  const delayed = keyProofBody(hub, host);
  for (const counter of [0, 1]) await prove(hub, host, { counter });
  expect(await codeOf(sendProof(hub, delayed))).toBe('unauthenticated');
  expect(await checks()).toEqual([]);
});

it('keeps an operator’s approval of another key when the old key rotates', async () => {
  await approvePin(hub, host.id, next.public.fingerprint, operator);
  expect(await codeOf(prove(hub, host, { next }))).toBe('malformed_key');
  await prove(hub, host, { next: createHostKey() });
  host.key = next;
  await host.heartbeat(hub);
  expect(hub.registry.get(host.id)).toMatchObject({ incarnation: 2, pinFingerprint: next.public.fingerprint });
});

it.each([
  ['the same incarnation', false, 'done'],
  ['an evicted incarnation', true, 'unauthenticated'],
])('judges a pin of %s that an attacker puts back into the database', async (_what, isEvicted, code) => {
  hub.tamper('create table copy as select * from host_keys');
  if (isEvicted) {
    await evictHost(hub, host.id, false, operator);
    await removeHost(hub, host.id, operator);
    await joinNew(hub, host.id);
  }
  hub.tamper('delete from host_keys; insert into host_keys select * from copy');
  hub = await hub.restart();
  expect(await codeOf(prove(hub, host))).toBe(code);
  expect(await codeOf(certify(hub, proofBody(hub, host, newRequest().csr)))).toBe(code);
});
