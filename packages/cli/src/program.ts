/**
 * The top level of the `rollcall` command line. It builds the command tree with Commander, translates the arguments and
 * environment variables of older releases, and runs the selected command (a "verb") through `perform.ts`. Only the
 * modules of commands that the arguments may select are loaded.
 */

import type { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { Command, CommanderError, Help, type Option } from 'commander';
import { commandsFor, everydayCommands, topCommands } from './commands/index.ts';
import { translateArguments, withOldVariables } from './legacy/translate.ts';
import type { Io } from './ports.ts';
import { usageError } from './usage-error.ts';
import { addVerb, type Verb } from './verb.ts';

type Perform = (verb: Verb, args: readonly string[], options: unknown) => Promise<void>;

const NAME_COLUMNS = 18;

/** Runs `rollcall` with these arguments and returns its exit code: 0 done, 1 failed, 2 usage, 3 blocked. */
export async function runProgram(typed: readonly string[], given: Io): Promise<number> {
  const io = withOldVariables(given);
  let argv = typed;
  let exit = 0;
  const perform: Perform = async (verb, args, options) => {
    const { performVerb } = await import('./perform.ts');
    exit = await performVerb(io, verb, { argv, args, options });
  };
  const program = await createProgram(io, perform, commandsFor(typed));
  try {
    argv = translateArguments(program, typed);
    // Commander's `help` accepts only one word, but people type `help pin approve`.
    const words = argv[0] === 'help' ? [...knownWords(program, argv.slice(1)), '--help'] : [...argv];
    dropOwnVersionOption(program, words);
    await program.parseAsync(words, { from: 'user' });
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return 0;
    const { reportUnparsed } = await import('./perform.ts');
    return reportUnparsed(
      io,
      argv,
      error instanceof CommanderError ? fromCommander(error, program, argv) : (error as Error),
    );
  }
  return exit;
}

/**
 * Builds the command tree. `perform` runs the selected command. Top-level commands that are not in `needed` appear in
 * the help, but their modules are not loaded.
 */
export async function createProgram(
  io: Io,
  perform: Perform,
  needed: typeof topCommands = topCommands,
): Promise<Command> {
  const program: Command = new Command('rollcall');
  program
    .description('Authenticate the hosts of a fleet and rotate their credentials.')
    .version(io.version, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'show help')
    .option('--json', 'print the result as JSON')
    .option('--hub <address>', 'hub address: unix:PATH or https://HOST:PORT')
    .option('--operator-token-file <file>', 'file with the operator token for an https:// hub')
    .option('--hub-root-file <file>', 'hub-root.json, to verify an https:// hub')
    .option('--no-color', 'disable colors')
    .option('--quiet', 'hide progress messages and notes')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => io.stdout.write(text),
      writeErr: (text) => io.stderr.write(text),
      // `perform.ts` prints all errors in one format.
      outputError: () => undefined,
      getOutHelpWidth: () => limits.outputColumns,
      getErrHelpWidth: () => limits.outputColumns,
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    })
    .configureHelp({
      showGlobalOptions: true,
      formatHelp: (command, helper): string => {
        const help = Help.prototype.formatHelp.call(helper, command, helper);
        if (command !== program) return help;
        return help.replace(/^(?=Options:)/m, formatEverydayCommands).replace(/^Commands:/m, 'All commands:');
      },
      subcommandTerm: (command) => command.name(),
      visibleGlobalOptions: (command): Option[] => globalOptionsOf(program, command),
    })
    .addHelpText(
      'after',
      '\nEnvironment: ROLLCALL_HUB, ROLLCALL_OPERATOR_TOKEN_FILE, ROLLCALL_HUB_ROOT_FILE,\nNO_COLOR.\nExit codes: 0 done, 1 failed, 2 usage or configuration, 3 blocked or not ready.',
    );
  for (const top of topCommands) {
    const loaded = needed.includes(top) ? await top.load(program) : { verbs: [] };
    if ('verbs' in loaded) {
      const parent = program.command(top.name).summary(top.summary).description(`${top.summary}.`);
      for (const verb of loaded.verbs) addVerb(parent, verb, perform);
    } else addVerb(program, loaded, perform);
  }
  return program;
}

/**
 * Removes the global `--version` option if the arguments contain a command, because `--version` is then that command's
 * own option for the version of a secret.
 */
export function dropOwnVersionOption(program: Command, words: readonly string[]): void {
  if (!program.commands.some((command) => words.includes(command.name()))) return;
  const at = program.options.findIndex((option) => option.long === '--version');
  (program.options as Option[]).splice(at, 1);
}

/** Returns the global options to show in a command's help, except those that the command redefines. */
function globalOptionsOf(program: Command, command: Command): Option[] {
  if (command === program) return [];
  const own = new Set(command.options.map((option) => option.long));
  return program.options.filter((option) => option.long !== '--version' && !own.has(option.long));
}

/** Converts a Commander error to a `usage` error. */
function fromCommander(error: CommanderError, program: Command, argv: readonly string[]): RollcallError {
  const hint = `See \`${innermostCommand(program, argv)} --help\`.`;
  if (error.code === 'commander.help') return usageError('missing command', hint);
  const reason = error.message
    .replace(/^error: /, '')
    // Do not echo extra arguments, because one may be a secret.
    .replace(/( but got \d+): .*/s, '$1')
    .replaceAll('\n', ' ')
    .replace(/\.$/, '');
  const matches = suggestCommands(/^unknown command '([^']+)'/.exec(reason)?.[1], program, argv);
  return usageError(reason, matches === undefined ? hint : `Did you mean ${matches}? ${hint}`);
}

/**
 * Returns the words after `help` unchanged, or throws `usage` if they are not a command. Commander would silently show
 * the parent's help instead.
 */
function knownWords(program: Command, words: readonly string[]): readonly string[] {
  let command = program;
  for (const word of words.filter((each) => !each.startsWith('-'))) {
    if (command.commands.length === 0) break;
    const next = command.commands.find((each) => each.name() === word);
    if (next === undefined)
      throw usageError(`unknown command '${word}'`, `See \`${innermostCommand(program, words)} --help\`.`);
    command = next;
  }
  return words;
}

/** Suggests up to three full commands for a subcommand typed without its group, such as `init`. */
function suggestCommands(word: string | undefined, program: Command, argv: readonly string[]): string | undefined {
  if (word === undefined || innermostCommand(program, argv) !== program.name()) return undefined;
  const matches = program.commands.filter(({ commands }) => commands.some((each) => each.name() === word));
  if (matches.length === 0 || matches.length > 3) return undefined;
  return matches.map((noun) => `\`${program.name()} ${noun.name()} ${word}\``).join(' or ');
}

/** Returns the most specific valid command in the arguments, such as `rollcall host add`. */
function innermostCommand(program: Command, argv: readonly string[]): string {
  const path = [program.name()];
  let command: Command | undefined = program;
  for (const word of argv) {
    const next: Command | undefined = command.commands.find((each) => each.name() === word);
    if (next === undefined) continue;
    path.push(word);
    command = next;
  }
  return path.join(' ');
}

/** Returns the list of common commands that opens `rollcall --help`. */
function formatEverydayCommands(): string {
  const lineOf = ([name, summary]: [string, string]): string => `  ${name.padEnd(NAME_COLUMNS)}${summary}\n`;
  return Object.entries(everydayCommands)
    .map(([heading, commands]) => `${heading}:\n${Object.entries(commands).map(lineOf).join('')}\n`)
    .join('');
}
