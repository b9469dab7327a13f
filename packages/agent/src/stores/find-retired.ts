/** Finds retired tokens in a stored value by the hub's digests. */
import { listDecodings } from '@rollcall/core/internal/decoders';
import { retiredDigest } from '@rollcall/core/internal/stores';
import type { Entries } from '@rollcall/platforms/secret-store';
import type { HubAnswer } from './ask-hub.ts';
import type { KnownContent, WantedContent } from './store-content.ts';

/** Bounds the work for each encoding of a huge value. What is left out stays unknown, and is not replaced. */
const MAX_DIGESTS = 20_000;

export function findRetired(wanted: WantedContent, found: Entries, retired: HubAnswer['retired']): KnownContent[] {
  if (retired === undefined) return [];
  const own = [...found].filter(([key]) => wanted.entries.has(key));
  const missing = new Map(retired.tokens.map((one) => [one.digest, one]));
  const words = own.flatMap(([, value]) => wordsOf(value));
  const lengths = new Set(retired.tokens.map(({ length }) => length));
  const known: KnownContent[] = [];
  for (const token of listCandidates(words, lengths)) {
    const match = missing.get(retiredDigest(retired.key, token));
    if (match === undefined) continue;
    missing.delete(match.digest);
    // The other fields of a login are gone, so its content cannot be rendered for an exact comparison.
    const entries = match.isField
      ? new Map(own.filter(([, value]) => wordsOf(value).some(({ word }) => word.includes(token.toString()))))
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

/** Lists the parts of words that have one of these lengths. Short words come first, and a repeated word counts once. */
function* listCandidates(words: readonly Word[], lengths: ReadonlySet<number>): Generator<Buffer> {
  const distinct = [...Map.groupBy(words, ({ word }) => word).values()].map(([first]) => first as Word);
  const shortestFirst = distinct.sort((a, b) => a.word.length - b.word.length);
  for (const alike of Map.groupBy(shortestFirst, ({ encoding }) => encoding).values()) {
    let left = MAX_DIGESTS;
    for (const part of partsOf(alike, lengths)) {
      yield part;
      left -= 1;
      if (left === 0) break;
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
