import type { AgentProbeAnswer, AgentStatusAnswer, TokenFileStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { judgeService } from './judge-service.ts';

it.each([true, false])('passes a wrapper, and warns only if it refuses other credentials: %s', (refusesOthers) => {
  const api = { name: 'api', secret: 'fleet', problem: null };
  const file: TokenFileStatus = { ...api, path: '/tokens/api', version: 1, state: 'reloaded' };
  const status = { services: [{ ...api, reports: true, wrapper: { refusesOthers } }] } as AgentStatusAnswer;
  const answer = { services: [{ name: 'api', probes: [{ passed: true, accepts: [1] }] }] } as AgentProbeAnswer;
  const { ok, warnings } = judgeService(file, status, answer);
  expect([ok, warnings.join().includes('--share-port')]).toEqual([true, refusesOthers]);
});
