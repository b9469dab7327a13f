import { expect, it } from 'vitest';
import { toCsv } from './export-formats.ts';

const actor = { id: 'ada', kind: 'operator', authMethod: 'socket', verified: true };
const record = { seq: 1, at: '2026-11-29T12:00:00Z', actor, action: 'host.added', outcome: 'done', details: {} };

it.each([
  ['web-1', '"web-1"'],
  ['a,"b"', '"a,""b"""'],
  ['=1+1', `"'=1+1"`],
  ['+1', `"'+1"`],
  ['-1', `"'-1"`],
  ['  @SUM(A1)', `"'  @SUM(A1)"`],
  ['a;=1+1', `"a;'=1+1"`],
  ['a\r\n=1', '"a<0d><0a>=1"'],
])('writes %j as the cell %s', (target, cell) => {
  expect(toCsv([{ ...record, target }])).toContain(`,"host.added",${cell},"done",`);
});
