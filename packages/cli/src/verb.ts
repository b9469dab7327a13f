/**
 * The types and helpers with which every CLI command is defined, and the code that registers a command with Commander.
 * In `rollcall host add`, `host` is the "noun" and `add` is the "verb". A verb's `run` function receives a `Context`
 * and returns a `Result`, which `perform.ts` prints as text or JSON.
 */

import type { RollcallError } from '@rollcall/core/errors';
import { type Command, Option } from 'commander';
import type { HubClient } from './hub/client.ts';
import type { View } from './output/page.ts';
import type { Io } from './ports.ts';

/** Options that every verb accepts. */
export interface GlobalOptions {
  readonly json?: boolean;
  readonly hub?: string;
  readonly operatorTokenFile?: string;
  readonly hubRootFile?: string;
  readonly color?: boolean;
  readonly quiet?: boolean;
}

/** What a running command can use. */
export interface Context {
  readonly io: Io;
  readonly global: GlobalOptions;
  /** The raw command line, for information that the parsed options do not preserve. */
  readonly argv?: readonly string[];
  /** Formatting settings for standard output. */
  readonly view: View;
  /** Returns a client for the hub's operator API. */
  readonly hub: (where?: { readonly dir?: string | undefined }) => HubClient;
  /** Fetches the hub's time, which can differ from the wall clock even on the hub's machine. */
  readonly hubTimeMs: () => Promise<number>;
  /** Writes a progress line to standard error, unless --quiet is given. */
  readonly progress: (line: string) => void;
  /** Rewrites suggested commands for use with Kubernetes. Set only when running in a pod: see `pod-hints.ts`. */
  readonly adaptHints?: (lines: readonly string[]) => Promise<readonly string[]>;
  /** Throws unless the user confirms or passed --yes. */
  readonly confirm: (question: string, options: { readonly yes?: boolean }) => Promise<void>;
}

/** What a command returns for printing. */
export interface Result {
  /** The output for --json, or `undefined` if the command wrote its own output. */
  readonly json: unknown;
  /** The human-readable output. */
  readonly text: readonly string[];
  /**
   * Lines for standard error, written before `text`. Redirected output then contains only the text, such as a token.
   */
  readonly notes?: readonly string[];
  readonly exit?: number;
  /** An error to report along with the output. */
  readonly failure?: RollcallError;
}

/** The human-readable part of a result. */
export type Shown = Pick<Result, 'text' | 'notes'>;

/** The declaration of one flag of a verb. */
export interface VerbOptions {
  readonly flags: string;
  readonly description: string;
  readonly choices?: readonly string[];
  readonly required?: boolean;
  /**
   * Whether the flag can be repeated to build a list. Unlike with `<value...>`, each occurrence consumes one word, so a
   * positional argument may follow it.
   */
  readonly repeats?: boolean;
  /** Whether to omit the flag from the help, the reference and shell completion. The flag still works. */
  readonly hidden?: boolean;
}

/** One command. */
export interface Verb {
  /** In Commander syntax, such as `add <host>`. */
  readonly usage: string;
  /** One line in the list of commands. */
  readonly summary: string;
  /** Text that follows the summary in this command's help. */
  readonly details?: string;
  readonly examples: readonly string[];
  readonly options: readonly VerbOptions[];
  /**
   * For a command with many flags: the headings of its help and reference, each with its flags, in the order to show
   * them.
   */
  readonly groups?: Readonly<Record<string, readonly string[]>> | undefined;
  readonly run: (context: Context, args: readonly string[], options: unknown) => Promise<Result>;
}

/** A group of commands. Its name and summary are declared in `commands/index.ts`. */
export interface Noun {
  readonly verbs: readonly Verb[];
}

/**
 * Creates a verb whose `run` receives its options as the type `Options`. That type is asserted, and not checked against
 * the declared flags.
 */
