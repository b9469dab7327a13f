import type { PlanAnswer, UnverifiedRow } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { unblocked } from '../../fixtures/answers.fixture.ts';
import type { Answers } from '../../fixtures/fake-operator.fixture.ts';
import { at, type Transcript, transcript } from '../../fixtures/transcript.fixture.ts';
import { foreseeStops } from './foreseen-stops.ts';

const item = (code: string, who = 'api'): UnverifiedRow => ({ code, who, since: at(0) });

function planOf(unverified: UnverifiedRow[], more: Partial<PlanAnswer> = {}): PlanAnswer {
  const lists = { services: [], listeners: [], senders: [], assumedSenders: [], callers: [], blockers: [] };
  const duration = { batch: 1, switchMs: 1, observeMs: 1, totalMs: 2 };
  return { secret: 'api', ...lists, acceptances: [], duration, unverified, ...more };
}

function start(
  plan: PlanAnswer,
  terminal: string[],
  flags = ['--auto', 'all', '--ask'],
  more?: Answers,
): Promise<Transcript> {
  const answers = {
    planRotation: plan,
    acceptUnverified: plan,
    changePolicy: { secret: 'api', policy: { unattended: plan.isSelfReported !== true } },
    listVerifiers: { verifiers: [] },
    startRotation: unblocked,
    ...more,
  };
  return transcript(['rotation', 'start', 'api', ...flags], { answers, terminal });
}

/** An empty change of the policy only tests the operator's role. */
function changesOf({ asked }: Transcript): unknown[] {
  return asked
    .filter(({ route }) => route === 'changePolicy' || route === 'acceptUnverified')
    .map(({ body }) => body)
    .filter((body) => JSON.stringify(body) !== '{"set":{}}');
}

it('offers one question for each code, and never a risk to data', () => {
  const accepted = { ...item('caller_unseen', 'caller:ci'), accepted: { reason: 'hook' } } as UnverifiedRow;
  const plans = [
    planOf([item('no_service'), item('list_missing', 'web-1/app'), item('probe_missing', 'web-9/app'), accepted]),
    planOf([item('no_service', 'key'), item('reencryption_partial', 'web-1/app')], { secret: 'key' }),
  ];
  expect(foreseeStops(plans, ['web-9'])).toMatchObject({
    offers: [{ code: 'no_service', secrets: [{ secret: 'api', scopes: ['all'] }, { secret: 'key' }] }],
    toFix: [
      { secret: 'api', items: [{ code: 'list_missing' }] },
      { secret: 'key', items: [{ code: 'reencryption_partial' }] },
    ],
  });
});

it('offers to rotate without a key list only for a signing key', () => {
  const plans = (['signing_key', 'encryption_key'] as const).map((kind) =>
    planOf([item('list_missing', 'web-1/app')], { secret: kind, kind }),
  );
  expect(foreseeStops(plans, [])).toMatchObject({
    offers: [{ code: 'list_missing', secrets: [{ secret: 'signing_key' }] }],
    toFix: [{ secret: 'encryption_key' }],
  });
});

const open = planOf([item('no_service')], { isSelfReported: true });
const trust = { set: { unattended: true } };
const risk = { code: 'no_service', who: ['all'], inAdvance: true };

it.each([
  [
    ['y', 'api'],
    [trust, risk],
  ],
  [['y', 'n'], [trust]],
  [['', 'api'], [risk]],
  [['', 'y', 'yes', ''], []],
  [['', ''], []],
])('stores only what the answers %j agree to, and starts', async (typed, changes) => {
  const run = await start(open, typed);
  expect([run.exit, changesOf(run), run.asked.at(-1)?.route]).toMatchObject([0, changes, 'startRotation']);
});

it.each([
  [false, 'y', [trust]],
  [false, '', []],
  [true, 'y', []],
])(
  'asks about scheduled rotations although no agent tests a service (unattended: %s, answer: %j)',
  async (unattended, typed, changes) => {
    const run = await start(planOf([]), [typed], undefined, {
      changePolicy: { secret: 'api', policy: { unattended } },
    });
    expect([run.stderr.includes('Trust the reports of agents?'), changesOf(run)]).toEqual([!unattended, changes]);
  },
);

it('warns of a vendor’s key, and offers no caller that would be cut off', async () => {
  const { stderr } = await start(planOf([item('no_service'), item('caller_unseen', 'caller:ci')]), ['n']);
  expect(stderr).toMatch(/requests\s+will\s+fail.*A\s+vendor.*will stop until you fix this:.*caller_unseen/s);
});

it.each([
  ['y', [{ set: { switch: 'together' }, unset: ['batch'] }]],
  ['', []],
])('proposes a cutover for a server with one version, and stores the answer %j', async (typed, changes) => {
  const run = await start(planOf([item('one_version', 'web-1/app-check')]), [typed]);
  expect([run.stderr.includes('Use a cutover'), changesOf(run)]).toEqual([true, changes]);
});

it('lists the problems that need a fix, and asks no question about them', async () => {
  const { stderr } = await start(planOf([item('list_missing', 'web-1/app')]), []);
  expect([stderr.includes('api will stop until you fix this:'), stderr.includes('[y/N]')]).toEqual([true, false]);
});

it.each([true, false])('searches again before it names an unconnected program (still so: %s)', async (remains) => {
  const stale = planOf([item('reader_unconnected', 'web-1')]);
  let hasSearched = false;
  const { exit, stderr } = await start(stale, [], undefined, {
    planRotation: () => (hasSearched && !remains ? planOf([]) : stale),
    scanHosts: () => {
      hasSearched = true;
      return { secret: 'api', stayingVersion: 1, hosts: [] };
    },
  });
  expect([exit, hasSearched, stderr.includes('will stop until you fix this')]).toEqual([0, true, remains]);
});

it.each([
  [['--auto', 'all'], {}],
  [['--auto', '--ask'], {}],
  [['--auto', 'all', '--ask', '--yes'], {}],
  [['--auto', 'all', '--ask', '--reason', 'leak', '--deadline', '1h'], {}],
  [['--auto', 'all', '--ask'], { changePolicy: { refusal: { status: 403, code: 'out_of_scope' } } }],
])('asks nothing with %j and %j', async (flags, answers) => {
  const run = await start(open, ['y', 'y'], flags, answers);
  expect([run.exit, run.stderr.includes('[y/N]'), changesOf(run)]).toEqual([0, false, []]);
});

it.each([
  ['plan', 1],
  ['start', 0],
  ['advance', 0],
  ['status', 1],
])('rotation %s names no_service, and explains it %i times', async (verb, times) => {
  const unverified = [item('no_service')];
  const status = { ...unblocked, rotation: { ...unblocked.rotation, secret: 'api' }, unverified };
  const answers = {
    planRotation: planOf(unverified),
    startRotation: status,
    showRotation: status,
    advanceRotation: status,
  };
  const { exit, stdout, stderr } = await transcript(
    ['rotation', verb, 'api', '--yes'].slice(0, verb === 'advance' ? 4 : 3),
    { answers },
  );
  expect([0, 3]).toContain(exit);
  expect(stdout + stderr).toContain('no_service');
  expect((stdout + stderr).split('No service is probed')).toHaveLength(times + 1);
});
