/**
 * Finds retired tokens in a value that the agent has read from a store, such as a secret manager. A retired token is an
 * old version of the secret, of which the hub sends only the length and a keyed digest. If the value contains one, the
 * store may have been reset to old content, which the agent may replace. `consult-hub.ts` calls this.
 */
import { listDecodings } from '@rollcall/core/internal/decoders';
import { retiredDigest } from '@rollcall/core/internal/stores';
import type { Entries } from '@rollcall/platforms/secret-store';
import type { HubAnswer } from './ask-hub.ts';
import type { KnownContent, WantedContent } from './store-content.ts';

/**
 * The most substrings that are hashed for each encoding, which bounds the work for a huge value. A token in the
 * remainder is not found, so the agent treats the value as unknown and does not replace it.
 */
const MAX_DIGESTS = 20_000;

/**
 * Returns the retired tokens that occur in `found`, each with the entries that the store would contain for it. Searches
 * only the keys that the agent writes, in every decoding of their values. Returns an empty list if `retired` is
 * `undefined`.
 */
export function findRetired(wanted: WantedContent, found: Entries, retired: HubAnswer['retired']): KnownContent[] {
  if (retired === undefined) return [];
  const ownEntries = [...found].filter(([key]) => wanted.entries.has(key));
  const missing = new Map(retired.tokens.map((one) => [one.digest, one]));
  const words = ownEntries.flatMap(([, value]) => wordsOf(value));
  const lengths = new Set(retired.tokens.map(({ length }) => length));
  const known: KnownContent[] = [];
  for (const token of listCandidates(words, lengths)) {
    const match = missing.get(retiredDigest(retired.key, token));
    if (match === undefined) continue;
    missing.delete(match.digest);
    // If the token is one field of a login, the other fields are no longer known, so the content cannot be rendered for
    // an exact comparison. The entries that contain the token are used instead.
    const entries = match.isField
      ? new Map(ownEntries.filter(([, value]) => wordsOf(value).some(({ word }) => word.includes(token.toString()))))
      : wanted.entriesFor(match.version, token);
    known.push({ version: match.version, token, isAccepted: false, entries });
  }
  return known;
}

interface Word {
  readonly encoding: string;
  readonly word: string;
}

/** Lists the words of a value in each of its decodings. */
function wordsOf(value: Uint8Array): Word[] {
  return listDecodings(Buffer.from(value).toString('latin1')).flatMap(({ encoding, text }) =>
    Buffer.from(text, 'latin1')
      .toString()
      .split(/\s+/)
      .map((word) => ({ encoding, word })),
  );
}

/**
 * Yields the substrings of `words` that have one of `lengths`, at most `MAX_DIGESTS` for each encoding. Short words
 * come first, and a repeated word counts once.
 */
function* listCandidates(words: readonly Word[], lengths: ReadonlySet<number>): Generator<Buffer> {
  const distinct = [...Map.groupBy(words, ({ word }) => word).values()].map(([first]) => first as Word);
  const shortestFirst = distinct.sort((a, b) => a.word.length - b.word.length);
  for (const wordsOfEncoding of Map.groupBy(shortestFirst, ({ encoding }) => encoding).values()) {
    let remaining = MAX_DIGESTS;
    for (const part of partsOf(wordsOfEncoding, lengths)) {
      yield part;
      remaining -= 1;
      if (remaining === 0) break;
    }
  }
}

function* partsOf(words: readonly Word[], lengths: ReadonlySet<number>): Generator<Buffer> {
  for (const { word } of words) {
    const bytes = Buffer.from(word);
    for (const length of lengths)
      for (let at = 0; at + length <= bytes.length; at += 1) yield bytes.subarray(at, at + length);
  }
}
