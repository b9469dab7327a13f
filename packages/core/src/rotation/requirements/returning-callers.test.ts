import { expect, it } from 'vitest';
import type { Blocker } from '../model/blocker.ts';
import { withoutReturningCallers } from './returning-callers.ts';

const uses: Blocker[] = [
  { who: 'issuer:db-1', code: 'old_login_connected', sinceMs: 0 },
  { who: 'web-1/api', code: 'old_version_used', sinceMs: 0 },
];
const host = { who: 'web-2', sinceMs: 0 };
const rollback = { phase: 'reverting', reason: 'planned' } as const;

it.each<Blocker>([
  { ...host, code: 'restart_waiting' },
  { ...host, code: 'token_file_not_reloaded' },
  { ...host, code: 'token_file_outdated', problem: 'unreloaded' },
])('leaves only the program that is returning: $code', (program) => {
  expect(withoutReturningCallers([...uses, program], rollback)).toEqual([program]);
});

it.each<[string, Blocker, Parameters<typeof withoutReturningCallers>[1]]>([
  ['once all programs are back', { ...host, code: 'scan_pending' }, rollback],
  ['if a restart has failed', { ...host, code: 'token_file_outdated', problem: 'run_restart_failed' }, rollback],
  ['in observe', { ...host, code: 'restart_waiting' }, { ...rollback, phase: 'observe' }],
  ['in a rehearsal', { ...host, code: 'restart_waiting' }, { ...rollback, reason: 'rehearsal' }],
])('names the callers %s', (_when, other, rotation) => {
  expect(withoutReturningCallers([...uses, other], rotation)).toEqual([...uses, other]);
});
