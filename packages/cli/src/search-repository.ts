/**
 * Searches a configuration repository for copies of a token, and for references to a fixed version or to the latest one. The hub
 * gives digests of the token, not the token itself.
 */
import { createHmac } from 'node:crypto';
import { decodeBase64url, encodeBase64url } from '@rollcall/core/bytes';
import { CONTEXT_BYTES, wordsOfLength } from '@rollcall/core/search';
import type { SecretRow, TokenDigestsAnswer } from '@rollcall/protocol';
import { assertReadable } from './input-file.ts';
import type { SkippedPath } from './ports.ts';
import type { Context } from './verb.ts';

export interface RepositoryCopies {
  readonly copies: readonly { readonly path: string; readonly version: number }[];
  /** `version` is an old version's number, or `latest`. */
  readonly references: readonly { readonly path: string; readonly version: string }[];
  readonly skipped: readonly SkippedPath[];
}

export async function searchRepository(
  { io }: Pick<Context, 'io'>,
  directory: string,
  token: { readonly name: string; readonly versions: SecretRow['versions']; readonly digests: TokenDigestsAnswer },
): Promise<RepositoryCopies> {
  await assertReadable({ io }, directory);
  const { name, versions, digests } = token;
  const current = versions.findLast(({ state }) => state === 'current')?.version;
  const old = new Set(versions.filter(({ version }) => version !== current).map(({ version }) => String(version)));
  const copies = new Map<string, RepositoryCopies['copies'][number]>();
  const references = new Map<string, RepositoryCopies['references'][number]>();
  const findCopies = createFinder(digests);
  const longest = Math.max(LONGEST_REFERENCE, ...digests.words.map(({ bytes }) => bytes));
  const skipped = io.files.search(directory, longest + CONTEXT_BYTES, (path, piece) => {
    for (const version of findCopies(piece)) copies.set(`${path}\0${version}`, { path, version });
    for (const version of findReferences(piece.toString('latin1'), name)) {
      if (version === 'latest' || old.has(version)) references.set(`${path}\0${version}`, { path, version });
    }
  });
  return { copies: [...copies.values()], references: [...references.values()], skipped };
}

function createFinder({ key, words }: TokenDigestsAnswer): (piece: Buffer) => Iterable<number> {
  const keyBytes = decodeBase64url(key) ?? new Uint8Array();
  const versionOf = new Map(words.map(({ digest, version }) => [digest, version]));
  const lengths = new Set(words.map(({ bytes }) => bytes));
  return function* (piece) {
    for (const length of lengths) {
      for (const word of wordsOfLength(piece, length)) {
        const version = versionOf.get(encodeBase64url(createHmac('sha256', keyBytes).update(word).digest()));
        if (version !== undefined) yield version;
      }
    }
  };
}

const LONGEST_REFERENCE = 200;

/** The name, then a version: `NAME:latest`, `secrets/NAME/versions/1`, or `name: NAME` with `version: 1` on the next line. */
export function findReferences(text: string, name: string): readonly string[] {
  const reference = new RegExp(
    `(?<![\\w-])${name}(?![\\w-])\\W{1,20}(?:versions?\\W{1,10})?(latest|\\d{1,9})\\b`,
    'gi',
  );
  return [...text.matchAll(reference)].map(([, version = '']) => version.toLowerCase());
}
