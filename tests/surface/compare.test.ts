import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { findBreaks } from '../../scripts/surface/compare.ts';
import { readTypes } from '../../scripts/surface/read-types.ts';
import { readRecord } from '../../scripts/surface/records.ts';
import type { Surface } from '../../scripts/surface/shape.ts';

describe('a change of an export', () => {
  // biome-ignore format: a table
  const cases: readonly (readonly [before: string, after: string, problem?: string])[] = [
    ['function f(): void', 'function g(): void', ': removed'],
    ['function f(a: string): void', 'function f(a: string, b: number): void', ' (1): now required'],
    ['function f(a: string): void', 'function f(a: string, b?: number): void'],
    ['function f(a: string | Uint8Array): void', 'function f(a: string): void', ' (0): lost Uint8Array'],
    ['function f(a: string): void', 'function f(a: string | Uint8Array): void'],
    ['function f(a: string): void', "function f(a: 'x'): void", ' (0): lost string'],
    ['function f(a: { x?: number }): void', 'function f(a: { x: number }): void', ' (0).x: now required'],
    ['function f(a: { x: number }): void', 'function f(a: { x?: number; y?: number }): void'],
    ['function f(): Promise<{ x: number }>', 'function f(): Promise<{ y: number }>', ' ()[].x: removed'],
    ['function f(): { x: number }', 'function f(): { x?: number }', ' ().x: may be missing'],
    ['function f(): { x: number }', 'function f(): { x: number; y: number }'],
    ['function f(): string', 'function f(): string | null', ' (): may be null'],
    ['function f(): string | null', 'function f(): string'],
    ["function f(): 'a' | 'b'", "function f(): 'a' | 'c'", ' (): lost "b"'],
    ["function f(): 'a'", "function f(): 'a' | 'b'"],
    ['function f(on: (a: string) => void): void', 'function f(on: () => void): void', ' (0)(0): removed'],
    ['function f(on: () => void): void', 'function f(on: (a: string) => void): void'],
    ['function f(a: string, b?: number): void', 'function f(...all: [string, number?]): void'],
    ['function f(a: string): void', 'function f(...all: [string, number]): void', ' (1): now required'],
    ['function f(): string', 'function f(): any', ' (): now any'],
    ['function f(a: { x: number }): void', 'function f(a: { x: any }): void', ' (0).x: now any'],
    ['function f(): any', 'function f(): string'],
    ['class f { g(): void }', 'class f {}', ' ().g: removed'],
    ['const f: T; interface T { next: T; x: number }', 'const f: U; interface U { next: U }', ' .x: removed'],
    ['const f: T; interface T { next: T; x: number }', 'const f: U; interface U { next: U; x: number }'],
  ];
  let found: readonly string[];

  beforeAll(() => {
    const dir = mkdtempSync(join(tmpdir(), 'rollcall-types-'));
    cpSync(join(import.meta.dirname, '../../tsconfig.base.json'), join(dir, 'tsconfig.base.json'));
    symlinkSync(join(import.meta.dirname, '../../node_modules'), join(dir, 'node_modules'));
    const read = (side: 0 | 1) => {
      for (const [at, row] of cases.entries()) writeFileSync(join(dir, `${at}.mts`), `export declare ${row[side]}`);
      return readTypes(dir, Object.fromEntries(cases.map((_, at) => [at, join(dir, `${at}.mts`)])));
    };
    found = findBreaks(read(0), read(1));
    return () => rmSync(dir, { recursive: true });
  }, 60_000);

  it.each(cases.map(([before, after, problem], at) => [before, after, problem, `export ${at} f`] as const))(
    'from %s to %s',
    (_before, _after, problem, entry) => {
      expect(found.filter((line) => line.startsWith(entry))).toEqual(problem === undefined ? [] : [entry + problem]);
    },
  );
});

describe('a change of a recorded surface', () => {
  const all = {
    ...readRecord('0.2.0', 'declared'),
    ...readRecord('0.2.0', 'observed'),
    ...readRecord('0.2.0', 'contracts'),
  };
  // The cases above cover exports, which take most of the time.
  const released = Object.fromEntries(
    Object.entries(all).filter(([entry]) => !/^(?:export |type |#[A-Z])/.test(entry)),
  );
  const changed = (from: string, to: string): Surface => JSON.parse(JSON.stringify(released).replaceAll(from, to));

  it.each([
    ['"command rollcall host add"', '"command rollcall host new"', 'command rollcall host add: removed'],
    ['"--ttl?"', '"--lifetime?"', 'command rollcall host add (--ttl): removed'],
    ['"--ttl?"', '"--ttl"', 'command rollcall host add (--ttl): now required'],
    ['to_disable', 'most', 'command rollcall rotation start (--auto): lost "to_disable"'],
    ['"exit":"1"', '"exit":"3"', 'run host show missing .exit: lost 1'],
    ['180000000', '3600000', 'default quietWindowMs .*: lost "180000000"'],
    ['ticket', 'page', 'alert RollcallHostsSilent .severity: lost "ticket"'],
    ['"attacker"', '"enemy"', '.json.attacker: removed'],
    ['"reload_unit?"', '"unit?"', 'setting agent token_files (reload_unit): removed'],
    ['"maxItems":10000', '"maxItems":100', 'request operator POST /v1/host-imports (body).hosts: maxItems is 100'],
    ['"incarnation":"number"', '"incarnation":"string"', 'response operator POST /v1/hosts .incarnation: lost number'],
    ['listener|', '', 'request fleet POST /v1/certificates (body).use: pattern is'],
    ['"auth_method"', '"method"', 'metric rollcall_auth_total .auth_method: removed'],
    ['"nginx.map"', '"nginx.conf"', 'files tokens .nginx.map: removed'],
  ])('fails if %s becomes %s', (from, to, problem) => {
    expect(findBreaks(released, changed(from, to))).toContainEqual(expect.stringContaining(problem));
  });

  it.each([
    ['"command rollcall host add"', '"command rollcall host new":{},"command rollcall host add"'],
    ['"--ttl?"', '"--note?":"string","--ttl?"'],
    ['listener|', 'listener|proxy|'],
    ['"hub/src/', '"hub/src/moved/'],
    ['"--reason"', '"--reason?"'],
    ['"maxItems":10000', '"maxItems":20000'],
    ['"nginx.map"', '"envoy.json":"file","nginx.map"'],
  ])('passes if %s becomes %s', (from, to) => {
    expect(JSON.stringify(released)).toContain(from);
    expect(findBreaks(released, changed(from, to))).toEqual([]);
  });
});
