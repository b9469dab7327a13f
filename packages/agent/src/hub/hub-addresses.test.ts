import { encodeBase64url } from '@rollcall/core/bytes';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { signStatement } from '@rollcall/core/seal';
import { expect, it } from 'vitest';
import { durableState, hubKey, hubs, strangerKey } from '../fleet.fixture.ts';
import { awaitingHeartbeat, DrivenAgent, heartbeatAnswer } from '../loop/driven.fixture.ts';
import type { AgentEvent } from '../state/agent-state.ts';
import { encodeDurableState, parseDurableState } from '../state/durable-state.ts';

const advertised = ['https://new.example'];
const fail = (agent: DrivenAgent) => agent.on({ type: 'failed', code: 'hub_unreachable', cause: '' });

function announce(
  agent: DrivenAgent,
  fields: JsonObject,
  signer = hubKey,
  written: AgentEvent = { type: 'persisted' },
): DrivenAgent {
  const body = { current: encodeBase64url(new Uint8Array(32)), ...fields };
  const time = new Date(agent.wallMs).toISOString();
  const statement = signStatement({ kind: 'tls-spki', epoch: 1, time, body, hubKey: signer }) as JsonValue;
  agent.answer(heartbeatAnswer({ statements: [statement] }));
  if (agent.effect.type === 'persist') agent.on(written);
  return agent.wake();
}

it('moves to an advertised address, and knows it after a restart', () => {
  const agent = announce(fail(awaitingHeartbeat()).wake(), { hubs: advertised });
  const restarted = new DrivenAgent(parseDurableState(encodeDurableState(agent.state.durable))).wake();
  expect([agent.request.url, restarted.request.url]).toEqual([...advertised, ...advertised]);
});

it.each<AgentEvent>([{ type: 'persisted' }, { type: 'persist_failed', code: 'disk_full', cause: '' }])(
  'keeps a working address through mistyped lists and restarts: $type',
  (written) => {
    let agent = awaitingHeartbeat({ advertised });
    for (const typo of ['https://nwe.example', 'https://enw.example']) {
      expect(announce(agent, { hubs: [typo] }, hubKey, written).request.url).toBe(typo);
      expect(fail(agent).wake().request.url).toBe(advertised[0]);
    }
    agent = new DrivenAgent(parseDurableState(encodeDurableState(agent.state.durable))).wake();
    expect(fail(agent).wake().request.url).toBe(advertised[0]);
  },
);

it('forgets a withdrawn address once its replacement works, and stays with that', () => {
  const moved = ['https://moved.example'];
  const agent = announce(awaitingHeartbeat({ advertised }), { hubs: moved });
  for (const _ of [...moved, ...advertised, ...hubs]) fail(agent).wake();
  expect(announce(agent, { hubs: moved }).request.url).toBe(moved[0]);
  expect(fail(agent).wake().request.url).toBe(hubs[0]);
});

it('learns addresses on a full disk', () => {
  const full = { type: 'persist_failed', code: 'disk_full', cause: '' } as const;
  expect(announce(awaitingHeartbeat(), { hubs: advertised }, hubKey, full).request.url).toBe(advertised[0]);
});

it('falls back to the addresses from its join, and stays there while the list is unchanged', () => {
  const agent = fail(awaitingHeartbeat({ advertised })).wake();
  expect(announce(agent, { hubs: advertised }).request.url).toBe(hubs[0]);
});

it.each([
  ['has none', {}, hubKey],
  ['is forged', { hubs }, strangerKey],
])('keeps the list if a statement %s', (_, fields, signer) => {
  expect(announce(awaitingHeartbeat({ advertised }), fields, signer).request.url).toBe(advertised[0]);
});

it('ignores the list if addresses are configured', () => {
  const agent = fail(new DrivenAgent(durableState(), { hubs }).wake()).wake();
  expect(announce(agent, { hubs: advertised }).request.url).toBe(hubs[1]);
});

it('tries all addresses quickly, even after a long outage', () => {
  const agent = awaitingHeartbeat({ advertised });
  const isLong = Array.from({ length: 30 }, () => {
    const { waitMs } = fail(agent);
    agent.wake();
    return waitMs > 2_000;
  });
  expect(isLong.slice(-3)).toEqual([false, false, true]);
});

it('changes the digest of its report only when the report changes', () => {
  const agent = awaitingHeartbeat();
  const digest = agent.request.report?.digest;
  expect(agent.answer(heartbeatAnswer()).wake().request.report).toMatchObject({ digest, seq: 2 });
  expect(agent.answer(heartbeatAnswer({ pin: 'unknown' })).request.report?.digest).not.toBe(digest);
});
