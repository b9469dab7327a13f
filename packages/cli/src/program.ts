/** Builds the command tree, runs one command and reports its result. */

import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { Command, CommanderError, Help, type Option } from 'commander';
import { disableVerb } from './commands/access/disable.ts';
import { runVerb } from './commands/agent/run.ts';
import { createCompletionVerb } from './commands/completion.ts';
import { applyVerb, exportVerb } from './commands/fleet/apply.ts';
import { nouns } from './commands/index.ts';
import { dashboardVerb } from './commands/monitoring/dashboard.ts';
import { doctorVerb } from './commands/monitoring/doctor.ts';
import { statusVerb } from './commands/monitoring/status.ts';
import { createContext } from './context.ts';
import { describeFailure, type Failure, failureJson, formatBlocked, formatFailure } from './failure.ts';
import { translateArguments, withOldJsonFields, withOldVariables } from './legacy/translate.ts';
import { createStyle } from './output/style.ts';
import { adaptHints, withPodHints } from './pod-hints.ts';
import type { Io, OutputStream } from './ports.ts';
import { usageError } from './usage-error.ts';
import { addVerb, type Context, type GlobalOptions, type Result, type Verb } from './verb.ts';

const everyday: Readonly<Record<string, readonly string[]>> = {
  'Set up': ['hub init', 'secret import', 'host join-token', 'agent join', 'secret scan', 'service connect'],
  Rotate: ['rotation start', 'rotation watch', 'rotation advance'],
  Check: ['status'],
};

const NAME_COLUMNS = 18;

/** Runs `rollcall` with these arguments and returns its exit code: 0 done, 1 failed, 2 usage, 3 blocked. */
export async function runProgram(typed: readonly string[], given: Io): Promise<number> {
  const io = withOldVariables(given);
  let argv = typed;
  let exit = 0;
  const program: Command = createProgram(io, async (verb, args, options) => {
    const plain = { ...createContext(io, options as GlobalOptions), argv };
    const words = program.commands.map((command) => command.name());
    // What these print is a file, and may contain text of users.
    const context = /^(?:export|completion)\b/.test(verb.usage) ? plain : withPodHints(plain, words);
    exit = await report(context, await attempt(() => verb.run(context, args, options)));
  });
  try {
    argv = translateArguments(program, typed);
    // Commander's `help` accepts only one word, but people type `help pin approve`.
    const words = argv[0] === 'help' ? [...knownWords(program, argv.slice(1)), '--help'] : [...argv];
    dropOwnVersionOption(program, words);
    await program.parseAsync(words, { from: 'user' });
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return 0;
    // Parsing stopped early, so read `--json` and `--no-color` from the raw arguments.
    const context = createContext(io, { json: argv.includes('--json'), color: !argv.includes('--no-color') });
    return report(context, error instanceof CommanderError ? fromCommander(error, program, argv) : (error as Error));
  }
  return exit;
}

/** Builds the command tree. `perform` runs the selected command. */
export function createProgram(
  io: Io,
  perform: (verb: Verb, args: readonly string[], options: unknown) => Promise<void>,
): Command {
  const program: Command = new Command('rollcall');
  program
    .description('Authenticate the hosts of a fleet and rotate their credentials.')
    .version(io.version, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'show help')
    .option('--json', 'print the result as JSON')
    .option('--hub <address>', 'hub address: unix:PATH or https://HOST:PORT')
    .option('--operator-token-file <file>', 'operator token for an https:// hub')
    .option('--hub-root-file <file>', 'file that identifies an https:// hub')
    .option('--no-color', 'disable colors')
    .option('--quiet', 'hide progress messages and notes')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => io.stdout.write(text),
      writeErr: (text) => io.stderr.write(text),
      // `report` prints all errors in one format.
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
        return help
          .replace(/^(?=Options:)/m, () => formatEverydayCommands(program))
          .replace(/^Commands:/m, 'All commands:');
      },
      subcommandTerm: (command) => command.name(),
      visibleGlobalOptions: (command): Option[] => globalOptionsOf(program, command),
    })
    .addHelpText(
      'after',
      '\nEnvironment: ROLLCALL_HUB, ROLLCALL_OPERATOR_TOKEN_FILE, ROLLCALL_HUB_ROOT_FILE,\nNO_COLOR.\nExit codes: 0 done, 1 failed, 2 usage or configuration, 3 blocked or not ready.',
    );
  addVerb(program, statusVerb, perform);
  addVerb(program, dashboardVerb, perform);
  addVerb(program, runVerb, perform);
  for (const noun of nouns) {
    const parent = program.command(noun.name).summary(noun.summary).description(`${noun.summary}.`);
    for (const verb of noun.verbs) addVerb(parent, verb, perform);
  }
  addVerb(program, applyVerb, perform);
  addVerb(program, exportVerb, perform);
  addVerb(program, disableVerb, perform);
  addVerb(program, doctorVerb, perform);
  addVerb(
    program,
    createCompletionVerb(() => program),
    perform,
  );
  return program;
}

