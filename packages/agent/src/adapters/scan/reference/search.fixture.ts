/** The search without filters or records, which reads every byte of every file. Do not change this folder to follow the product. */
import type { HeldToken } from '../../../scan/search.ts';
import { createHashSearch } from './hashes.fixture.ts';
import { visitLayers } from './layers.fixture.ts';
import { createWordSearch, spellingsOf } from './words.fixture.ts';

/** Returns the tokens that the content contains in any encoding. */
export function findTokens(content: Buffer, tokens: readonly HeldToken[]): HeldToken[] {
  const tokenOf = new Map<Buffer, HeldToken>(
    tokens.flatMap((token) => spellingsOf(token.text).map((text) => [Buffer.from(text), token])),
  );
  const findWords = createWordSearch([...tokenOf.keys()]);
  const found = new Set<HeldToken | undefined>();
  visitLayers(content, (piece) => {
    for (const word of findWords(piece)) found.add(tokenOf.get(word));
    return false;
  });
  return tokens.filter((token) => found.has(token));
}

/** Returns the tokens of which a file has a hash. */
export function findHashed(path: string, content: Buffer, tokens: readonly HeldToken[]): HeldToken[] {
  const hashes = createHashSearch(tokens);
  visitLayers(content, (piece) => {
    hashes.add(path, piece);
    return true;
  });
  return hashes.finish(() => false).found.map(({ token }) => token);
}
