import { expect, it } from 'vitest';
import { participant, tokenRotation } from '../model/participant.fixture.ts';
import type { TokenFileState } from '../model/participant.ts';
import { findRestart } from './restart-blockers.ts';

const fileWith = (name: string, problem: string): TokenFileState => ({
  ...{ name, problem, isCurrent: true, isReloaded: false, restartsAtSwitch: true },
  programs: [{ service: name }],
});
const reverted = fileWith('api', 'managed_file_reverted');
const failed = fileWith('worker', 'run_restart_failed');

const findProblem = (tokenFiles: TokenFileState[], isAwaited: boolean) =>
  findRestart(tokenRotation('switch'), participant('web-1', { tokenFiles }), () => isAwaited)?.problem;

it('reports the fault of a file only while another host waits for a restart slot of its host', () => {
  expect(findProblem([reverted], true)).toBe('managed_file_reverted');
  expect(findProblem([reverted], false)).toBeUndefined();
});

it('reports a failed restart before another fault of the same host, in either order of the files', () => {
  expect(findProblem([reverted, failed], true)).toBe('run_restart_failed');
  expect(findProblem([failed, reverted], true)).toBe('run_restart_failed');
});
