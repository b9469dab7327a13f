import { beforeEach, describe, expect, it } from 'vitest';
import { findHostKeys, findPin, keysInState } from '../../fleet/pins/host-keys.ts';
import { addExisting, attackerBearer, createHostKey, joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { addHost } from '../join/add-host.ts';
import { evictHost } from '../manage-hosts/end-host.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { acceptFirstUse } from './accept-first-use.ts';
import { approvePin, confirmPin, rejectPin } from './decide-pin.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
});

const actions = async () => (await auditOf(hub)).filter((line) => line.startsWith('pin.'));

describe('approving a host key', () => {
  it('forgets the proofs of a suspended host, because its first pin starts a new incarnation', async () => {
    const existing = await addExisting(hub, 'existing');
    await existing.heartbeat(hub, { bearer: attackerBearer(hub, 'existing', 1, 1) });
    expect(hub.registry.get('existing')).toMatchObject({ incarnation: 1, provenVersion: 1 });
    await suspendHost(hub, 'existing', operator);
    await hub.trust.save();
    await approvePin(hub, 'existing', existing.key.public.fingerprint, operator);
    expect(hub.registry.get('existing')).toMatchObject({ incarnation: 2, provenVersion: null });
  });

  it('pins it at once if it is pending, and starts a new incarnation, in which the old host token only gets deliveries', async () => {
    const former = host.bearer();
    const key = createHostKey();
    await host.heartbeat(hub, { key });
    const answer = await approvePin(hub, 'agent-7', key.public.fingerprint, operator);
    expect(answer).toEqual({
      host: 'agent-7',
      effect: 'pinned',
      incarnation: 2,
      pin: { fingerprint: key.public.fingerprint, trustSource: 'operator' },
    });
    expect(await findHostKeys(hub.db, hub.vault, 'agent-7')).toMatchObject([{ state: 'pinned' }]);
    const seenAt = hub.registry.get('agent-7')?.lastSeenAt;
    await hub.wall.advance(1_000);
    // An attacker with the old disk gets a delivery that the old key cannot open, and changes nothing.
    const { deliveries, pin } = await host.heartbeat(hub, { bearer: former, lost: true });
    expect([deliveries.length, pin.fingerprint]).toEqual([1, key.public.fingerprint]);
    expect(hub.registry.get('agent-7')?.lastSeenAt).toBe(seenAt);
    host.key = key;
    await host.heartbeat(hub, { bearer: former });
    await host.heartbeat(hub);
    expect(await codeOf(host.heartbeat(hub, { bearer: former }))).toBe('unauthenticated');
    expect(await actions()).toEqual(['pin.challenged agent-7 refused', 'pin.approved agent-7 done']);
  });

  it.each<[string, (fingerprint: string) => string, string]>([
    ['an unrelated fingerprint, which is stored for later', () => 'ab'.repeat(32), 'done'],
    [
      'a wrong digit',
      (fingerprint) => `${fingerprint.slice(0, -1)}${fingerprint.endsWith('0') ? '1' : '0'}`,
      'fingerprint_mistyped',
    ],
    ['truncated', (fingerprint) => fingerprint.slice(0, 32), 'malformed_fingerprint'],
    ['uppercase', (fingerprint) => fingerprint.toUpperCase(), 'malformed_fingerprint'],
    ['empty', () => '', 'malformed_fingerprint'],
  ])('does not pin it with a wrong fingerprint: %s', async (_what, change, code) => {
    const key = createHostKey();
    await host.heartbeat(hub, { key });
    expect(await codeOf(approvePin(hub, 'agent-7', change(key.public.fingerprint), operator))).toBe(code);
    expect(hub.registry.get('agent-7')).toMatchObject({ incarnation: 1, pinFingerprint: host.key.public.fingerprint });
    await approvePin(hub, 'agent-7', key.public.fingerprint, operator);
    expect(hub.registry.get('agent-7')).toMatchObject({ incarnation: 2, pinFingerprint: key.public.fingerprint });
  });

  it('fails for the pinned key, and for unknown, invited and evicted hosts', async () => {
    const { fingerprint } = createHostKey().public;
    await addHost(hub, { host: 'invited' }, operator);
    expect(await codeOf(approvePin(hub, 'agent-7', host.key.public.fingerprint, operator))).toBe('pin_unchanged');
    expect(await codeOf(approvePin(hub, 'unknown-host', fingerprint, operator))).toBe('host_unknown');
    expect(await codeOf(approvePin(hub, 'invited', fingerprint, operator))).toBe('host_not_joined');
    expect(await codeOf(approvePin(hub, 'agent-7', fingerprint, operator))).toBe('done');
    await evictHost(hub, 'agent-7', false, operator);
    expect(await codeOf(approvePin(hub, 'agent-7', fingerprint, operator))).toBe('host_not_joined');
  });

  it('pins the first key of a host without a new incarnation', async () => {
    const older = await addExisting(hub, 'older');
    const bearer = attackerBearer(hub, 'older', 1, 1);
    await older.heartbeat(hub, { bearer });
    const answer = await approvePin(hub, 'older', older.key.public.fingerprint, operator);
    expect(answer).toMatchObject({ effect: 'pinned', incarnation: 1, pin: { trustSource: 'operator' } });
    await older.heartbeat(hub, { bearer });
    expect(await codeOf(older.heartbeat(hub))).toBe('done');
  });

  it('fails after a clock jump', async () => {
    const key = createHostKey();
    await host.heartbeat(hub, { key });
    hub.wall.setWall(hub.wall.now() + DAY_MS);
    expect(await codeOf(approvePin(hub, 'agent-7', key.public.fingerprint, operator))).toBe('hub_time_jumped');
    expect(hub.registry.get('agent-7')?.pinFingerprint).toBe(host.key.public.fingerprint);
  });
});

