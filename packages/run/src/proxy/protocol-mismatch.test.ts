import { expect, it } from 'vitest';
import { evaluateAnswers, isTestDue, TEST_INTERVAL_MS } from './protocol-mismatch.ts';

it.each([
  ['a plain server', 'other', 200, undefined],
  ['a plain server that answers 400', 'other', 400, undefined],
  ['a plain server that ignores the handshake', 'silent', 302, undefined],
  ['a server that has stopped', 'silent', 'not_listening', undefined],
  ['a TLS server that answers 400', 'tls', 400, 'tls'],
  ['a TLS server that redirects plain HTTP', 'tls', 301, 'tls'],
  ['a TLS server that closes the connection', 'tls', 'closed', 'tls'],
  ['a server with another protocol', 'other', 'closed', 'not_http'],
] as const)('evaluates %s regardless of its traffic and its previous result', (_what, handshake, http, expected) => {
  for (const previous of [undefined, 'tls', 'not_http'] as const)
    for (const mayRejectTlsCallers of [false, true])
      expect(evaluateAnswers({ handshake, http }, { previous, mayRejectTlsCallers })).toBe(expected);
});

it.each([undefined, 'tls', 'not_http'] as const)('keeps the result %s while the server is too slow', (previous) => {
  const answers = { handshake: 'silent', http: 'timeout' } as const;
  expect(evaluateAnswers(answers, { previous, mayRejectTlsCallers: true })).toBe(previous);
});

it('reports a server with both protocols at one port only while TLS callers may fail', () => {
  const evaluate = (mayRejectTlsCallers: boolean) =>
    evaluateAnswers({ handshake: 'tls', http: 401 }, { previous: 'tls', mayRejectTlsCallers });
  expect([evaluate(true), evaluate(false)]).toEqual(['tls', undefined]);
});

it('tests only after a suspicion or a mismatch, and at most once in each interval', () => {
  const idle = { lastTestMs: 0, isSuspected: false, hasMismatch: false };
  const schedules = [idle, { ...idle, isSuspected: true }, { ...idle, hasMismatch: true }];
  expect(schedules.map((one) => isTestDue(one, TEST_INTERVAL_MS))).toEqual([false, true, true]);
  expect(schedules.map((one) => isTestDue(one, TEST_INTERVAL_MS - 1))).toEqual([false, false, false]);
});
