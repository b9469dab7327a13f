import type { BlockerRow } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { formatRemedies } from './remedies.ts';
import { plainStyle } from './style.ts';

const since = '2026-11-29T12:00:00Z';

function copies(who: string, pid: number, ...places: string[]): BlockerRow {
  const others = places.map((place) => ({ place }));
  return { who, code: 'copy_found', since, version: 1, place: 'app', pid, more: others.length, others };
}

it('prints the forgotten file before what many hosts have', () => {
  const suspended = ['a', 'b'].map((who) => ({ who, code: 'host_suspended', since }));
  const blocked = [...suspended, copies('c', 7, '/app.env'), copies('d', 8, '/app.env', '/etc/cron.d/report')];
  const lines = formatRemedies({ blockers: blocked }, 'api', { width: 80, style: plainStyle, nowMs: 0 });
  expect(lines.slice(0, 5)).toEqual([
    'To fix:',
    '  Copies of version 1',
    '    /etc/cron.d/report on d',
    '    process app on c, d',
    '    /app.env on c, d',
  ]);
  expect(lines).toContain('  a, b');
});