describe('confirming a pinned key', () => {
  it('changes its trust source from first use to operator, but only with the full fingerprint', async () => {
    const older = await addExisting(hub, 'older');
    const bearer = attackerBearer(hub, 'older', 1, 1);
    await older.heartbeat(hub, { bearer });
    await hub.wall.advance(DAY_MS);
    await Promise.all([older.heartbeat(hub, { bearer }), host.heartbeat(hub)]);
    await acceptFirstUse(
      hub,
      { on: true, exposed: 0, until: new Date(hub.wall.now() + DAY_MS).toISOString() },
      operator,
    );
    await older.heartbeat(hub, { bearer });
    const trustSource = async () => (await findPin(hub.db, hub.vault, 'older'))?.trust_source;
    expect(await trustSource()).toBe('first-use');
    expect(await codeOf(confirmPin(hub, 'older', host.key.public.fingerprint, operator))).toBe('fingerprint_mismatch');
    expect(await codeOf(confirmPin(hub, 'older', older.key.public.fingerprint.slice(0, 16), operator))).toBe(
      'malformed_fingerprint',
    );
    expect(await trustSource()).toBe('first-use');
    expect((await confirmPin(hub, 'older', older.key.public.fingerprint, operator)).effect).toBe('confirmed');
    expect(await trustSource()).toBe('operator');
    expect(hub.registry.get('older')).toMatchObject({ incarnation: 1 });
  });

  it('changes nothing if it was pinned with a join token', async () => {
    expect((await confirmPin(hub, 'agent-7', host.key.public.fingerprint, operator)).effect).toBe('already_confirmed');
    expect((await findPin(hub.db, hub.vault, 'agent-7'))?.trust_source).toBe('join-token');
    expect(await actions()).toEqual([]);
  });
});

describe('rejecting a pending key', () => {
  it('deletes only that key, and its approval', async () => {
    const one = createHostKey();
    const two = createHostKey();
    await host.heartbeat(hub, { key: one });
    await host.heartbeat(hub, { key: two });
    await rejectPin(hub, 'agent-7', one.public.fingerprint, operator);
    const pending = keysInState(await findHostKeys(hub.db, hub.vault, 'agent-7'), 'pending');
    expect(pending.map(({ fingerprint }) => fingerprint)).toEqual([two.public.fingerprint]);
    expect(await codeOf(rejectPin(hub, 'agent-7', one.public.fingerprint, operator))).toBe('pin_not_pending');

    const unseen = createHostKey();
    await approvePin(hub, 'agent-7', unseen.public.fingerprint, operator);
    await rejectPin(hub, 'agent-7', unseen.public.fingerprint, operator);
    expect((await host.heartbeat(hub, { key: unseen })).pin.state).toBe('pending');
    expect(hub.registry.get('agent-7')?.pinFingerprint).toBe(host.key.public.fingerprint);
  });

  it('without a fingerprint deletes all pending and approved keys, and keeps the pin', async () => {
    await host.heartbeat(hub, { key: createHostKey() });
    await host.heartbeat(hub, { key: createHostKey() });
    await approvePin(hub, 'agent-7', createHostKey().public.fingerprint, operator);
    await rejectPin(hub, 'agent-7', null, operator);
    const keys = await findHostKeys(hub.db, hub.vault, 'agent-7');
    expect(keys.map(({ fingerprint }) => fingerprint)).toEqual([host.key.public.fingerprint]);
    expect((await actions()).filter((action) => action.startsWith('pin.rejected'))).toHaveLength(3);
    expect(await codeOf(rejectPin(hub, 'agent-7', null, operator))).toBe('pin_not_pending');
  });
});
