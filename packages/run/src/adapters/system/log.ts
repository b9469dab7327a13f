/** The wrapper's own lines on standard error. */
import { writeSync } from 'node:fs';
import { type ErrorCode, errorTable, isRollcallError } from '@rollcall/core/errors';
import type { WrapperError } from '../../supervisor/state.ts';

const REPEAT_MS = 60_000;
const warnedAtMs = new Map<string, number>();

/** `process.stderr` would make a pipe non-blocking, also for the program. */
export function say(text: string): void {
  try {
    writeSync(2, `rollcall: ${text}\n`);
  } catch {
    // The program must go on without a log.
  }
}

export function warn(code: ErrorCode, cause?: string): void {
  const { text, hint } = errorTable[code];
  say(`${code}: ${text}${cause ? ` (${cause})` : ''}\n  hint  ${hint}`);
}

/** Leaves out the message of an unknown error, which could contain a token. */
export function describeError(thrown: unknown): WrapperError {
  if (isRollcallError(thrown)) return { code: thrown.code, cause: Object.values(thrown.details).join(', ') };
  const { code, name = 'unknown' } = (thrown ?? {}) as Partial<NodeJS.ErrnoException>;
  return { code: 'internal', cause: code ?? name };
}

/** For an error that the wrapper survives, and may meet several times a second. */
export function warnAbout(thrown: unknown): void {
  const { code, cause } = describeError(thrown);
  const key = `${code} ${cause}`;
  const nowMs = performance.now();
  if (nowMs - (warnedAtMs.get(key) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS) return;
  warnedAtMs.set(key, nowMs);
  warn(code, cause);
}

/** Returns `undefined` after a warning if `act` throws. */
export function survive<T>(act: () => T): T | undefined {
  try {
    return act();
  } catch (thrown) {
    warnAbout(thrown);
    return undefined;
  }
}
