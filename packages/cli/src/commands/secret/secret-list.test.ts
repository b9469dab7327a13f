import type { SecretSummary } from '@rollcall/protocol/internal/summaries';
import { expect, it } from 'vitest';
import { secret } from '../../fixtures/answers.fixture.ts';
import type { Answers } from '../../fixtures/fake-operator.fixture.ts';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';

const summary: SecretSummary = {
  name: 'fleet-token',
  kind: 'shared_token',
  owner: 'payments',
  age: { version: 4, since: at(-45 * 86_400), isExact: false },
  overdue: true,
  schedule: { every: '30d', due: at(-15 * 86_400) },
  running: null,
  readiness: 'blocked',
  obstacle: 'version_rejected',
  plannedAt: at(0),
  needs: [{ text: 'A service rejects the current version of fleet-token: `web-1/api`.' }],
};
const listSecrets = { secrets: [{ ...secret, name: 'fleet-token' }] };
const answers: Answers = { listSecrets, listSummaries: { summaries: [summary] } };
const words = ['secret', 'list'];

it('shows the summary in 80 columns of a terminal', async () => {
  const { stdout } = await transcript([...words, '--no-color'], { answers, terminal: [] });
  expect(stdout.split('\n\n')[1]?.split('\n')).toEqual([
    'SECRET       KIND          OWNER     AGE                      NEXT ROTATION',
    'fleet-token  shared token  payments  over 45 d (max 30 days)  due 15 d ago',
    '  rotation now: would be blocked',
    '  Reason: version rejected. See `rollcall rotation plan fleet-token`.',
    '  Overdue.',
    '  A service rejects the current version of fleet-token: `web-1/api`.',
    '',
  ]);
});

it('only extends the lines in a pipe, and works with an older hub', async () => {
  const listSummaries = { refusal: { status: 404, code: 'not_found' } };
  const older = await transcript(words, { answers: { listSecrets, listSummaries } });
  const { stdout } = await transcript(words, { answers });
  const firstColumns = (text: string): string[][] => text.split('\n').map((line) => line.split(/ {2,}/).slice(0, 6));
  expect(firstColumns(stdout)).toEqual(firstColumns(older.stdout));
  expect(stdout).toMatch(/current .* payments .* would be blocked +overdue, 1 notice \(see `needs` in --json\)$/m);
});

it.each([
  [['unplanned', 'ready'], 'ready'],
  [['unplanned', 'unplanned', 'ready'], 'unplanned'],
] as const)('asks again only while the hub makes progress: %j', async (turns, readiness) => {
  const left = [...turns];
  const listSummaries = (): { summaries: SecretSummary[] } => ({
    summaries: [{ ...summary, readiness: left.shift() ?? 'unknown' }],
  });
  const { json } = await transcript([...words, '--json'], { answers: { listSecrets, listSummaries } });
  expect(json).toEqual({ ...listSecrets, summaries: [{ ...summary, readiness }] });
});

it('dates a plan from before a change, if the hub cannot renew it', async () => {
  const listSummaries = { summaries: [{ ...summary, plannedAt: at(-40), isOutdated: true }] };
  const { stdout } = await transcript(words, { answers: { listSecrets, listSummaries } });
  expect(stdout).toContain('would be blocked (as of 40 s ago)');
});

it('names the database of a login, and the obstacle in a pipe', async () => {
  const listSummaries = { summaries: [{ ...summary, kind: 'issued', issuer: 'postgres', needs: [] }] };
  const { stdout } = await transcript(words, { answers: { listSecrets, listSummaries } });
  expect(stdout).toMatch(/PostgreSQL login .* version rejected \(see rotation plan\)$/m);
});

it.each([
  [[], 'last rotation: verified\n', 'verified'],
  [
    [{ code: 'no_service', text: 'No server was tested.' }],
    'last rotation: not verified. No server was tested. See\n  `rollcall rotation status r-1`.\n',
    'not verified (no_service)',
  ],
])('says whether the last rotation is verified: %j', async (reasons, line, cell) => {
  const verification = { rotation: 'r-1', verified: reasons.length === 0, reasons };
  const extended = { listSecrets, listSummaries: { summaries: [{ ...summary, verification }] } };
  expect((await transcript([...words, '--no-color'], { answers: extended, terminal: [] })).stdout).toContain(line);
  const piped = (await transcript(words, { answers: extended })).stdout.split('\n');
  expect(piped[0]).toMatch(/ATTENTION +LAST ROTATION$/);
  expect(piped.filter((row) => row.endsWith(`  ${cell}`))).toHaveLength(1);
});
