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
