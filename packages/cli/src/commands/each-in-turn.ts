/** Runs one command for several names, and joins the results. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import { describeFailure, failureJson, formatFailure } from '../failure.ts';
import { formatNames } from '../output/page.ts';
import type { Context, Result } from '../verb.ts';

export interface Outcome {
  readonly name: string;
  readonly result?: Result;
  readonly failure?: RollcallError | undefined;
}

/** Any other error than Rollcall's own still ends the command. */
export function attempt(name: string, act: () => Promise<Result>): Promise<Outcome> {
  return act().then(
    (result) => ({ name, result, failure: result.failure }),
    (failure: unknown) => (isRollcallError(failure) ? { name, failure } : Promise.reject(failure as Error)),
  );
}

/** The JSON has a list `KINDs`, whose entries have their name as `KIND`. The command ends with the code of the first failure. */
export function joinOutcomes({ view }: Context, kind: string, outcomes: readonly Outcome[]): Result & { json: object } {
  const failed = outcomes.flatMap(({ name, failure }) => (failure ? { name, ...describeFailure(failure) } : []));
  const entries = outcomes.map(({ name, result, failure }) => ({
    [kind]: name,
    ...(result?.json as object | undefined),
    ...(failure && { error: failureJson(describeFailure(failure)) }),
  }));
  const paragraphs = [
    ...outcomes.map(({ result }) => result?.text ?? []),
    ...failed.map((one) => [view.style.bold(printable(one.name)), ...formatFailure(one, view, { details: true })]),
  ];
  const first = outcomes.find(({ failure }) => failure)?.failure;
  const hint = `See the output for the next step for ${formatNames(failed.map(({ name }) => name))}.`;
  return {
    json: { [`${kind}s`]: entries },
    notes: outcomes.flatMap(({ result }) => result?.notes ?? []),
    text: paragraphs.filter(({ length }) => length > 0).flatMap((lines, at) => (at === 0 ? lines : ['', ...lines])),
    ...(first && { failure: new RollcallError(first.code, { hint }, { cause: first.cause }) }),
  };
}
