import { expect, it } from 'vitest';
import { links, parseFragment } from './address.ts';

it.each([
  ['#/', [], {}],
  ['#/?find=db', [], { find: 'db' }],
  ['#/?state=stale&search=web', ['hosts'], { state: 'stale', search: 'web' }],
  [links.secret('-odd'), ['secrets', '-odd'], {}],
  ['#/secrets/..', ['not-found'], {}],
])('reads %s', (fragment, path, filters) => {
  expect(parseFragment(fragment)).toEqual({ path, filters });
});
