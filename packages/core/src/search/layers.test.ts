import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { limits } from '../limits.ts';
import { createDigestSearch, createWordSearch, digestWords, spellingsOf, visitLayers } from './copies.ts';

type Content = string | Buffer;

const TOKEN = 'h4T/w9Kc2+Lm7QxVb0Zr5Ne8Yd1Gs6Jp3Ua/Fo4Ri9Ct2Xk7Mw0Bv5Hn8Dq1Ey6S';
const SEEDED = { seed: 20_261_228, numRuns: 300 };

/** The verdicts of the agent, which has the token, and of `--repo`, which has its digests. */
function search(content: Content, token: string): readonly [onHost: boolean, inRepository: boolean] {
  const key = new Uint8Array(16);
  const findWords = createWordSearch(spellingsOf(token).map((text) => Buffer.from(text)));
  const findDigests = createDigestSearch(digestWords(token, key), key);
  let onHost = false;
  let inRepository = false;
  visitLayers(Buffer.from(content), (piece) => {
    onHost ||= findWords(piece).size > 0;
    inRepository ||= findDigests(piece).length > 0;
    return onHost && inRepository;
  });
  return [onHost, inRepository];
}

const base64 = (content: Content) => Buffer.from(content).toString('base64');
const wrap = (text: string, width: number, end = '\n') => text.replace(new RegExp(`.{${width}}(?=.)`, 'g'), `$&${end}`);
const escapeSymbols = (text: string, prefix: string, suffix = '') =>
  text.replace(/\W/g, (symbol) => `${prefix}${Buffer.from(symbol).toString('hex')}${suffix}`);
const noise = (bytes: number) => createHash('shake256', { outputLength: bytes }).digest();

const forms: Readonly<Record<string, (text: string) => Content>> = {
  'a Basic header': (text) => `Authorization: Basic ${base64(`node:${text}`)}\r\nHost: hub`,
  'a Kubernetes Secret': (text) => `data:\n  .env: ${base64(`A=1\nT=${text}`)}\n  other: ${base64('x')}\n`,
  'wrapped base64': (text) => `base64 -d <<EOF\n${wrap(base64(text), 76)}\nEOF\n`,
  'an indented block with CRLF': (text) =>
    `a: !!binary |\r\n  ${wrap(base64(`# é\nT=${text}\n`), 64, '\r\n  ')}\r\nb: 1`,
  'wrapped base64 in JSON': (text) => JSON.stringify({ a: wrap(base64(`T=${text}`), 60) }).replaceAll('/', '\\/'),
  'base64url in a path': (text) => `https://example.org/hook/${Buffer.from(`t=${text}&`).toString('base64url')}/run`,
  'compressed user data': (text) => JSON.stringify({ user_data: base64(gzipSync(`#!/bin/sh\nT=${text}\n`)) }),
  'wrapped compressed user data': (text) => `content: |\n  ${wrap(base64(gzipSync(text)), 76, '\n  ')}\npath: /a`,
  'JSON from PHP': (text) => JSON.stringify({ text }).replaceAll('/', '\\/'),
  'JSON with Unicode escapes': (text) => `{"t":"${escapeSymbols(text, '\\u00')}"}`,
  'a URL from Python': (text) => `/run?t=${encodeURIComponent(text).replaceAll('%2F', '/')}&a=1`,
  'a URL in lowercase': (text) => `/run?t=${escapeSymbols(text, '%')}`,
  XML: (text) => `<token>${escapeSymbols(text, '&#x', ';')}</token>`,
  gzip: (text) => gzipSync(text),
  'the second member of an unfinished gzip file': (text) =>
    Buffer.concat([gzipSync('a\n'), gzipSync(text).subarray(0, -8)]),
  'UTF-16LE': (text) => Buffer.from(`\ufeff${text}\r\n`, 'utf16le'),
  'UTF-16BE without a byte order mark': (text) => Buffer.from(text, 'utf16le').swap16(),
  'an encoded PowerShell command': (text) => `pwsh -e ${base64(Buffer.from(`$t = ${text}`, 'utf16le'))}`,
};

describe.each(Object.entries(forms))('a token in %s', (_name, encode) => {
  it('is found, with any characters and length', () => {
    const unit = fc.integer({ min: 0x21, max: 0x7e }).map((code) => String.fromCharCode(code));
    const tokens = fc.oneof(
      ...[100, 4_096].map((maxLength) => fc.string({ unit, minLength: 22, maxLength, size: 'max' })),
    );
    const examples: [string][] = [[TOKEN], [`id=7;key=${TOKEN}`], [base64(noise(3_072))]];
    const isFound = (token: string) => search(encode(token), token).every(Boolean);
    fc.assert(fc.property(tokens, isFound), { ...SEEDED, numRuns: 40, examples });
  });

  it('cannot be guessed character by character', () => {
    const text = 'spring.datasource.password=correct-horse';
    expect(search(encode(text), text)[0]).toBe(true);
    for (let cut = 1; cut < 'correct-horse'.length; cut += 1) {
      expect(search(encode(text), text.slice(0, -cut))[0]).toBe(false);
    }
  });
});

