/** Tests how the agent obtains and verifies its certificates, by joining or by answering a challenge. */
import { decodeBase64url, encodeBase64url } from '@rollcall/core/bytes';
import { joinKey, parseCsrUse, verifyJoinProof } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import {
  type AcceptedVersion,
  generateHostKey,
  type HostPublicKey,
  type MasterValue,
  sealChallenge,
  verifyAnswer,
} from '@rollcall/core/seal';
import type { CertificateBody, JoinBody } from '@rollcall/protocol';
import { createAuthority, listenerId, profileOf } from '@rollcall/x509';
import { describe, expect, it } from 'vitest';
import { makeCertificateRequest } from '../adapters/hub/certificate-key.ts';
import { describeAgent } from '../doctor/agent-status.ts';
import { assignment, delivery, durableState, host, hostKey, joining, random, trustDomain } from '../fleet.fixture.ts';
import { generateKeyPair, makeAuthority } from '../hub/tls-hub.fixture.ts';
import { DrivenAgent, heartbeatAnswer, START_MS } from '../loop/driven.fixture.ts';
import type { Given } from '../startup/start.ts';
import type { Effect } from '../state/agent-state.ts';
import { type DurableState, encodeDurableState, parseDurableState } from '../state/durable-state.ts';
import { certified, HOUR_MS, issueFor, newRequest } from './certificates.fixture.ts';
import { CERTIFICATE_RETRY_MAX_MS } from './certificates.ts';

const authority = createAuthority({
  trustDomain,
  commonName: 'Fleet root',
  generateKeyPair,
  random,
  nowMs: START_MS - 100 * 24 * HOUR_MS,
  lifetimeMs: 1_000 * 24 * HOUR_MS,
});
const roots = [authority.certificateDer];
const joined = (changes: Partial<DurableState> = {}) => durableState({ roots, ...changes });

const wholeSeconds = (ms: number) => Math.floor(ms / 1_000) * 1_000;

/** An agent with a listener. */
class ListeningAgent extends DrivenAgent {
  constructor(loaded: DurableState | undefined, given: Given = {}, isListening = true) {
    super(loaded, isListening ? { ...given, makeListenerRequest: makeCertificateRequest } : given, {
      makeCertificateRequest,
    });
  }

  /** Completes the pending write, and checks that the state can be read back. */
  persisted(): this {
    if (this.effect.type !== 'persist') throw new Error(`expected a write, got ${this.effect.type}`);
    parseDurableState(encodeDurableState(this.effect.next));
    return this.on({ type: 'persisted' });
  }

  answerHeartbeat(): this {
    expect(this.effect.type).toBe('post_heartbeat');
    return this.answer(heartbeatAnswer());
  }

  /** Runs heartbeats until the agent performs an effect of the given type. */
  until(type: Effect['type'], atMost = 20_000): this {
    for (let count = 0; count < atMost && this.effect.type !== type; count += 1) {
      if (this.effect.type === 'wake_at') this.wake();
      else this.answerHeartbeat();
    }
    expect(this.effect.type).toBe(type);
    return this;
  }

  body<T>(): T {
    return JSON.parse(Buffer.from(this.request.body ?? []).toString()) as T;
  }

  get writing() {
    return this.effect.type === 'persist' ? this.effect.next.certificates.get('listener') : undefined;
  }

  get asked() {
    return this.state.durable.certificates.get('listener')?.asked;
  }

  get current() {
    return this.state.durable.certificates.get('listener')?.current;
  }

  /** Sends a challenge and verifies the agent's answer. */
  challenged(recipient: HostPublicKey = hostKey.public, purpose: 'certificate' | 'recovery' = 'certificate'): this {
    expect(this.effect.type).toBe('post_challenge');
    const nonce = random(32);
    const id = random(24);
    const challenge = sealChallenge({ host, purpose, recipient, id, nonce, random });
    this.answer({ challenge });
    if (this.effect.type !== 'post_certificate') return this;
    const { answer, csr, use, id: answered } = this.body<CertificateBody>();
    expect(answered).toBe(encodeBase64url(id));
    verifyAnswer(decodeBase64url(answer) as Uint8Array, {
      nonce,
      host,
      subject: { purpose: 'certificate', csr: decodeBase64url(csr) as Uint8Array, csrUse: parseCsrUse(use) },
    });
    return this;
  }

