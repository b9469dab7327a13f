import { expect, it } from 'vitest';
import { formatKeyList, type KeyList, keyVariables, parseKeyList } from './key-list.ts';

it.each([
  ['comma', ['b'], { KEY: 'a,b' }],
  ['KEY=space', ['b'], { KEY: 'a b' }],
  ['json', [], { KEY: '["a"]' }],
  ['SECRET_KEY_FALLBACKS=json', ['"'], { KEY: 'a', SECRET_KEY_FALLBACKS: '["\\""]' }],
  ['Jwt__OldKeys=comma', [], { KEY: 'a', Jwt__OldKeys: 'a' }],
])('sets the variables of %s with the other keys %j', (text, others, variables) => {
  const list = parseKeyList(text) as KeyList;
  expect([formatKeyList(list), Object.fromEntries(keyVariables(list, 'KEY', 'a', others))]).toEqual([text, variables]);
});

it.each(['', 'yaml', 'constructor', 'OLD_KEYS', '=comma', '1KEY=comma', 'BASH_ENV=comma', 'SSLKEYLOGFILE=comma'])(
  'refuses %j',
  (text) => {
    expect(parseKeyList(text)).toBeUndefined();
  },
);
