/** Commands that users configure. Their arguments and output may contain secrets, so no failure quotes them. */
import type { Environment } from './proxy-choice.ts';

export type Run = (command: readonly string[], options: RunOptions) => Promise<RunOutcome>;

export interface RunOptions {
  /** Standard input, which other users cannot read, unlike arguments. */
  readonly input?: string | Uint8Array;
  /** Receives standard output, which is otherwise discarded. */
  readonly onOutput?: (chunk: Uint8Array) => void;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** If set, `signal` never kills the program. The agent waits this much longer, and then leaves it running. */
  readonly finishMs?: number;
  /** Keeps the caller's directory and terminal, so that the program can prompt. A timeout then spares its children. */
  readonly isAttached?: boolean;
}

export type RunOutcome =
  | { readonly kind: 'exited'; readonly status: number }
  /** Killed by a signal that the agent did not send. */
  | { readonly kind: 'killed' }
  | { readonly kind: 'timed_out' }
  | { readonly kind: 'not_started'; readonly cause: string }
  | { readonly kind: 'aborted' };

export interface ReadOptions extends Omit<RunOptions, 'onOutput' | 'finishMs' | 'signal'> {
  readonly maxBytes: number;
  readonly signal?: AbortSignal | undefined;
}

export type ReadOutcome = (RunOutcome | { readonly kind: 'too_long' }) & {
  readonly output: Buffer;
  /** Completes "the command …". `undefined` if it exited with 0. */
  readonly failure: string | undefined;
};

/** Collects standard output, and kills a program that prints too much. */
export async function readCommand(
  run: Run,
  command: readonly string[],
  { maxBytes, ...options }: ReadOptions,
): Promise<ReadOutcome> {
  const chunks: Uint8Array[] = [];
  const tooLong = new AbortController();
  let bytes = 0;
  const onOutput = (chunk: Uint8Array): void => {
    bytes += chunk.length;
    if (bytes <= maxBytes) chunks.push(chunk);
    else tooLong.abort();
  };
  const signal = options.signal ? AbortSignal.any([options.signal, tooLong.signal]) : tooLong.signal;
  const outcome = await run(command, { ...options, signal, onOutput });
  const output = Buffer.concat(chunks);
  if (bytes > maxBytes) return { kind: 'too_long', output, failure: `printed more than ${maxBytes} bytes` };
  return { ...outcome, output, failure: describeFailure(outcome, options.timeoutMs) };
}

export function describeFailure(outcome: RunOutcome, timeoutMs: number): string | undefined {
  switch (outcome.kind) {
    case 'exited':
      return outcome.status === 0 ? undefined : `exited with status ${outcome.status}`;
    case 'killed':
      return 'was killed by a signal';
    case 'timed_out':
      return `did not exit within ${timeoutMs} ms`;
    case 'not_started':
      return `did not start: ${outcome.cause}`;
    case 'aborted':
      return 'was stopped';
  }
}

/** A command needs its own credentials, such as GH_TOKEN, but none of the agent's settings. */
export function withoutOwnSettings(environment: Environment): Environment {
  return Object.fromEntries(
    Object.entries(environment).filter(([name]) => !/^(?:ROLLCALL_|NOTIFY_SOCKET$)/.test(name)),
  );
}
