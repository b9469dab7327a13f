/** The class of all errors. Their codes and texts are in `error-rows/`. */
import { rows } from './error-rows/index.ts';
import { formatText } from './remedies/fill.ts';

export interface ErrorRow {
  /** HTTP status. */
  readonly status: number;
  /** Exit code of a command: 1 failed, 2 usage or configuration, 3 blocked. */
  readonly exit: 1 | 2 | 3;
  /** Shown to everyone, so it never contains input. */
  readonly text: string;
  /** What to do next. */
  readonly hint: string;
  readonly retryable: boolean;
}

export type ErrorCode = keyof typeof rows;

export const errorTable: Readonly<Record<ErrorCode, ErrorRow>> = Object.fromEntries(
  Object.entries(rows).map(([code, [status, exit, text, hint, retry]]) => [
    code,
    { status, exit, text, hint: typeof hint === 'string' ? hint : formatText(hint.text), retryable: retry === 'retry' },
  ]),
) as Record<ErrorCode, ErrorRow>;

/** Details of one occurrence. They are printed, logged and sent, so they never contain a secret or raw input. */
export type ErrorDetails = Readonly<Record<string, string | number | boolean | null | readonly string[]>>;

export class RollcallError<Code extends ErrorCode = ErrorCode> extends Error {
  override readonly name = 'RollcallError';
  readonly code: Code;
  readonly details: ErrorDetails;

  constructor(code: Code, details: ErrorDetails = {}, options: { readonly cause?: unknown } = {}) {
    super(errorTable[code].text, options);
    this.code = code;
    this.details = details;
  }

  get row(): ErrorRow {
    return errorTable[this.code];
  }
}

/** Whether `error` is a `RollcallError` of this code. */
export function isRollcallError<Code extends ErrorCode>(error: unknown, code?: Code): error is RollcallError<Code> {
  return error instanceof RollcallError && (code === undefined || error.code === code);
}
