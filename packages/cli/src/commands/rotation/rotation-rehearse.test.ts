import type { RehearsalReport } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { switching } from '../../fixtures/answers.fixture.ts';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';

it('stops watching once the report lists the wait for an issuer as a finding', async () => {
  const rotation = { ...switching.rotation, secret: 'api', reason: 'rehearsal', phase: 'withdrawing' } as const;
  const blocker = { who: 'issuer:db-1', code: 'issuer_silent', since: at(0) } as const;
  const clean: RehearsalReport = { rotation, outcome: 'completed', phases: [], found: 0, findings: [], overdue: false };
  const late: RehearsalReport = { ...clean, found: 1, findings: [{ ...blocker, phase: 'withdrawing' }] };
  const reports = [clean, clean];
  const { exit, stdout } = await transcript(['rotation', 'rehearse', 'api', '--phase-timeout', '5s'], {
    answers: {
      startRehearsal: clean,
      showRotation: { ...switching, rotation, blockers: [blocker] },
      showRehearsal: () => reports.shift() ?? late,
    },
  });
  expect([exit, stdout]).toEqual([
    3,
    expect.stringMatching(/issuer is not reporting.*still running, in the withdrawing/s),
  ]);
});
