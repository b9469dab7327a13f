import type { RotationStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { done } from '../fixtures/answers.fixture.ts';
import { at, transcript } from '../fixtures/transcript.fixture.ts';
import { attackerFacts } from './attacker.ts';

const terms = { auto: 'off', batch: 1, deadline: null } as const;
const issuer = { host: 'db-1' };
const token = (changes: Partial<RotationStatus['rotation']>): RotationStatus => ({
  ...done,
  verifyUntil: null,
  rotation: { ...done.rotation, secret: 'db', terms, ...changes },
});

it.each([
  [[], 'was refused in the issuer’s test'],
  [['issuer:db-1'], 'works until the issuer has disabled it'],
])('with %j excluded, says that the old login %s', async (excluded, text) => {
  const answers = { showRotation: { ...token({ excluded }), issuer } };
  expect((await transcript(['rotation', 'status', 'db'], { answers })).stdout).toContain(text);
});

it.each([
  ['observe', true],
  ['done', false],
] as const)('names the way back in %s; with warnings: %s', async (phase, hasWarning) => {
  const status = {
    ...token({ phase }),
    issuer: { ...issuer, warnings: ['Jobs stop.'] },
    leg: { number: 2, login: 'app' },
  };
  const { stdout } = await transcript(['rotation', 'status', 'db'], { answers: { showRotation: status } });
  expect(stdout).toContain('2 of 2, back to app');
  expect(stdout.includes('Jobs stop.')).toBe(hasWarning);
});

it('shows the fix of a blocker before the warnings of the issuer', async () => {
  const since = done.rotation.startedAt;
  const showRotation = {
    ...token({ phase: 'observe' }),
    issuer: { ...issuer, warnings: ['Jobs stop.'] },
    blockers: [{ who: 'web-1/api', code: 'old_version_used', version: 1, address: '10.0.0.7', since }],
  };
  const { stdout } = await transcript(['rotation', 'status', 'db'], { answers: { showRotation } });
  expect(stdout).toMatch(/secret scan.*Jobs stop\./s);
});

it('says that a leaked token sends heartbeats, and a leaked login does not', () => {
  const verdictFor = (status: RotationStatus) =>
    attackerFacts({ ...status, verifyUntil: '2030-01-01T00:00:00Z' }, 0).find(
      ({ act }) => act === 'heartbeat_without_credential',
    )?.verdict;
  const leaked = token({ phase: 'accept', reason: 'leak' });
  expect([verdictFor(leaked), verdictFor({ ...leaked, issuer })]).toEqual(['can', 'cannot']);
});

it.each(['leak', 'planned'] as const)('offers an earlier deadline only after a leak: %s', async (reason) => {
  const caller = {
    who: 'web-1/api',
    code: 'old_version_used',
    version: 1,
    address: '10.0.0.7',
    since: done.rotation.startedAt,
  };
  const blockers = [{ ...caller, isLeaked: reason === 'leak' }];
  const answers = { showRotation: { ...token({ phase: 'observe', reason }), blockers } };
  const { stdout } = await transcript(['rotation', 'status', 'db'], { answers });
  const offers = ['rollcall rotation set-deadline db --until 0s', 'rollcall run', 'secret scan'].map((text) =>
    stdout.includes(text),
  );
  expect(offers).toEqual([reason === 'leak', reason !== 'leak', reason !== 'leak']);
});

it.each([
  [58, 1],
  [0, 0],
])('with %i s left after a leak, status and watch offer to end it at once %i times', async (seconds, times) => {
  const leaked = token({ phase: 'observe', reason: 'leak', terms: { ...terms, deadline: at(seconds) } });
  const status = await transcript(['rotation', 'status', 'db'], { answers: { showRotation: leaked } });
  const turns = [leaked, leaked];
  const showRotation = () => turns.shift() ?? token({});
  const watch = await transcript(['rotation', 'watch', 'db'], { answers: { showRotation } });
  for (const text of [status.stdout, watch.stderr])
    expect(text.match(/--until \w+/g) ?? []).toEqual(Array(times).fill('--until 0s'));
});
