/** Which versions in a token file a new process gets. */
import { holdingOf, holdsOnly, versionIn } from '@rollcall/core/internal/run';
import type { Token, Tokens } from '../plan.ts';

/** The holding `preferred` while all of it is accepted. Otherwise the version to send, and for a list of keys the other one too. */
export function chooseToken(tokens: Tokens | undefined, preferred?: number): Token | undefined {
  const { accept = [], send, list } = tokens ?? {};
  const versions = accept.map(({ version }) => version);
  const isPreferred = preferred !== undefined && holdsOnly(preferred, versions);
  const wanted = isPreferred ? (versions.includes(preferred) ? preferred : versionIn(preferred)) : send;
  const own = accept.find(({ version }) => version === wanted);
  const other = accept.find((one) => one !== own);
  const isAlone = list === undefined || (isPreferred && preferred === wanted);
  return own && other && !isAlone ? { ...own, other } : own;
}

export function holdingOfToken({ version, other }: Token): number {
  return holdingOf(version, other?.version);
}

/** What a process should have now. `undefined` after a withdrawal. */
export function wantedHolding(tokens: Tokens | undefined): number | undefined {
  const token = chooseToken(tokens);
  return token === undefined ? tokens?.send : holdingOfToken(token);
}
