import { limits } from '@rollcall/core/limits';
import { expect, it } from 'vitest';
import { dropping, tokenRevision, tokenText } from './listener.fixture.ts';
import { createProbeMarks } from './probe-marks.ts';

const OURS = 'A'.repeat(22);
const THEIRS = 'B'.repeat(22);
const holds = (accept: readonly number[], ...disabled: number[]) => dropping(tokenRevision(1, accept), ...disabled);

it.each([
  ['both hosts accept both versions', holds([1, 2]), holds([2, 1]), 1, 'another agent'],
  ['the version is disabled on both hosts', holds([2], 1), holds([2], 1), 1, 'another agent'],
  ['the sender has not disabled the version yet', holds([2, 1]), holds([2], 1), 1, 'another agent'],
  ['the sender is already in the next rotation', holds([3, 2], 1), holds([2], 1), 1, 'another agent'],
  ['a rollback retires the newer version', holds([1, 2]), holds([1, 2]), 2, 'another agent'],
  ['the sender has only the old token', holds([1]), holds([2, 1]), 1, undefined],
  ['the sender has only the disabled token', holds([1]), holds([2], 1), 1, undefined],
  ['the sender has only the current token', holds([1]), holds([1]), 1, undefined],
  ['the sender has the old token and a disabled one', holds([1, 2]), holds([3, 2], 1), 2, undefined],
])('a probe from elsewhere when %s', (_, sender, receiver, version, expected) => {
  const userAgent = createProbeMarks(THEIRS, sender).userAgentFor(tokenText(version));
  expect(userAgent.length).toBeLessThanOrEqual(limits.userAgentCharacters);
  const marks = createProbeMarks(OURS, receiver);
  expect(marks.proberOf(version, userAgent)).toBe(expected);
  expect(marks.proberOf(version, marks.userAgentFor(tokenText(version)))).toBe('this agent');
});

it('a tag is valid only for its version and nonce', () => {
  const userAgent = createProbeMarks(THEIRS, holds([2, 3], 1)).userAgentFor(tokenText(1));
  const marks = createProbeMarks(OURS, holds([2, 3], 1));
  expect(marks.proberOf(1, userAgent)).toBe('another agent');
  expect(marks.proberOf(2, userAgent)).toBeUndefined();
  expect(marks.proberOf(1, userAgent.replace(THEIRS, 'C'.repeat(22)))).toBeUndefined();
});
