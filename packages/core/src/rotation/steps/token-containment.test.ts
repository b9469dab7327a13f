import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Phase } from '../model/phases.ts';
import { realTokenDecisions, type TokenAct, type TokenDecisions, TokenModel } from './token-containment.fixture.ts';

const fault: fc.Arbitrary<TokenAct> = fc.oneof(
  fc.record({ kind: fc.constantFrom('load', 'advance', 'batch', 'probe hub', 'call', 'wait', 'add', 'rollback') }),
  fc.record({
    kind: fc.constantFrom('deliver', 'heartbeat', 'probe', 'crash', 'sleep', 'wake', 'remove', 'join'),
    host: fc.nat(4),
  }),
);

const scenario: fc.Arbitrary<readonly TokenAct[]> = fc
  .array(
    fc.tuple(
      fc.constantFrom<Phase>('accept', 'switch', 'observe', 'disable', 'reverting'),
      fc.array(fault, { maxLength: 12 }),
    ),
    { minLength: 1, maxLength: 4 },
  )
  .map((parts) => [
    { kind: 'start' },
    ...parts.flatMap(([phase, faults]): readonly TokenAct[] => [
      ...(phase === 'reverting' ? [{ kind: 'rollback' as const }] : [{ kind: 'reach' as const, phase }]),
      ...faults,
    ]),
  ]);
const scenarios: fc.Arbitrary<readonly TokenAct[]> = fc
  .array(scenario, { minLength: 1, maxLength: 2 })
  .map((all) => all.flat());

function play(decisions: TokenDecisions, acts: readonly TokenAct[]): TokenModel {
  const model = new TokenModel(decisions, 3);
  for (const act of acts) model.act(act);
  return model;
}

describe('every verifier accepts the shared token that callers send', () => {
  it('after every action of any scenario', () => {
    const visited = new Set<string>();
    fc.assert(
      fc.property(scenarios, (acts) => {
        const model = play(realTokenDecisions, acts);
        for (const visit of model.visited) visited.add(visit);
        expect(model.found).toEqual([]);
      }),
      { numRuns: 300, seed: 1 },
    );
    for (const phase of ['accept', 'switch', 'observe', 'disable', 'reverting', 'withdrawing']) {
      for (const kind of ['add', 'join', 'crash', 'sleep', 'remove', 'load', 'call']) {
        expect(visited).toContain(`${phase} ${kind}`);
      }
    }
  });

  it('every rotation finishes once faults stop occurring', () => {
    fc.assert(
      fc.property(scenarios, (acts) => {
        const model = play(realTokenDecisions, acts);
        fc.pre(model.hosts.length > 0);
        model.settle();
        expect([model.rotation, model.violations()]).toEqual([null, []]);
      }),
      { numRuns: 100, seed: 2 },
    );
  });
});

describe('wrong decisions about a token are detected', () => {
  const reach = (phase: Phase): TokenAct => ({ kind: 'reach', phase });
  const delivered: readonly TokenAct[] = [0, 1, 2].flatMap((host) => [
    { kind: 'deliver' as const, host },
    { kind: 'probe' as const, host },
    { kind: 'heartbeat' as const, host },
  ]);
  const always = () => true;
  const wrong: readonly (readonly [what: string, changes: Partial<TokenDecisions>, acts: readonly TokenAct[]])[] = [
    [
      'all participants get only the new version at once',
      { sets: (rotation, current) => ({ accept: [rotation?.to ?? current], send: rotation?.to ?? current }) },
      [{ kind: 'start' }, { kind: 'deliver', host: 0 }],
    ],
    [
      'callers switch before every verifier was tested',
      {
        isUnblocked: (rotation, ...rest) =>
          rotation.phase === 'accept' || realTokenDecisions.isUnblocked(rotation, ...rest),
      },
      [{ kind: 'start' }, { kind: 'advance' }, { kind: 'batch' }, ...delivered],
    ],
    [
      'verifiers refuse the old version while a program still sends it',
      {
        isUnblocked: (rotation, ...rest) =>
          rotation.phase === 'observe' || realTokenDecisions.isUnblocked(rotation, ...rest),
      },
      [{ kind: 'start' }, reach('observe'), { kind: 'call' }, { kind: 'advance' }, { kind: 'load' }, ...delivered],
    ],
    [
      'a rollback disables the new version at once',
      {
        isUnblocked: always,
        replicaAccepts: (rotation) => (rotation.phase === 'reverting' ? [rotation.from] : [rotation.to, rotation.from]),
      },
      [
        { kind: 'start' },
        { kind: 'load' },
        ...delivered,
        { kind: 'advance' },
        { kind: 'batch' },
        ...delivered,
        { kind: 'rollback' },
        { kind: 'load' },
      ],
    ],
    [
      'hosts that join get only the current version',
      {
        sets: (rotation, current, host, oldVerifies) =>
          host.switched || rotation?.phase !== 'observe'
            ? realTokenDecisions.sets(rotation, current, host, oldVerifies)
            : { accept: [current], send: current },
      },
      [{ kind: 'start' }, reach('observe'), { kind: 'add' }, { kind: 'join', host: 3 }, { kind: 'deliver', host: 3 }],
    ],
  ];

  it.each(wrong)('%s', (_what, changes, acts) => {
    expect(play({ ...realTokenDecisions, ...changes }, acts).found).not.toEqual([]);
    expect(play(realTokenDecisions, acts).found).toEqual([]);
  });
});