  /** Issues the requested certificate, with optional changes. */
  issued(changes: Partial<Parameters<typeof issueFor>[2]> = {}, by = authority): this {
    expect(this.effect.type).toBe('post_certificate');
    const csr = decodeBase64url(this.body<CertificateBody>().csr) as Uint8Array;
    const leaf = issueFor(csr, by, { nowMs: this.wallMs, ...changes });
    return this.answer({ certificate: [encodeBase64url(leaf)] });
  }
}

/** An agent that has just obtained a certificate, before its next heartbeat. */
function obtained(): ListeningAgent {
  return new ListeningAgent(joined()).wake().persisted().challenged().issued().persisted();
}

describe('a host with a listener and no certificate', () => {
  it('stores a new key, answers the challenge, and stores the certificate', () => {
    const agent = new ListeningAgent(joined()).wake();
    expect(agent.writing?.asked).toBeDefined();
    agent.persisted();
    const { asked } = agent;
    expect(agent.body()).toEqual({ host, purpose: 'certificate', suite: 'x-wing' });
    agent.challenged();
    expect(agent.body<CertificateBody>()).toMatchObject({
      host,
      use: 'listener',
      csr: encodeBase64url(asked?.csr as Uint8Array),
      sentAt: new Date(agent.wallMs).toISOString(),
    });
    agent.issued();
    expect(agent.current).toBeUndefined();
    agent.persisted();
    expect(agent.current).toMatchObject({ incarnation: 1, notAfterMs: wholeSeconds(agent.wallMs + 24 * HOUR_MS) });
    expect(agent.current?.privateKey.reveal()).toEqual(asked?.privateKey.reveal());
    expect(agent.asked).toBeUndefined();
    agent.answerHeartbeat();
    expect(agent.waitMs).toBe(10_000);
  });

  it('sends its bearer only with the answer, and verifies the hub’s certificate chain', () => {
    const agent = new ListeningAgent(joined()).wake().persisted();
    for (const type of ['post_challenge', 'post_certificate']) {
      expect(agent.effect.type).toBe(type);
      const { request } = agent.effect as Extract<Effect, { request: unknown }>;
      expect('authorization' in request.headers).toBe(type === 'post_certificate');
      expect(request.judge).toMatchObject({ kind: 'chain', roots });
      if (type === 'post_challenge') agent.challenged();
    }
  });

  it('reuses the stored key after an interruption', () => {
    const asked = newRequest();
    const agent = new ListeningAgent(joined({ certificates: new Map([['listener', { asked }]]) })).wake();
    agent.challenged();
    expect(agent.body<CertificateBody>().csr).toBe(encodeBase64url(asked.csr));
  });

  it('fetches the trust bundle first', () => {
    const agent = new ListeningAgent(durableState({ roots: [] })).wake();
    expect(agent.effect.type).toBe('fetch_trust_bundle');
  });
});

describe('a host without a listener', () => {
  it('requests no certificate, even if it used to have a listener', () => {
    for (const listener of [{}, { current: certified(authority, START_MS - 48 * HOUR_MS) }, { asked: newRequest() }]) {
      const agent = new ListeningAgent(joined({ certificates: new Map([['listener', listener]]) }), {}, false).wake();
      for (let count = 0; count < 20; count += 1) agent.answerHeartbeat().wake();
      expect(agent.state.durable.certificates.get('listener')).toEqual(listener);
    }
  });
});

