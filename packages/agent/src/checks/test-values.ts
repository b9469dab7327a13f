/**
 * Finds out which values a server accepts, with the operator's check command, which only succeeds or fails. Real
 * clients use arbitrary exit codes, and also fail when the server is down. The server's value can also change during a
 * test, which would look as if it accepted two values. The result for a value therefore counts only if the same command
 * has succeeded with another value (the "reference") just before and just after it.
 */
import type { RunOutcome } from '../token-files/ports.ts';

/** Runs the command of a check with one value. Never rejects. */
export type RunCheck = (value: string) => Promise<RunOutcome>;

export interface ValueTest {
  /** The candidates for the reference, tried in this order until one succeeds. That shows that the server is up. */
  readonly references: readonly string[];
  /** The values whose result is wanted. */
  readonly values: readonly string[];
  /** A value that no server should accept. It is sent only if the server has rejected none of `values`. */
  readonly wrong?: string | undefined;
}

export type TestResult =
  | { readonly kind: 'answered'; readonly accepted: readonly string[]; readonly rejected: readonly string[] }
  /** `cause` describes a run of the command, and never contains a value. */
  | { readonly kind: 'inconclusive'; readonly cause: string };

/**
 * Tests the values, and returns which of them the server accepts and rejects. The reference counts as accepted. Runs
 * the command until a reference succeeds, then once for each other value, and then once more with the reference if
 * there was any other value.
 *
 * The result is `inconclusive` if no reference succeeds, if the reference fails the second time, or if the run for a
 * value times out, is killed or cannot start.
 */
export async function testValues(run: RunCheck, { references, values, wrong }: ValueTest): Promise<TestResult> {
  const reference = await findReference(run, references);
  if ('cause' in reference) return { kind: 'inconclusive', cause: reference.cause };
  const accepted = [reference.value];
  const rejected: string[] = [];
  for (const value of [...values, ...(wrong === undefined ? [] : [wrong])]) {
    const isWrongValueUnneeded = value === wrong && rejected.length > 0;
    if (value === reference.value || isWrongValueUnneeded) continue;
    const outcome = await run(value);
    if (outcome.kind !== 'exited') return { kind: 'inconclusive', cause: describeOutcome(outcome) };
    (outcome.status === 0 ? accepted : rejected).push(value);
  }
  const hasTestedOthers = accepted.length + rejected.length > 1;
  const again = hasTestedOthers ? await findReference(run, [reference.value]) : reference;
  if ('cause' in again) return { kind: 'inconclusive', cause: `${again.cause}, after it had just succeeded` };
  return { kind: 'answered', accepted, rejected };
}

/** Returns the first value with which the command succeeds or, if there is none, why the first run failed. */
async function findReference(
  run: RunCheck,
  values: readonly string[],
): Promise<{ readonly value: string } | { readonly cause: string }> {
  let cause: string | undefined;
  for (const value of values) {
    const outcome = await run(value);
    if (isSuccess(outcome)) return { value };
    cause ??= describeOutcome(outcome);
  }
  return { cause: cause ?? 'there is no value to test' };
}

/** Returns whether the command exited with status 0. */
export function isSuccess(outcome: RunOutcome): boolean {
  return outcome.kind === 'exited' && outcome.status === 0;
}

/** Describes how a run of the command finished, such as `the command exited with status 7`. */
export function describeOutcome(outcome: RunOutcome): string {
  if (outcome.kind === 'exited') return `the command exited with status ${outcome.status}`;
  if (outcome.kind === 'not_started') return `the command could not start: ${outcome.cause}`;
  return outcome.kind === 'timed_out' ? 'the command timed out' : 'the command was killed';
}
