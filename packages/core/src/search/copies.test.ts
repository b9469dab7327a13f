import { describe, expect, it } from 'vitest';
import { createWordSearch, spellingsOf, wordsOfLength } from './copies.ts';

const TOKEN = 'p7Zq/8sLw+V0cR5tYhB2==';

const finds = (text: string, token = TOKEN) =>
  createWordSearch(spellingsOf(token).map((spelling) => Buffer.from(spelling)))(Buffer.from(`\n${text}\n`)).size > 0;

describe('a copy of a token', () => {
  it.each([
    ['alone', TOKEN],
    ['in an env file', `A=1\nNODE_TOKEN=${TOKEN}\nB=2`],
    ['in single quotes', `export NODE_TOKEN='${TOKEN}'`],
    ['in a unit', `Environment="NODE_TOKEN=${TOKEN}"`],
    ['in a crontab', `0 3 1 */3 * curl -H "X-Node-Token: ${TOKEN}" https://hub/report`],
    ['in YAML', `token: ${TOKEN}`],
    ['in JSON', JSON.stringify({ token: TOKEN, next: 'x' })],
    ['in an environment', `PATH=/bin\0NODE_TOKEN=${TOKEN}\0HOME=/`],
    ['in a URL', `https://hub/nodes?token=${encodeURIComponent(TOKEN)}&a=1`],
    ['in a Kubernetes secret', `data:\n  token: ${Buffer.from(TOKEN).toString('base64')}`],
    ['in a Kubernetes secret made with echo', `  token: ${Buffer.from(`${TOKEN}\n`).toString('base64')}`],
  ])('is found %s', (_name, text) => {
    expect(finds(text)).toBe(true);
    expect(finds(text, TOKEN.replace('p7', 'p8'))).toBe(false);
  });

  it('is found with a quote and a backslash in it, as JSON writes them', () => {
    const token = 'a"b\\c-0123456789-0123456789';
    expect(finds(JSON.stringify({ token }), token)).toBe(true);
  });

  it.each([
    ['after it', 'PASSWORD=hunter2-and-more', 'PASSWORD=hunter'],
    ['before it', 'PASSWORD=hunter2-and-more', 'and-more'],
    ['around it', 'PASSWORD=hunter2-and-more', 'unter2-and'],
  ])('is not reported inside a longer value, with other characters %s', (_name, text, guess) => {
    expect(finds(text, guess)).toBe(false);
    expect(finds(text, 'hunter2-and-more')).toBe(true);
  });
});

describe('a token that touches other text', () => {
  const touching = (form: string, token: string) => `x ${form.split('TOKEN').join(token)} y`;
  const isCandidate = (text: string, token: string) =>
    [...wordsOfLength(Buffer.from(text), token.length)].map(String).includes(token);

  it.each([
    `\${NODE:-TOKEN}`,
    `\${NODE-TOKEN}`,
    `\${NODE:+TOKEN}`,
    'mysql -pTOKEN',
    'mysql\0-pTOKEN\0',
    'Bearer%20TOKEN',
    'Bearer%2520TOKEN',
    '"first\\nTOKEN\\n"',
    '"key\\u003dTOKEN"',
    'Bearer\\x20TOKEN',
    'https://user:TOKEN@hub',
  ])('is found in %j, whatever its length and characters', (form) => {
    for (const token of [TOKEN, 'summer2019', 'p7Zq&8sLw@V0cR5:tYhB2(x']) {
      expect(finds(touching(form, token), token)).toBe(true);
      expect(isCandidate(touching(form, token), token)).toBe(true);
      expect(finds(touching(form, token), token.slice(1))).toBe(false);
      expect(finds(touching(form, `x${token}`), token)).toBe(false);
    }
  });

  it.each(['token=TOKEN.', 'TOKEN.json', 'TOKEN_old', 'node-TOKEN-1', 'Bearer+TOKEN', '%22TOKEN%22', 'TOKEN$SUFFIX'])(
    'is found in %j, unless it is short',
    (form) => {
      expect(finds(touching(form, TOKEN))).toBe(true);
      expect(isCandidate(touching(form, TOKEN), TOKEN)).toBe(true);
      expect(finds(touching(form, TOKEN.slice(1)), TOKEN.slice(1))).toBe(false);
    },
  );

  it.each([
    ['the name before it', 'spring.datasource.password=', 'correct-horse-battery', ''],
    ['the address after it', '', 'correct-horse-battery', '@db.internal.example.com'],
    ['the header of a key', 'MC4CAQAwBQYDK2VwBCIEIA', 'p7Zq8sLwV0cR5tYhB2', ''],
  ])('does not confirm a part of a secret to a hub that knows %s', (_name, before, secret, after) => {
    const text = before + secret + after;
    expect(finds(text, text)).toBe(true);
    for (let length = 1; length < secret.length; length += 1) {
      const guess = before === '' ? secret.slice(-length) + after : before + secret.slice(0, length);
      expect(finds(text, guess), guess).toBe(false);
    }
  });
});

describe('the words of one length', () => {
  const words = (text: string, length: number) => [...wordsOfLength(Buffer.from(`\n${text}\n`), length)].map(String);

  it('contain every word that would be found', () => {
    expect(words('a=abc "def" ghij k:l', 3)).toEqual(['abc', 'def', 'k:l']);
    expect(words(`x: ${TOKEN}`, TOKEN.length)).toContain(TOKEN);
    expect(words(`x: ${TOKEN}1`, TOKEN.length)).not.toContain(TOKEN);
  });

  it('have no whitespace in them', () => {
    expect(words('ab cd', 5)).toEqual([]);
    expect(words('ab:cd', 5)).toEqual(['ab:cd']);
  });
});
