/** Searches the current version of stores for copies of tokens. */

import { hash } from 'node:crypto';
import { visitLayers } from '@rollcall/core/search';
import { type Entries, isPlatformError, type StoredSecret, WHOLE_VALUE } from '@rollcall/platforms/secret-store';
import { parseStoreAddress, type StoreAddress } from '@rollcall/protocol';
import type { Findings } from './findings.ts';
import type { SearchedStore, SearchedToken, SearchRequest } from './search.ts';
import { isHeld } from './search.ts';

export type ReadStore = (address: StoreAddress) => Promise<Pick<StoredSecret, 'entries'> | undefined>;

export async function searchStores(
  { stores = [], tokens }: Pick<SearchRequest, 'stores' | 'tokens'>,
  findings: Findings,
  read: ReadStore,
): Promise<void> {
  async function searchStore(store: SearchedStore): Promise<void> {
    const { uri } = store;
    const left = leftIn(store, tokens);
    const address = parseStoreAddress(uri);
    // The record does not have the read command, whose arguments may be secret.
    if (address === undefined) return findings.note(left, { place: uri });
    try {
      searchEntries(findings, store, (await read(address))?.entries ?? new Map());
    } catch (error) {
      if (!isPlatformError(error)) throw error;
      // The agent often loses its access together with the entry, so its record stands in for the store.
      if (left.size > 0) findings.note(left, { place: uri });
      else findings.coverage.skip(`${uri} (${error.kind})`, 'unreadable');
    }
  }
  await Promise.all(stores.filter((store) => isSearched(store, tokens)).map(searchStore));
}

/** A former store matters only while the tokens that the agent left in it exist. */
export function isSearched(store: SearchedStore, tokens: readonly SearchedToken[]): boolean {
  return store.leftDigests === undefined || leftIn(store, tokens).size > 0;
}

function leftIn({ leftDigests }: SearchedStore, tokens: readonly SearchedToken[]): Set<SearchedToken> {
  return new Set(tokens.filter(isHeld).filter(({ text }) => leftDigests?.includes(hash('sha256', text))));
}

function searchEntries(findings: Findings, { uri, ownKeys = [] }: SearchedStore, entries: Entries): void {
  for (const [key, value] of entries) {
    // The whole value of a JSON object repeats its members.
    if (ownKeys.includes(key) || (key === WHOLE_VALUE && entries.size > 1)) continue;
    const place = key === WHOLE_VALUE ? uri : `${uri}#${key}`;
    const found = new Set<SearchedToken>();
    if (visitLayers(Buffer.from(value), (piece) => findings.match(piece, found)) === 'too_large')
      findings.coverage.skip(place, 'too_large');
    findings.note(found, { place });
  }
}
