import { hash } from 'node:crypto';
import { limits } from '@rollcall/core/limits';
import { hashSync } from 'bcryptjs';
import { expect, it } from 'vitest';
import { createHashSearch } from './hashes.ts';
import type { SearchedToken } from './search.ts';

const text = 'old-token-0123456789-abcdefgh';
const token: SearchedToken = { secret: 'fleet', version: 1, text, use: 'outgoing' };
const [SALTED, DIGEST] = [hashSync(text, 4), hash('sha256', text)];

function search(content: string, place = '/etc/web.yml', tokens = [token]): { kinds: string[]; unchecked: number } {
  const hashes = createHashSearch(tokens);
  hashes.add(place, Buffer.from(content));
  const { found, unchecked } = hashes.finish(() => false);
  return { kinds: found.map((one) => `${one.token.version} ${one.hash}`), unchecked };
}

it.each([
  [`prom:${SALTED.replace('$2b', '$2y')}`, '1 bcrypt'],
  [SALTED.replaceAll('$', () => '$$'), '1 bcrypt'],
  [`user app on #${DIGEST}`, '1 sha256'],
  [DIGEST.toUpperCase(), '1 sha256'],
])('finds a hash: %#', (content, kind) => {
  expect(search(`${hashSync('other', 4)}\n${content}`)).toEqual({ kinds: [kind], unchecked: 0 });
});

it.each<[string, string, string, Partial<SearchedToken>]>([
  ['a shadow file', SALTED, '/etc/shadow-', {}],
  ['its backup', `root:${SALTED}:19000:0:99999:7:::`, '/root/saved', {}],
  ['a short password', hashSync('hunter2', 4), '/etc/htpasswd', { text: 'hunter2' }],
  ['a repeated short password', hashSync('hunter2', 4), '/etc/htpasswd', { text: 'hunter2\0'.repeat(9) }],
  ['the server of a login', DIGEST, '/etc/redis/users.acl', { isLogin: true }],
  ['a token file', DIGEST, '/etc/tokens/.api.rollcall-00/haproxy.map', {}],
  ['a record of a store', `{"record":{"tokenDigest":"${DIGEST}"}}`, '/srv/agent/store', {}],
])('leaves out %s', (_what, content, place, change) => {
  expect(search(content, place, [{ ...token, ...change }]).kinds).toEqual([]);
});

it('does not hold a list of both versions against the outgoing one', () => {
  const next: SearchedToken = { ...token, version: 2, text: `${text}2`, use: 'sent' };
  expect(search(`${DIGEST} ${hash('sha256', next.text)}`, '/etc/acl', [token, next]).kinds).toEqual(['2 sha256']);
});

it('counts the hashes beyond its budget', () => {
  expect(search(`$2b$20$${'a'.repeat(53)} ${SALTED}`)).toEqual({ kinds: ['1 bcrypt'], unchecked: 1 });
  const guesses = Array.from({ length: limits.bcryptComparisons }, (_, at) => ({ ...token, text: text + at }));
  expect(search(SALTED, '/etc/web.yml', [...guesses, token])).toEqual({ kinds: [], unchecked: 1 });
});
