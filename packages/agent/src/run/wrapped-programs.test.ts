import { readAgentAnswer, toProgramClaims, type WrappedProgram } from '@rollcall/core/internal/run';
import { expect, it } from 'vitest';
import { type Grants, WrappedPrograms } from './wrapped-programs.ts';

const web = { id: 7, service: 'web', budget: '1', handover: 'holds', state: 'up', version: 1 } as WrappedProgram;
const restarts = (id: number) => ({ kind: 'restarts', version: 1, id }) as const;

it.each<[Grants, boolean]>([
  [{ turns: [] }, false],
  [{ turns: ['run-8'] }, false],
  [{ turns: ['run-7'] }, true],
  [{ turns: 'ungranted' }, true],
  [{ turns: [], onlyAccepts: [2] }, true],
  // Another process of the token file has the overdue version.
  [{ turns: [], onlyAccepts: [1, 2] }, false],
])('passes on a restart slot with %j: %s', (grants, hasTurn) => {
  const programs = Object.assign(new WrappedPrograms(), { grants });
  programs.read(toProgramClaims(web));
  expect(readAgentAnswer(programs.answer(), 7)).toEqual({ agent: 'current', hasTurn, isNoted: false });
  const state = hasTurn ? 'restarting' : 'up';
  expect(programs.report(2)).toMatchObject({ isWaiting: !hasTurn, programs: [{ id: 'run-7', state, isBehind: true }] });
  expect(programs.report(1)).toMatchObject({ isWaiting: false, programs: [{ state: 'up', isBehind: false }] });
});

it('reports an exit until the hub has certainly received it', () => {
  const programs = new WrappedPrograms();
  programs.read(toProgramClaims({ ...web, state: 'lost', status: 3 }));
  expect(readAgentAnswer(programs.answer(), 7).isNoted).toBe(true);
  programs.read([]);
  programs.reported();
  programs.read([]);
  expect(programs.report(2).programs).toMatchObject([
    { state: 'lost', isBehind: false, cause: 'exited with status 3' },
  ]);
  programs.reported();
  expect([programs.report(2).programs, programs.answer().length]).toEqual([[], 1]);
});

it('keeps a program while its claims change, and notices a wrapper that does not wait for restart slots', () => {
  const programs = new WrappedPrograms();
  programs.read([...toProgramClaims(web), restarts(100)]);
  expect(programs.report(1)).not.toHaveProperty('skipsTurns');
  programs.read([...toProgramClaims(web).slice(0, -1), restarts(100), restarts(200)]);
  expect(programs.report(1)).toMatchObject({ skipsTurns: true, programs: [{ state: 'up' }] });
});
