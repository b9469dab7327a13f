/** The parts of which `service connect` builds its text for each kind of program. */
import { type View, wrap } from '../page.ts';

export interface Description {
  readonly lines: readonly string[];
  /** Absent if nothing stops. */
  readonly question?: string | undefined;
}

export interface Report {
  /** One sentence about the program now. */
  readonly state: string;
  readonly details: readonly string[];
  readonly warnings: readonly string[];
}

export function wrapAll(lines: readonly string[], { width }: View): string[] {
  return lines.flatMap((line) => wrap(line, width));
}
