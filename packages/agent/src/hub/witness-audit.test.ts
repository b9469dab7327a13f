import { GrowingTree, joinSubtrees, planConsistencyProof, signAuditCheckpoint } from '@rollcall/core/audit';
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { AUDIT_HEADER } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { describeAgent } from '../doctor/agent-status.ts';
import { assignment, delivery, hubKey, nextHubKey, trustDomain } from '../fleet.fixture.ts';
import { awaitingHeartbeat, DrivenAgent, heartbeatAnswer } from '../loop/driven.fixture.ts';
import { encodeDurableState, parseDurableState } from '../state/durable-state.ts';
import { AUDIT_CHECK_HEARTBEATS } from './witness-audit.ts';

/** What a hub with `size` records answers to this agent. Logs with different names differ in every record. */
function answerOf(agent: DrivenAgent, size: number, { name = 'a', key = hubKey } = {}) {
  const asked = agent.request.headers[AUDIT_HEADER];
  if (asked === undefined) return heartbeatAnswer();
  const tree = new GrowingTree();
  const hashes = Array.from({ length: size }, (_, at) => tree.append(utf8(`${name}${at}`)));
  const plan = asked === '0' || Number(asked) > size ? [] : planConsistencyProof(Number(asked), size);
  const proof = plan.map((group) =>
    joinSubtrees(group.map(({ end, level }) => hashes[end - 1]?.[level] as Uint8Array)),
  );
  const checkpoint = signAuditCheckpoint(key, trustDomain, tree);
  return { ...heartbeatAnswer(), audit: { checkpoint, proof: proof.map(encodeBase64url) } };
}

/** Answers heartbeats that are 10 seconds apart. */
function run(agent: DrivenAgent, heartbeats: number, answer: (at: number) => unknown) {
  const seen = { writes: 0, digests: new Set<string | undefined>(), errors: [] as unknown[] };
  for (let at = 0; at < heartbeats; at += 1) {
    seen.digests.add(agent.request.report?.digest);
    agent.answer(answer(at));
    seen.errors.push(...agent.logs.filter(({ level }) => level === 'error').map(({ fields }) => fields));
    if (agent.effect.type === 'persist') {
      seen.writes += 1;
      agent.on({ type: 'persisted' });
    }
    if (agent.effect.type === 'wake_at') agent.wake();
  }
  return seen;
}

const problemsOf = ({ state }: DrivenAgent) => describeAgent(state).problems.map(({ code }) => code);
const OVERDUE = limits.auditProofOverdueMs / 10_000 + 2 * AUDIT_CHECK_HEARTBEATS;

it('follows a busy log across a rotation of the hub key, with few writes and one digest', () => {
  const agent = awaitingHeartbeat();
  const seen = run(agent, 61, (at) => answerOf(agent, 1 + at, { key: at < 20 ? hubKey : nextHubKey }));
  expect([seen.writes, seen.digests.size, agent.state.durable.audit?.kept?.size]).toEqual([3, 1, 61]);
  expect(problemsOf(agent)).toEqual([]);
});

it('raises the alarm once for a fork, keeps the evidence across a restart, and still applies deliveries', () => {
  const agent = awaitingHeartbeat();
  const { errors } = run(agent, 20, (at) => (at === 0 ? answerOf(agent, 5) : answerOf(agent, 9, { name: 'b' })));
  const kept = expect.stringContaining('\n5\n');
  const shown = expect.stringContaining('\n9\n');
  expect(errors).toMatchObject([{ code: 'audit_log_rewritten', kept, shown }]);

  const restarted = new DrivenAgent(parseDurableState(encodeDurableState(agent.state.durable))).wake();
  const deliveries = [delivery(assignment({ revision: 9 }))];
  run(restarted, 1, () => ({ ...answerOf(restarted, 9), deliveries }));
  expect(restarted.state.durable.assignments.get('master')?.revision).toBe(9);
  expect(problemsOf(restarted)).toEqual(['audit_log_rewritten']);
  expect(describeAgent(restarted.state).audit).toMatchObject({
    checkpoint: { note: kept },
    alarm: { checkpoint: { note: shown } },
  });
});

it.each([
  ['a replica that lags now and then', (at: number) => (at % 5 === 0 ? 5 : 4), []],
  ['a log that stays shorter', (at: number) => (at === 0 ? 5 : 4), ['audit_log_truncated']],
  ['a hub that stops answering', (at: number) => (at === 0 ? 5 : undefined), ['audit_log_withheld']],
  ['a hub of version 0.1.0, which never answers', () => undefined, []],
])('judges %s', (_what, sizeAt, problems) => {
  const agent = awaitingHeartbeat();
  run(agent, OVERDUE, (at) => {
    const size = sizeAt(at);
    return size === undefined ? heartbeatAnswer() : answerOf(agent, size);
  });
  expect(problemsOf(agent)).toEqual(problems);
});

it.each([
  ['one long outage', 1, []],
  ['a hub that responds only once an hour', 10, ['audit_log_withheld']],
])('counts %s toward the wait for a proof only in part', (_what, outages, problems) => {
  const agent = awaitingHeartbeat();
  run(agent, 20, (at) => (at === 0 ? answerOf(agent, 5) : heartbeatAnswer()));
  for (let outage = 0; outage < outages; outage += 1) {
    agent.pass(3_600_000);
    run(agent, 1, () => heartbeatAnswer());
  }
  expect(problemsOf(agent)).toEqual(problems);
});
