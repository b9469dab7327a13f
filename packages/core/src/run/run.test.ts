import fc from 'fast-check';
import { expect, it } from 'vitest';
import { CLAIM_IDS, CLAIMS_END, type Claim, decodeClaim, encodeClaim, NO_ANSWER } from './claims.ts';
import { judgeListeners } from './judge-listeners.ts';
import { judgeProcesses } from './judge-processes.ts';
import { judgeAnswers, noteAnswer, type ProgramAnswers, routeOf } from './program-answers.ts';

it('reads each claim back from an even offset', () => {
  const claims = fc.record({
    kind: fc.constantFrom('holds', 'failed', 'tracks'),
    version: fc.nat(2 ** 26 - 1),
    id: fc.nat(CLAIM_IDS - 1),
    detail: fc.nat(NO_ANSWER),
  });
  fc.assert(
    fc.property(claims, (claim) => {
      const offset = encodeClaim(claim);
      expect([decodeClaim(offset), offset % 2n, offset < CLAIMS_END]).toEqual([claim, 0n, true]);
    }),
  );
});

const claim = (kind: Claim['kind'], version: number, id = 7): Claim => ({ kind, version, id });

it.each([
  [[], false, undefined],
  [[claim('holds', 3)], false, undefined],
  [[claim('holds', 2)], true, 'run_process_running'],
  [[claim('holds', 2), claim('restarts', 2)], true, undefined],
  [[claim('holds', 2), claim('restarts', 2, 8)], true, 'run_process_running'],
  [[claim('holds', 2), claim('holds', 3), claim('restarts', 3)], true, 'run_process_running'],
  [[claim('holds', 1), claim('holds', 2)], true, 'run_version_retired'],
  [[claim('holds', 2), claim('restarts', 2), claim('failed', 3)], true, 'run_restart_failed'],
  [[claim('holds', 3), claim('refused', 3)], false, 'run_token_refused'],
  [[claim('holds', 3), claim('failed', 4)], false, undefined],
])('judges %j on a host that sends version 3', (claims, isBehind, problem) => {
  const verdict = judgeProcesses(claims, 3, [3, 2]);
  expect([verdict.isBehind, verdict.problem]).toEqual([isBehind, problem]);
});

/** The status at the start, then `PATH=STATUS` for each request. */
function answersOf(text: string): ProgramAnswers {
  const [ready, ...requests] = text.split(' ');
  const answers: ProgramAnswers = { readyStatus: Number(ready), routes: new Map(), hasPassed: false };
  for (const [path = '', status] of requests.map((one) => one.split('=')))
    noteAnswer(answers, routeOf('GET', path), Number(status));
  return answers;
}

it.each([
  ['404', undefined, 'fine'],
  ['401', undefined, 'doubtful'],
  ['200 /a=403 /b=404', undefined, 'doubtful'],
  ['401 /a=200 /admin=401 /admin=401 /admin=401', '401 /a=200', 'fine'],
  ['403', '404', 'worse'],
  ['404 /a=401 /b=401 /c=403', '404', 'worse'],
  ['404 /a=401 /b=401', '404', 'doubtful'],
  ['401 /a=401 /b=401 /c=401', '401', 'doubtful'],
  ['404 /admin=401 /admin=401 /admin=401', '404 /a=200 /admin=401', 'doubtful'],
  [`200 /open=200${' /a=401'.repeat(3)}`, '200 /a=200 /a=401', 'fine'],
  [`200 /open=200${' /a=401'.repeat(10)}`, '200 /a=200 /a=401', 'worse'],
  ['200 /open=200 /a/1=401 /a/2=401 /a/3=401', '200 /a/9=200', 'worse'],
  ['200 /open=200 /a=403 /a=403 /a=403', '200 /a=200', 'fine'],
  ['200 /a=200 /a=401 /a=401 /a=401', '200 /a=200', 'fine'],
])('takes the answers %s after %s as %s', (now, before, verdict) => {
  expect(judgeAnswers(answersOf(now), before === undefined ? undefined : answersOf(before))).toBe(verdict);
});

it.each([
  [['127.0.0.1', '::1'], [], 'loopback'],
  [['127.0.0.1'], ['10.0.0.5'], 'loopback'],
  [['127.0.0.1', '10.0.0.5'], [], 'exposed'],
  [['::'], [], 'exposed'],
  [[], ['0.0.0.0'], 'foreign'],
  [[], [], 'unknown'],
])('takes its own listeners %j beside %j as %s', (own: string[], others: string[], verdict) => {
  const listeners = [...own, ...others].map((address) => ({ address, isOwn: own.includes(address) }));
  expect(judgeListeners(listeners, '127.0.0.1')).toBe(verdict);
});