describe('the agent rejects', () => {
  it.each<[string, string, (agent: ListeningAgent) => void]>([
    [
      'a certificate for another host',
      'certificate_unusable',
      (agent) => agent.issued({ uri: listenerId(trustDomain, 'agent-12') }),
    ],
    [
      'a certificate for the hub',
      'certificate_unusable',
      (agent) => agent.issued({ uri: `spiffe://${trustDomain}/hub` }),
    ],
    ['a client certificate', 'certificate_unusable', (agent) => agent.issued({ usage: 'clientAuth' })],
    [
      'a certificate from another authority',
      'certificate_unusable',
      (agent) => agent.issued({ nowMs: Date.now() }, makeAuthority()),
    ],
    [
      'a certificate for another key',
      'certificate_unusable',
      (agent) => agent.issued({ subjectPublicKey: generateKeyPair().publicKey }),
    ],
    [
      'an expired certificate',
      'certificate_unusable',
      (agent) => agent.issued({ nowMs: START_MS - 2 * HOUR_MS, lifetimeMs: HOUR_MS }),
    ],
    ['a chain that is not a list', 'hub_answer_unusable', (agent) => agent.answer({ certificate: 'x' })],
    ['an empty chain', 'certificate_unusable', (agent) => agent.answer({ certificate: [] })],
    ['a malformed certificate', 'certificate_unusable', (agent) => agent.answer({ certificate: ['AAAA'] })],
  ])('%s', (_what, code, act) => {
    const agent = new ListeningAgent(joined()).wake().persisted().challenged();
    const { asked } = agent;
    act(agent);
    expect(agent.current).toBeUndefined();
    expect(agent.asked).toBe(asked);
    expect(describeAgent(agent.state).problems.map((problem) => problem.code)).toContain(code);
    // Control: the next, valid certificate is accepted.
    agent.wake().until('post_challenge').challenged().issued().persisted();
    expect(agent.current).toBeDefined();
    expect(describeAgent(agent.state).problems).toEqual([]);
  });

  it.each([
    ['to another key', () => generateHostKey(random).public, 'certificate' as const],
    ['for another purpose', () => hostKey.public, 'recovery' as const],
  ])('a challenge encrypted %s', (_what, recipient, purpose) => {
    const agent = new ListeningAgent(joined()).wake().persisted().challenged(recipient(), purpose);
    expect(agent.effect.type).toBe('wake_at');
    expect(agent.state.renewals.get('listener')?.problem).toBe('challenge_unopenable');
    agent.wake().until('post_challenge').challenged();
    expect(agent.effect.type).toBe('post_certificate');
  });
});

