/** The bytes of each file for an assignment, and the tokens that no file can hold. */
import { hash } from 'node:crypto';
import { decodeUtf8, encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import type { AcceptedVersion, Assignment, MasterValue } from '@rollcall/core/seal';
import type { ServiceConfig } from '@rollcall/protocol';
import { findDisabled, type Tokens } from '@rollcall/run/internal/credentials';
import { describe, expect, it } from 'vitest';
import { assignment as masterAssignment } from '../fleet.fixture.ts';
import { contentDigest, projectAssignment } from './project-assignment.ts';
import { tokenAssignment, tokenText } from './token-file.fixture.ts';

const plain = { variable: 'NODE_TOKEN' };
const texts = (of: Assignment, formats: Parameters<typeof projectAssignment>[1] = plain) =>
  Object.fromEntries([...projectAssignment(of, formats).content].map(([name, bytes]) => [name, decodeUtf8(bytes)]));
const refuse = [{ version: 2, value: new SecretBytes('token', utf8('two')) }];
const LONG = 'a-disabled-token-that-nobody-can-guess';
const long = { version: 1, value: new SecretBytes('token', utf8(LONG)) };
/** `printf two | sha256sum` */
const SHA256_OF_TWO = '3fc4ccfe745870e2c0d99f71f30ff0656c8dedd41cc1d7d3d376b0dbe685e2f3';

describe('the content of a token directory', () => {
  it('has the accepted tokens, and the one to send first', () => {
    expect(texts(tokenAssignment({ versions: [3, 4], send: 4 }))).toMatchObject({
      send: tokenText(4),
      accept: `${tokenText(4)}\n${tokenText(3)}\n`,
      version: '4',
      env: `NODE_TOKEN=${tokenText(4)}\n`,
      'nginx.map': `~^${tokenText(4)}$ 4;\n~^${tokenText(3)}$ 3;\n`,
      'caddy.map': `~^${tokenText(4)}$ 4\n~^${tokenText(3)}$ 3\n`,
    });
  });

  it('has a disabled version only where refused callers are recognized', () => {
    const files = texts({ ...tokenAssignment({ versions: [3] }), refuse });
    expect(files).toMatchObject({ send: tokenText(3), accept: `${tokenText(3)}\n` });
    expect(files['nginx.map']).toBe(`~^${tokenText(3)}$ 3;\n~^two$ disabled-2;\n`);
    expect(files['haproxy.map']?.split('\n')[1]).toBe(`${SHA256_OF_TWO.toUpperCase()} disabled-2`);
    expect(JSON.parse(files['tokens.json'] ?? '')).toEqual({
      secret: 'fleet',
      send: 3,
      accept: [{ version: 3, token: tokenText(3) }],
      disabled: [{ version: 2, sha256: SHA256_OF_TWO }],
    });
  });

  it.each<[string, 'environment' | 'proxy', Partial<Assignment>]>([
    ['sends it', 'environment', {}],
    ['checks it', 'proxy', {}],
    ['has a list', 'environment', { list: { format: 'comma' } }],
  ])('shows neither a disabled version nor its SHA-256 to a grantee who %s', (_what, run, terms) => {
    const files = texts(
      { ...tokenAssignment({ versions: [3] }), refuse: [...refuse, long], ...terms },
      { ...plain, run },
    );
    const telling = new RegExp(['two', SHA256_OF_TWO, LONG, hash('sha256', LONG)].join('|'), 'i');
    expect(Object.values(files).join()).not.toMatch(telling);
  });

  it('lets a wrapper recognize only the disabled versions that nobody can guess', () => {
    const files = texts(
      { ...tokenAssignment({ versions: [3] }), refuse: [...refuse, long] },
      { ...plain, run: 'proxy' },
    );
    const { disabled } = JSON.parse(files['tokens.json'] ?? '') as Tokens;
    expect(disabled[0]).toEqual({ version: 2, salt: 'fleet' });
    const presented = [LONG, 'two', tokenText(4)];
    expect(presented.map((text) => findDisabled(disabled, hash('sha256', text)))).toEqual([1, undefined, undefined]);
  });

  it('includes mayEncrypt in tokens.json only for a wrapper', () => {
    const held = { ...tokenAssignment({ versions: [3] }), mayEncrypt: true };
    expect(texts(held, { ...plain, run: 'environment' })['tokens.json']).toContain('"mayEncrypt":true');
    expect(texts(held)['tokens.json']).not.toContain('mayEncrypt');
  });

  it('tells a service its socket and header', () => {
    const service: ServiceConfig = {
      probeUrl: 'http://127.0.0.1:8080/',
      header: 'Authorization',
      socket: '/run/rollcall/verifiers/web.sock',
      trustedProxies: [],
    };
    const files = texts(tokenAssignment({ versions: [3] }), { variable: 'TOKEN', service });
    expect(JSON.parse(files['tokens.json'] ?? '')).toMatchObject({ socket: service.socket, header: 'Authorization' });
    expect(files['env']).toBe(`TOKEN=${tokenText(3)}\n`);
    expect(files['nginx.map']).toBe(`~^(?i:bearer)\\x20+${tokenText(3)}$ 3;\n`);
  });

  it.each([
    ['10.0.0.5', '10.0.0.5'],
    ['fd00::/8', 'fd00::/8'],
    ['10.0.0.0/024', '10.0.0.0/24'],
    ['fe80::1%eth0/64', 'fe80::1/64'],
    ['::ffff:10.0.0.5', '10.0.0.5'],
    ['::FFFF:a01:0/112', '10.1.0.0/16'],
  ])('names the trusted proxy %s as %s, which every library reads', (configured, written) => {
    const service = { probeUrl: 'http://a/', header: 'A', socket: '/a', trustedProxies: [configured] };
    const files = texts(tokenAssignment(), { ...plain, service });
    expect(JSON.parse(files['tokens.json'] ?? '')).toMatchObject({ trustedProxies: [written] });
  });

  it('has only the token to send for a sender, and changes only with that token', () => {
    const sender = { ...plain, sendOnly: true } as const;
    const files = { send: tokenText(3), version: '3', env: `NODE_TOKEN=${tokenText(3)}\n` };
    expect(texts(tokenAssignment({ versions: [3, 4], send: 3 }), sender)).toEqual(files);
    expect(texts({ ...tokenAssignment({ versions: [3] }), refuse }, sender)).toEqual(files);
    const fill = (text: string) => () => projectAssignment(tokenAssignment(), sender, { name: 'conf', text });
    expect(fill('{{send}}')).not.toThrow();
    expect(fill('{{accept}}')).toThrow(expect.objectContaining({ code: 'token_file_template_unusable' }));
  });

  it.each([
    ['nginx.map', { queryParameter: 'key' }, ['a+b/', 'a%2Bb%2f'], ['A+b/', 'a%2Bb']],
    ['caddy.map', { queryParameter: 'key' }, ['a+b/', 'a b/'], ['a%2Bb/']],
    [
      'nginx.map',
      { header: 'Authorization', basicUser: 'ops' },
      [`Basic ${btoa('ops:a+b/')}`],
      [`Basic ${btoa('dev:a+b/')}`, 'Bearer a+b/'],
    ],
  ])('has a %s for %j', (file, placement, accepted, refused) => {
    const held = tokenAssignment({ accept: [{ version: 3, value: new SecretBytes('token', utf8('a+b/')) }], send: 3 });
    const service = { probeUrl: 'http://a/', header: 'A', socket: '/a', trustedProxies: [], ...placement };
    const expression = new RegExp(
      texts(held, { ...plain, service })
        [file]?.split(' ')[0]
        ?.slice(1) ?? '',
    );
    expect([...accepted, ...refused].filter((value) => expression.test(value))).toEqual(accepted);
  });

  it('has a digest of names and bytes', () => {
    const { content, digest } = projectAssignment(tokenAssignment({ versions: [3, 4] }), plain);
    expect(contentDigest(new Map([...content].reverse()))).toBe(digest);
    expect(contentDigest(new Map([...content, ['version', utf8('4')]]))).not.toBe(digest);
    expect(contentDigest(new Map([...content].filter(([name]) => name !== 'env')))).not.toBe(digest);
    const swapped = projectAssignment(tokenAssignment({ versions: [3, 4], send: 4 }), plain);
    expect(swapped.digest).not.toBe(digest);
  });

  it.each([
    ['a line break', 'token-of-version-3\ntoken-of-a-attacker'],
    ['a carriage return', 'token-of-version-3\rx'],
    ['a space', 'token of version 3'],
    ['a NUL', 'token-of-version-3\0'],
    ['a non-ASCII letter', 'token-of-version-ä'],
    ['nothing', ''],
  ])('is refused for a token with %s', (_what, text) => {
    const of = (value: string) =>
      tokenAssignment({ accept: [{ version: 3, value: new SecretBytes('token', utf8(value)) }], send: 3 });
    expect(() => projectAssignment(of(text), plain)).toThrow(
      expect.objectContaining({ code: 'token_file_value_unusable' }),
    );
    expect(() => projectAssignment(of('token-of-version-3'), plain)).not.toThrow();
  });

  it('has the key of one purpose, and nothing else that was derived from the master key', () => {
    const held = masterAssignment();
    const { keys } = (held.accept[0] as AcceptedVersion).value as MasterValue;
    const files = texts(held, { ...plain, purpose: 'session' });
    expect(files['send']).toBe(encodeBase64url(keys['session']?.reveal() as Uint8Array));
    for (const [purpose, key] of Object.entries(keys)) {
      const isThere = Object.values(files).some((text) => text?.includes(encodeBase64url(key.reveal())));
      expect([purpose, isThere]).toEqual([purpose, purpose === 'session']);
    }
    for (const purpose of ['unknown', 'toString', undefined]) {
      expect(() => projectAssignment(held, { ...plain, ...(purpose === undefined ? {} : { purpose }) })).toThrow(
        expect.objectContaining({ code: 'token_file_value_unusable' }),
      );
    }
  });

  it('fills in a template, with a line for each accepted token', () => {
    const template = { name: 'app.conf', text: 'send {{send}} {{version}}\n  - "{{accept}}": {{version}}\n{{other}}' };
    const filled = (of: Assignment) =>
      decodeUtf8(projectAssignment(of, plain, template).content.get('app.conf') ?? utf8(''));
    const three = tokenText(3);
    const four = tokenText(4);
    expect(filled(tokenAssignment({ versions: [4, 3] }))).toBe(
      `send ${four} 4\n  - "${four}": 4\n  - "${three}": 3\n{{other}}`,
    );
    const odd = tokenAssignment({ accept: [{ version: 3, value: new SecretBytes('token', utf8('a"; b')) }], send: 3 });
    expect(() => filled(odd)).toThrow(expect.objectContaining({ code: 'token_file_value_unusable' }));
    const quote = tokenAssignment({ accept: [{ version: 3, value: new SecretBytes('token', utf8('a";b')) }], send: 3 });
    expect(() => filled(quote)).toThrow(expect.objectContaining({ code: 'token_file_template_unusable' }));
  });
});
