import { afterEach, expect, it, vi } from 'vitest';
import { createRedactor, createWordSearch } from './copies.ts';
import { createSecretSearch } from './secret-search.ts';

afterEach(() => vi.restoreAllMocks());

/** Every text of this length over the alphabet. */
function textsOf(alphabet: string, length: number): string[] {
  if (length === 0) return [''];
  return textsOf(alphabet, length - 1).flatMap((text) => [...alphabet].map((letter) => text + letter));
}

it.each([[['aba']], [['ab', 'ba', 'abba']], [['a b', 'bb']], [['a']], [[]]])(
  'finds %j wherever they occur, and nowhere else',
  (secrets) => {
    const search = createSecretSearch(secrets.map((secret) => Buffer.from(secret)));
    for (const text of [0, 1, 2, 3, 7].flatMap((length) => textsOf('ab ', length))) {
      const found = [...search(Buffer.from(text))].map(({ secret, at }) => `${secret} at ${at}`);
      const all = secrets.flatMap((secret) =>
        [...text].flatMap((_, at) => (text.startsWith(secret, at) ? [`${secret} at ${at}`] : [])),
      );
      expect(found.sort(), text).toEqual(all.sort());
    }
  },
);

it('passes no token to a search of the runtime unless the text contains all of it', () => {
  const token = 'rcf_p7Zq8sLwV0cR5tYhB2p7Zq8sLwV0cR5tYhB2';
  const findWords = createWordSearch([Buffer.from(token)]);
  const redact = createRedactor([token]);
  const spies = [
    ...(['indexOf', 'includes'] as const).map((name) => vi.spyOn(Buffer.prototype, name)),
    ...(['indexOf', 'includes', 'replaceAll', 'replace', 'split'] as const).map((name) =>
      vi.spyOn(String.prototype, name),
    ),
  ];
  const search = (text: string) => {
    const results = [findWords(Buffer.from(` ${text} `)).size, redact(text)];
    const needles = spies.flatMap(({ mock }) => mock.calls.map(([needle]: readonly unknown[]) => String(needle)));
    return [...results, needles.some((needle) => needle === token)];
  };
  const guess = `${token.slice(0, -1)}3`;
  expect(search(guess)).toEqual([0, guess, false]);
  expect(search(token)).toEqual([1, '[redacted]', true]);
});
