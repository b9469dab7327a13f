/** The filters of the search lose nothing that the search without them finds. */
import { visitLayers } from '@rollcall/core/search';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { createFindings } from '../../scan/findings.ts';
import type { HeldToken, SearchedToken } from '../../scan/search.ts';
import { anyDisguise, anyToken } from './contents.fixture.ts';
import { findTokens } from './reference/search.fixture.ts';

const RUNS = process.env['ROLLCALL_SWEEP'] === 'all' ? 200_000 : 3_000;

const tokenOf = (text: string, version = 0): HeldToken => ({ secret: 'fleet', version, text, use: 'sent' });

function search(content: Buffer, tokens: readonly HeldToken[]): HeldToken[] {
  const { match, shortest } = createFindings(tokens, () => undefined);
  const found = new Set<SearchedToken>();
  visitLayers(content, (piece) => match(piece, found), { shortest });
  return tokens.filter((token) => found.has(token));
}

it('finds every token that the reference finds, in any nested encodings', { timeout: 20 * RUNS }, () => {
  let found = 0;
  const property = fc.property(anyToken, anyDisguise, (text, disguise) => {
    const tokens = [tokenOf(text)];
    const content = disguise(text);
    const expected = findTokens(content, tokens);
    found += expected.length;
    expect(search(content, tokens), JSON.stringify(content.toString('latin1'))).toEqual(
      expect.arrayContaining(expected),
    );
  });
  fc.assert(property, { numRuns: RUNS });
  expect(found).toBeGreaterThan(RUNS / 2);
});

it('confirms no part of a word, unless the reference does', { timeout: 20 * RUNS }, () => {
  const property = fc.property(anyToken, anyDisguise, (text, disguise) => {
    const tokens = [tokenOf(text)];
    const content = disguise(`xx${text}xx`);
    expect(findTokens(content, tokens), JSON.stringify(content.toString('latin1'))).toEqual(
      expect.arrayContaining(search(content, tokens)),
    );
  });
  fc.assert(property, { numRuns: RUNS / 4 });
});

it('finds each of many tokens with different lengths', () => {
  const tokens = Array.from({ length: 200 }, (_, at) => tokenOf(`${at}`.padStart(22 + (at % 3), 'k'), at));
  const present = tokens.filter((_, at) => at % 2 === 0);
  expect(search(Buffer.from(present.map(({ text }) => text).join(',')), tokens)).toEqual(present);
});

it('finds a token on either side of the end of a piece, and takes no cut for a delimiter', () => {
  const token = tokenOf('0123456789abcdef01234567');
  const pieceBytes = 2 ** 21;
  const placed = (text: string, at: number): Buffer =>
    Buffer.alloc(pieceBytes + 100, 0xff).fill(text, at, at + text.length);
  for (const at of [pieceBytes - 65_536, pieceBytes - 24, pieceBytes - 10]) {
    expect(search(placed(token.text, at), [token])).toEqual([token]);
    expect(search(placed(`${token.text}x`, at), [token])).toEqual([]);
    expect(search(placed(`x${token.text}`, at - 1), [token])).toEqual([]);
  }
});
