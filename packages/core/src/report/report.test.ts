import { describe, expect, it } from 'vitest';
import { renderReport } from './render-report.ts';
import {
  ana,
  entry,
  eventful,
  evidence,
  proven,
  reportOf,
  select,
  start,
  step,
  TRUST_DOMAIN,
} from './report.fixture.ts';
import { parseReport, verifyReport } from './verify-report.ts';

const enabled = { action: 'version.enabled', target: 'api', details: { version: 1 } };
const twoPasses = [...proven, start({ from: 2, to: 3, follows: 'r-1' }, { target: 'r-1-back' })];
const unrecorded = 'refusals_not_recorded search_not_recorded';
const earlier = [start(), step('observe', 'disable', { accepted: ['no_service api'] }), step('disable', 'done')];
const emergency = [
  start({ reason: 'leak', deadline: '2027-01-05T09:01:00.000Z' }, { actor: ana }),
  step('switch', 'disable', { because: 'deadline', cutOff: ['web-2'], ...evidence() }),
  ...proven.slice(-1),
];
const canceled = [
  start(),
  entry('rolled_back', {
    out_of: 'accept',
    phase: 'rolled_back',
    because: 'freeze',
    ...evidence([{ state: 'blocker' }]),
  }),
];
const absent = { evicted: { names: ['web-3'], count: 1 }, departed: { names: ['spot-1'], count: 2 } };
const shrunk = proven.with(-1, step('disable', 'done', evidence([], { ...absent, refusals: {} })));
const web = { names: ['web-1'], count: 1 };
const search = { hosts: 2, unassigned: 1, processesOff: web, processesLimited: { ...web, names: ['web-2'] } };
const narrow = proven.with(3, step('observe', 'disable', evidence([], { search })));
const reopened = [
  ...proven,
  entry('rolled_back', { out_of: 'done', phase: 'reverting', because: 'outage', ...evidence() }, { actor: ana }),
];
const rolledBack = [
  ...reopened,
  step('reverting', 'withdrawing', evidence()),
  step('withdrawing', 'rolled_back', evidence()),
];
const cases: [string, readonly object[], string][] = [
  ['proven', proven, 'completed: '],
  ['eventful', eventful, 'completed: excluded risks refusal_unseen copies_remained'],
  ['running', [start()], `running: running ${unrecorded}`],
  ['canceled', canceled, 'canceled: canceled'],
  ['an emergency', emergency, 'completed: phase_forced cut_off search_not_recorded'],
  ['from 0.3.0', earlier, `completed: not_recorded risks ${unrecorded}`],
  [
    'superseded',
    [start(), entry('superseded', { out_of: 'disable', phase: 'done' })],
    `superseded: superseded not_recorded ${unrecorded}`,
  ],
  [
    'a superseded master key',
    [start({ secret: 'master' }), start({ secret: 'master' }, { target: 'r-2' })],
    'superseded: superseded',
  ],
  ['undone', [...proven, enabled], 'completed: enabled_again'],
  [
    'adopted',
    [...proven, { action: 'audit.adopted', target: 'hub', details: { from: 5, to: 5 } }],
    'completed: records_adopted',
  ],
  ['in its second leg', twoPasses, `completed: ; running: running ${unrecorded}`],
  ['without some hosts', shrunk, 'completed: evicted no_service'],
  ['partly searched', narrow, 'completed: unassigned processes_off processes_limited'],
];

it.each(cases)('says what is not proven if the rotation is %s', (_name, log, expected) => {
  const legs = reportOf(log).legs.map(
    ({ outcome, notProven }) => `${outcome}: ${notProven.map(({ code }) => code).join(' ')}`,
  );
  expect(legs.join('; ')).toBe(expected);
});

it.each([
  [reopened, `running: running reopened ${unrecorded}`],
  [rolledBack, 'canceled: canceled reopened'],
])('no longer calls a rotation completed once it is rolled back after its end (%#)', (log, expected) => {
  const [leg] = reportOf(log).legs;
  expect(`${leg?.outcome}: ${leg?.notProven.map(({ code }) => code).join(' ')}`).toBe(expected);
});

