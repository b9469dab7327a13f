/** The contract of every place: the program gets the request that the caller would have sent with the program's version. */
import { createHmac, hash } from 'node:crypto';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Places } from '../plan.ts';
import { KnownTokens } from './known-tokens.ts';
import type { RequestText } from './place.ts';
import { replaceSecret } from './replace.ts';
import { Search } from './search.ts';

const [ENDED, OLD, NEW, WRONG] = [20, 23, 32, 26].map((bytes) =>
  Buffer.alloc(bytes, `\xfb\xff${bytes}`, 'latin1').toString('base64'),
) as [string, string, string, string];
const accepted = [
  { version: 3, token: NEW },
  { version: 2, token: OLD },
];
const tokens = new KnownTokens(
  accepted,
  [{ version: 1, sha256: hash('sha256', ENDED) }],
  new KnownTokens([{ version: 1, token: ENDED }], []),
);

const get = (url: string, ...headers: string[]): RequestText => ({ url, headers, body: '' });
const post = (body: string, ...headers: string[]): RequestText => ({
  url: '/',
  headers: [...headers, 'Content-Length', `${body.length}`],
  body,
});
const BODY = '{"ref": "\xc3\xa9\xff"}';
const hmac = (algorithm: string, key: string | Buffer, encoding: 'hex' | 'base64' | 'base64url', content = BODY) =>
  createHmac(algorithm, key).update(content, 'latin1').digest(encoding);
const part = (json: object): string => Buffer.from(JSON.stringify(json)).toString('base64url');
function jwt(key: string | Buffer, alg = 'HS256', signed = { sub: 'a' }): string {
  const header = part({ typ: 'JWT', alg });
  return `${header}.${part({ sub: 'a' })}.${hmac(`sha${/\d+/.exec(alg)?.[0] ?? 256}`, key, 'base64url', `${header}.${part(signed)}`)}`;
}
const escaped = encodeURIComponent;
const field = (name: string, value: string) =>
  `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`;
const bearer = { header: ['Authorization'], jwt: true };
const signed = { hmacHeader: ['X-Sig'] };

// Most requests also have the old version as data, which must stay: the program could store it, and show it later.
describe.each<[string, Places, (token: string) => RequestText]>([
  ['a header', { header: ['X-Key'] }, (token) => get('/', 'x-KEY', token, 'X-Keys', OLD)],
  ['a scheme', { header: ['Authorization'] }, (token) => get('/', 'Authorization', `token  ${token}`)],
  ['Basic', { basicUser: ['a', 'ops'] }, (token) => get('/', 'Authorization', `basic ${btoa(`ops:${token}`)}`)],
  ['a cookie', { cookie: ['a.k'] }, (token) => get('/', 'Cookie', `aak=${OLD}; a.k="${token}"; ba.k=${OLD}`)],
  ['an escaped cookie', { cookie: ['k'] }, (token) => get('/', 'cookie', 'a=%', 'cookie', `k=${escaped(token)}`)],
  ['the query', { queryParameter: ['key'] }, (token) => get(`/?monkey=${OLD}&%zz=+&key=${escaped(token)}&`)],
  ['a form', { bodyField: ['user[key]'] }, (token) => post(`a=${OLD}&user%5Bkey%5D=${escaped(token)}&b=\xff`)],
  [
    'a multipart form',
    { bodyField: ['key'] },
    (token) =>
      post(`${field('keys', OLD)}${field('key', token)}--b--\r\n`, 'Content-Type', 'multipart/form-data; boundary="b"'),
  ],
  [
    'JSON',
    { bodyField: ['auth.key'] },
    (token) => post(` {"key":"${OLD}", "2":1e999,"a\\"{":[{}],"auth" : {"\\u006bey":"${token}","b":{"key":"${OLD}"}}}`),
  ],
  [
    'a batch',
    { bodyField: ['params.0', '*.params.0'] },
    (token) => post(JSON.stringify([1, 2].map((id) => ({ id, params: [`token:${token}`, `token:${OLD}`] })))),
  ],
  [
    'two places',
    { header: ['X-Key'], queryParameter: ['key'] },
    (token) => get(`/?key=${escaped(token)}`, 'X-Key', token),
  ],
  ['HS256', bearer, (key) => get('/', 'Authorization', `Bearer ${jwt(key)}`)],
  ['HS384 in a cookie', { cookie: ['s'], jwt: true }, (key) => get('/', 'Cookie', `s=${jwt(key, 'HS384')}`)],
  ['HS512 with a decoded key', bearer, (key) => get('/', 'Authorization', jwt(Buffer.from(key, 'base64'), 'HS512'))],
  [
    'an HMAC in hex',
    signed,
    (key) => post(BODY, 'X-Sig', `sha1=${hmac('sha1', key, 'hex').toUpperCase()},sha256=${hmac('sha256', key, 'hex')}`),
  ],
  ['an HMAC in base64', signed, (key) => post(BODY, 'X-Sig', `HMAC ${hmac('sha512', key, 'base64')}`)],
  [
    'an HMAC of the body beside a timestamp',
    signed,
    (key) => post(BODY, 'X-Sig', `t=7,v1=${hmac('sha256', key, 'hex')}`),
  ],
  [
    'an HMAC as Stripe signs',
    signed,
    (key) => post(BODY, 'X-Sig', `t=7,v1=${hmac('sha256', key, 'hex', `7.${BODY}`)},v0=${'0'.repeat(64)}`),
  ],
  [
    'an HMAC as Slack signs',
    { hmacHeader: ['X-Signature'] },
    (key) => post(BODY, 'X-Request-Timestamp', '7', 'X-Signature', `v0=${hmac('sha256', key, 'hex', `v0:7:${BODY}`)}`),
  ],
  [
    'an HMAC of Standard Webhooks',
    { hmacHeader: ['A-Signature'] },
    (key) => {
      const signature = hmac('sha256', Buffer.from(key, 'base64'), 'base64', `m.7.${BODY}`);
      return post(BODY, 'A-Id', 'm', 'A-Timestamp', '7', 'A-Signature', `v1a,${'A'.repeat(86)}== v1,${signature}`);
    },
  ],
])('%s', (_name, places, requestWith) => {
  const find = (request: RequestText) => new Search(places).find(request, tokens).findings;
  const replace = (request: RequestText, token: string) =>
    replaceSecret(request, find(request), () => ({ token, isNewer: token === NEW }));

  it('tells each version, and no other value', () => {
    const versions = [ENDED, OLD, NEW, WRONG].map((token) => [
      ...new Set(find(requestWith(token)).map(({ proof }) => proof.version)),
    ]);
    expect(versions).toEqual([[1], [2], [3], []]);
  });

  it('changes the version, and nothing else', () => {
    expect(replace(requestWith(OLD), NEW)).toMatchObject(requestWith(NEW));
    expect(replace(requestWith(NEW), OLD)).toMatchObject(requestWith(OLD));
    for (const token of [NEW, WRONG]) expect(replace(requestWith(token), NEW)).toEqual(requestWith(token));
  });

  it('shows the caller its own request, if the program repeats it', () => {
    const textOf = ({ url, headers, body }: RequestText) =>
      [url, ...headers.filter((text) => !/^\d+$/.test(text)), body].join(' ');
    const sent = replace(requestWith(OLD), NEW);
    expect(sent.echo?.restore(textOf(sent))).toBe(textOf(requestWith(OLD)));
    expect(sent.echo?.restore(`the key is ${NEW}`)).not.toContain(NEW);
  });

  it('finds nothing in a damaged request that never had the secret', () => {
    fc.assert(
      fc.property(
        fc.nat(120),
        fc.string({ unit: fc.constantFrom(...'"\\{}[],:;=&%.\0\xff a'.split('')) }),
        (at, junk) => {
          const damage = (text = '') => text.slice(0, at) + junk + text.slice(at);
          const { url, headers, body } = JSON.parse(
            JSON.stringify(requestWith(WRONG)).replaceAll(OLD, WRONG),
          ) as RequestText;
          return (
            find({
              url: damage(url),
              headers: headers.map((text, n) => (n % 2 ? damage(text) : text)),
              body: damage(body),
            }).length === 0
          );
        },
      ),
    );
  });
});

