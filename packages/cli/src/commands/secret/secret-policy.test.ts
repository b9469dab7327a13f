import type { RotationStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { unblocked } from '../../fixtures/answers.fixture.ts';
import { transcript } from '../../fixtures/transcript.fixture.ts';

const HINT = 'rollcall secret policy api --unattended';
const next = {
  secret: 'api',
  cron: '@every 3m',
  due: '2020-01-01T00:00:00.000Z',
  overdue: false,
  running: true,
  problem: 'issuer_silent',
};
const answer = { secret: 'api', next, policy: { every: '3m' }, quietWindowMs: 180_000_000 };

it.each([
  ['--every 3m', { set: { every: '3m' }, unset: [] }],
  ['--no-unattended --batch 2', { set: { unattended: false, batch: 2 }, unset: [] }],
  [
    '--allowed-hours Sat --allowed-hours Mon --unset time-zone',
    { set: { allowedHours: ['Sat', 'Mon'] }, unset: ['timeZone'] },
  ],
  ['--allowed-hours Mon-Fri 09:00-17:00', { set: { allowedHours: ['Mon-Fri 09:00-17:00'] }, unset: [] }],
  ['--allowed-hours Mon Wed 09:00-17:00 Sun', { set: { allowedHours: ['Mon,Wed 09:00-17:00', 'Sun'] }, unset: [] }],
  [
    '--allowed-hours Sat,Sun --allowed-hours 22:00-06:00',
    { set: { allowedHours: ['Sat,Sun', '22:00-06:00'] }, unset: [] },
  ],
])('%s sends only those changes, and shows the result in words', async (flags, body) => {
  const { asked, stdout } = await transcript(['secret', 'policy', 'api', ...flags.split(' ')], {
    answers: { changePolicy: answer },
  });
  expect(asked[0]?.body).toEqual(body);
  expect(stdout).toMatch(/every 3 minutes.*running, delayed \(issuer silent\).*after the running rotation.*50 hours/s);
  expect(stdout).toContain(HINT);
});

it.each<[NonNullable<RotationStatus['policy']>, 'all' | 'to_disable', boolean]>([
  [{ isScheduled: true }, 'to_disable', true],
  [{}, 'all', true],
  [{}, 'to_disable', false],
  [{ isScheduled: true, unattended: true }, 'to_disable', false],
  [{ heldUntil: '2027-01-04T09:00:00.000Z' }, 'all', false],
])('with %j and auto %s, the status offers --unattended: %s', async (policy, auto, isOffered) => {
  const rotation = {
    ...unblocked.rotation,
    secret: 'api',
    phase: 'observe' as const,
    terms: { auto, batch: 1, deadline: null },
  };
  const answers = { showRotation: { ...unblocked, rotation, policy, advancesAutomatically: false } };
  const { stdout } = await transcript(['rotation', 'status', 'api'], { answers });
  expect([stdout.includes(HINT), stdout.includes('allowed hours')]).toEqual([isOffered, 'heldUntil' in policy]);
});

it.each([false, true])('the calendar offers --unattended unless it is set: %s', async (unattended) => {
  const row = {
    secret: 'api',
    cron: '0 9 * * *',
    due: null,
    overdue: false,
    problem: null,
    auto: 'all' as const,
    unattended,
  };
  const { stdout } = await transcript(['rotation', 'calendar'], {
    answers: { listSchedules: { schedules: [], rotations: [row] } },
  });
  expect(stdout.includes(HINT)).toBe(!unattended);
});

it('says how it has read a split range, and which ranges allow whole days', async () => {
  const policy = { allowedHours: ['Sat', '22:00-06:00', 'Mon 09:00-10:00'] };
  const run = (...ranges: string[]) =>
    transcript(['secret', 'policy', 'api', '--allowed-hours', ...ranges], {
      answers: { changePolicy: { ...answer, policy } },
    });
  expect((await run('Sat', '22:00-06:00')).stderr).toContain('"Sat 00:00-24:00"');
  const { asked, stdout, stderr } = await run('Sat', 'Mon 09:00-10:00');
  expect([asked[0]?.body, stderr]).toEqual([
    { set: { allowedHours: ['Sat', 'Mon 09:00-10:00'] }, unset: [] },
    expect.stringContaining('"Sat" allows the whole day'),
  ]);
  expect(stdout).toContain('Sat all day; every day 22:00-06:00; Mon 09:00-10:00');
});
