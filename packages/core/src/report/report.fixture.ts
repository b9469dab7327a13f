/** Audit records of the rotation `r-1`, which moves the secret `api` from version 1 to 2. */
import { deriveReport } from './derive-report.ts';
import { readRecord } from './read-record.ts';
import type { RotationReport } from './report.ts';
import { RecordSelection } from './select-records.ts';

export const TRUST_DOMAIN = 'example.internal';
export const HOSTILE = '</td><img src=x onerror=alert(1)>\u202e"é';
export const ana = { id: 'ana', kind: 'operator', verified: true };

const at = (minute: number): string => new Date(Date.UTC(2027, 0, 5, 9, minute)).toISOString();
const rows = (...all: object[]): object => ({ rows: all, omitted: 0 });
const named = (name: string): object => ({ names: [name], count: 1 });

export function entry(action: string, details: object, more: object = {}): object {
  return { action: `rotation.${action}`, details: { secret: 'api', from: 1, to: 2, ...details }, ...more };
}

export function start(details: object = {}, more: object = {}): object {
  return entry('started', { phase: 'accept', reason: 'planned', ...details }, more);
}

export function step(from: string, phase: string, details: object = {}, more: object = {}): object {
  return entry('advanced', { out_of: from, phase, because: 'no_blockers', ...details }, more);
}

export function evidence(items: object[] = [], more: object = {}): object {
  return { evidence: { version: 1, items: rows(...items), ...more } };
}

const search = { hosts: 3, files: 4_210, processes: 96, skipped: 2, paths: rows({ path: '/etc', hosts: 3 }) };
const refused = { ...named('web-1/api'), result: 'refused', testedBy: 'agent', firstAt: at(4), lastAt: at(4) };
const switched = [step('accept', 'switch', evidence()), step('switch', 'observe', evidence())];

export const proven: readonly object[] = [
  start(),
  ...switched,
  step('observe', 'disable', evidence([], { search, usage: { quietWindowMs: 60_000 } })),
  step(
    'disable',
    'done',
    evidence([], {
      refusals: rows(
        refused,
        { ...refused, ...named('issuer:db-1') },
        { ...refused, ...named('replica:local'), testedBy: 'hub' },
      ),
    }),
  ),
];

const risks = [
  {
    ...named('caller:ci'),
    code: 'caller_unseen',
    text: 'This caller has no agent.',
    state: 'accepted_in_advance',
    by: 'bo',
    reason: 'a hook updates it',
    at: at(-600),
  },
  { ...named('web-1/api'), code: 'caller_ambiguous', text: `Both versions came from ${HOSTILE}.`, state: 'unverified' },
];
const findings = rows(
  { ...named('web-1'), place: '/etc/api.bak', state: 'dismissed', by: 'ana', reason: 'unused' },
  { ...named('cron-1'), place: '/etc/cron.d/report', state: 'gone' },
);

const caller = { ...named('web-1/api'), address: '10.0.4.7', userAgent: `nightly ${HOSTILE}`, lastAt: at(2) };
const usage = { quietWindowMs: 90_000, lastAt: at(2), callers: { rows: [caller], omitted: 2 } };

export const eventful: readonly object[] = [
  start({}, { actor: ana }),
  ...switched,
  entry('excluded', { phase: 'observe', exclude: ['web-2'], because: 'in repair' }, { actor: ana }),
  step(
    'observe',
    'disable',
    { because: 'unverified', ...evidence(risks, { search: { ...search, findings }, usage }) },
    { actor: ana },
  ),
  step('disable', 'done', evidence([], { refusals: rows({ ...named('web-2/api'), result: 'unknown' }, refused) })),
  { action: 'version.destroyed', target: 'api', details: { version: 1 } },
];

export function select(
  log: readonly object[],
  selection: RecordSelection = new RecordSelection('r-1'),
): RecordSelection {
  const usual = { actor: { id: 'hub', kind: 'hub', verified: true }, target: 'r-1', outcome: 'done' };
  for (const [index, one] of log.entries())
    selection.add(readRecord({ seq: index + 1, at: at(index), ...usual, ...one }));
  return selection;
}

export function reportOf(log: readonly object[]): RotationReport {
  return deriveReport(select(log), TRUST_DOMAIN) as RotationReport;
}
