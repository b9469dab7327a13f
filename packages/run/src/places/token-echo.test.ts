import fc from 'fast-check';
import { expect, it } from 'vitest';
import { type BodyFilter, TokenEcho } from './token-echo.ts';

const NEXT = 'rcf_the-next-version';
const echo = new TokenEcho(new Map([[NEXT, 'own']]), true);
const pieces = fc.array(fc.constantFrom('r', 'rcf_', 'rcf_the-nex', ' ', '\xff', NEXT)).map((all) => all.join(''));

function pass(type: string, text: string, size: number): { got: string; isBroken: boolean } {
  const filter = echo.filterFor(['Content-Type', type]) as BodyFilter;
  let got = '';
  for (let at = 0; at < text.length; at += size) {
    const free = filter.push(Buffer.from(text.slice(at, at + size), 'latin1'));
    if (free === undefined) return { got, isBroken: true };
    got += free.toString('latin1');
  }
  return { got: got + filter.end().toString('latin1'), isBroken: false };
}

it('restores the token in text, and aborts other bodies before the token, wherever the chunks end', () => {
  fc.assert(
    fc.property(pieces, fc.integer({ min: 1, max: 40 }), (text, size) => {
      expect(pass('application/json', text, size).got).toBe(text.replaceAll(NEXT, 'own'));
      const { got, isBroken } = pass('application/grpc+json', text, size);
      expect(isBroken).toBe(text.includes(NEXT));
      expect(got).toBe(isBroken ? text.slice(0, Math.min(got.length, text.indexOf(NEXT))) : text);
    }),
  );
});

it.each([
  ['rcf_the-next', undefined],
  ['rcf_the-nexu', '-version '],
])('delays %s like any word, and completes no token after a pause', (guess, last) => {
  for (const filter of [echo.filterFor([]), echo.filterFor(undefined)]) {
    const push = (text: string) => filter?.push(Buffer.from(text))?.toString();
    expect([push(`no ${guess}`), String(filter?.end()), push('-version ')]).toEqual(['no ', guess, last]);
  }
});

it('escapes the caller’s token in a link', () => {
  expect(new TokenEcho(new Map([[NEXT, 'a+b=']]), true).restore(`/?key=${NEXT} "${NEXT}"`)).toBe(
    '/?key=a%2Bb%3D "a+b="',
  );
});
