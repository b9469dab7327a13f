import { hash } from 'node:crypto';
import { limits } from '@rollcall/core/limits';
import { hashSync } from 'bcryptjs';
import { expect, it } from 'vitest';
import { createFindings } from './findings.ts';
import { createHashSearch } from './hashes.ts';
import type { HeldToken, TokenCopy } from './search.ts';

const text = 'old-token-0123456789-abcdefgh';
const token: HeldToken = { secret: 'fleet', version: 1, text, use: 'outgoing' };
const SALTED = hashSync(text, 4);
const DIGEST = hash('sha256', text);

function search(content: string, place = '/etc/web.yml', tokens = [token]): { kinds: string[]; unchecked: number } {
  const hashes = createHashSearch(tokens);
  hashes.add(place, Buffer.from(content));
  const { found, unchecked } = hashes.finish(() => false);
  return { kinds: found.map((one) => `${one.token.version} ${one.hash}`), unchecked };
}

it.each([
  [`prom:${SALTED.replace('$2b', '$2y')}`, '1 bcrypt'],
  [SALTED.replaceAll('$', () => '$$'), '1 bcrypt'],
  [`report:$apr1$ab$tAS7GZ4v9/GgvOUZdv1kW0`, '1 apr1'],
  [`user app on #${DIGEST}`, '1 sha256'],
  [DIGEST.toUpperCase(), '1 sha256'],
])('finds a hash: %#', (content, kind) => {
  expect(search(`${hashSync('other', 4)}\n${content}`)).toEqual({ kinds: [kind], unchecked: 0 });
});

it.each<[string, string, string, Partial<HeldToken>]>([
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

it.each([
  [[DIGEST], undefined],
  [[DIGEST, DIGEST.toUpperCase()], 2],
  [[SALTED, SALTED, hashSync(text, 4), DIGEST], 4],
])('reports how many hashes of a version a file has, however often it is read: %#', (lines, times) => {
  const hashes = createHashSearch([token]);
  const copies = [] as TokenCopy[];
  for (let links = 0; links < 2; links += 1) hashes.add('/etc/users', Buffer.from(lines.join('\n')));
  createFindings([token], (copy) => copies.push(copy)).recordHashes(hashes.finish(() => false).found);
  expect(copies.map((copy) => copy.times)).toEqual([times]);
});

it('counts the hashes beyond its budget', () => {
  expect(search(`$2b$20$${'a'.repeat(53)} ${SALTED}`)).toEqual({ kinds: ['1 bcrypt'], unchecked: 1 });
  const guesses = Array.from({ length: limits.bcryptComparisons }, (_, at) => ({ ...token, text: text + at }));
  expect(search(SALTED, '/etc/web.yml', [...guesses, token])).toEqual({ kinds: [], unchecked: 1 });
});