describe('renewal', () => {
  it('happens at 40 to 60 percent of the validity with a new key, and keeps the old certificate until done', () => {
    const agent = obtained();
    const first = agent.current;
    const sinceMs = agent.monotonicMs;
    agent.until('persist');
    const share = (agent.monotonicMs - sinceMs) / (24 * HOUR_MS + limits.certificateBackdateMs);
    expect(share).toBeGreaterThan(0.4);
    expect(share).toBeLessThan(0.61);
    agent.persisted();
    expect(agent.current).toBe(first);
    agent.challenged();
    expect(agent.current).toBe(first);
    agent.issued();
    expect(agent.current).toBe(first);
    agent.persisted();
    expect(agent.current).not.toBe(first);
    expect(agent.current?.privateKey.reveal()).not.toEqual(first?.privateKey.reveal());
    agent.answerHeartbeat();
    expect(agent.waitMs).toBe(10_000);
  });

  it('is due at startup if the certificate aged while the host was off', () => {
    const fresh = new ListeningAgent(
      joined({ certificates: new Map([['listener', { current: certified(authority, START_MS) }]]) }),
    ).wake();
    expect(fresh.effect.type).toBe('post_heartbeat');
    for (const agedMs of [15 * HOUR_MS, 1_000 * HOUR_MS]) {
      const agent = new ListeningAgent(
        joined({ certificates: new Map([['listener', { current: certified(authority, START_MS - agedMs) }]]) }),
      ).wake();
      expect(agent.effect.type).toBe('persist');
    }
  });

  it('does not loop while the hub uses another issuer than the stored bundle names', () => {
    const agent = new ListeningAgent(joined({ bundle: { id: 'a', issuer: makeAuthority().certificateDer } }));
    const csr = agent.wake().persisted().challenged().asked?.csr as Uint8Array;
    const chain = [issueFor(csr, authority, { nowMs: agent.wallMs }), ...roots];
    const sinceMs = agent.answer({ certificate: chain.map(encodeBase64url) }).persisted().monotonicMs;
    expect(agent.until('persist').monotonicMs - sinceMs).toBe(CERTIFICATE_RETRY_MAX_MS);
  });

  it.each([
    [0, 'post_heartbeat'],
    [100 * HOUR_MS, 'persist'],
  ])('of a certificate from a clock that was %d ms ahead leads to %s', (aheadMs, effect) => {
    const current = certified(authority, START_MS + aheadMs);
    const agent = new ListeningAgent(joined({ certificates: new Map([['listener', { current }]]) })).wake();
    agent.answer({ ...heartbeatAnswer(), time: new Date(agent.wallMs).toISOString() }).wake();
    expect(agent.effect.type).toBe(effect);
  });

  it('does not loop after a clock jump', () => {
    const agent = obtained();
    agent.wallMs += 10_000 * HOUR_MS;
    agent.answerHeartbeat().wake();
    for (let count = 0; count < 50; count += 1) agent.answerHeartbeat().wake();
    expect(agent.effect.type).toBe('post_heartbeat');
    // Setting the clock back does not delay renewal either.
    agent.wallMs -= 20_000 * HOUR_MS;
    agent
      .answerHeartbeat()
      .pass(15 * HOUR_MS)
      .on({ type: 'woken' });
    expect(agent.effect.type).toBe('persist');
  });

  it('is due as soon as the host’s incarnation changes', () => {
    const agent = obtained();
    const next = assignment({ revision: 2 });
    const { keys } = (next.accept[0] as AcceptedVersion).value as MasterValue;
    const inIncarnation2 = { ...next, accept: [{ version: 1, value: { incarnation: 2, keys } }] };
    agent.answer({
      nextHeartbeatMs: 10_000,
      pin: { state: 'pinned' },
      deliveries: [delivery(inIncarnation2)],
      statements: [],
    });
    agent.persisted();
    expect(agent.writing?.asked).toBeDefined();
    agent.persisted().until('post_challenge').challenged().issued().persisted();
    expect(agent.current?.incarnation).toBe(2);
    for (let count = 0; count < 20; count += 1) agent.answerHeartbeat().wake();
    expect(agent.effect.type).toBe('post_heartbeat');
  });
});

