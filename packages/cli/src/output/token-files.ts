/** Formats an agent's token files for `agent status`. */
import { printable } from '@rollcall/core/wording';
import { isIdentity, type TokenFileStatus } from '@rollcall/protocol';
import type { View } from './page.ts';
import type { Cell } from './table.ts';

export function tokenFileFields(
  tokenFiles: readonly TokenFileStatus[] | undefined,
  view: View,
): readonly [string, Cell][] {
  return (tokenFiles ?? []).map((tokenFile) => ['token file', tokenFileCell(tokenFile, view)]);
}

function tokenFileCell({ name, path, secret, version, state, problem, cause }: TokenFileStatus, { style }: View): Cell {
  const what = version === null || isIdentity(secret) ? printable(secret) : `${secret} version ${version}`;
  const because = cause === undefined ? '' : ` (${printable(cause)})`;
  const text = `${printable(name)}: ${what}, ${problem ?? states[state]}${because}, at ${printable(path)}`;
  if (problem !== null) return { text, paint: style.bad };
  return state === 'reloaded' ? { text, paint: style.good } : { text, paint: style.warn };
}

const states: Readonly<Record<TokenFileStatus['state'], string>> = {
  reloaded: 'up to date',
  unreloaded: 'written, reload pending',
  unwritten: 'not written yet',
  drifted: 'modified externally',
};
