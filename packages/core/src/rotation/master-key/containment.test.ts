import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Phase, phases, type Side } from '../model/phases.ts';
import { assignmentSets, contains } from '../versions/assignment-sets.ts';
import { type Act, type Decisions, Model, realDecisions } from './containment.fixture.ts';

const fault: fc.Arbitrary<Act> = fc.oneof(
  fc.record({ kind: fc.constantFrom('load', 'restart'), replica: fc.nat(1) }),
  fc.record({ kind: fc.constantFrom('advance', 'batch', 'retire', 'retire', 'add') }),
  fc.record({
    kind: fc.constantFrom('deliver', 'heartbeat', 'lose', 'join', 'sleep', 'wake', 'remove'),
    host: fc.nat(3),
  }),
);

/** A rotation with faults in any phase. */
const scenario: fc.Arbitrary<readonly Act[]> = fc
  .tuple(
    fc.constantFrom('planned', 'leak'),
    fc.array(fc.tuple(fc.constantFrom<Phase>('accept', 'switch', 'observe', 'disable', 'done'), fc.array(fault)), {
      minLength: 1,
      maxLength: 4,
    }),
  )
  .map(([reason, parts]) => [
    { kind: 'start', reason },
    ...parts.flatMap(([phase, faults]): readonly Act[] => [{ kind: 'reach', phase }, ...faults]),
  ]);
const scenarios: fc.Arbitrary<readonly Act[]> = fc
  .array(scenario, { minLength: 1, maxLength: 2 })
  .map((all) => all.flat());

function play(decisions: Decisions, acts: readonly Act[]): Model {
  const model = new Model(decisions, 3);
  for (const act of acts) model.act(act);
  return model;
}

describe('verifiers accept every version that callers send', () => {
  it('between hub and hosts in both directions, after every action', () => {
    const visited = new Set<string>();
    fc.assert(
      fc.property(scenarios, (acts) => {
        const model = play(realDecisions, acts);
        for (const visit of model.visited) visited.add(visit);
        expect(model.found).toEqual([]);
      }),
      // A fixed seed, because the test also asserts what the scenarios reach.
      { numRuns: 1_000, seed: 1 },
    );
    // The scenarios reach every phase for both reasons, including hosts that join and rejoin.
    for (const phase of ['accept', 'switch', 'observe', 'disable']) {
      for (const reason of ['planned', 'leak']) {
        for (const kind of ['add', 'join', 'restart', 'lose', 'sleep', 'remove']) {
          expect(visited).toContain(`${phase} ${reason} ${kind}`);
        }
      }
    }
  });

  it('every rotation ends when there are no more faults, with only the new version in use', () => {
    fc.assert(
      fc.property(scenarios, (acts) => {
        const model = play(realDecisions, acts);
        fc.pre(model.hosts.length > 0);
        model.settle();
        const current = model.masterVersions.at(-1)?.version ?? 0;
        expect([model.rotation, model.masterVersions.length, model.violations()]).toEqual([null, 1, []]);
        for (const host of model.hosts) expect(host.held).toEqual({ accept: [current], send: current });
      }),
      { numRuns: 300 },
    );
  });
});

