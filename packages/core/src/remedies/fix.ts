/** Represents a `rollcall` command as data, and formats it for a shell. */

export interface Fix {
  /** Where to run it. Absent for the machine that shows it. */
  readonly host?: string;
  /** A command of `rollcall`, such as `service connect`. */
  readonly command: string;
  readonly args: readonly string[];
  /** A script must not run it: it has a placeholder, or needs a decision, a terminal or an earlier edit. */
  readonly needsPerson?: true;
}

const PLAIN_WORD = /^[A-Za-z0-9_./:@%+,=-]+$/;

/** Quotes a path for the shell, so that a remedy can be pasted. */
export function shellWord(path: string): string {
  return PLAIN_WORD.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}

/** Returns the command line, with each argument quoted if it needs that. */
export function formatFix({ command, args }: Fix): string {
  return ['rollcall', command, ...args.map(shellWord)].join(' ');
}

/** Like `formatFix`, for a command and its arguments. */
export function formatCommand(command: string, ...args: readonly (string | number)[]): string {
  return formatFix({ command, args: args.map(String) });
}

/** Returns the command line in backticks, for use in a sentence. */
export function citeCommand(command: string, ...args: readonly (string | number)[]): string {
  return `\`${formatCommand(command, ...args)}\``;
}