describe('certificate failures', () => {
  it.each([
    ['a refusal', 401, 'certificate_refused'],
    ['too many requests', 429, 'too_many_requests'],
    ['a hub outage', 503, 'unavailable'],
    ['a 404 from an older hub', 404, 'not_found'],
  ])('back off after %s and barely delay heartbeats', (_what, status, code) => {
    const agent = new ListeningAgent(joined()).wake().persisted();
    const attemptsAtMs: number[] = [];
    let lastHeartbeatMs = agent.monotonicMs;
    let widestMs = 0;
    while (agent.monotonicMs < 1_000_000 + 2 * HOUR_MS) {
      if (agent.effect.type === 'post_challenge') {
        agent.challenged();
        attemptsAtMs.push(agent.monotonicMs);
        agent.answer({}, status);
        expect(agent.state.renewals.get('listener')?.problem).toBe(code);
        expect(agent.waitMs).toBeGreaterThanOrEqual(1_000);
      } else if (agent.effect.type === 'post_heartbeat') {
        widestMs = Math.max(widestMs, agent.monotonicMs - lastHeartbeatMs);
        lastHeartbeatMs = agent.monotonicMs;
        agent.answerHeartbeat();
      } else agent.wake();
    }
    expect(widestMs).toBeLessThanOrEqual(12_000);
    const pauses = attemptsAtMs.slice(1).map((at, index) => at - (attemptsAtMs[index] as number));
    expect(Math.min(...pauses)).toBeGreaterThanOrEqual(1_000);
    expect(Math.max(...pauses)).toBeLessThanOrEqual(CERTIFICATE_RETRY_MAX_MS + 12_000);
    expect(attemptsAtMs.length).toBeLessThan(40);
    expect(attemptsAtMs.length).toBeGreaterThan(10);
    expect(agent.asked).toBeDefined();
  });

  it('caused by an unknown root make the agent fetch the signed bundle', () => {
    const agent = new ListeningAgent(joined()).wake().persisted().challenged();
    agent.skipsTime = false;
    expect(agent.answer({}, 503).wake().effect.type).toBe('post_heartbeat');
    agent.until('post_challenge').challenged().issued({ nowMs: Date.now() }, makeAuthority());
    expect(agent.wake().effect.type).toBe('post_time');
  });

  it('caused by the network make the agent try the next hub address', () => {
    const agent = new ListeningAgent(joined()).wake().persisted();
    const url = () => (agent.effect as Extract<Effect, { request: unknown }>).request.url;
    const first = url();
    agent.on({ type: 'failed', code: 'hub_unreachable', cause: 'ECONNREFUSED' });
    expect(agent.state.hubReachable).toBe(false);
    agent.wake();
    expect([agent.effect.type, url() === first]).toEqual(['post_heartbeat', false]);
  });

  it('on disk stop neither heartbeats nor renewals, and the certificate is stored later', () => {
    const full = { type: 'persist_failed', code: 'disk_full', cause: 'ENOSPC' } as const;
    const agent = new ListeningAgent(joined()).wake().on(full).challenged().issued().on(full);
    const { current } = agent;
    expect(current).toBeDefined();
    for (let count = 0; count < 20; count += 1) agent.answerHeartbeat().on(full).wake();
    expect(agent.answerHeartbeat().writing).toEqual({ current });
    expect(describeAgent(agent.persisted().state).problems).toEqual([]);
  });

  it('are logged as warnings, then as errors after three quarters of the validity', () => {
    const agent = obtained();
    agent.until('persist').persisted();
    const levels: string[] = [];
    while (agent.wallMs < START_MS + 20 * HOUR_MS) {
      if (agent.effect.type === 'post_challenge') {
        agent.answer({}, 503);
        levels.push(agent.logs.at(-1)?.level ?? '');
      } else if (agent.effect.type === 'wake_at') agent.wake();
      else agent.answerHeartbeat();
    }
    expect([levels[0], levels.at(-1)]).toEqual(['warn', 'error']);
    expect(levels.indexOf('error')).toBeGreaterThan(1);
    expect(levels.slice(levels.indexOf('error')).every((level) => level === 'error')).toBe(true);
    agent.until('post_challenge').challenged().issued().persisted();
    expect(agent.current?.notAfterMs).toBeGreaterThan(START_MS + 30 * HOUR_MS);
  });
});

