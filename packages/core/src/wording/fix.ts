/** A next step as data, so that it is quoted in one place and a test can parse it. */

export interface Fix {
  /** Where to run it. Absent for the machine that shows it. */
  readonly host?: string;
  /** A command of `rollcall`, such as `service connect`. */
  readonly command: string;
  readonly args: readonly string[];
  /** A script must not run it: it has a placeholder, or needs a decision or a terminal. */
  readonly needsPerson?: true;
}

const PLAIN_WORD = /^[A-Za-z0-9_./:@%+,=-]+$/;

/** Quotes a path for the shell, so that a remedy can be pasted. */
export function shellWord(path: string): string {
  return PLAIN_WORD.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}

export function formatFix({ command, args }: Fix): string {
  return ['rollcall', command, ...args.map(shellWord)].join(' ');
}

export function formatCommand(command: string, ...args: readonly (string | number)[]): string {
  return formatFix({ command, args: args.map(String) });
}

/** In backticks, for a sentence. */
export function citeCommand(command: string, ...args: readonly (string | number)[]): string {
  return `\`${formatCommand(command, ...args)}\``;
}

/** Reads a command as the tables of advice write it: plain words, of which some are placeholders. */
export function readFix(line: string): Fix {
  const [, command = '', rest = ''] = /^rollcall ([a-z][a-z-]*(?: [a-z][a-z-]*)?)(.*)$/.exec(line) ?? [];
  return { command, args: rest.split(' ').filter(Boolean) };
}
