import { limits } from '@rollcall/core/limits';
import type { SecretRow } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { at, NOW_MS } from '../fixtures/transcript.fixture.ts';
import { formatSecret } from './secrets.ts';
import { plainStyle } from './style.ts';

it.each(['recentCallers', 'refusedCallers'])(
  '%s shows the callers of each host, however many another reports',
  (list) => {
    const real = { verifier: 'web-1/api', address: '192.0.2.7', userAgent: 'cron', host: null, version: 1, count: 1 };
    const invented = Array.from({ length: 2 * limits.outputListRows }, (_, n) => {
      return { ...real, verifier: `bad/api-${n}`, address: `10.${n}.0.1` };
    });
    const callers = [...invented, real].map((caller) => ({ ...caller, since: at(-60), lastAt: at(-60) }));
    const secret = {
      name: 'fleet',
      kind: 'token',
      versions: [],
      participants: [],
      [list]: callers,
    } as unknown as SecretRow;
    const text = formatSecret(secret, { width: 120, style: plainStyle, nowMs: NOW_MS }).join('\n');
    expect(text).toContain('192.0.2.7');
    expect(text).toContain(`and ${limits.outputListRows + 1} more`);
  },
);
