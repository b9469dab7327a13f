import type { AgentProbeAnswer, AgentStatusAnswer, TokenFileStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { evaluateService } from './evaluate-service.ts';

it.each([true, false])('passes a wrapper, and warns only if it refuses other credentials: %s', (refusesOthers) => {
  const api = { name: 'api', secret: 'fleet', problem: null };
  const file: TokenFileStatus = { ...api, path: '/tokens/api', version: 1, state: 'reloaded' };
  const status = { services: [{ ...api, reports: true, wrapper: { refusesOthers } }] } as AgentStatusAnswer;
  const answer = { services: [{ name: 'api', probes: [{ passed: true, accepts: [1] }] }] } as AgentProbeAnswer;
  const { ok, warnings } = evaluateService(file, status, answer);
  expect([ok, warnings.join().includes('--share-port')]).toEqual([true, refusesOthers]);
});

const managed: TokenFileStatus = {
  ...{ name: 'file-app-env-adbdc948', secret: 'fleet', path: '/etc/app.env', inPlace: true, units: ['app.service'] },
  ...{ version: 1, state: 'reloaded', current: true, problem: null },
};
const judge = (differences: Partial<TokenFileStatus>) =>
  evaluateService({ ...managed, ...differences }, {} as AgentStatusAnswer, undefined);

it.each<[Partial<TokenFileStatus>, boolean, string | undefined]>([
  [{}, true, undefined],
  [{ state: 'unreloaded', problem: 'front_stopped' }, true, 'front_stopped'],
  [{ state: 'unreloaded', problem: 'run_restart_failed' }, false, 'run_restart_failed'],
  [{ state: 'unwritten', current: false, problem: 'front_stopped' }, false, 'front_stopped'],
  [{ crashedUnits: ['app.service'] }, true, 'run_not_running'],
])('tells an outdated file from a fault of its unit or front: %j', (differences, hasToken, code) => {
  const check = judge(differences);
  expect([check.hasToken, check.problem?.code, check.ok]).toEqual([hasToken, code, code === undefined]);
});

it('advises to connect the unit again after its file has moved', () => {
  const { problem } = judge({ state: 'unwritten', problem: 'managed_file_unusable' });
  expect(/`([^`]*)`/.exec(problem?.hint ?? '')?.[1]).toBe('rollcall service connect app.service');
});
