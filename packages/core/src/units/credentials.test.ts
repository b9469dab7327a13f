import { expect, it } from 'vitest';
import { credentialSourcesOf, listCredentials } from './credentials.ts';
import { listUnhonored } from './wrapped-unit.ts';

const FILES = [
  '/etc/credstore/app.token',
  '/etc/credstore/other',
  '/run/credstore/app.token',
  '/run/credstore/app.key',
  '/srv/keys/a',
  '/srv/keys/old/b',
];

it.each([
  [['LoadCredential=key:/srv/keys/a'], ['key /srv/keys/a']],
  [['LoadCredential=app.token'], ['app.token /etc/credstore/app.token']],
  [['LoadCredential=key:app.key'], ['key /run/credstore/app.key']],
  [['LoadCredential=keys:/srv/keys/'], ['keys_a /srv/keys/a', 'keys_old_b /srv/keys/old/b']],
  [['ImportCredential=app.key'], ['app.key /run/credstore/app.key']],
  [['ImportCredential=app.*'], ['app.token /etc/credstore/app.token', 'app.key /run/credstore/app.key']],
  [['ImportCredential=app.k*:my.k'], ['my.key /run/credstore/app.key']],
  [['ImportCredential=app.key', 'LoadCredential=app.key:/srv/keys/a'], ['app.key /srv/keys/a']],
  [['LoadCredential=key:other', 'LoadCredential=key:/srv/keys/a'], ['key /srv/keys/a']],
  [['LoadCredential=other', 'ImportCredential=app.*', 'LoadCredential=', 'ImportCredential='], []],
])('finds the files of %j', (lines, expected) => {
  const sources = credentialSourcesOf(lines.map((line) => line.split('=') as [string, string]));
  expect(listCredentials(sources, FILES).map(({ id, path }) => `${id} ${path}`)).toEqual(expected);
});

it('warns that a restart by the wrapper imports no credentials', () => {
  expect(listUnhonored([['ImportCredential', 'app.*']])).toEqual(['ImportCredential']);
});
