import { expect, it } from 'vitest';
import { type Claim, decodeClaim, encodeClaim } from './claims.ts';
import { fromProgramClaims, readAgentAnswer, toProgramClaims, type WrappedProgram } from './program-claims.ts';
import { sizeOfBudget } from './programs.ts';

const web: WrappedProgram = {
  id: 7,
  service: 'web',
  budget: '25%',
  handover: 'holds',
  state: 'failed',
  version: 3,
  restartMs: 1_250,
  status: 256,
};
const throughLocks = (claims: readonly Claim[]) => claims.flatMap((claim) => decodeClaim(encodeClaim(claim)) ?? []);

it('reads back programs that share a run file, in any order', () => {
  const long = { ...web, id: 2 ** 22 - 1, service: 'x'.repeat(64), restartMs: undefined, status: undefined };
  const claims = throughLocks([...toProgramClaims(web), ...toProgramClaims(long)].toReversed());
  expect([...fromProgramClaims(claims).values()]).toEqual([long, web]);
});

it('lists a wrapper that is changing its claims, and does not guess its state', () => {
  const claims = toProgramClaims(web);
  const torn = claims.map((missing) => claims.filter((claim) => claim !== missing));
  const twice = [...claims, ...toProgramClaims({ ...web, state: 'up' }).slice(-1)];
  for (const seen of [...torn, twice]) expect([...fromProgramClaims(seen)]).toEqual([[7, undefined]]);
});

it('uses only its own restart slot, and distinguishes an older agent from no agent', () => {
  const turn = { kind: 'turn', version: 0, id: 7 } as const;
  const tracks = (version: number) => ({ kind: 'tracks', version, id: 0 }) as const;
  expect(readAgentAnswer([tracks(1), turn], 7)).toEqual({ agent: 'current', hasTurn: true, isNoted: false });
  expect(readAgentAnswer([tracks(1), turn], 8).hasTurn).toBe(false);
  expect([readAgentAnswer([tracks(0)], 7).agent, readAgentAnswer([], 7).agent]).toEqual(['earlier', 'none']);
});

it.each([
  ['2', 3, 2],
  ['25%', 11, 2],
  ['25%', 3, 1],
  ['100%', 3, 3],
])('allows %s of %i instances to be %i', (budget, instances, size) => {
  expect(sizeOfBudget(budget, instances)).toBe(size);
});
