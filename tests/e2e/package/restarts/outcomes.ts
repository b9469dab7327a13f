/** The outcomes that the contract allows. Each asks the program itself, and compares that with its file and the rotation. */
import type { RotationStatus } from '@rollcall/protocol';
import { expect } from 'vitest';
import { waitUntil } from '../../harness/wait-until.ts';
import type { Driver } from './drivers.ts';
import { PATIENCE_MS } from './host.ts';
import type { Program } from './program.ts';

/** The cause that a rotation reports after a crash of `daemon.py`. */
export const EXITED: RegExp = /exited with status 3/;

/** Waits until the rotation is done, and expects that the program and its file have the same new token. */
export async function expectRotated(program: Program): Promise<void> {
  await program.waitUntilServing('new');
  await program.secret.waitForPhase('done');
  const token = program.readToken();
  expect(token).not.toBe(program.oldToken);
  expect(await program.ask()).toBe(token);
}

/** Expects that the rotation blocks with `cause` before it disables the old version. */
export async function expectBlocked({ secret }: Program, cause: RegExp): Promise<void> {
  const isBlocked = ({ blockers }: RotationStatus): boolean =>
    blockers.some((blocker) => blocker.verdict === 'blocked' && cause.test(JSON.stringify(blocker)));
  const hasDisabled = ({ rotation }: RotationStatus): boolean => ['disable', 'done'].includes(rotation.phase);
  const { rotation } = await secret.waitForStatus(
    `is blocked by ${cause}`,
    (one) => isBlocked(one) || hasDisabled(one),
  );
  expect(rotation.phase).toBeOneOf(['switch', 'observe']);
}

/** Expects that a process with the old token replaces the one with the new token, and that the file has the old token too. */
export async function expectRolledBack(program: Program): Promise<void> {
  const { oldToken } = program;
  await program.waitForEvent('start old');
  expect(program.listStarts()[0]).toBe('new');
  // A retry can begin at any time, so this waits for a moment in which both agree.
  const isRestored = async (): Promise<boolean> =>
    (await program.ask()) === oldToken && program.readToken() === oldToken;
  await waitUntil(`${program.name} and its file have the old token`, isRestored, {
    withinMs: PATIENCE_MS,
    everyMs: 1_000,
    story: () => program.listEvents().join(', '),
  });
}

/** Expects that the failed restart blocks the rotation, and that the driver's rollback or else the operator's restores the program. */
export async function expectContained(program: Program, driver: Driver, cause: RegExp): Promise<void> {
  await expectBlocked(program, cause);
  if (!driver.rollsBack) {
    expect(program.listStarts()).not.toContain('old');
    await program.secret.rollBack();
  }
  await expectRolledBack(program);
}

/** Completes a rotation, after which the program's token counts as the old one. Returns the ages of the processes that it has started. */
export async function completeRotation(program: Program): Promise<string[]> {
  await program.secret.rotate();
  await expectRotated(program);
  const starts = program.listStarts();
  program.reset(program.readToken());
  return starts;
}