describe('a join', () => {
  const token = joining();
  const given: Given = { joining: token };
  const bundle = () => ({
    keys: [{ use: 'x509-svid', x5c: [Buffer.from(authority.certificateDer).toString('base64')] }],
  });

  /** Responds to the pending join request. */
  function answered(agent: ListeningAgent, certificate?: readonly Uint8Array[]): ListeningAgent {
    const recipient = agent.state.durable.hostKeys[0]?.public as HostPublicKey;
    return agent.answer({
      trustDomain,
      bundle: bundle(),
      deliveries: [delivery(assignment(), { recipient })],
      ...(certificate === undefined ? {} : { certificate: certificate.map(encodeBase64url) }),
    });
  }

  it('includes a certificate request covered by the proof, and stores key, request and proof first', () => {
    const agent = new ListeningAgent(undefined, given);
    const { next } = agent.effect as Extract<Effect, { type: 'persist' }>;
    expect(next.joining?.csr).toEqual(next.certificates.get('listener')?.asked?.csr);
    agent.persisted();
    const body = agent.body<JoinBody>();
    expect(body.use).toBe('listener');
    const csr = decodeBase64url(body.csr ?? '') as Uint8Array;
    expect(csr).toEqual(agent.asked?.csr);
    verifyJoinProof(
      joinKey(token.token.secret),
      {
        host,
        hostPublicKey: decodeBase64url(body.hostKey.public) as Uint8Array,
        instance: decodeBase64url(body.instance) as Uint8Array,
        csr,
        csrUse: 'listener',
      },
      decodeBase64url(body.proof) as Uint8Array,
    );
    answered(agent, [issueFor(csr, authority, { nowMs: agent.wallMs })]).persisted();
    expect(agent.current?.incarnation).toBe(1);
    expect(agent.asked).toBeUndefined();
    agent.answerHeartbeat();
    expect(agent.waitMs).toBe(10_000);
  });

  it('repeats the identical request after a crash', () => {
    const agent = new ListeningAgent(undefined, given).persisted();
    const again = new ListeningAgent(agent.state.durable, given).wake();
    expect(again.body()).toEqual(agent.body());
  });

  it.each<[string, (csr: Uint8Array) => readonly Uint8Array[] | undefined]>([
    ['no certificate', () => undefined],
    [
      'another host’s certificate',
      (csr) => [issueFor(csr, authority, { nowMs: START_MS, uri: listenerId(trustDomain, 'agent-8') })],
    ],
    ['a certificate for another key', () => [issueFor(newRequest().csr, authority, { nowMs: START_MS })]],
  ])('succeeds with %s, and the agent then requests one by challenge', (_what, certificate) => {
    const agent = new ListeningAgent(undefined, given).persisted();
    const csr = agent.asked?.csr as Uint8Array;
    answered(agent, certificate(csr)).persisted();
    expect(agent.current).toBeUndefined();
    expect(agent.state.durable.assignments.has('master')).toBe(true);
    const own = agent.state.durable.hostKeys[0]?.public as HostPublicKey;
    agent.until('post_challenge').challenged(own);
    expect(agent.body<CertificateBody>().csr).toBe(encodeBase64url(csr));
    agent.issued().persisted();
    expect(agent.current).toBeDefined();
  });

  it('discards the certificate of the previous incarnation', () => {
    const current = certified(authority, START_MS);
    const agent = new ListeningAgent(joined({ certificates: new Map([['listener', { current }]]) }), given)
      .wake()
      .persisted();
    expect(agent.effect.type).toBe('post_join');
    expect(agent.current).toBe(current);
    agent.answer({ trustDomain, bundle: bundle(), deliveries: [delivery(assignment({ revision: 2 }))] }).persisted();
    expect(agent.current).toBeUndefined();
    expect(agent.effect.type).toBe('persist');
  });

  it('certifies no key that was on the disk before a rejoin, because a stolen copy has it too', () => {
    const uses = ['client', 'listener', 'service/api'] as const;
    const disk = joined({ certificates: new Map(uses.map((use) => [use, { asked: newRequest() }])) });
    const pending = ({ state }: ListeningAgent) => uses.filter((use) => state.durable.certificates.get(use)?.asked);
    expect(pending(new ListeningAgent(disk).wake())).toEqual(uses);
    const agent = new ListeningAgent(disk, given).wake().persisted();
    expect(agent.body()).not.toHaveProperty('csr');
    agent.answer({ trustDomain, bundle: bundle(), deliveries: [delivery(assignment({ revision: 2 }))] }).persisted();
    expect(pending(agent)).toEqual([]);
  });

  it('requests no certificate without a listener', () => {
    const agent = new ListeningAgent(undefined, given, false).persisted();
    expect(agent.body()).not.toHaveProperty('csr');
    expect(agent.state.durable.certificates.size).toBe(0);
  });
});

