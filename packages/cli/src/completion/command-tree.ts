/** Extracts commands and options from the program, so that the completion scripts always match it. */
import { authMethods } from '@rollcall/core/auth-methods';
import type { Command, Option } from 'commander';

export interface Word {
  readonly name: string;
  readonly about: string;
}

/** How to complete an argument or an option's value. */
export type Value =
  | { readonly kind: 'none' }
  | { readonly kind: 'words'; readonly words: readonly string[] }
  | { readonly kind: 'file' | 'directory' | 'host' | 'secret' | 'anything' };

export interface CompletedOption extends Word {
  readonly value: Value;
}

export interface CompletedCommand {
  /** For example ` host add`, with a space before each word. Empty for the root command. */
  readonly path: string;
  readonly commands: readonly Word[];
  readonly options: readonly CompletedOption[];
  /** The first argument. */
  readonly argument: Value;
  /** Whether any argument or option is a host or secret name, which only the hub can list. */
  readonly takesNames: boolean;
}

/** Lists the root command, then all subcommands. */
export function commandTree(program: Command): readonly CompletedCommand[] {
  const everywhere = program.options.filter((option) => option.long !== '--version').map(describeOption);
  const visit = (command: Command, path: string): CompletedCommand[] => {
    const own = command.options.filter(({ hidden }) => !hidden).map(describeOption);
    const names = new Set(own.map(({ name }) => name));
    const args = command.registeredArguments.map((argument) => kindOf(argument.name()));
    return [
      {
        path,
        commands: command.commands.map((each) => ({ name: each.name(), about: each.summary() })),
        options: [...own, ...everywhere.filter(({ name }) => !names.has(name)), help],
        argument: args[0] ?? { kind: 'none' },
        takesNames: [...args, ...own.map(({ value }) => value)].some(
          ({ kind }) => kind === 'host' || kind === 'secret',
        ),
      },
      ...command.commands.flatMap((each) => visit(each, `${path} ${each.name()}`)),
    ];
  };
  return visit(program, '');
}

const help: CompletedOption = { name: '--help', about: 'show help', value: { kind: 'none' } };

export function describeOption(option: Option): CompletedOption {
  const value = /[<[]([^>\].]+)/.exec(option.flags)?.[1];
  return {
    name: option.long ?? option.flags,
    about: option.description,
    value: option.argChoices === undefined ? kindOf(value) : { kind: 'words', words: option.argChoices },
  };
}

/** Infers the kind from the placeholder in the help text, such as `file`, `dir` or `on|off`. */
export function kindOf(name: string | undefined): Value {
  if (name === undefined) return { kind: 'none' };
  if (name === 'host') return { kind: 'host' };
  if (name === 'secret' || name === 'rotation') return { kind: 'secret' };
  if (name === 'auth-method') return { kind: 'words', words: authMethods };
  if (name.includes('|')) return { kind: 'words', words: name.split('|') };
  return { kind: name === 'file' ? 'file' : name === 'dir' ? 'directory' : 'anything' };
}