export function defineVerb<Options = object>(
  verb: Omit<Verb, 'options' | 'run'> & {
    readonly options?: readonly VerbOptions[];
    readonly run: (context: Context, args: readonly string[], options: Options) => Promise<Result>;
  },
): Verb {
  return {
    ...verb,
    options: verb.options ?? [],
    run: (context, args, options) => verb.run(context, args, options as Options),
  };
}

/** Returns the property under which a verb receives the option, such as `drainTimeout` for `--drain-timeout`. */
export function optionKeyOf({ flags }: Pick<VerbOptions, 'flags'>): string {
  return new Option(flags).attributeName();
}

/** The `--yes` flag, for verbs that ask for confirmation because they cannot be undone. */
export const yesOption: VerbOptions = { flags: '--yes', description: 'skip the confirmation prompt' };

/** Returns the options in the order of their groups, each with its heading. Those without a group come last. */
function sortIntoGroups({ options, groups = {} }: Verb): (VerbOptions & { readonly heading?: string })[] {
  const nameOf = ({ flags }: VerbOptions): string => flags.split(' ')[0] ?? '';
  const grouped = Object.entries(groups).flatMap(([heading, names]) =>
    names.flatMap((name) => options.filter((one) => nameOf(one) === name).map((one) => ({ ...one, heading }))),
  );
  return [...grouped, ...options.filter((one) => !grouped.some(({ flags }) => flags === one.flags))];
}

/** Registers the verb under `parent`, with `perform` as its action. */
export function addVerb(
  parent: Command,
  verb: Verb,
  perform: (verb: Verb, args: readonly string[], options: unknown) => Promise<void>,
): Command {
  const description = [`${verb.summary}.`, verb.details ?? []].flat().join(' ');
  const command = parent.command(verb.usage).summary(verb.summary).description(description);
  for (const { flags, description, choices, required, repeats, hidden = false, heading } of sortIntoGroups(verb)) {
    const option = new Option(flags, required === true ? `${description} (required)` : description).makeOptionMandatory(
      required === true,
    );
    option.hideHelp(hidden);
    if (heading !== undefined) option.helpGroup(`${heading}:`);
    if (flags.endsWith(HOSTS))
      option.argParser((text, earlier: string[] | undefined) => [...(earlier ?? []), ...splitHosts(text)]);
    if (repeats) option.argParser((text, earlier: string[] | undefined) => [...(earlier ?? []), text]);
    command.addOption(choices === undefined ? option : option.choices(choices));
  }
  // Every command accepts `--yes`, so that a script can always pass it. `run` is the exception, because it leaves
  // unknown flags to its program.
  const ignoresYes = !verb.usage.startsWith('run ') && !verb.options.some(({ flags }) => flags.includes('--yes'));
  if (ignoresYes) command.addOption(new Option('--yes').hideHelp());
  // Otherwise --help would be alone under a heading of its own.
  const lastHeading = Object.keys(verb.groups ?? {}).at(-1);
  if (lastHeading !== undefined)
    command.addHelpOption(new Option('-h, --help', 'show help').helpGroup(`${lastHeading}:`));
  command.addHelpText(
    'after',
    `\nExample${verb.examples.length === 1 ? '' : 's'}:\n${verb.examples.map((line) => `  ${line}`).join('\n')}`,
  );
  return command.action(async () => {
    const firstHost = verb.usage.endsWith(HOSTS) ? command.registeredArguments.length - 1 : Infinity;
    const args = command.args.flatMap((text, at) => (at < firstHost ? text : splitHosts(text)));
    const { yes: _yes, ...others } = command.optsWithGlobals();
    await perform(verb, args, ignoresYes ? others : command.optsWithGlobals());
  });
}

const HOSTS = '<host...>';

/**
 * Splits a list of hosts at commas and line breaks, so that `a,b` means the same as `a b`. An empty argument is kept,
 * so that an unset shell variable causes an error.
 */
function splitHosts(text: string): string[] {
  const hosts = text
    .split(/[,\n]/)
    .map((host) => host.trim())
    .filter((host) => host !== '');
  return hosts.length === 0 ? [text] : hosts;
}
