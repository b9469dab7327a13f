/** Completes host and secret names by asking the hub. The scripts for all shells call this. */
import { routes } from '@rollcall/protocol';
import type { Command, Option } from 'commander';
import { createContext } from '../context.ts';
import type { HubClient } from '../hub/client.ts';
import type { Io } from '../ports.ts';
import type { GlobalOptions } from '../verb.ts';
import { describeOption, kindOf, type Value } from './command-tree.ts';

/** How long shell completion waits for names from the hub. */
const COMPLETION_MS = 2_000;

/** Names end up unquoted on the user's command line, so they must not contain shell syntax. */
const SAFE_NAME = /^\w[\w.-]*$/;

/** The names that complete the last word of `line`, which is the command line up to the cursor. */
export async function completeNames(io: Io, program: Command, line: string): Promise<string[]> {
  const words = line
    .replaceAll(/["']/g, '')
    .replaceAll(/(\s--[a-z-]+)=/g, '$1 ')
    .trimStart()
    .split(/\s+/);
  const prefix = words.at(-1) ?? '';
  const { kind, options } = parseWords(program, words.slice(1, -1));
  if (prefix.startsWith('-') || (kind !== 'host' && kind !== 'secret')) return [];
  const hub = createContext(withDeadline(io), options).hub();
  const names =
    kind === 'host'
      ? await listHosts(hub, prefix)
      : (await hub.call(routes.listSecrets)).secrets.map(({ name }) => name);
  return names.filter((name) => name.startsWith(prefix) && SAFE_NAME.test(name));
}

/** Returns the kind of the next word, and the options so far, which may select the hub. */
function parseWords(program: Command, words: readonly string[]): { kind: Value['kind']; options: GlobalOptions } {
  const options: Record<string, string> = {};
  let command = program;
  let position = 0;
  let open: Option | undefined;
  for (const word of words) {
    const subcommand = command.commands.find((each) => each.name() === word);
    if (word.startsWith('-')) {
      open = [...command.options, ...program.options].find(
        (each) => each.long === word && (each.required || each.optional),
      );
    } else if (open !== undefined) {
      options[open.attributeName()] = word;
      if (!open.variadic) open = undefined;
    } else if (subcommand !== undefined) {
      command = subcommand;
    } else if (command.registeredArguments[position]?.variadic === false) {
      position += 1;
    }
  }
  const { kind } =
    open === undefined ? kindOf(command.registeredArguments[position]?.name()) : describeOption(open).value;
  return { kind, options };
}

/** Reads only the pages that can contain the prefix, because a large fleet has hundreds of pages. */
async function listHosts(hub: HubClient, prefix: string): Promise<string[]> {
  const ids: string[] = [];
  // The cursor must be a valid host id that sorts before the prefix.
  let after = prefix.slice(0, -1).replace(/[._-]+$/, '') || undefined;
  do {
    const page = await hub.call(routes.listHosts, { query: after === undefined ? {} : { after } });
    ids.push(...page.hosts.map(({ id }) => id));
    after = page.next;
  } while (after !== undefined && after.slice(0, prefix.length) <= prefix);
  return ids;
}

/** Gives all requests one short deadline, because the shell is frozen while it waits. */
function withDeadline(io: Io): Io {
  const { clock } = io;
  const endMs = clock.monotonic() + COMPLETION_MS;
  return {
    ...io,
    clock: { ...clock, after: (_ms, task) => clock.after(Math.max(0, endMs - clock.monotonic()), task) },
  };
}
