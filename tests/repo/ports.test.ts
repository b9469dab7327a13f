import { describe, expect, it } from 'vitest';
import { findBanned } from './banned-globals.ts';
import { isShipped, repositoryFiles } from './source-tree.ts';

describe('time, randomness, environment, files and network come through a port', () => {
  const shipped = repositoryFiles().filter(({ path }) => isShipped(path) && !mayBypassPorts(path));

  it('finds the source files of the packages', () => {
    expect(shipped.length).toBeGreaterThan(20);
  });

  it('holds in every shipped file but adapters and main.ts', () => {
    const found = shipped.flatMap(({ path, text }) =>
      findBanned(path, text).map(({ line, what }) => `${path}:${line}: ${what}`),
    );
    // The hub's listeners are entry points. Fastify opens the others.
    expect(found).toEqual([
      expect.stringMatching(/^packages\/hub\/src\/server\/fleet-listener\.ts:\d+: createServer$/),
    ]);
  });

  it('makes no exception in core', () => {
    expect(mayBypassPorts('packages/core/src/adapters/clock.ts')).toBe(false);
    expect(mayBypassPorts('packages/core/src/main.ts')).toBe(false);
    expect(mayBypassPorts('packages/hub/src/adapters/clock.ts')).toBe(true);
    expect(mayBypassPorts('packages/hub/src/main.ts')).toBe(true);
    expect(mayBypassPorts('packages/hub/src/domain.ts')).toBe(false);
  });

  it.each([
    ['const t = Date.now();', 'Date.now'],
    ["const t = Date['now']();", 'Date.now'],
    ['const { now } = Date;', 'Date'],
    ['const t = new Date();', 'Date'],
    ['const t = Date();', 'Date'],
    ['const clock = { now: Date };', 'Date'],
    ['const t = performance.now();', 'performance.now'],
    ["import { performance } from 'node:perf_hooks';", 'node:perf_hooks'],
    ['const t = process.hrtime.bigint();', 'process.hrtime'],
    ['setTimeout(() => {}, 1);', 'setTimeout'],
    ['const later = setInterval;', 'setInterval'],
    ['setImmediate(() => {});', 'setImmediate'],
    ["import { setTimeout } from 'node:timers/promises';", 'node:timers/promises'],
    ['const n = Math.random();', 'Math.random'],
    ['const { random } = Math;', 'Math'],
    ['const t = Temporal.Now.instant();', 'Temporal.Now'],
    ["import { randomBytes } from 'node:crypto';", 'randomBytes'],
    ["import { randomUUID as id } from 'node:crypto';", 'randomUUID'],
    ["import * as c from 'node:crypto'; c.randomInt(9);", '*'],
    ["import c from 'node:crypto'; c['generateKeyPair']('ec');", 'default'],
    ["export * from 'node:crypto';", '*'],
    ["const { randomBytes } = await import('node:crypto');", '*'],
    ["const { randomBytes } = require('node:crypto');", 'require'],
    ["import { createRequire } from 'node:module';", 'node:module'],
    ["export { randomBytes } from 'node:crypto';", 'randomBytes'],
    ['crypto.getRandomValues(x);', 'crypto.getRandomValues'],
    ['const s = crypto.subtle;', 'crypto.subtle'],
    ["import { webcrypto } from 'node:crypto';", 'webcrypto'],
    ['const s = AbortSignal.timeout(5);', 'AbortSignal.timeout'],
    ['const p = process.env.PATH;', 'process.env'],
    ["const p = process['env'];", 'process.env'],
    ['const p = process[x];', 'process.<computed>'],
    ['const { env } = process;', 'process'],
    ["import { env } from 'node:process';", 'env'],
    ["const r = await fetch('http://x');", 'fetch'],
    ['const call = { fetch };', 'fetch'],
    ["import { request } from 'node:http';", 'request'],
    ["import { connect as dial, isIP } from 'node:net';", 'connect'],
    ["const tls = await import('node:tls');", '*'],
    ["globalThis['fet' + 'ch']();", 'globalThis.<computed>'],
    ["import { readFileSync } from 'node:fs';", 'node:fs'],
    ["import fs from 'fs';", 'fs'],
    ["export * from 'node:fs/promises';", 'node:fs/promises'],
    ["const fs = await import('node:fs/promises');", 'node:fs/promises'],
    ['class Clock { now() { return Date.now(); } }', 'Date.now'],
    ['const t = (Date as unknown as () => string)();', 'Date'],
    ['function f(at = Date.now()) { return at; }', 'Date.now'],
  ])('refuses %s', (text, what) => {
    expect(findBanned('bad.ts', text).map((violation) => violation.what)).toContain(what);
  });

  it.each([
    'const t = new Date(ms).toISOString();',
    'const t = Date.parse(text) + Date.UTC(2026, 1);',
    'const t = clock.now();',
    'const isDate = value instanceof Date;',
    'function f(fetch: Fetch, performance: number) { return fetch(performance); }',
    'interface Port { fetch(url: string): void; setTimeout(ms: number): void; readonly env: string }',
    'type T = typeof fetch | Date | ReturnType<typeof setTimeout>;',
    'const row = { Date: 1, fetch: 2, env: 3, subtle: true };',
    'const a = Math.max(1, 2); const p = process.pid; const v = process.versions.modules;',
    '// Date.now() and fetch("x")\nconst text = "Math.random()" + `process.env`;',
    "import { createHash, sign } from 'node:crypto'; createHash('sha256');",
    "import { isIP, type Socket } from 'node:net';",
    "import type { Stats } from 'node:fs';",
    'const s = AbortSignal.any([a, b]);',
    'const { publicKey } = port.generateKeyPair();',
  ])('allows %s', (text) => {
    expect(findBanned('good.ts', text)).toEqual([]);
  });
});

/** Adapters, the drivers of providers and composition roots, except in core, which has neither. */
function mayBypassPorts(path: string): boolean {
  return (
    !path.startsWith('packages/core/') &&
    (/\/src\/(?:legacy\/)?adapters\//.test(path) || /\/main\.tsx?$|^packages\/platforms\/.*\/driver\.ts$/.test(path))
  );
}