describe('the client certificate', () => {
  const profile = profileOf(trustDomain, host, 'client');
  const renew = (agent: ListeningAgent) => agent.persisted().challenged().issued(profile).persisted();
  const withClient = () => {
    const agent = new ListeningAgent(joined(), {}, false).wake();
    expect(agent.request.certificate).toBeUndefined();
    return renew(agent.answer({ ...heartbeatAnswer(), certify: true }).wake());
  };

  it('is requested when the hub asks, presented with the bearer, and replaced at half life between two heartbeats', () => {
    const agent = withClient();
    const first = agent.request.certificate;
    expect([first?.chain.length, agent.bearer]).toEqual([1, expect.stringContaining('rcb_')]);
    agent.until('persist');
    expect(Math.abs((agent.wallMs - START_MS) / (24 * HOUR_MS) - 0.5)).toBeLessThan(0.11);
    expect(renew(agent).effect.type).toBe('post_heartbeat');
    expect(agent.request.certificate?.chain).not.toEqual(first?.chain);
  });

  it('is replaced before the first heartbeat if it expired while the host was off', () => {
    const agent = new ListeningAgent(withClient().state.durable, {}, false);
    agent.wallMs += 30 * 24 * HOUR_MS;
    expect(renew(agent.wake()).effect.type).toBe('post_heartbeat');
  });

  it('is replaced after a refusal, and then every ten minutes at most', () => {
    const agent = withClient().answerHeartbeat().wake().answer({}, 401).wake();
    const sinceMs = renew(agent).monotonicMs;
    while (agent.effect.type === 'post_heartbeat') agent.answer({ ...heartbeatAnswer(), certify: true }).wake();
    expect(agent.monotonicMs - sinceMs).toBeGreaterThanOrEqual(CERTIFICATE_RETRY_MAX_MS);
  });

  it('is renewed by the hub’s time if it is overdue while the host’s clock is far behind', () => {
    const agent = withClient();
    const hubMs = agent.wallMs + 75 * HOUR_MS;
    agent
      .answer({ ...heartbeatAnswer(), time: new Date(hubMs).toISOString() })
      .wake()
      .persisted()
      .challenged();
    expect(agent.issued({ ...profile, nowMs: hubMs }).persisted().heartbeat).not.toHaveProperty('renewalOverdue');
  });

  it('is replaced after a pause of the machine that neither of its clocks shows', () => {
    const agent = withClient().answerHeartbeat().wake().answer({}, 401).wake().persisted().challenged();
    const hubMs = agent.wallMs + 75 * HOUR_MS;
    agent.issued({ ...profile, nowMs: hubMs }).persisted();
    expect(agent.request.certificate).toMatchObject({ notAfterMs: wholeSeconds(hubMs + 24 * HOUR_MS) });
  });

  it('is kept through a suspension, which leaves no problem behind', () => {
    const agent = withClient().answerHeartbeat().wake();
    const first = agent.request.certificate;
    agent.answer({}, 401).wake().persisted().challenged().answer({}, 401).wake();
    expect(agent.request.certificate).toBe(first);
    expect(describeAgent(agent.answerHeartbeat().state).problems).toEqual([]);
  });
});

it.each([
  [0, 'post_challenge'],
  [75, 'post_heartbeat'],
])('after many refusals for a wrong clock, a clock that is %i hours behind leads to %s', (hours, effect) => {
  const agent = new ListeningAgent(joined()).wake().persisted();
  const hubAhead = (by: number) =>
    agent.answer({ ...heartbeatAnswer(), time: new Date(agent.wallMs + by * HOUR_MS).toISOString() }).wake();
  for (let refusals = 0; refusals < 12; refusals += 1) {
    while (agent.effect.type === 'post_heartbeat') hubAhead(75);
    agent.challenged().answer({}, 409).wake();
  }
  expect(hubAhead(hours).effect.type).toBe(effect);
});
