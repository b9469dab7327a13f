/** Rewrites a unit's command for `rollcall run`. A word that needs no change keeps its variables and specifiers. */
import { type Command, expandWord, toWord, type Variables } from '@rollcall/core/internal/units';
import type { Unit } from '../../find/read-unit.ts';
import { type Invocation, type Move, movePort } from './move-port.ts';

export interface Rewrite {
  readonly moves: readonly Move[];
  /** The variables that `rollcall run` sets or updates, with each secret value that they have or had. */
  readonly secretValues: readonly (readonly [name: string, value: string])[];
  /** The unit's variables that change at a rotation. */
  readonly changing: ReadonlySet<string>;
}

type Scope = Pick<Unit, 'id' | 'variables'>;

export const placeholderOf = (variable: string): string => `{rollcall:${variable}}`;

export const hasPlaceholder = (text: string): boolean => text.includes('{rollcall:');

export function rewriteCommand({ id, variables }: Scope, { prefix, words }: Command, rewrite: Rewrite): Command {
  const { moves, secretValues, changing } = rewrite;
  // systemd may split or unquote any other value.
  const isWhole = (name: string, value: string): boolean =>
    changing.has(name) && !(words.includes(`$${name}`) && /[\s"'\\]/.test(value));
  const masked: Variables = new Map(
    [...variables].map(([name, value]) => [name, isWhole(name, value) ? placeholderOf(name) : value]),
  );
  const longestFirst = secretValues.toSorted((a, b) => b[1].length - a[1].length);
  const hide = (text: string): string =>
    longestFirst.reduce((rest, [name, value]) => rest.replaceAll(value, placeholderOf(name)), text);
  const groups = words.map((word) => expandWord(word, prefix, id, masked).map(hide));
  const before: Invocation = { args: groups.flat(), variables: [...masked].map((pair) => pair.join('=')) };
  const after = moves.reduce(movePort, before);
  const args = [...after.args];
  const rewritten = words.flatMap((word, at) => {
    const now = args.splice(0, groups[at]?.length);
    return now.join() === expandWord(word, prefix, id, variables).join()
      ? word
      : now.map((text) => toWord(text, prefix));
  });
  // Environment= would lose against an EnvironmentFile, and cannot have {port}.
  const moved = after.variables.filter((text) => !before.variables.includes(text)).map((text) => toWord(text, prefix));
  return { prefix, words: moved.length === 0 ? rewritten : ['/usr/bin/env', ...moved, ...rewritten] };
}

/** Returns whether the rewritten commands move this port. If they do not, the program's own configuration has to. */
export function movesPort(unit: Scope & Pick<Unit, 'commands'>, rewrite: Rewrite, port: number): boolean {
  const without = { ...rewrite, moves: rewrite.moves.filter(({ from }) => from.port !== port) };
  const wordsOf = (one: Rewrite): string =>
    unit.commands.flatMap((command) => rewriteCommand(unit, command, one).words).join();
  return wordsOf(rewrite) !== wordsOf(without);
}

export function wrapCommand(wrapper: readonly string[], { prefix, words }: Command): Command {
  return { prefix, words: [...wrapper.map((text) => toWord(text, prefix)), '--', ...words] };
}
