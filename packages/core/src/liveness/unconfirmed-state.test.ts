import { expect, it } from 'vitest';
import { attributeProblem } from './unconfirmed-state.ts';

it.each([
  ['token_file_drifted', 'state_unconfirmed'],
  ['service_probe_failed', 'state_unconfirmed'],
  ['token_file_newer', 'token_file_newer'],
  ['token_file_disk_full', 'token_file_disk_full'],
  ['service_unreachable', 'service_unreachable'],
])('%s is shown as %s until the hub has answered', (code, shown) => {
  expect(attributeProblem(code, false)).toBe(shown);
  expect(attributeProblem(code, true)).toBe(code);
});
