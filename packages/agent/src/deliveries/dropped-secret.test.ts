/** Once the hub withdraws a token from a host, the host stops using it, and no older revision can restore it. */

import { SecretBytes } from '@rollcall/core/keys';
import type { HeartbeatBody } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { describeAgent } from '../doctor/agent-status.ts';
import { delivery, durableState, heartbeatKey, random } from '../fleet.fixture.ts';
import { heartbeatRequest } from '../hub/hub-requests.ts';
import { dropOf, holding, tokenRevision, tokenText } from '../listener/listener.fixture.ts';
import { decideStart } from '../startup/start.ts';
import type { AgentState } from '../state/agent-state.ts';
import { encodeDurableState, parseDurableState } from '../state/durable-state.ts';
import { applyDeliveries, PORTABLE_ASSIGNMENTS } from './apply-deliveries.ts';

const taken = new Map();
const before = durableState({ assignments: holding([tokenRevision(1, [1]), tokenRevision(1, [1], 1, 'other')]) });
const { next: dropped, applied } = applyDeliveries(before, [delivery(dropOf(2))], taken);

function heartbeat(durable: typeof before) {
  const lastAnswer = { wallMs: 0, monotonicMs: 0, pin: 'pinned' } as const;
  const state: AgentState = { ...decideStart(durable, {}, random), lastAnswer, failures: 0 };
  const now = { wallMs: 0, monotonicMs: 1, random };
  const { body } = heartbeatRequest(state, new SecretBytes('host-key', heartbeatKey(1)), now);
  const { held, proofs = [] } = JSON.parse(Buffer.from(body ?? '').toString()) as HeartbeatBody;
  return { tokens: proofs.map(({ secret, version }) => tokenText(version, secret)), held, state };
}

describe('a dropped secret', () => {
  it('is no longer sent, but its revision is still reported', () => {
    expect(applied.map(({ secret, revision }) => `${secret} ${revision}`)).toEqual(['api 2']);
    expect(heartbeat(before).tokens).toEqual([tokenText(1), tokenText(1, 'other')]);
    const { tokens, held } = heartbeat(dropped);
    expect(tokens).toEqual([tokenText(1, 'other')]);
    expect(held).toMatchObject({ api: { epoch: 1, revision: 2 }, other: { epoch: 1, revision: 1 } });
  });

  it('is stored without its values and reads back as dropped', () => {
    const written = JSON.stringify(encodeDurableState(dropped));
    expect(JSON.stringify(encodeDurableState(before))).toContain(tokenText(1));
    expect(written).not.toContain(tokenText(1));
    expect(parseDurableState(JSON.parse(written)).assignments.get('api')).toEqual(dropOf(2));
  });

  it('is not listed in the status', () => {
    const { state } = heartbeat(dropped);
    expect(describeAgent(state).tokens?.map(({ secret }) => secret)).toEqual(['other']);
  });

  it('is restored only by a newer revision', () => {
    for (const revision of [1, 2]) {
      const again = applyDeliveries(dropped, [delivery(tokenRevision(revision, [1]))], taken);
      expect(again.applied).toEqual([]);
      expect([...again.refused.values()].map(({ reason }) => reason)).toEqual(
        revision === 1 ? ['delivery_replayed'] : [],
      );
    }
    const { next } = applyDeliveries(dropped, [delivery(tokenRevision(3, [1]))], taken);
    expect(heartbeat(next).tokens).toContain(tokenText(1));
  });

  it('is evicted when an active secret needs the room', () => {
    let durable = dropped;
    const take = (of: Parameters<typeof delivery>[0]) => {
      durable = applyDeliveries(durable, [delivery(of)], taken).next;
    };
    for (let at = 0; at < PORTABLE_ASSIGNMENTS; at += 1) take(dropOf(1, `old-${at}`));
    take(dropOf(2, 'old-9'));
    take(tokenRevision(1, [1], 1, 'new'));
    expect(durable.assignments.size).toBe(PORTABLE_ASSIGNMENTS);
    const names = [...durable.assignments.keys()];
    expect(names).toEqual(expect.arrayContaining(['master', 'other', 'new', 'old-9', 'old-63']));
    expect(names).not.toContain('api');
    expect(parseDurableState(encodeDurableState(durable)).assignments.size).toBe(PORTABLE_ASSIGNMENTS);
  });
});
