import { decodeUtf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import { expect, it } from 'vitest';
import { durableState, heartbeatKey, random } from '../fleet.fixture.ts';
import { holding, tokenRevision, tokenText } from '../listener/listener.fixture.ts';
import { decideStart } from '../startup/start.ts';
import type { AgentState } from '../state/agent-state.ts';
import { heartbeatRequest, TOKENS_KNOWN_FOR_MS } from './hub-requests.ts';

const key = new SecretBytes('host-key', heartbeatKey(1));
const now = { wallMs: 0, monotonicMs: 0, random };
const answered = { wallMs: 0, monotonicMs: 0, pin: 'pinned', needsValues: true } as const;
const heartbeat = (...tokens: Parameters<typeof holding>[0]) => heartbeatWith({ lastAnswer: answered }, ...tokens);
function heartbeatWith(changes: Partial<AgentState>, ...tokens: Parameters<typeof holding>[0]) {
  const state = decideStart(durableState({ assignments: holding(tokens) }), {}, random);
  return heartbeatRequest({ ...state, ...changes }, key, { ...now, monotonicMs: TOKENS_KNOWN_FOR_MS });
}

it('a heartbeat proves the assigned versions without their values', () => {
  const lastAnswer = { wallMs: 0, monotonicMs: 0, pin: 'pinned' } as const;
  const request = heartbeatWith({ lastAnswer, failures: 1 }, tokenRevision(3, [7, 8], 8, 'other'));
  const body = decodeUtf8(request.body as Uint8Array) as string;
  expect(request.tokens).toBeUndefined();
  expect(body).not.toContain(tokenText(8, 'other'));
  expect(JSON.parse(body).proofs).toEqual([{ secret: 'other', version: 8, digest: expect.any(String) }]);
});

it('a heartbeat sends the assigned values to a hub that reads no proofs', () => {
  expect(heartbeat().tokens).toBeUndefined();
  expect(heartbeat(tokenRevision(2, [1, 2], 1), tokenRevision(3, [7, 8], 8, 'other')).tokens).toEqual([
    tokenText(1),
    tokenText(8, 'other'),
  ]);
  expect(decodeUtf8(heartbeat(tokenRevision(2, [1, 2], 1)).body as Uint8Array)).not.toContain(tokenText(1));
});

it.each([
  ['right after startup', {}],
  ['after a refusal', { lastAnswer: answered, failures: 1 }],
  ['after a long time without a response', { lastAnswer: { ...answered, monotonicMs: -1 } }],
] as const)('a heartbeat omits shared tokens that may have been disabled: %s', (_what, changes) => {
  const tokens = [tokenRevision(2, [1, 2], 1)];
  expect(heartbeatWith(changes, ...tokens).tokens).toBeUndefined();
  expect(heartbeatWith({ lastAnswer: answered }, ...tokens).tokens).toEqual([tokenText(1)]);
});

it('a heartbeat includes the reports of the host’s verifiers', () => {
  const reports = { listener: { address: '127.0.0.1:7444', open: true }, probes: [] };
  const { body } = heartbeatRequest(decideStart(durableState(), {}, random), key, { ...now, reports });
  expect(JSON.parse(decodeUtf8(body as Uint8Array) as string)).toMatchObject(reports);
});