describe('a search through layers', () => {
  it('finds a token in any two forms, one inside the other', () => {
    for (const [innerName, inner] of Object.entries(forms)) {
      const text = inner(TOKEN);
      if (typeof text !== 'string') continue;
      for (const [name, outer] of Object.entries(forms)) {
        expect(search(outer(text), TOKEN), `${innerName} in ${name}`).toEqual([true, true]);
      }
    }
  });

  it('finds a token at any offset in base64 that is wrapped at any width, but not a longer word', () => {
    const around = fc.uint8Array({ maxLength: 200, size: 'max' });
    const property = fc.property(around, around, fc.integer({ min: 32, max: 120 }), (before, after, width) => {
      const encode = (word: string) => wrap(base64(Buffer.concat([before, Buffer.from(` ${word} `), after])), width);
      expect(search(encode(TOKEN), TOKEN)).toEqual([true, true]);
      expect(search(encode(`xxxx${TOKEN}xxxx`), TOKEN)).toEqual([false, false]);
    });
    fc.assert(property, SEEDED);
  });

  it.each([
    [
      'a Helm release',
      base64(base64(gzipSync(JSON.stringify({ manifest: `data:\n  a: ${base64(`T=${TOKEN}`)}\n` })))),
      TOKEN,
    ],
    ['an nginx map', `~^${escapeSymbols(`${TOKEN}=${TOKEN}`, '\\x')}$ 1;`, `${TOKEN}=${TOKEN}`],
    ['a continued line', `token=${wrap(TOKEN, 40, '\\\n    ')}`, TOKEN],
    ['a Basic header with a weak token', `Basic ${base64('node:summer2019')}`, 'summer2019'],
    ['base64 that spans two pieces', base64(`${' '.repeat(1_572_850)}${TOKEN} `), TOKEN],
  ])('finds a token in %s', (_name, content, token) => {
    expect(search(content, token)).toEqual([true, true]);
  });

  it('finds a short UTF-16 text at any offset in other data', () => {
    const around = fc.array(fc.constantFrom(0, 0, 0x61, 0xff), { maxLength: 60, size: 'max' });
    const property = fc.property(around, around, (before, after) => {
      const content = Buffer.from([...before, ...Buffer.from(' s3cret ', 'utf16le'), ...after]);
      return search(content, 's3cret')[0];
    });
    fc.assert(property, SEEDED);
  });

  it('does not confirm the letters in a binary key', () => {
    const key = Buffer.concat([noise(20), Buffer.from('\0ab\0'), noise(8)]);
    expect([search(key, 'ab')[0], search(base64(key), 'ab')[0]]).toEqual([true, false]);
  });

  it('says when it stops at a limit', () => {
    const outcomeOf = (content: Content) => visitLayers(Buffer.from(content), () => false);
    const nested = (layers: number): Content => (layers === 0 ? 'some text' : gzipSync(nested(layers - 1)));
    expect([nested(6), nested(7)].map(outcomeOf)).toEqual(['read', 'too_large']);
    const megabyte = gzipSync(Buffer.alloc(2 ** 20));
    expect(outcomeOf(megabyte)).toBe('read');
    expect(outcomeOf(Buffer.concat(Array(1 + limits.scanFileBytes / 2 ** 20).fill(megabyte)))).toBe('too_large');
  });

  it('visits a bounded multiple of any content', () => {
    const part = fc.constantFrom(
      '\\',
      '\\u00',
      '%',
      '%25',
      '&#',
      'H4sI',
      '\x1f\x8b\x08',
      '\n',
      ' ',
      'a\0',
      '=',
      'Vm0wd2QyUXlVWGxW',
    );
    const property = fc.property(fc.array(part, { minLength: 1 }), fc.integer({ min: 1, max: 200 }), (parts, times) => {
      const content = Buffer.from(parts.join('').repeat(times), 'latin1');
      let bytes = 0;
      visitLayers(content, (piece) => {
        bytes += piece.length;
        return false;
      });
      expect(bytes).toBeLessThanOrEqual(32 * content.length);
    });
    fc.assert(property, SEEDED);
  });
});

it('the checksums of a token reveal no more than two bytes, however often the hub is asked', () => {
  const words = [1, 2, 3].flatMap((byte) => digestWords(`"${TOKEN}`, new Uint8Array(16).fill(byte)));
  const checksums = new Set(words.flatMap(({ checksum }) => checksum ?? []));
  expect(checksums.size).toBe(2);
  expect(Math.max(...checksums)).toBeLessThan(256);
});
