import { expect, it } from 'vitest';
import { logProxyFallbacks, recordProxyFallback } from './proxy-fallback.ts';

it('warns once an hour for each cause', () => {
  let nowMs = 0;
  const targets: unknown[] = [];
  logProxyFallbacks({ warn: (_message, fields) => void targets.push(fields?.['target']) }, () => nowMs);
  const note = (target: string, cause = 'HTTP_407') => recordProxyFallback({ proxy: 'proxy:3128', target, cause });
  note('first');
  nowMs = 3_599_999;
  note('repeated');
  note('other cause', 'ECONNREFUSED');
  nowMs += 1;
  note('an hour later');
  expect(targets).toEqual(['first', 'other cause', 'an hour later']);
});