it('names who started each leg, and who answered for each risk', () => {
  const legs = [eventful, twoPasses, earlier].flatMap((log) => reportOf(log).legs);
  expect(legs.map(({ started }) => started.cause)).toEqual(['operator', 'schedule', 'first_leg', 'schedule']);
  expect(legs.flatMap(({ risks }) => risks.map(({ state, by }) => `${state} ${by}`))).toEqual([
    'accepted_in_advance bo',
    'confirmed ana',
    'accepted null',
  ]);
});

it('is not changed by later rotations, or by a new secret with the same name', () => {
  const later = [
    start({}, { target: 'r-2' }),
    { action: 'secret.unverified_accepted', target: 'api' },
    { action: 'secret.deleted', target: 'api' },
    enabled,
  ];
  expect(reportOf([...proven, ...later])).toEqual(reportOf(proven));
});

it('counts hosts without the secret, and shows the last callers of the old version', () => {
  expect(renderReport(reportOf(narrow))).toContain('searched 2 of 3 hosts');
  expect(renderReport(reportOf(eventful))).toMatch(/at its end.*90 seconds.*nightly.*10\.0\.4\.7.*2 earlier callers/s);
});

it('keeps text from hosts as text', () => {
  const page = renderReport(reportOf(eventful));
  expect(page).toContain('&#60;img src=x');
  expect(page).not.toMatch(/<img|&#8238;|[^\n -~]/);
});

// Reports that auditors have saved stop verifying if this changes. Add a format instead of updating the snapshot.
it('keeps format 1', async () => {
  const texts = cases.map(([, log]) => `${JSON.stringify(reportOf(log))}\n${renderReport(reportOf(log))}`);
  const distinctLines = [...new Set(texts.join('').split('\n'))].join('\n');
  await expect(`${distinctLines}\n`).toMatchFileSnapshot('format-1.snap');
});

describe('verification', () => {
  const report = reportOf(eventful);
  const page = renderReport(report);
  const json = JSON.stringify(report);
  const verify = (text: string, log = eventful): unknown => {
    try {
      const saved = parseReport(text);
      select(log, saved.selection);
      return verifyReport(saved, { trustDomain: TRUST_DOMAIN, size: log.length }).later;
    } catch (error) {
      return (error as { code: string }).code;
    }
  };

  it('passes both forms, and names newer records', () => {
    expect([verify(page), verify(json), verify(JSON.stringify(report, null, 4))]).toEqual([[], [], []]);
    expect(verify(page.replaceAll('\n', ' \n'))).toEqual([]);
    expect(verify(page, [...eventful, enabled])).toEqual(['version.enabled']);
  });

  it.each([
    ['a changed time', page.replace('09:04:00 UTC', '09:03:00 UTC')],
    ['an omitted risk', page.replace(/.*a hook updates it.*\n/, '')],
    ['a style that hides facts', `${page}<style>table { display: none }</style>`],
    ['a missing end', page.slice(0, page.indexOf('<h3>Risks'))],
    ['another operator', json.replace('"bo"', '"cy"')],
    ['JSON without risks', JSON.stringify({ ...report, legs: [{ ...report.legs[0], risks: [] }] })],
  ])('refuses %s', (_name, text) => expect(verify(text)).toBe('audit_report_differs'));

  it('refuses a report without its second leg', () => {
    expect(verify(renderReport(reportOf(twoPasses)), twoPasses)).toEqual([]);
    expect(verify(renderReport(reportOf(proven)), twoPasses)).toBe('audit_report_differs');
  });

  it('needs the start and the end in the export', () => {
    expect(verify(page, eventful.slice(0, -1))).toBe('audit_report_uncovered');
    expect(verify(page, eventful.with(0, {}))).toBe('audit_report_uncovered');
  });

  it.each(['', '{', '{}', '<html>', json.replace('report/1', 'report/2')])('does not recognize the text %#', (text) => {
    expect(verify(text)).toBe('audit_report_unrecognized');
  });
});
