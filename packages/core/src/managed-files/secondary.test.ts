import { expect, it } from 'vitest';
import { formatSecondary, parseSecondary, type Secondary } from './secondary.ts';

it.each<[string, Secondary]>([
  ['/etc/my app/token.old', { kind: 'file', path: '/etc/my app/token.old' }],
  ['OLD_TOKEN', { kind: 'variable', variable: 'OLD_TOKEN' }],
  ['auth.old-token', { kind: 'variable', variable: 'auth.old-token' }],
  ['list:comma', { kind: 'list', format: 'comma' }],
  ['list:space', { kind: 'list', format: 'space' }],
  ['list:lines', { kind: 'list', format: 'lines' }],
  ['list:json:auth:keys', { kind: 'list', format: 'json', place: 'auth:keys' }],
])('reads and writes the secondary %s', (text, secondary) => {
  expect(parseSecondary(text)).toEqual(secondary);
  expect(formatSecondary(secondary)).toBe(text);
});

// The name of a variable becomes part of a regular expression.
it.each([
  '',
  './token',
  '2ND',
  '$OLD',
  'OLD TOKEN',
  'OLD|.*',
  'OLD\n',
  'A'.repeat(65),
  'list:',
  'list:yaml',
  'list:json:',
])('refuses the secondary %j', (text) => {
  expect(parseSecondary(text)).toBeUndefined();
});
