/** Settles an ambiguous credential: by a prompt on a terminal, and otherwise by an error with the complete command. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { type Answers, systems } from '@rollcall/core/internal/credentials';
import type { Context, VerbOptions } from '../verb.ts';

export const answerOptions: readonly VerbOptions[] = [
  { flags: '--secret-field <name>', description: 'for an issuer: the field or variable that is the secret' },
  {
    flags: '--database <kind>',
    description: 'for an issuer: the kind of database, if the login does not show it',
    choices: systems,
  },
];

/** The user's command with these answers as flags. */
export type CommandWith = (answers: Answers) => string;

export async function withAnswers(
  context: Context,
  answers: Answers,
  commandWith: CommandWith,
  parse: (answers: Answers) => string,
): Promise<string> {
  try {
    return parse(answers);
  } catch (error) {
    if (!isRollcallError(error, 'credential_ambiguous')) throw error;
    const { question, cause, choices } = error.details as unknown as Doubt;
    const answer = await ask(context, { question, cause, choices });
    if (answer !== undefined) return withAnswers(context, { ...answers, [question]: answer }, commandWith, parse);
    const hint = hintOf({ question, cause, choices }, answers, commandWith);
    throw new RollcallError('credential_ambiguous', { cause, ...(choices.length > 0 && { choices }), hint });
  }
}

interface Doubt {
  readonly question: keyof Answers;
  readonly cause: string;
  readonly choices: readonly string[];
}

function hintOf({ question, choices }: Doubt, answers: Answers, commandWith: CommandWith): string {
  if (question === 'literal')
    return `If the line sets a variable, begin it with "export". If the whole line is the secret: \`${commandWith({ literal: true })}\``;
  const commandOf = (choice: string): string => `\`${commandWith({ ...answers, [question]: choice })}\``;
  // A single example would be pasted, and only deleting the secret undoes the wrong database.
  if (question === 'database') return choices.map((choice) => `For ${choice}: ${commandOf(choice)}.`).join(' ');
  return `Choose one, for example: ${commandOf(choices[0] ?? 'NAME')}`;
}

/** There is no default, because a wrong guess shows only in the first rotation. */
async function ask({ io }: Context, { question, choices }: Doubt): Promise<string | boolean | undefined> {
  if (!io.stdin.isTerminal || !io.stderr.isTerminal) return undefined;
  const read = async (text: string): Promise<string> => (await io.stdin.ask(text)).trim();
  if (question === 'literal') {
    const answer = await read('Is the text before = a part of the secret? [y/n] ');
    return /^(?:y|yes|n|no)$/i.test(answer) ? /^y/i.test(answer) : undefined;
  }
  if (choices.length === 0) return undefined;
  io.stderr.write(choices.map((choice, at) => `  ${at + 1}) ${choice}\n`).join(''));
  const answer = await read(question === 'database' ? 'Which database is this login for? ' : 'Which is the secret? ');
  return choices.find((choice, at) => answer === choice || answer === String(at + 1));
}
