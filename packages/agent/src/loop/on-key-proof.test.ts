/** Interrupts a recovery and a key rotation at every step. The hub's side is core's real decision. */
import { decodeUtf8 } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { decideKeyProof, noProofs } from '@rollcall/core/pins';
import { generateHostKey, parseHostPublicKey, sealChallenge } from '@rollcall/core/seal';
import type { ChallengeBody, KeyProofBody } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { assignment, delivery, durableState, host, hostKey, random } from '../fleet.fixture.ts';
import { findHostKey, withNewKey, withoutFormerKeys } from '../host-keys/host-keys.ts';
import { encodeDurableState, parseDurableState } from '../state/durable-state.ts';
import { awaitingHeartbeat, bearer, DrivenAgent, heartbeatAnswer } from './driven.fixture.ts';

class Pair {
  disk = durableState();
  otherSlot = this.disk;
  agent = new DrivenAgent(this.disk);
  hub = { pin: hostKey.public, history: noProofs, version: 1, rotate: false, eraseFormer: false };
  /** Absent in a hub of release 0.1.0. */
  nextSuite: string | undefined;

  /** Performs the agent's effect. With `isLost`, it takes place but the agent sees a failure. */
  step(isLost = false): void {
    const { agent } = this;
    const { effect } = agent;
    if (effect.type === 'wake_at') agent.wake();
    else if (effect.type === 'persist') {
      if (!isLost) this.otherSlot = this.disk;
      this.disk = parseDurableState(encodeDurableState(effect.next));
      agent.on(isLost ? { type: 'persist_failed', code: 'state_unwritable', cause: 'EIO' } : { type: 'persisted' });
    } else {
      const answer = this.#respond(JSON.parse(decodeUtf8(agent.request.body as Uint8Array) ?? ''));
      if (isLost) agent.on({ type: 'failed', code: 'hub_timeout', cause: '' });
      else agent.answer(answer ?? {}, answer === undefined ? 401 : 200);
    }
    expect(findHostKey(this.disk, this.hub.pin.fingerprint), 'the pinned key is on disk').toBeDefined();
  }

  run(steps: number): void {
    for (let step = 0; step < steps; step += 1) this.step();
  }

  #respond({ purpose, counter, attempt, nextKey }: ChallengeBody & KeyProofBody): unknown {
    const { agent, hub } = this;
    if (agent.effect.type === 'post_challenge') {
      return {
        challenge: sealChallenge({ host, purpose, recipient: hub.pin, id: random(8), nonce: random(32), random }),
      };
    }
    if (agent.effect.type === 'post_heartbeat')
      return agent.bearer === bearer(hub.version) ? this.#heartbeat() : undefined;
    const wants = nextKey === undefined ? 'recovery' : 'rotation';
    const proof = { wants, counter, attempt, counterAtChallenge: hub.history.counter } as const;
    const decision = decideKeyProof(hub.history, proof, { policy: 'automatic', isExcludedAfterLeak: false, nowMs: 0 });
    expect(decision.kind).toBe('granted');
    hub.history = decision.history;
    if (nextKey !== undefined)
      Object.assign(hub, { pin: parseHostPublicKey(nextKey), rotate: false, eraseFormer: false });
    const deliveries = nextKey === undefined ? [delivery(assignment({ versions: [hub.version], revision: 9 }))] : [];
    return { attempt, fingerprint: hub.pin.fingerprint, deliveries };
  }

  #heartbeat(): unknown {
    const {
      pin: { fingerprint },
      rotate,
      eraseFormer,
    } = this.hub;
    const sent = this.agent.heartbeat.hostKey;
    // Another full key would become pending, and alert the operators.
    if (typeof sent === 'object') expect(parseHostPublicKey(sent).fingerprint).toBe(fingerprint);
    const state = typeof sent === 'object' || sent === fingerprint ? 'pinned' : 'unknown';
    const nextSuite = state === 'pinned' && this.hub.pin.suite === 'x25519' ? this.nextSuite : undefined;
    return { ...heartbeatAnswer(), pin: { state, fingerprint, rotate, nextSuite, eraseFormer } };
  }

  expectSettled(counter: number): void {
    this.run(30);
    expect([this.disk.counter, this.hub.history.counter]).toEqual([counter, counter]);
    expect(this.disk.hostKeys[0]?.public.fingerprint).toBe(this.hub.pin.fingerprint);
    expect(this.disk.assignments.get('master')?.send).toBe(this.hub.version);
    const { problem, diskProblem, keyProof } = this.agent.state;
    expect([this.disk.proving, problem, diskProblem, keyProof].filter(Boolean)).toEqual([]);
  }
}

describe.each([
  ['a recovery', { version: 3 }],
  ['a key rotation', { rotate: true }],
])('%s', (_name, changes) => {
  it.each(['a crash', 'a failure', 'a failure and a crash'])('counts once after %s at any step', (fault) => {
    for (let steps = 0; steps < 12; steps += 1) {
      const pair = new Pair();
      Object.assign(pair.hub, changes);
      pair.run(steps);
      if (fault.includes('failure')) pair.step(true);
      if (fault.includes('crash')) pair.agent = new DrivenAgent(pair.disk);
      pair.expectSettled(1);
    }
  });
});