/** After a command, `--version` is an option of that command: the version of a secret. */
function dropOwnVersionOption(program: Command, words: readonly string[]): void {
  if (!program.commands.some((command) => words.includes(command.name()))) return;
  const at = program.options.findIndex((option) => option.long === '--version');
  (program.options as Option[]).splice(at, 1);
}

/** The global options, except those that the command redefines. */
function globalOptionsOf(program: Command, command: Command): Option[] {
  if (command === program) return [];
  const own = new Set(command.options.map((option) => option.long));
  return program.options.filter((option) => option.long !== '--version' && !own.has(option.long));
}

async function attempt(act: () => Promise<Result>): Promise<Result | Error> {
  try {
    return await act();
  } catch (error) {
    return error instanceof Error ? error : new RollcallError('internal', {}, { cause: error });
  }
}

/** Prints the result or error, and returns the exit code. */
async function report(context: Context, outcome: Result | Error): Promise<number> {
  const { io, global, view } = context;
  const result = outcome instanceof Error ? undefined : outcome;
  const failed = outcome instanceof Error ? outcome : outcome.failure;
  const failure = failed === undefined ? undefined : describeFailure(failed);
  // If both streams go to the same place, print the failure only once.
  const isSeenTwice = io.isOutputCombined || (io.stdout.isTerminal && io.stderr.isTerminal);
  const isOutput = result === undefined && failure?.exit === 3 && global.json !== true && !isSeenTwice;

  if (global.json === true) writeJson(io, result, failure);
  else {
    if (global.quiet !== true) writeLines(io.stderr, await adaptHints(context, result?.notes ?? []));
    writeLines(io.stdout, await adaptHints(context, isOutput ? formatBlocked(failure, view) : (result?.text ?? [])));
  }
  if (failure !== undefined) {
    const errorView = { ...view, style: createStyle(io.stderr, io.env, global) };
    writeLines(
      io.stderr,
      await adaptHints(context, formatFailure(failure, errorView, { details: result === undefined && !isOutput })),
    );
  }
  return failure?.exit ?? result?.exit ?? 0;
}

function writeLines(stream: OutputStream, lines: readonly string[]): void {
  if (lines.length > 0) stream.write(`${lines.join('\n')}\n`);
}

/** Writes one document with the result, the error, or both if the error comes with blockers. */
function writeJson({ stdout }: Io, result: Result | undefined, failure: Failure | undefined): void {
  const error = failure === undefined ? {} : { error: failureJson(failure) };
  const document =
    failure === undefined ? withOldJsonFields(result?.json) : { ...error, ...((result?.json ?? {}) as object) };
  if (document !== undefined)
    stdout.write(`${JSON.stringify(document, undefined, stdout.isTerminal ? 2 : undefined)}\n`);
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

/** Throws `usage` for an unknown command. Commander would silently show the parent's help instead. */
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

/** The longest valid command in the arguments. */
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

/** The first part of `rollcall --help`: the commands of a token rotation, in the order of their use. */
function formatEverydayCommands(program: Command): string {
  const lineOf = (name: string): string => {
    let command: Command | undefined = program;
    for (const word of name.split(' ')) command = command?.commands.find((each) => each.name() === word);
    return `  ${name.padEnd(NAME_COLUMNS)}${command?.summary() ?? ''}\n`;
  };
  return Object.entries(everyday)
    .map(([heading, names]) => `${heading}:\n${names.map(lineOf).join('')}\n`)
    .join('');
}
