import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import type { ErrorCode } from '@rollcall/core/errors';
import type { JsonValue } from '@rollcall/core/json';
import { SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { generateHostKey, type HostPublicKey } from '@rollcall/core/seal';
import { describe, expect, it } from 'vitest';
import { describeAgent } from '../doctor/agent-status.ts';
import {
  assignment,
  delivery,
  durableState,
  host,
  hostKey,
  hubRoot,
  hubs,
  joining,
  masters,
  nextHubKey,
  random,
  spki,
  strangerKey,
  tlsSpkiStatement,
  trustDomain,
} from '../fleet.fixture.ts';
import { makeAuthority } from '../hub/tls-hub.fixture.ts';
import type { Given } from '../startup/start.ts';
import type { AgentEvent } from '../state/agent-state.ts';
import { awaitingHeartbeat, bearer, DrivenAgent, heartbeatAnswer } from './driven.fixture.ts';

const revision2 = assignment({ revision: 2, versions: [1, 2] });
const deployToken = new SecretBytes('token', utf8('x'.repeat(32)));
const deploy = assignment({ secret: 'deploy', accept: [{ version: 1, value: deployToken }] });

describe('a heartbeat', () => {
  it('sends the bearer, revisions and host key fingerprint over a verified connection', () => {
    const agent = awaitingHeartbeat();
    expect(agent.bearer).toBe(bearer(1));
    expect(agent.request).toMatchObject({
      url: hubs[0],
      method: 'POST',
      path: '/v1/heartbeat',
      headers: { 'x-rollcall-host': host },
      judge: { kind: 'chain', trustDomain, knownSpki: [spki] },
    });
    expect(agent.heartbeat).toMatchObject({
      instance: encodeBase64url(agent.state.instance),
      seq: 1,
      host,
      hostKey: hostKey.public.fingerprint,
      held: { master: { epoch: 1, revision: 1 } },
      refused: [],
      startup: 'restored',
    });
  });

  it('follows the hub’s interval and increments its sequence number', () => {
    const agent = awaitingHeartbeat().answer(heartbeatAnswer({ nextHeartbeatMs: 4_321 }));
    expect(agent.waitMs).toBe(4_321);
    expect(agent.wake().heartbeat.seq).toBe(2);
    expect(agent.state).toMatchObject({ hubReachable: true, failures: 0 });
  });

  it('is spread over the first second after a restart, and not after a first boot', () => {
    const waits = Array.from({ length: 5 }, () => new DrivenAgent(durableState()).waitMs);
    for (const waitMs of waits) expect(waitMs).toBeLessThan(limits.firstHeartbeatSpreadMs);
    expect(new DrivenAgent(undefined, { joining: joining() }).effect.type).toBe('persist');
  });
});

describe('a delivery', () => {
  it('takes effect only once it is on disk, and is proven immediately with the new bearer', () => {
    const next = assignment({ revision: 3, versions: [2] });
    const agent = awaitingHeartbeat().answer(heartbeatAnswer({ deliveries: [delivery(next)] }));
    expect(agent.effect.type).toBe('persist');
    expect(agent.state.durable.assignments.get('master')?.revision).toBe(1);
    agent.on({ type: 'persisted' });
    expect(agent.heartbeat.held).toEqual({ master: { epoch: 1, revision: 3 } });
    expect(agent.bearer).toBe(bearer(2));
  });

  it('is ignored if already applied', () => {
    const agent = awaitingHeartbeat().answer(heartbeatAnswer({ deliveries: [delivery(assignment())] }));
    expect(agent.waitMs).toBe(10_000);
    expect(agent.wake().heartbeat.refused).toEqual([]);
  });

  it('shares one write with the other deliveries in its response', () => {
    const agent = awaitingHeartbeat().answer(heartbeatAnswer({ deliveries: [delivery(revision2), delivery(deploy)] }));
    agent.on({ type: 'persisted' });
    expect(agent.heartbeat.held).toEqual({
      master: { epoch: 1, revision: 2 },
      deploy: { epoch: 1, revision: 1, issuedAtMs: Date.parse(deploy.issuedAt) },
    });
  });

  const other = generateHostKey(random);
  const good = delivery(revision2) as Record<string, JsonValue>;
  it.each<readonly [ErrorCode, JsonValue]>([
    ['delivery_malformed', { ...good, v: 2 }],
    ['delivery_other_host', delivery(revision2, { host: 'agent-8' })],
    ['delivery_unknown_recipient', delivery(revision2, { recipient: other.public })],
    ['delivery_replayed', delivery(assignment({ epoch: 1, revision: 1 }))],
    ['delivery_unknown_hub_key', delivery(revision2, { hubKey: strangerKey })],
    ['delivery_bad_signature', { ...good, send: 2 }],
  ])('that is refused as %s changes nothing, is reported, and is an error from the third time on', (code, refused) => {
    const held = { assignments: new Map([['master', assignment({ revision: code === 'delivery_replayed' ? 2 : 1 })]]) };
    const agent = awaitingHeartbeat(held);
    for (const level of ['warn', 'warn', 'error', 'error']) {
      agent.answer(heartbeatAnswer({ deliveries: [refused] }));
      expect(agent.logs).toContainEqual(expect.objectContaining({ level, fields: expect.objectContaining({ code }) }));
      expect(agent.waitMs).toBe(10_000);
      expect(agent.wake().heartbeat.refused).toEqual([{ secret: 'master', reason: code }]);
    }
    expect(agent.state.durable.assignments).toEqual(held.assignments);
    expect(describeAgent(agent.state).problems).toContainEqual(expect.objectContaining({ code }));
    // Control: the same host applies a valid delivery and clears the refusal.
    const right = delivery(assignment({ revision: 3, versions: [1, 2] }));
    agent.answer(heartbeatAnswer({ deliveries: [right] })).on({ type: 'persisted' });
    expect(agent.heartbeat).toMatchObject({ refused: [], held: { master: { epoch: 1, revision: 3 } } });
  });

  it('is applied even if another one in the response is refused', () => {
    const stranger = delivery(deploy, { hubKey: strangerKey });
    const agent = awaitingHeartbeat()
      .answer(heartbeatAnswer({ deliveries: [stranger, delivery(revision2)] }))
      .on({ type: 'persisted' });
    expect(agent.heartbeat).toMatchObject({
      held: { master: { epoch: 1, revision: 2 } },
      refused: [{ secret: 'deploy', reason: 'delivery_unknown_hub_key' }],
    });
  });

  it('signed by a superseded hub key is refused, even after a restart', () => {
    const agent = awaitingHeartbeat()
      .answer(heartbeatAnswer({ deliveries: [delivery(revision2, { hubKey: nextHubKey })] }))
      .on({ type: 'persisted' });
    const late = delivery(assignment({ revision: 3, versions: [1, 2] }));
    for (const driven of [agent, new DrivenAgent(agent.state.durable).wake()]) {
      driven.answer(heartbeatAnswer({ deliveries: [late] })).wake();
      expect(driven.heartbeat).toMatchObject({
        held: { master: { revision: 2 } },
        refused: [{ secret: 'master', reason: 'delivery_unknown_hub_key' }],
      });
    }
  });

  it('in every response does not cause a tight heartbeat loop', () => {
    const agent = awaitingHeartbeat();
    const waits: number[] = [];
    for (let revision = 2; revision < 8; revision += 1) {
      agent
        .answer(heartbeatAnswer({ nextHeartbeatMs: 5_000, deliveries: [delivery(assignment({ revision }))] }))
        .on({ type: 'persisted' });
      if (agent.effect.type === 'wake_at') {
        waits.push(agent.waitMs);
        agent.wake();
      }
    }
    expect(waits.length).toBeGreaterThanOrEqual(3);
    expect(Math.min(...waits)).toBeGreaterThanOrEqual(1_000);
  });
});

describe('an agent with an unwritable disk', () => {
  it.each(['disk_full', 'state_unwritable'] as const)(
    'keeps the old state, reports %s, and catches up once the disk recovers',
    (code) => {
      const agent = awaitingHeartbeat().answer(heartbeatAnswer({ deliveries: [delivery(revision2)] }));
      agent.on({ type: 'persist_failed', code, cause: 'ENOSPC' });
      expect(agent.state.durable.assignments.get('master')?.revision).toBe(1);
      expect(agent.waitMs).toBe(10_000);
      expect(agent.wake().heartbeat).toMatchObject({
        held: { master: { revision: 1 } },
        refused: [{ secret: 'master', reason: code }],
      });
      expect(agent.bearer).toBe(bearer(1));
      expect(describeAgent(agent.state).problems[0]).toMatchObject({ code });
      agent.answer(heartbeatAnswer({ deliveries: [delivery(revision2)] })).on({ type: 'persisted' });
      expect(agent.heartbeat).toMatchObject({ held: { master: { revision: 2 } }, refused: [] });
      expect(describeAgent(agent.state).problems).toEqual([]);
    },
  );

  it('sends nothing on first start until its key is on disk', () => {
    const agent = new DrivenAgent(undefined, { joining: joining() });
    const fingerprint = agent.state.durable.hostKeys[0]?.public.fingerprint;
    const waits: number[] = [];
    for (let at = 0; at < 5; at += 1) {
      agent.on({ type: 'persist_failed', code: 'disk_full', cause: 'ENOSPC' });
      waits.push(agent.waitMs);
      agent.wake();
      expect(agent.effect.type).toBe('persist');
    }
    expect(Math.min(...waits)).toBeGreaterThanOrEqual(1_000);
    agent.on({ type: 'persisted' });
    expect(agent.effect.type).toBe('post_join');
    expect(agent.state.durable.hostKeys[0]?.public.fingerprint).toBe(fingerprint);
  });

  it('keeps sending heartbeats at the normal interval while a new join token waits', () => {
    const agent = new DrivenAgent(durableState(), { joining: joining() }).wake();
    expect(agent.effect.type).toBe('persist');
    agent.on({ type: 'persist_failed', code: 'disk_full', cause: 'ENOSPC' });
    expect(agent.effect.type).toBe('post_heartbeat');
    agent
      .answer(heartbeatAnswer({ deliveries: [delivery(revision2)] }))
      .on({ type: 'persist_failed', code: 'disk_full', cause: 'ENOSPC' });
    expect(agent.waitMs).toBe(10_000);
    expect(agent.wake().effect.type).toBe('persist');
    expect(agent.on({ type: 'persisted' }).effect.type).toBe('post_join');
  });
});

const failures: readonly (readonly [string, AgentEvent, ErrorCode, string])[] = [
  ['401', answered(401), 'unauthenticated', 'unauthenticated'],
  ['403', answered(403), 'host_mismatch', 'host_mismatch'],
  ['429', answered(429), 'too_many_requests', 'too_many_requests'],
  ['500', answered(500), 'unavailable', 'unavailable'],
  ['503', answered(503), 'unavailable', 'unavailable'],
  ['a redirect', answered(307), 'hub_answer_unusable', 'hub_answer_unusable'],
  [
    'a response that is not JSON',
    { type: 'answered', answer: { status: 200, headers: {}, body: utf8('<html>') } },
    'hub_answer_unusable',
    'hub_answer_unusable',
  ],
  [
    'a response with missing fields',
    { type: 'answered', answer: { status: 200, headers: {}, body: utf8('{}') } },
    'hub_answer_unusable',
    'hub_answer_unusable',
  ],
  ['a reset', { type: 'failed', code: 'hub_unreachable', cause: 'ECONNRESET' }, 'hub_unreachable', 'unreachable'],
  ['a hang', { type: 'failed', code: 'hub_timeout', cause: '' }, 'hub_timeout', 'unreachable'],
  ['an impostor', { type: 'failed', code: 'hub_untrusted', cause: 'not_the_hub' }, 'hub_untrusted', 'hub_untrusted'],
  ['a transport error', { type: 'failed', code: 'internal', cause: 'TypeError' }, 'internal', 'internal'],
];

function answered(status: number): AgentEvent {
  return { type: 'answered', answer: { status, headers: {}, body: utf8('x') } };
}

describe.each(failures)('after %s', (_what, event, code, counted) => {
  it('the agent backs off with jitter between one second and the cap, and keeps its identity', () => {
    const agent = awaitingHeartbeat();
    const before = agent.state.durable;
    const waits: number[] = [];
    for (let at = 0; at < 12; at += 1) {
      agent.on(event);
      waits.push(agent.waitMs);
      agent.wake();
      // After repeated refusals, the agent also tries to recover.
      if (agent.effect.type === 'persist') agent.on({ type: 'persisted' });
      if (code === 'unauthenticated' && agent.effect.type === 'post_challenge') agent.on(event).wake();
      expect(agent.effect.type).toBe('post_heartbeat');
    }
    expect(Math.min(...waits)).toBeGreaterThanOrEqual(1_000);
    expect(Math.max(...waits)).toBeLessThanOrEqual(limits.backoffMaxMs);
    expect(waits.at(-1)).toBeGreaterThan(limits.backoffMaxMs / 4);
    expect(new Set(waits).size).toBeGreaterThan(8);
    expect({ ...agent.state.durable, proving: undefined }).toEqual(before);
    expect(agent.state.heartbeats.get(counted)).toBe(12);
    expect(describeAgent(agent.state).problems[0]).toMatchObject({ code });
    // Control: one good response restores normal operation.
    agent.answer(heartbeatAnswer());
    expect(agent.waitMs).toBe(10_000);
    expect(describeAgent(agent.state)).toMatchObject({ problems: [], hubReachable: true });
  });
});

describe('when the hub fails, the agent', () => {
  it('tries the next address unless every replica would return the same error', () => {
    const agent = awaitingHeartbeat().on({ type: 'failed', code: 'hub_unreachable', cause: 'ECONNREFUSED' });
    expect(agent.wake().request.url).toBe(hubs[1]);
    expect(agent.on(answered(401)).wake().request.url).toBe(hubs[1]);
    expect(agent.on(answered(503)).wake().request.url).toBe(hubs[0]);
  });

  it.each([true, false])('backs off further only after a whole pause; woken early: %s', (isEarly) => {
    const failed = { type: 'failed', code: 'hub_unreachable', cause: 'ECONNREFUSED' } as const;
    const agent = awaitingHeartbeat().on(failed);
    for (let tries = 0; tries < 11; tries += 1) agent.on({ type: 'woken', isEarly }).on(failed);
    expect(agent.waitMs <= 4_000).toBe(isEarly);
  });

  it('honors Retry-After up to the cap', () => {
    const agent = awaitingHeartbeat().answer({}, 429, { 'retry-after': '30' });
    expect(agent.waitMs).toBe(30_000);
    agent.wake().answer({}, 503, { 'retry-after': '86400' });
    expect(agent.waitMs).toBe(limits.backoffMaxMs);
  });

  it('falls back to its other accepted version', () => {
    const agent = awaitingHeartbeat({ assignments: new Map([['master', assignment({ versions: [2, 1] })]]) });
    expect(agent.bearer).toBe(bearer(2));
    agent.on(answered(401)).wake().on(answered(401)).wake();
    expect(agent.bearer).toBe(bearer(1));
    expect(agent.answer(heartbeatAnswer()).wake().bearer).toBe(bearer(1));
    expect(describeAgent(agent.state).sends).toEqual({ secret: 'master', version: 1 });
    const next = assignment({ revision: 2, versions: [2, 1] });
    expect(agent.answer(heartbeatAnswer({ deliveries: [delivery(next)] })).on({ type: 'persisted' }).bearer).toBe(
      bearer(2),
    );
  });
});

describe('a statement of the hub’s TLS keys', () => {
  const key = (n: number) => new Uint8Array(32).fill(n);
  const at = (second: number) => `2026-03-01T12:00:${String(second).padStart(2, '0')}Z`;

  it('is stored without triggering an early heartbeat', () => {
    const agent = awaitingHeartbeat().answer(
      heartbeatAnswer({ statements: [tlsSpkiStatement(at(1), key(1), { next: key(2) })] }),
    );
    expect(agent.effect.type).toBe('persist');
    agent.on({ type: 'persisted' });
    expect(agent.waitMs).toBe(10_000);
    expect(agent.state.durable.knownSpki).toEqual([key(1), key(2)]);
    expect(agent.wake().request.judge).toMatchObject({ knownSpki: [key(1), key(2)] });
  });

  it('causes no write if the keys are unchanged', () => {
    const agent = awaitingHeartbeat()
      .answer(heartbeatAnswer({ statements: [tlsSpkiStatement(at(1), key(1))] }))
      .on({ type: 'persisted' })
      .wake();
    agent.answer(heartbeatAnswer({ statements: [tlsSpkiStatement(at(2), key(1))] }));
    expect(agent.effect.type).toBe('wake_at');
  });

  it('is accepted only if newer, even after a restart', () => {
    const agent = awaitingHeartbeat()
      .answer(heartbeatAnswer({ statements: [tlsSpkiStatement(at(5), key(5))] }))
      .on({ type: 'persisted' })
      .wake();
    for (const driven of [agent, new DrivenAgent(agent.state.durable).wake()]) {
      for (const old of [at(5), at(4)]) {
        driven.answer(heartbeatAnswer({ statements: [tlsSpkiStatement(old, key(4))] }));
        expect(driven.state.durable.knownSpki).toEqual([key(5)]);
        driven.wake();
      }
      driven.answer(heartbeatAnswer({ statements: [tlsSpkiStatement(at(6), key(6))] })).on({ type: 'persisted' });
      expect(driven.state.durable.knownSpki).toEqual([key(6)]);
    }
  });

  it('is ordered by epoch before time, to allow for a restored hub', () => {
    const agent = awaitingHeartbeat()
      .answer(heartbeatAnswer({ statements: [tlsSpkiStatement(at(5), key(5))] }))
      .on({ type: 'persisted' })
      .wake();
    agent
      .answer(heartbeatAnswer({ statements: [tlsSpkiStatement(at(1), key(1), { epoch: 2 })] }))
      .on({ type: 'persisted' });
    expect(agent.state.durable.knownSpki).toEqual([key(1)]);
    agent.wake().answer(heartbeatAnswer({ statements: [tlsSpkiStatement(at(9), key(9), { epoch: 1 })] }));
    expect(agent.state.durable.knownSpki).toEqual([key(1)]);
  });

  it('signed by a new hub key revokes the previous hub key', () => {
    const agent = awaitingHeartbeat().answer(
      heartbeatAnswer({ statements: [tlsSpkiStatement(at(1), key(1), { signer: nextHubKey })] }),
    );
    agent.on({ type: 'persisted' }).wake();
    agent.answer(heartbeatAnswer({ statements: [tlsSpkiStatement(at(2), key(2))] }));
    expect(agent.state.durable.knownSpki).toEqual([key(1)]);
    expect(agent.logs.map(({ fields }) => fields?.['code'])).toEqual(['unknown_hub_key']);
  });

  it('changes nothing if forged or malformed', () => {
    const forged = { ...(tlsSpkiStatement(at(1), key(1)) as Record<string, JsonValue>), time: at(2) };
    const agent = awaitingHeartbeat().answer(heartbeatAnswer({ statements: [forged, {}, 7] }));
    expect(agent.effect.type).toBe('wake_at');
    expect(agent.logs.map(({ fields }) => fields?.['code'])).toEqual([
      'bad_signature',
      'statement_malformed',
      'statement_malformed',
    ]);
  });
});

describe('a join request', () => {
  const given = joining();
  const root = makeAuthority().certificateDer;
  const bundle = { keys: [{ kty: 'EC', use: 'x509-svid', x5c: [Buffer.from(root).toString('base64')] }] };

  it('verifies the hub by the key hash in the token, carries no bearer, and is sent only after its proof is on disk', () => {
    const agent = new DrivenAgent(undefined, { joining: given });
    expect(agent.effect.type).toBe('persist');
    agent.on({ type: 'persisted' });
    expect(agent.effect.type).toBe('post_join');
    expect(agent.request).toMatchObject({ path: '/v1/join', judge: { kind: 'spki', spki: [spki] } });
    expect(Object.keys(agent.request.headers)).not.toContain('authorization');
  });

  it('is repeated with the same bytes until it is answered, across restarts', () => {
    const agent = new DrivenAgent(undefined, { joining: given }).on({ type: 'persisted' });
    const first = agent.request.body;
    expect(agent.on({ type: 'failed', code: 'hub_timeout', cause: '' }).wake().request.body).toEqual(first);
    const restarted = new DrivenAgent(agent.state.durable, { joining: given }).wake();
    expect(restarted.request.body).toEqual(first);
    expect(new DrivenAgent(agent.state.durable).wake().request.body).toEqual(first);
  });

  it('is retried with backoff after a refusal if the host has no other credential', () => {
    const agent = new DrivenAgent(undefined, { joining: given }).on({ type: 'persisted' });
    const waits = Array.from({ length: 8 }, () => {
      const { waitMs } = agent.on(answered(401));
      expect(agent.wake().effect.type).toBe('post_join');
      return waitMs;
    });
    expect(Math.min(...waits)).toBeGreaterThanOrEqual(1_000);
    expect(waits.at(-1)).toBeGreaterThan(10_000);
    expect(describeAgent(agent.state).problems[0]).toMatchObject({ code: 'join_refused' });
  });

  it('that is refused is reported, and the existing credential stays in use', () => {
    const agent = new DrivenAgent(durableState(), { joining: given }).wake().on({ type: 'persisted' });
    expect(agent.effect.type).toBe('post_join');
    agent.on(answered(401)).wake();
    expect(agent.bearer).toBe(bearer(1));
    agent.answer(heartbeatAnswer());
    expect(agent.wake().effect.type).toBe('post_heartbeat');
    expect(describeAgent(agent.state).problems).toMatchObject([{ code: 'join_refused' }]);
  });

  it('alternates with heartbeats while the hub cannot process it', () => {
    const agent = new DrivenAgent(durableState(), { joining: given }).wake().on({ type: 'persisted' });
    const asked: string[] = [];
    for (let at = 0; at < 6; at += 1) {
      asked.push(agent.effect.type);
      if (agent.effect.type === 'post_join') agent.on(answered(503));
      else agent.answer(heartbeatAnswer());
      agent.wake();
    }
    expect(asked).toEqual([
      'post_join',
      'post_heartbeat',
      'post_join',
      'post_heartbeat',
      'post_join',
      'post_heartbeat',
    ]);
  });

  it('is retried if the response yields no bearer', () => {
    const agent = new DrivenAgent(undefined, { joining: given }).on({ type: 'persisted' });
    agent.answer({ trustDomain, bundle, deliveries: [] });
    expect(agent.state.problem).toBe('hub_answer_unusable');
    expect(agent.wake().effect.type).toBe('post_join');
    expect(agent.state.durable.redeemed).toEqual([]);
    const refused = delivery(revision2, { recipient: generateHostKey(random).public });
    agent.answer({ trustDomain, bundle, deliveries: [refused] });
    expect(agent.state.problem).toBe('delivery_unknown_recipient');
    const [pair] = agent.state.durable.hostKeys;
    const brought = delivery(revision2, { recipient: pair?.public as HostPublicKey });
    agent.wake().answer({ trustDomain: 'other.example', bundle, deliveries: [brought] });
    expect(agent.state.problem).toBe('hub_answer_unusable');
    // Control: a valid response completes the join.
    agent
      .wake()
      .answer({ trustDomain, bundle, deliveries: [brought] })
      .on({ type: 'persisted' });
    expect(agent.heartbeat.held).toEqual({ master: { epoch: 1, revision: 2 } });
    expect(agent.state.durable).toMatchObject({ redeemed: [given.digest], roots: [root] });
  });
});

describe('a host that starts from a master key', () => {
  const fleet: Given = {
    host,
    hubRoot: { trustDomain, root: hubRoot.public, spki: [spki], hubs },
    master: new SecretBytes('master', masters[1] as Uint8Array),
  };

  it('sends its derived bearer only after fetching the trust bundle', () => {
    const agent = new DrivenAgent(undefined, fleet).on({ type: 'persisted' });
    expect(agent.effect.type).toBe('fetch_trust_bundle');
    expect(agent.request).toMatchObject({
      method: 'GET',
      path: '/v1/trust-bundle',
      judge: { kind: 'spki', spki: [spki] },
    });
    expect(JSON.stringify(agent.request.headers)).not.toContain('rcb_');
    const fetched = { ...agent.state.durable, roots: [Uint8Array.of(1)] };
    const known = new DrivenAgent(fetched, fleet).wake();
    expect(known.bearer).toBe(bearer(1));
    expect(known.request.judge.kind).toBe('chain');
    expect(describeAgent(known.state).sends).toEqual({ secret: 'master', version: null });
  });

  it('switches to the assigned bearer as soon as it has one', () => {
    const first = new DrivenAgent(undefined, fleet).state.durable;
    const agent = new DrivenAgent(
      { ...first, roots: [Uint8Array.of(1)], hostKeys: [hostKey] },
      { ...fleet, incarnation: 5 },
    ).wake();
    expect(describeAgent(agent.state)).toMatchObject({ incarnation: 5, sends: { version: null } });
    agent.answer(heartbeatAnswer({ deliveries: [delivery(assignment({ versions: [2] }))] })).on({ type: 'persisted' });
    expect(agent.bearer).toBe(bearer(2));
    // The incarnation of the delivered keys overrides the configured one.
    expect(describeAgent(agent.state)).toMatchObject({ incarnation: 1, sends: { version: 2 } });
  });
});

describe('the full public host key', () => {
  const { fingerprint } = hostKey.public;
  const key = hostKey.public.published;

  it('is sent immediately when the hub asks for it, and only then', () => {
    const agent = awaitingHeartbeat()
      .answer(heartbeatAnswer())
      .wake()
      .answer(heartbeatAnswer({ pin: 'unknown' }));
    expect(agent.heartbeat.hostKey).toEqual(key);
    expect(agent.answer(heartbeatAnswer({ pin: 'not_accepted' })).waitMs).toBe(10_000);
    expect(agent.wake().heartbeat.hostKey).toBe(fingerprint);
  });

  it('is sent at the normal interval to a hub that asks every time', () => {
    const agent = awaitingHeartbeat()
      .answer(heartbeatAnswer({ pin: 'unknown' }))
      .answer(heartbeatAnswer({ pin: 'unknown' }));
    expect(agent.waitMs).toBe(10_000);
    expect(agent.wake().heartbeat.hostKey).toEqual(key);
  });

  it('is sent again after a failure, and while the hub cannot use it', () => {
    const agent = awaitingHeartbeat()
      .answer(heartbeatAnswer({ pin: 'unknown' }))
      .answer({}, 503)
      .wake();
    expect(agent.heartbeat.hostKey).toEqual(key);
    for (const _ of [1, 2]) {
      expect(agent.answer(heartbeatAnswer({ pin: 'unusable' })).waitMs).toBe(10_000);
      expect(agent.wake().heartbeat.hostKey).toEqual(key);
    }
  });
});

describe('the pin state', () => {
  it.each([
    ['pinned', []],
    ['none', ['pin_missing']],
    ['unknown', []],
    ['not_accepted', ['pin_missing']],
    ['pending', ['pin_contested']],
    ['unusable', ['pin_unusable']],
  ])('%s is reported as %s, with a hint', (pin, codes) => {
    const { problems } = describeAgent(awaitingHeartbeat().answer(heartbeatAnswer({ pin })).state);
    expect(problems.map(({ code }) => code)).toEqual(codes);
    for (const { hint } of problems) expect(hint).not.toBe('');
  });
});