it('sends both bearers with its answer, because either may be the valid one', () => {
  const pair = new Pair();
  pair.agent = new DrivenAgent(durableState({ assignments: new Map([['master', assignment({ versions: [1, 2] })]]) }));
  pair.hub.rotate = true;
  for (let steps = 0; steps < 20 && pair.agent.effect.type !== 'post_key_proof'; steps += 1) pair.step();
  expect(pair.agent.request.headers['authorization']).toBe(`${bearer(1)}.${bearer(2).replace('Bearer ', '')}`);
});

describe('a host with an X25519 key', () => {
  function oldPair(nextSuite?: string): Pair {
    const key = generateHostKey(random, 'x25519');
    const disk = durableState({ hostKeys: [key] });
    const pair = Object.assign(new Pair(), { disk, agent: new DrivenAgent(disk), nextSuite });
    pair.hub.pin = key.public;
    return pair;
  }

  it('moves to X-Wing once, after a failure and a crash at any step', () => {
    for (let steps = 0; steps < 12; steps += 1) {
      const pair = oldPair('x-wing');
      pair.run(steps);
      pair.step(true);
      pair.agent = new DrivenAgent(pair.disk);
      pair.expectSettled(1);
      expect(pair.hub.pin.suite).toBe('x-wing');
    }
  });

  it('moves straight to X-Wing if the hub has pinned another of its X25519 keys', () => {
    const pair = oldPair('x-wing');
    pair.disk = durableState({ hostKeys: [generateHostKey(random, 'x25519'), ...pair.disk.hostKeys] });
    pair.agent = new DrivenAgent(pair.disk);
    pair.expectSettled(1);
    expect(pair.disk.hostKeys.map(({ suite }) => suite)).toEqual(['x-wing', 'x25519', 'x25519']);
  });

  it('stores no X-Wing key during the trial run of an upgrade, which exits after handling the first response', () => {
    const pair = oldPair('x-wing');
    for (let steps = 0; steps < 12 && pair.agent.state.lastAnswer === undefined; steps += 1) pair.step();
    expect(pair.agent.state.lastAnswer?.nextSuite).toBe('x-wing');
    pair.step();
    expect(pair.disk.hostKeys.map(({ suite }) => suite)).toEqual(['x25519']);
  });

  it('rotates within its suite for a hub of release 0.1.0', () => {
    const pair = oldPair();
    pair.hub.rotate = true;
    pair.expectSettled(1);
    expect(pair.hub.pin.suite).toBe('x25519');
  });

  it('does not return to X25519 when a restored hub has the old pin and specifies no suite', () => {
    const pair = oldPair('x-wing');
    const backup = { ...pair.hub };
    pair.expectSettled(1);
    Object.assign(pair, { hub: backup, nextSuite: undefined });
    pair.expectSettled(2);
    expect(pair.hub.pin.suite).toBe('x-wing');
  });
});

it('rotates again if a restored hub has an earlier key', () => {
  const pair = new Pair();
  const backup = { ...pair.hub };
  for (const counter of [1, 2]) {
    pair.hub.rotate = true;
    pair.expectSettled(counter);
  }
  pair.hub = backup;
  pair.expectSettled(3);
  expect(pair.hub.pin.fingerprint).not.toBe(hostKey.public.fingerprint);
});

it('drops the oldest key, unless the hub has pinned it', () => {
  const hostKeys = [...Array.from({ length: limits.hostKeysPerHost - 1 }, () => generateHostKey(random)), hostKey];
  const agent = awaitingHeartbeat({ hostKeys });
  const kept = () => withNewKey(agent.state, generateHostKey(random)).hostKeys;
  expect(kept()).not.toContain(hostKey);
  agent.answer({ ...heartbeatAnswer(), pin: { state: 'pinned', fingerprint: hostKey.public.fingerprint } });
  expect(kept()).toContain(hostKey);
  expect(kept()).toHaveLength(limits.hostKeysPerHost);
});

describe('former keys', () => {
  function rotated(): Pair {
    const pair = new Pair();
    pair.hub.rotate = true;
    pair.expectSettled(1);
    expect(pair.disk.hostKeys).toHaveLength(2);
    return pair;
  }

  it('are erased from both state files when the overlap ends, also after a failed write', () => {
    const pair = rotated();
    pair.hub.eraseFormer = true;
    for (let steps = 0; steps < 5 && pair.agent.effect.type !== 'persist'; steps += 1) pair.step();
    pair.step(true);
    pair.expectSettled(1);
    expect([pair.disk.hostKeys.length, pair.otherSlot.hostKeys.length]).toEqual([1, 1]);
    expect(pair.agent.state.checksDisk).toBeUndefined();
  });

  it('stay if a restored hub has an old pin whose overlap has ended', () => {
    const pair = rotated();
    pair.hub = { ...new Pair().hub, eraseFormer: true };
    pair.expectSettled(2);
    expect(pair.disk.hostKeys).toHaveLength(3);
  });

  const other = generateHostKey(random);
  const { fingerprint } = other.public;
  const joining = { token: fingerprint, hubs: [], instance: random(16), proof: random(32), hostKey: fingerprint };

  it.each([
    ['rotation', 2, { proving: { attempt: random(16), nextKey: fingerprint } }],
    ['join', 2, { joining }],
    ['recovery', 1, { proving: { attempt: random(16) } }],
  ])('with an unfinished %s, the host keeps %i', (_name, count, unfinished) => {
    const durable = durableState({ hostKeys: [hostKey, other], ...unfinished });
    expect(withoutFormerKeys(durable, hostKey.public.fingerprint).hostKeys).toHaveLength(count);
  });
});
