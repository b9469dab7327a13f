import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { gzipSync } from 'node:zlib';
import { createWordSearch, visitLayers } from '@rollcall/core/search';
import { afterAll, describe, expect, it } from 'vitest';
import { readPieces } from './search-files.ts';

const TOKEN = 'Zk4Rw9Kc2Lm7QxVb0Zr5Ne8Yd1Gs6Jp3';
const PAIR = `create table s(k, v); insert into s values('token', '${TOKEN}')`;
const directory = mkdtempSync(join(tmpdir(), 'rollcall-sqlite-'));
afterAll(() => rmSync(directory, { recursive: true }));

function createDatabase(sql: string): string {
  const path = join(mkdtempSync(join(directory, 'db-')), 'app.db');
  const database = new DatabaseSync(path);
  database.exec(`pragma synchronous = off; ${sql}`);
  database.close();
  return path;
}

function findIn(content: Buffer, words: readonly string[] = [TOKEN]): string[] {
  const search = createWordSearch(words.map((word) => Buffer.from(word)));
  const found = new Set<string>();
  const outcome = visitLayers(content, (piece) => {
    for (const word of search(piece)) found.add(word.toString());
    return false;
  });
  expect(outcome).toBe('read');
  return [...found];
}

const contentOf = (sql: string): Buffer => readFileSync(createDatabase(sql));
const withoutMagic = (content: Buffer): Buffer => Buffer.from(content).fill(0, 0, 1);

describe('a token in a SQLite database', () => {
  it.each([
    ['after another column', PAIR],
    ['in the only column', `create table s(v); insert into s values('${TOKEN}')`],
    ['as a blob', `create table s(k, v); insert into s values('a', cast('${TOKEN}' as blob))`],
    ['after numbers', `create table s(a, b, c, d, v, w); insert into s values(null, 1, 1.5, 65, '${TOKEN}', 'x')`],
    ['with a negative row id', `create table s(id integer primary key, v); insert into s values(-1, '${TOKEN}')`],
    ['before a value that overflows', `create table s(v, w); insert into s values('${TOKEN}', hex(zeroblob(9000)))`],
    ['with an escape', `create table s(k, v); insert into s values('token', '${TOKEN.replace('R', '%52')}')`],
    ['in the largest pages', `pragma page_size = 65536; ${PAIR}`],
    ['as UTF-16LE', `pragma encoding = 'UTF-16le'; ${PAIR}`],
    ['as UTF-16BE', `pragma encoding = 'UTF-16be'; ${PAIR}`],
  ])('is found %s', (_name, sql) => {
    const path = createDatabase(sql);
    const search = createWordSearch([Buffer.from(TOKEN)]);
    let isFound = false;
    readPieces(path, { maxBytes: 1_000_000 }, (piece) => {
      isFound ||= search(piece).size > 0;
      return isFound;
    });
    expect(isFound).toBe(true);
    expect(findIn(withoutMagic(readFileSync(path)))).toEqual([]);
  });

  it.each(['', 'without rowid'])('is found in every row of a table of many pages %s', (option) => {
    const tokens = Array.from({ length: 500 }, (_, row) => `${TOKEN}${1_000 + row}`);
    const rows = tokens.map((token, row) => `('key${row}', '${token}')`).join();
    const content = contentOf(
      `pragma page_size = 512; create table s(k primary key, v) ${option}; insert into s values ${rows}`,
    );
    expect(content.length).toBeGreaterThan(40 * 512);
    expect(findIn(content, tokens).sort()).toEqual(tokens);
  });

  it('is found in a compressed backup', () => {
    expect(findIn(gzipSync(contentOf(PAIR)))).toEqual([TOKEN]);
  });

  it('is not found by a part of a value, or by two values together', () => {
    expect(findIn(contentOf(PAIR), [TOKEN.slice(1), TOKEN.slice(0, -1), `token${TOKEN.slice(0, -1)}`])).toEqual([]);
  });

  it('is not found by the part of a long value that fits into its page', () => {
    const value = createHash('shake256', { outputLength: 300 }).update('value').digest('hex');
    const content = contentOf(`pragma page_size = 512; create table s(k, v); insert into s values('k', '${value}')`);
    const beginnings = Array.from({ length: 500 }, (_, more) => value.slice(0, 22 + more));
    expect(content.includes(beginnings[0] as string)).toBe(true);
    expect(findIn(content, beginnings)).toEqual([]);
  });
});

describe('a damaged SQLite database', () => {
  const intact = (): Buffer => contentOf(`pragma page_size = 512; create table other(v); ${PAIR}`);

  it('is read with any byte changed, and the other pages are still searched', () => {
    const content = intact();
    for (let at = 0; at < content.length; at += 1) {
      for (const byte of [0x00, 0x0d, 0xff]) {
        const found = findIn(Buffer.from(content).fill(byte, at, at + 1));
        if (at > 20 && at < 2 * 512) expect(found).toEqual([TOKEN]);
      }
    }
  });

  it('is read when it is cut off anywhere', () => {
    const content = intact();
    for (let end = 0; end < content.length; end += 1) expect(findIn(content.subarray(0, end))).toEqual([]);
  });

  it('yields no more than its size if all cells of a page overlap', () => {
    const content = contentOf(`create table s(v); insert into s values(printf('%.2000c', '!'))`);
    const page = content.subarray(4_096);
    page.writeUInt16BE(1_000, 3);
    page.fill(Buffer.from(page.subarray(8, 10)), 8, 2_008);
    let bytes = 0;
    visitLayers(content, (piece) => {
      bytes += piece.length;
      return false;
    });
    expect(bytes).toBeGreaterThan(content.length + 2_000);
    expect(bytes).toBeLessThan(2 * content.length);
  });
});