describe('the model detects deliberately wrong rotation decisions', () => {
  const accepting: readonly Act[] = [
    { kind: 'start', reason: 'planned' },
    { kind: 'load', replica: 0 },
    { kind: 'load', replica: 1 },
    { kind: 'advance' },
    { kind: 'batch' },
  ];
  const switchHosts = (...hosts: readonly number[]): readonly Act[] =>
    hosts.flatMap((host): readonly Act[] => [
      { kind: 'batch' },
      { kind: 'deliver', host },
      { kind: 'heartbeat', host },
    ]);

  const wrong: readonly (readonly [what: string, changes: Partial<Decisions>, scenario: readonly Act[]])[] = [
    [
      'all hosts get only the new version at once',
      { sets: (_rotation, currentVersion) => ({ accept: [currentVersion], send: currentVersion }) },
      [
        { kind: 'start', reason: 'planned' },
        { kind: 'deliver', host: 0 },
      ],
    ],
    [
      'the hub forgets the old version when it creates the new one',
      { load: (rows) => rows.filter((row) => row.state === 'current') },
      [
        { kind: 'start', reason: 'planned' },
        { kind: 'load', replica: 0 },
      ],
    ],
    [
      'nothing blocks a phase',
      { isUnblocked: () => true },
      [{ kind: 'start', reason: 'planned' }, { kind: 'advance' }, { kind: 'batch' }, { kind: 'deliver', host: 0 }],
    ],
    [
      'one replica with the new version is enough',
      {
        isUnblocked: (rotation, observations, nowMs) =>
          realDecisions.isUnblocked(rotation, { ...observations, replicas: observations.replicas.slice(0, 1) }, nowMs),
      },
      [
        { kind: 'start', reason: 'planned' },
        { kind: 'load', replica: 0 },
        { kind: 'advance' },
        { kind: 'batch' },
        { kind: 'deliver', host: 0 },
      ],
    ],
    [
      'only fresh hosts are counted before retirement',
      { counts: (registry) => registry.filter((host) => host.fresh) },
      [
        ...accepting,
        { kind: 'sleep', host: 2 },
        ...switchHosts(0, 1),
        { kind: 'retire' },
        { kind: 'load', replica: 0 },
      ],
    ],
    [
      'a host that rejoined counts as switched',
      { counts: (registry) => registry.map((host) => ({ ...host, provenVersion: host.provenVersion ?? 2 })) },
      [
        ...accepting,
        ...switchHosts(0, 1, 2),
        { kind: 'add' },
        { kind: 'join', host: 3 },
        { kind: 'retire' },
        { kind: 'load', replica: 0 },
      ],
    ],
    [
      'a host that joins gets the old version after its deadline',
      { sets: (rotation, currentVersion, host) => assignmentSets(rotation, currentVersion, host, true) },
      [
        ...accepting,
        ...switchHosts(0, 1, 2),
        { kind: 'retire' },
        { kind: 'load', replica: 0 },
        { kind: 'add' },
        { kind: 'join', host: 3 },
      ],
    ],
    [
      'the hub calls hosts only with the newest version, and a response is lost',
      { tries: (host) => [host.delivered] },
      [...accepting, { kind: 'lose', host: 0 }],
    ],
    [
      'the hub calls hosts only with the last used version, and the host has only the new one',
      { tries: (host) => [host.provenVersion ?? host.delivered] },
      [{ kind: 'start', reason: 'leak' }, ...accepting.slice(1), { kind: 'deliver', host: 0 }],
    ],
    [
      'the hub calls hosts with the newest and the last used version, and the host has just joined',
      { tries: (host) => [host.delivered, host.provenVersion ?? host.delivered] },
      [...accepting.slice(0, 4), { kind: 'join', host: 0 }, { kind: 'batch' }, { kind: 'lose', host: 0 }],
    ],
  ];

  it.each(wrong)('%s', (_what, changes, scenario) => {
    expect(play({ ...realDecisions, ...changes }, scenario).found).not.toEqual([]);
    expect(play(realDecisions, scenario).found).toEqual([]);
  });
});

it('verifiers accept what callers send in the same phase and in the phases next to it', () => {
  const versions = (sides: readonly Side[]) => sides.map((side) => (side === 'old' ? 1 : 2));
  for (const { next, rollback, callerSends, verifierAccepts } of Object.values(phases)) {
    const { before, after } = callerSends;
    expect(contains(versions(verifierAccepts), versions([before, after]))).toBe(true);
    for (const following of [next, rollback]) {
      if (following === null) continue;
      // A phase ends when all callers have switched, but a rollback can start earlier. Verifiers change one by one.
      const sent = following === rollback ? [before, after] : [after];
      for (const accepts of [verifierAccepts, phases[following].verifierAccepts]) {
        expect(contains(versions(accepts), versions(sent))).toBe(true);
      }
    }
  }
});