it.each<[string, Places, RequestText]>([
  ['changed claims', bearer, get('/', 'Authorization', jwt(OLD, 'HS256', { sub: 'b' }))],
  ['no algorithm', bearer, get('/', 'Authorization', jwt(OLD, 'none'))],
  ['a public key’s algorithm', bearer, get('/', 'Authorization', jwt(OLD, 'RS256'))],
  ['an empty key', bearer, get('/', 'Authorization', jwt(''))],
  ['a JWT without --jwt', { header: ['Authorization'] }, get('/', 'Authorization', jwt(OLD))],
  ['a changed body', signed, post(`${BODY} `, 'X-Sig', hmac('sha256', OLD, 'hex'))],
  ['a shortened HMAC', signed, post(BODY, 'X-Sig', hmac('sha256', OLD, 'hex').slice(0, 40))],
  ['a body that was not read', signed, { url: '/', headers: ['X-Sig', hmac('sha256', OLD, 'hex', '')] }],
])('signs nothing for %s', (_name, places, request) => {
  expect(new Search(places).find(request, tokens).findings).toEqual([]);
});

it('makes no request of its own with a key that signs', () => {
  expect([bearer, signed, { cookie: ['a'] }].map((places) => new Search(places).present(NEW).length)).toEqual([
    0, 0, 1,
  ]);
});

it.each(['utf8', 'base64', 'hex'] as const)('signs with a key of hex digits as the caller did, in %s', (encoding) => {
  const token = hash('sha256', 'old');
  const next = hash('sha256', 'new');
  const requestWith = (key: string) => get('/', 'Authorization', jwt(Buffer.from(key, encoding)));
  const { findings } = new Search(bearer).find(requestWith(token), new KnownTokens([{ version: 1, token }], []));
  expect(replaceSecret(requestWith(token), findings, () => ({ token: next, isNewer: true }))).toMatchObject(
    requestWith(next),
  );
});

it('finds the token behind a long key with many values', () => {
  const body = JSON.stringify({ ['k'.repeat(30_000)]: Array.from({ length: 300_000 }, () => ''), params: [OLD] });
  expect(new Search({ bodyField: ['params.0'] }).find(post(body), tokens).findings).toHaveLength(1);
});
