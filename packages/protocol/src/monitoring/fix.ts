/** A next step as data, so that it is quoted in one place and a test can parse it. */
import { shellWord } from './doctor.ts';

export interface Fix {
  /** Where to run it. Absent for the machine that shows it. */
  readonly host?: string;
  /** A command of `rollcall`, such as `service connect`. */
  readonly command: string;
  readonly args: readonly string[];
}

export function formatFix({ command, args }: Fix): string {
  return ['rollcall', command, ...args.map(shellWord)].join(' ');
}
