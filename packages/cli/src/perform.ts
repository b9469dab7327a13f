/** Runs one command and reports its result. */

import { RollcallError } from '@rollcall/core/errors';
import { topCommands } from './commands/index.ts';
import { createContext } from './context.ts';
import { describeFailure, type Failure, failureJson, formatBlocked, formatFailure } from './failure.ts';
import { adaptHints, withPodHints } from './hints/pod-hints.ts';
import { withOldJsonFields } from './legacy/translate.ts';
import { createStyle } from './output/style.ts';
import type { Io, OutputStream } from './ports.ts';
import type { Context, GlobalOptions, Result, Verb } from './verb.ts';

interface CommandLine {
  readonly argv: readonly string[];
  readonly args: readonly string[];
  readonly options: unknown;
}

/** Returns the exit code. */
export async function performVerb(io: Io, verb: Verb, { argv, args, options }: CommandLine): Promise<number> {
  const plain = { ...createContext(io, options as GlobalOptions), argv };
  const words = topCommands.map(({ name }) => name);
  // What these print is a file, and may contain text of users.
  const context = /^(?:export|completion)\b/.test(verb.usage) ? plain : withPodHints(plain, words);
  return report(context, await attempt(() => verb.run(context, args, options)));
}

/** Parsing stopped early, so this reads `--json` and `--no-color` from the raw arguments. */
export function reportUnparsed(io: Io, argv: readonly string[], error: Error): Promise<number> {
  return report(createContext(io, { json: argv.includes('--json'), color: !argv.includes('--no-color') }), error);
}

async function attempt(act: () => Promise<Result>): Promise<Result | Error> {
  try {
    return await act();
  } catch (error) {
    return error instanceof Error ? error : new RollcallError('internal', {}, { cause: error });
  }
}

/** Prints the result or error, and returns the exit code. */
async function report(context: Context, outcome: Result | Error): Promise<number> {
  const { io, global, view } = context;
  const result = outcome instanceof Error ? undefined : outcome;
  const failed = outcome instanceof Error ? outcome : outcome.failure;
  const failure = failed === undefined ? undefined : describeFailure(failed);
  // If both streams go to the same place, print the failure only once.
  const isSeenTwice = io.isOutputCombined || (io.stdout.isTerminal && io.stderr.isTerminal);
  const isOutput = result === undefined && failure?.exit === 3 && global.json !== true && !isSeenTwice;

  if (global.json === true) writeJson(io, result, failure);
  else {
    if (global.quiet !== true) writeLines(io.stderr, await adaptHints(context, result?.notes ?? []));
    writeLines(io.stdout, await adaptHints(context, isOutput ? formatBlocked(failure, view) : (result?.text ?? [])));
  }
  if (failure !== undefined) {
    const errorView = { ...view, style: createStyle(io.stderr, io.env, global) };
    writeLines(
      io.stderr,
      await adaptHints(context, formatFailure(failure, errorView, { details: result === undefined && !isOutput })),
    );
  }
  return failure?.exit ?? result?.exit ?? 0;
}

function writeLines(stream: OutputStream, lines: readonly string[]): void {
  if (lines.length > 0) stream.write(`${lines.join('\n')}\n`);
}

/** Writes one document with the result, the error, or both if the error comes with blockers. */
function writeJson({ stdout }: Io, result: Result | undefined, failure: Failure | undefined): void {
  const error = failure === undefined ? {} : { error: failureJson(failure) };
  const document =
    failure === undefined ? withOldJsonFields(result?.json) : { ...error, ...((result?.json ?? {}) as object) };
  if (document !== undefined)
    stdout.write(`${JSON.stringify(document, undefined, stdout.isTerminal ? 2 : undefined)}\n`);
}
