import { expect, it } from 'vitest';
import { fillIn } from '../legacy/wording.ts';
import { createGrouping, type Groupable, groupBlockers } from './group-blockers.ts';

const early = '2026-11-29T11:59:20.000Z';
const late = '2026-11-29T11:59:50.000Z';
const nowMs = Date.UTC(2026, 10, 29, 12);
const CRON = '/etc/cron.d/report';

const say = (template: string, rows: Groupable[]): string[] =>
  groupBlockers(rows).map((group) => `${group.names.join()}: ${fillIn(template, group, 'api', nowMs)}`);

function copies(who: string, pid: number, ...places: string[]): Groupable {
  return {
    who,
    code: 'copy_found',
    place: 'app',
    pid,
    more: places.length,
    others: places.map((place) => ({ place })),
  };
}

it('lists each location once, and the rarest first', () => {
  expect(say('{place}{more}', [copies('a', 7, '/app.env'), copies('b', 8, '/app.env', CRON)])).toEqual([
    `b: ${CRON}`,
    'a,b: process app',
    'a,b: /app.env',
  ]);
});

it('keeps the unusual location among thousands, even if each host has a path of its own', () => {
  const grouping = createGrouping<Groupable>();
  for (let n = 1; n <= 3_000; n += 1) grouping.add(copies(`web-${n}`, n, `/releases/${n}/.env`));
  grouping.add(copies('worker', 1, CRON));
  expect(grouping.list(1)).toMatchObject({ groups: [{ place: CRON, names: ['worker'] }], total: 3_002 });
});

it('counts the names that it leaves out', () => {
  const grouping = createGrouping<Groupable>();
  for (const who of 'abc') grouping.add({ who, code: 'switch_pending' });
  expect(grouping.list(2).groups).toMatchObject([{ names: ['a', 'b'], size: 3 }]);
});

it('includes a process id only for a single process', () => {
  const workers = { ...copies('a', 7), more: 1, others: [{ place: 'app', pid: 8 }] };
  expect(say('{place}', [copies('a', 7)])).toEqual(['a: process app (PID 7)']);
  expect(say('{place}', [workers])).toEqual(['a: process app']);
});

it('still mentions the copies that a host or an older hub did not name', () => {
  expect(groupBlockers([{ ...copies('a', 7, CRON), more: 2 }]).at(-1)).toMatchObject({ code: 'many_copies' });
  expect(say('{place}{more}', [{ who: 'a', code: 'copy_found', place: CRON, more: 2 }])).toEqual([
    `a: ${CRON} and in 2 more locations`,
  ]);
});

it('puts what needs an operator before what needs time, however rare that is', () => {
  const groups = groupBlockers([
    { who: 'a', code: 'token_file_outdated' },
    { who: 'b', code: 'token_file_outdated', problem: 'disk_full' },
    { who: 'c', code: 'token_file_outdated', problem: 'disk_full' },
    { who: 'd', code: 'from_a_newer_hub' },
  ]);
  expect(groups.map(({ names }) => names.join())).toEqual(['d', 'b,c', 'a']);
});

it('gives hosts their range of times, and counts a caller of many services as one program', () => {
  const offline = { code: 'host_offline' };
  const job = { code: 'old_version_used', address: '10.0.0.7', userAgent: 'curl/8' };
  expect(
    say('{at}', [
      { ...offline, who: 'a', at: late },
      { ...offline, who: 'b', at: early },
      { ...job, who: 'x', at: early },
      { ...job, who: 'y', at: late },
      { ...job, who: 'z', at: early },
      { ...offline, who: 'c' },
    ]),
  ).toEqual(['x,y,z: 10 s ago', 'c: never', 'a,b: between 40 s ago and 10 s ago']);
});

it('keeps an accepted item apart from an open one', () => {
  const groups = groupBlockers([
    { who: 'a', code: 'no_service', accepted: { at: early } },
    { who: 'b', code: 'no_service' },
  ]);
  expect(groups.map(({ names }) => names)).toEqual([['b'], ['a']]);
});
