/** Formats an agent's token files for `agent status`. */
import { printable } from '@rollcall/core/wording';
import { type AgentStatusAnswer, isIdentity, type TokenFileStatus } from '@rollcall/protocol';
import type { View } from './page.ts';
import type { Cell } from './table.ts';

export function tokenFileFields(
  { tokenFiles = [], lastAnswerAt }: Pick<AgentStatusAnswer, 'tokenFiles' | 'lastAnswerAt'>,
  view: View,
): readonly [string, Cell][] {
  return tokenFiles.map((tokenFile) => [
    tokenFile.inPlace ? 'file' : 'token file',
    tokenFileCell(tokenFile, lastAnswerAt !== null, view),
  ]);
}

function tokenFileCell(
  { name, path, secret, version, state, problem, cause, storeVersion, inPlace, crashedUnits }: TokenFileStatus,
  hasHeardFromHub: boolean,
  { style }: View,
): Cell {
  const shown = state === 'reloaded' && !hasHeardFromHub ? 'unconfirmed' : state;
  const what = version === null || isIdentity(secret) ? printable(secret) : `${secret} version ${version}`;
  const because = cause === undefined ? '' : ` (${printable(cause)})`;
  const place = storeVersion === undefined ? path : `${path}, store version ${storeVersion}`;
  const crashed = crashedUnits === undefined ? '' : `, but ${printable(crashedUnits.join(', '))} has failed`;
  const facts = `${what}, ${problem ?? states[shown]}${because}${crashed}`;
  const text = inPlace ? `${printable(path)}: ${facts}` : `${printable(name)}: ${facts}, at ${printable(place)}`;
  if (problem !== null || crashedUnits !== undefined) return { text, paint: style.bad };
  return shown === 'reloaded' ? { text, paint: style.good } : { text, paint: style.warn };
}

const states: Readonly<Record<TokenFileStatus['state'] | 'unconfirmed', string>> = {
  reloaded: 'up to date',
  unconfirmed: 'written, not confirmed by the hub yet',
  unreloaded: 'written, reload pending',
  unwritten: 'not written yet',
  drifted: 'modified externally',
};
