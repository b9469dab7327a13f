import { explanations } from '@rollcall/core/wording';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { formatProblems, type Problem } from './problems.ts';
import { plainStyle } from './style.ts';

const nowMs = Date.UTC(2026, 10, 29, 12);
const view = { width: 80, style: plainStyle, nowMs };
const facts = {
  version: 4,
  at: '2026-11-29T11:59:48.000Z',
  until: '2026-11-30T11:59:48.000Z',
  address: '10.0.0.23',
  userAgent: 'cron/1',
  tokenFile: 'nginx',
  problem: 'disk_full',
};
const format = (...problems: Problem[]) => formatProblems(problems, 'master', view);

describe('a problem', () => {
  it.each(Object.keys(explanations))('%s has a sentence and a fix, with all facts filled in', (code) => {
    const [name, sentence, ...fix] = format({ ...facts, code, names: ['agent-7'] });
    expect(name).toBe('  agent-7');
    expect(sentence).toMatch(/^ {4}[A-Z]/);
    expect(fix.join(' ')).toMatch(/[.`]$/);
    expect([sentence, ...fix].join(' ')).not.toMatch(/[{}]|SECRET|undefined/);
  });

  it('appears once, below all affected names', () => {
    const suspended = { code: 'host_suspended', names: ['a'] };
    const other = { code: 'host_offline', names: ['b'] };
    expect(format(suspended, other, { ...suspended, names: ['c'] })).toEqual([
      '  a, c',
      '    The host is suspended.',
      '    If you trust the host again, run `rollcall host resume HOST`. Otherwise,',
      '    evict it, or continue without it:',
      '    `rollcall rotation exclude master HOST --reason TEXT`.',
      '  b',
      '    The hub is waiting for a heartbeat from this host. Last seen: never.',
      '    Check `rollcall hub status` first: the hub needs its database to record',
      '    heartbeats. Then start the agent, or continue without the host:',
      '    `rollcall rotation exclude master b --reason TEXT`. If you exclude the host,',
      '    requests to and from programs that still run on it can fail.',
    ]);
  });

  it('from a newer hub is shown by its code', () => {
    expect(format({ code: 'moon_phase', names: ['a'] })[1]).toContain('moon phase');
    expect(format({ code: 'constructor', names: ['a'] })[1]).toContain('constructor');
  });

  it('fits 80 columns for any user agent', () => {
    // Text in backticks is never wrapped, so exclude it.
    const word = fc
      .string({ unit: 'grapheme-ascii', minLength: 1, maxLength: 12 })
      .filter((text) => !text.includes('`'));
    fc.assert(
      fc.property(fc.array(word, { minLength: 1, maxLength: 40 }), (words) => {
        const lines = format({ ...facts, code: 'old_version_used', names: ['a'], userAgent: words.join(' ') });
        expect(lines.filter((line) => [...line].length > 80)).toEqual([]);
      }),
    );
  });
});
