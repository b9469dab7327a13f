/** Hosts with the X25519 keys of release 0.1.0, their way to X-Wing, and attempts to go back. */
import { answerChallenge, generateHostKey, type HostKeyPair } from '@rollcall/core/seal';
import { seededRandom } from '@rollcall/core/testing';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { createHostKey, createTestHost, joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { receiveChallengeRequest } from '../../operations/certify/certify-host.ts';
import { addHost, rejoinHost } from '../../operations/join/add-host.ts';
import { evictHost } from '../../operations/manage-hosts/end-host.ts';
import { approvePin } from '../../operations/pin-keys/decide-pin.ts';
import { showPin } from '../../operations/show-fleet/show-pins.ts';
import { prove } from '../key-proofs/key-proof.fixture.ts';

const random = seededRandom('post-quantum');
const oldKey = () => generateHostKey(random, 'x25519');

let hub: TestHub;
let host: TestHost;
let old: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'current');
  old = Object.assign(createTestHost('old'), { key: oldKey() });
  await old.join(hub, (await addHost(hub, { host: 'old' }, operator)).token ?? '');
});

const suiteOf = async ({ id }: TestHost) => (await showPin(hub, id)).pin?.suite;
const nothingHeld = { body: { held: {} } };

it('an X25519 pin gets deliveries, and the hub offers X-Wing until the host has rotated', async () => {
  const before = await old.heartbeat(hub, nothingHeld);
  expect(before.pin).toEqual({ state: 'pinned', fingerprint: old.key.public.fingerprint, nextSuite: 'x-wing' });
  expect([await suiteOf(old), before.deliveries[0]?.enc.length]).toEqual(['x25519', 43]);
  // An agent of release 0.1.0 keeps rotating within its suite.
  await prove(hub, old, { next: oldKey() });
  await prove(hub, old, { next: createHostKey(), counter: 1 });
  const after = await old.heartbeat(hub, { body: { held: {}, counter: 2 } });
  expect(after.pin).toEqual({ state: 'pinned', fingerprint: old.key.public.fingerprint });
  expect([await suiteOf(old), after.deliveries[0]?.enc.length]).toEqual(['x-wing', 1_494]);
});

it('names the suite in the answer to a replayed heartbeat too, because an agent may rotate its key after any answer', async () => {
  const same = { body: { seq: 100 } };
  const first = await old.heartbeat(hub, same);
  const replayed = await old.heartbeat(hub, same);
  expect([first.pin.nextSuite, replayed.pin.nextSuite]).toEqual(['x-wing', 'x-wing']);
  await host.heartbeat(hub, same);
  expect((await host.heartbeat(hub, same)).pin.nextSuite).toBeUndefined();
});

describe('a pinned X-Wing key cannot be downgraded to X25519', () => {
  it('by a key rotation', async () => {
    expect(await codeOf(prove(hub, host, { next: oldKey() }))).toBe('host_key_downgrade');
    await prove(hub, host, { next: createHostKey() });
  });

  it('by a join, which leaves the token unused', async () => {
    const token = (await rejoinHost(hub, host.id, undefined, operator)).token ?? '';
    host.key = oldKey();
    expect(await codeOf(host.join(hub, token))).toBe('host_key_downgrade');
    host.key = createHostKey();
    await host.join(hub, token);
  });

  it('by an approval of a pending key', async () => {
    const approve = async (key: HostKeyPair) => {
      await host.heartbeat(hub, { key });
      return approvePin(hub, host.id, key.public.fingerprint, operator);
    };
    expect(await codeOf(approve(oldKey()))).toBe('host_key_downgrade');
    expect(await approve(createHostKey())).toMatchObject({ effect: 'pinned' });
  });

  it('by an approval in advance', async () => {
    const publish = async (key: HostKeyPair) => {
      await approvePin(hub, host.id, key.public.fingerprint, operator);
      return (await host.heartbeat(hub, { key, lost: true })).pin.state;
    };
    expect([await publish(oldKey()), await publish(createHostKey())]).toEqual(['unusable', 'pinned']);
  });

  it('unless an operator evicts the host', async () => {
    await evictHost(hub, host.id, false, operator);
    host.key = oldKey();
    await host.rejoin(hub);
    expect(await suiteOf(host)).toBe('x25519');
  });
});

describe('a challenge', () => {
  const subject = { purpose: 'recovery', counter: 0, attempt: new Uint8Array(16) } as const;
  const ask = async (id: string, suite?: string) =>
    (await receiveChallengeRequest(hub, { host: id, purpose: 'recovery', ...(suite && { suite }) })).challenge;
  const answer = async ({ id, key }: TestHost, suite?: string) => {
    const challenge = await ask(id, suite);
    return codeOf(() => answerChallenge(challenge, { host: id, hostKeys: [key], subject }));
  };

  it.each(['x-wing', undefined])('for the suite %s has one size for every host', async (suite) => {
    const challenges = await Promise.all(['current', 'old', 'unknown'].map((id) => ask(id, suite)));
    expect(new Set(challenges.map((challenge) => JSON.stringify(challenge).length)).size).toBe(1);
  });

  it('is never sealed to X25519 for an X-Wing pin', async () => {
    const accepted = await answer(host, 'x-wing');
    expect([await answer(old, 'x-wing'), await answer(old)]).toEqual([accepted, accepted]);
    expect([accepted, await answer(host)]).toEqual([await codeOf(() => undefined), 'challenge_unopenable']);
  });

  it('for an unknown host is not sealed to the key that the hub read in its place', async () => {
    expect(await answer({ ...old, id: 'unknown' }, 'x-wing')).toBe('challenge_unopenable');
  });

  it('shares its query with all concurrent ones', async () => {
    const queries = vi.spyOn(hub.db.getExecutor(), 'executeQuery');
    await Promise.all(Array.from({ length: 50 }, (_, n) => ask(n % 2 === 0 ? 'current' : `unknown-${n}`, 'x-wing')));
    expect(queries).toHaveBeenCalledTimes(1);
  });

  it('fails with the query that it waits for, and reads in batches after that', async () => {
    const queries = vi.spyOn(hub.db.getExecutor(), 'executeQuery').mockImplementationOnce(() => {
      throw new Error('no answer');
    });
    const askMany = async () => {
      const settled = await Promise.allSettled(Array.from({ length: 150 }, () => ask('unknown')));
      return [...new Set(settled.map(({ status }) => status)), queries.mock.calls.length];
    };
    expect(await askMany()).toEqual(['rejected', 1]);
    expect(await askMany()).toEqual(['fulfilled', 4]);
  });
});

it('never encrypts to a key that was put into the database after the host was cached', async () => {
  const forged = createHostKey().public.bytes;
  await hub.wall.advance(60_000);
  await host.heartbeat(hub);
  hub.tamper('update host_keys set public = ? where host = ?', forged, host.id);
  expect((await host.heartbeat(hub, nothingHeld)).deliveries).toEqual([]);
  expect(hub.registry.get(host.id)?.pinState).toBe('unreadable');
  expect((await old.heartbeat(hub, nothingHeld)).deliveries).toHaveLength(1);
});
