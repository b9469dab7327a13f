import type { Finding } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { withoutRepeats } from './distinct-faults.ts';

const finding = (code: string, unit?: string): Finding => ({
  code,
  about: '',
  text: '',
  remedy: '',
  ...(unit && { unit }),
});

it('reports a stopped front once, although its files and its service show it too', () => {
  const ofAgent = [finding('front_stopped', 'a'), finding('front_stopped', 'a'), finding('run_not_running', 'a')];
  expect(withoutRepeats(ofAgent, [finding('front_stopped', 'a')])).toEqual([]);
  expect(withoutRepeats(ofAgent, [])).toEqual([finding('front_stopped', 'a')]);
});

it('keeps other faults of that unit, those of other units, and those without a unit', () => {
  const others = [
    ...[finding('run_restart_failed', 'a'), finding('front_stopped', 'b'), finding('run_not_running', 'c')],
    ...[finding('managed_file_unusable'), finding('managed_file_unusable')],
  ];
  expect(withoutRepeats(others, [finding('front_stopped', 'a')])).toEqual(others);
});
