/** Hands a printed command to the real parser, and performs nothing. */
import { type Command, CommanderError } from 'commander';
import { commandsFor } from '../commands/index.ts';
import { createProgram, dropOwnVersionOption } from '../program.ts';
import { type RunOptions, readSecrets } from '../run/read-options.ts';
import { readHold, readProxy } from '../run/read-ports.ts';

const silent = { write: () => true };
const io = { version: '0.1.0', stdout: silent, stderr: silent } as never;

const PLACEHOLDER = /^(?:[A-Z_=]+|\{\w+\})$/;
/** What an operator would write for a placeholder after a flag whose form `run` checks. */
const EXAMPLES: ReadonlyMap<string | undefined, string> = new Map([
  ['--secret', 'api'],
  ['--name', 'web'],
  ['--listen', ':80'],
  ['--hold', ':80'],
  ['--to', '127.0.0.1:81'],
]);

/** `undefined` if the words reach a command, and `run` and `service connect` take their flags together. */
export async function findRefusal(typed: readonly string[]): Promise<string | undefined> {
  const check = async (_verb: unknown, args: readonly string[], given: unknown): Promise<void> => {
    const options = given as RunOptions;
    if (typed[0] === 'run') for (const read of [readSecrets, readProxy, readHold]) read(options, args);
    if (typed[1] === 'connect') readSecrets({ secret: ['api'], restart: true, ...options });
  };
  const program = await createProgram(io, check, commandsFor(typed));
  const { options } = findCommand(program, typed);
  const words = typed.map((word, at) => {
    const [choice] = options.find(({ long }) => long === typed[at - 1])?.argChoices ?? [];
    return PLACEHOLDER.test(word) ? (choice ?? EXAMPLES.get(typed[at - 1]) ?? word) : word;
  });
  dropOwnVersionOption(program, words);
  return program.parseAsync(words, { from: 'user' }).then(
    () => undefined,
    (error: unknown) => (error instanceof CommanderError && error.exitCode === 0 ? undefined : String(error)),
  );
}

/** Whether the words are only the name of a command, perhaps with that of one flag, as in "see `rollcall run --restart`". */
export async function isMention(typed: readonly string[]): Promise<boolean> {
  const program = await createProgram(io, async () => undefined, commandsFor(typed));
  const { parent, options } = findCommand(program, typed);
  const names = options.some(({ long }) => long === typed.at(-1)) ? typed.slice(0, -1) : typed;
  return parent !== null && names.length === (parent === program ? 1 : 2);
}

function findCommand(command: Command, [word, ...rest]: readonly string[]): Command {
  const next = command.commands.find((each) => each.name() === word);
  return next === undefined ? command : findCommand(next, rest);
}
