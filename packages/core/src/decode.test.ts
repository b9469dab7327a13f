import fc from 'fast-check';
import { expect, it } from 'vitest';
import * as decode from './decode.ts';
import type { JsonValue } from './json.ts';
import { detailsOf } from './refusal.fixture.ts';

const word = decode.text(3);

it.each<[string, decode.Decoder<unknown>, JsonValue, (JsonValue | undefined)[]]>([
  ['text', word, 'abc', ['abcd', 1, null, undefined]],
  ['matching', decode.matching(/^a+$/, 2), 'aa', ['aaa', 'b', ['a']]],
  ['integer', decode.integer(), 1, [0, 1.5, '1']],
  ['oneOf', decode.oneOf([1, 'a']), 1, ['1', 'toString', undefined]],
  ['list', decode.list(word, 1), ['a'], [['a', 'b'], [1], {}, null]],
  ['listOrEmpty', decode.listOrEmpty(word, 1), ['a'], [['a', 'b'], '', false]],
  ['anyList', decode.anyList(1), [null], [[1, 2], 'a']],
  ['nonEmpty', decode.nonEmpty(word), 'a', ['']],
  ['optional', decode.optional(word), 'a', [null, 1]],
  ['object', decode.object({}), {}, [[], null, undefined]],
])('%s returns a valid value, and names only the field of an invalid one', (_name, decoder, valid, invalid) => {
  expect(decoder(valid, 'field')).toEqual(valid);
  for (const value of invalid) expect(detailsOf(() => decoder(value, 'field'))).toEqual({ what: 'field' });
});

it('drops unknown, absent and inherited fields, and keeps null', () => {
  const decoder = decode.object({ a: decode.unchecked, b: decode.optional(word), valueOf: decode.unchecked });
  expect(decoder({ a: null, later: 1 }, 'all')).toStrictEqual({ a: null });
});

it('names the first invalid field, with its prefix', () => {
  const decoder = decode.field('pin', decode.object({ a: word, b: word }, 'pin.'));
  expect(detailsOf(() => decoder({ pin: { b: 1, a: 1 } }, 'all'))).toEqual({ what: 'pin.a' });
  expect(detailsOf(() => decoder({}, 'all'))).toEqual({ what: 'pin' });
});

it('tolerates any value where a decoder says so', () => {
  const decoder = decode.object({ flag: decode.flag, mark: decode.ifTrue, word: decode.ifValid(word) });
  fc.assert(
    fc.property(fc.oneof(fc.boolean(), fc.string(), fc.jsonValue()), (value) => {
      expect(decoder({ flag: value, mark: value, word: value } as JsonValue, 'all')).toStrictEqual({
        flag: value === true,
        ...(value === true && { mark: true }),
        ...(typeof value === 'string' && value.length <= 3 && { word: value }),
      });
    }),
  );
  expect(decode.listOrEmpty(word, 1)(null, 'all')).toEqual([]);
});

it('does not take a bug for an invalid value', () => {
  expect(() => decode.ifValid(decode.map(word, (text) => text.repeat(-1)))('a', 'all')).toThrow(RangeError);
});

it('reads only objects from other programs', () => {
  expect(decode.foreignObject('{"a":1,"a":0.5}')).toEqual({ a: 0.5 });
  for (const text of ['{', '[]', 'null', '1']) expect(decode.foreignObject(text)).toBeUndefined();
});
