/** One setting in the configuration file of an application. */
import type { EnvVariable } from '@rollcall/core/keys';

export interface Setting {
  /** Its sections, then its key. */
  readonly path: readonly string[];
  readonly reading: EnvVariable;
}

/** The whole file is unusable. `problem` repeats no part of it. */
export interface Unreadable {
  readonly line: number;
  readonly problem: string;
}

export function doubt(line: number, problem: string): EnvVariable {
  return { line, value: null, problem };
}

export const TOO_DEEP: Unreadable = { line: 1, problem: 'it is nested too deeply, or has too many aliases' };

/** Programs turn these into numbers, and so may use other digits than the file has. */
const RESPELLED = /^[-+]?(?:0[\d_]+|0[xob][\da-f_]+|[\d_]*\.\d*0|[\d.]+e[-+]?\d+|\d+(?:_\d+)+|\d{16,})$/i;

/** Returns the reading of a decoded value. `mayBeNumber`: the file has it without quotes. */
export function readScalar(line: number, value: string, mayBeNumber: boolean): EnvVariable {
  if (value.includes('\n')) return doubt(line, 'the value has a line break');
  return mayBeNumber && RESPELLED.test(value) ? doubt(line, 'programs read it as a number') : { line, value };
}
