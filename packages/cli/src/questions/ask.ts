/** Questions on a terminal. No message repeats an answer, which may be a pasted secret. */
import { wrap } from '../output/page.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';

const ATTEMPTS = 3;

/** Whether a person reads the output, and has not turned off the questions. */
export function isDialog({ io, global, argv = [] }: Context): boolean {
  const isTerminal = io.stdin.isTerminal && io.stdout.isTerminal && io.stderr.isTerminal;
  return isTerminal && global.json !== true && !argv.includes('--yes');
}

/** Unlike progress, the text of a question also appears with --quiet. */
export function tell({ io }: Context, lines: readonly string[]): void {
  io.stderr.write(`${lines.join('\n')}\n`);
}

export async function askUntilValid<T>(
  context: Context,
  question: string,
  help: string,
  read: (answer: string) => T | undefined,
): Promise<T> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
    const answer = read((await context.io.stdin.ask(question)).trim());
    if (answer !== undefined) return answer;
    tell(context, [help]);
  }
  throw usageError('the question got no valid answer', 'Nothing was changed. Repeat the command.');
}

/** Takes a number or a word. `readOther` accepts answers that the list does not have. */
export function askToChoose<Word extends string>(
  context: Context,
  question: string,
  choices: readonly (readonly [word: Word, meaning: string])[],
  byDefault: NoInfer<Word>,
  readOther: (answer: string) => NoInfer<Word> | undefined = () => undefined,
): Promise<Word> {
  const words = choices.map(([word]) => word);
  const lines = choices.map(([word, meaning], at) => `  ${at + 1}) ${meaning || word}`);
  tell(context, ['', ...wrap(question, context.view.width), ...lines]);
  const prompt = `Choose [${words.indexOf(byDefault) + 1}]: `;
  return askUntilValid(context, prompt, `Type a number from 1 to ${words.length}.`, (answer) => {
    if (answer === '') return byDefault;
    const numbered = /^\d+\)?$/.test(answer) ? words[Number.parseInt(answer, 10) - 1] : undefined;
    return numbered ?? words.find((word) => word === answer.toLowerCase()) ?? readOther(answer);
  });
}

/** The default is no. */
export function askYesOrNo(context: Context, question: string): Promise<boolean> {
  return askUntilValid(context, `${question} [y/N] `, 'Type y or n.', (answer) =>
    /^(?:y|yes|n|no|)$/i.test(answer) ? /^y/i.test(answer) : undefined,
  );
}
