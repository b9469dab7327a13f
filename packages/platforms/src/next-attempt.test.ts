import { expect, it } from 'vitest';
import { evaluateRedirect, type FailedAttempt, pauseMsAfter } from './next-attempt.ts';

it.each<[Partial<FailedAttempt>, number | undefined]>([
  [{}, 200],
  [{ attempt: 2 }, 400],
  [{ attempt: 3 }, undefined],
  [{ kind: 'denied' }, undefined],
  [{ isHarmless: false }, undefined],
  [{ isHarmless: false, kind: 'throttled' }, 200],
  [{ retryAfter: '5' }, 5_000],
  [{ retryAfter: '6' }, undefined],
  [{ retryAfter: '-1' }, 200],
  [{ retryAfter: 'soon' }, 200],
])('after %j, pauses for %s', (failed, pauseMs) => {
  expect(pauseMsAfter({ attempt: 1, kind: 'unreachable', isHarmless: true, ...failed }, 0.5)).toBe(pauseMs);
});

it.each([
  ['https://a/', 'https://b:8200/v1?x=1', { url: 'https://b:8200/v1?x=1' }],
  ['http://a/', 'https://b/', { url: 'https://b/' }],
  ['https://a/x', '/y', { url: 'https://a/y' }],
  ['https://a/', 'HTTP://a/', { refusal: 'from HTTPS to HTTP' }],
  ['HTTPS://a/', 'http://a/', { refusal: 'from HTTPS to HTTP' }],
  ['http://a/', 'http://169.254.169.254/', { refusal: 'to a metadata address' }],
  ['https://a/', 'https://user:password@b/', { refusal: 'to an invalid address' }],
  ['https://a/', 'ftp://b/', { refusal: 'to an invalid address' }],
  ['https://a/', null, { refusal: 'to an invalid address' }],
])('judges a redirect from %s to %s', (from, location, expected) => {
  expect(evaluateRedirect(from, location)).toEqual(expected);
});
