import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type MasterVersion, previousMasterVersion } from '../model/master-versions.ts';
import { invitedHost, masterVersions, now, registeredHost } from '../model/registry.fixture.ts';
import type { RegisteredHost } from '../model/registry.ts';
import { isWindowOpen } from '../model/window.ts';
import { retireNow, safeToRetire, strandedByRetiring, sweepRegistry } from './sweep.ts';

const open = masterVersions(now + 1);
const closed = masterVersions(now);

/**
 * The registry, and a table of pinned keys that still has entries of removed hosts. Only wrong implementations use the
 * table.
 */
interface Store {
  readonly hosts: readonly RegisteredHost[];
  readonly pinRows: readonly string[];
  readonly masterVersions: readonly MasterVersion[];
}

function store(
  hosts: readonly RegisteredHost[],
  rows: readonly MasterVersion[] = closed,
  leftoverPins: readonly string[] = [],
): Store {
  const pinRows = [...hosts.filter((host) => host.pin === 'usable').map((host) => host.id), ...leftoverPins];
  return { hosts, pinRows, masterVersions: rows };
}

const good = [registeredHost('agent-1'), registeredHost('agent-2')];

type Case = readonly [what: string, store: Store, safe: boolean];

// biome-ignore format: a table
const cases: readonly Case[] = [
  ['all hosts switched, after the deadline', store(good), true],
  ['an empty registry', store([]), false],
  ['no previous version', store(good, [{ version: 2, state: 'current', verifyUntilMs: null, leaked: false }]), false],
  ['no version at all', store(good, []), false],
  ['before the deadline', store(good, open), false],
  ['an unreadable deadline', store(good, masterVersions(Number.NaN)), true],
  ['an invited host without a pinned key', store([...good, invitedHost('agent-3')]), false],
  ['an invited host that has switched', store([...good, registeredHost('agent-3', { status: 'invited' })]), true],
  ['a leftover pinned key, and a host without one', store([...good, registeredHost('agent-3', { pin: 'none' })], closed, ['removed-1']), false],
  ['a leftover pinned key, and no host without one', store(good, closed, ['removed-1']), true],
  ['an unreadable pinned key', store([...good, registeredHost('agent-3', { pin: 'unreadable' })]), false],
  ['an offline host with the old version', store([...good, registeredHost('agent-3', { fresh: false, provenVersion: 1 })]), false],
  ['an offline host that has switched', store([...good, registeredHost('agent-3', { fresh: false })]), true],
  ['a suspended host with the old version', store([...good, registeredHost('agent-3', { status: 'suspended', provenVersion: 1 })]), false],
  ['a host with an unknown version', store([...good, registeredHost('agent-3', { provenVersion: null })]), false],
  ['only hosts with unknown versions', store([registeredHost('agent-3', { provenVersion: null })]), false],
  ['an evicted host', store([...good, { ...invitedHost('agent-3'), status: 'evicted' }]), true],
  ['a removed host', store([registeredHost('agent-1')], closed, ['agent-2']), true],
  ['no pinned keys', store([registeredHost('agent-1', { pin: 'none' })]), false],
];

type Judge = (store: Store) => boolean;

const judge: Judge = ({ hosts, masterVersions }) => safeToRetire(sweepRegistry(hosts, masterVersions, now));

function failures(judge: Judge): readonly string[] {
  return cases.filter(([, store, safe]) => judge(store) !== safe).map(([what]) => what);
}

describe('safe to retire', () => {
  it.each(cases)('%s', (_what, store, safe) => expect(judge(store)).toBe(safe));

  it('needs every piece of evidence', () => {
    const lacks: readonly Partial<RegisteredHost>[] = [{ pin: 'none' }, { provenVersion: 1 }, { provenVersion: null }];
    for (const lack of lacks) expect(judge(store([...good, registeredHost('agent-3', lack)]))).toBe(false);
    expect(judge(store([...good, registeredHost('agent-3')]))).toBe(true);
  });
});

describe('the test cases detect deliberately wrong implementations', () => {
  const windowClosed = (rows: readonly MasterVersion[]) => {
    const previous = previousMasterVersion(rows);
    return previous !== null && !isWindowOpen(previous.verifyUntilMs, now);
  };
  /** The real function with fewer hosts. */
  const over =
    (keep: (host: RegisteredHost) => boolean): Judge =>
    ({ hosts, masterVersions }) =>
      safeToRetire(sweepRegistry(hosts.filter(keep), masterVersions, now));

  const wrong: Readonly<Record<string, readonly [judge: Judge, caughtBy: string]>> = {
    'only pinned hosts are counted': [over((host) => host.pin === 'usable'), 'an invited host without a pinned key'],
    'only active hosts are counted': [
      over((host) => host.status === 'active'),
      'a suspended host with the old version',
    ],
    'only fresh hosts are counted': [over((host) => host.fresh), 'an offline host with the old version'],
    'invited hosts are not counted': [
      over((host) => host.status !== 'invited'),
      'an invited host without a pinned key',
    ],
    'totals are compared': [
      ({ hosts, pinRows, masterVersions: rows }) =>
        pinRows.length >= hosts.length &&
        hosts.length > 0 &&
        hosts.every((host) => host.provenVersion === 2) &&
        windowClosed(rows),
      'a leftover pinned key, and a host without one',
    ],
    'an empty registry is safe': [
      ({ hosts, masterVersions: rows }) => {
        const sweep = sweepRegistry(hosts, rows, now);
        return sweep.previousVersion !== null && strandedByRetiring(sweep).length === 0 && sweep.windowClosed;
      },
      'an empty registry',
    ],
    'unreadable counts as pinned': [
      ({ hosts, masterVersions: rows }) =>
        safeToRetire(
          sweepRegistry(
            hosts.map((host) => (host.pin === 'none' ? host : { ...host, pin: 'usable' })),
            rows,
            now,
          ),
        ),
      'an unreadable pinned key',
    ],
    'the deadline does not matter': [
      ({ hosts, masterVersions: rows }) => retireNow(sweepRegistry(hosts, rows, now)),
      'before the deadline',
    ],
  };

  it('the real function passes every case', () => expect(failures(judge)).toEqual([]));
  it.each(Object.entries(wrong))('%s: fails a case', (_name, [judge, caughtBy]) => {
    expect(failures(judge)).toContain(caughtBy);
  });
});

describe('the sweep', () => {
  const host: fc.Arbitrary<RegisteredHost> = fc
    .record({
      status: fc.constantFrom('invited', 'active', 'suspended', 'evicted'),
      fresh: fc.boolean(),
      pin: fc.constantFrom('none', 'unreadable', 'usable'),
      unusableKey: fc.boolean(),
      pendingPins: fc.integer({ min: 0, max: 4 }),
      holdsMaster: fc.boolean(),
      provenVersion: fc.constantFrom(null, 1, 2),
      sendsOld: fc.boolean(),
    } as const)
    .map((changes) => registeredHost('', changes));
  const registry = fc
    .array(host, { maxLength: 12 })
    .map((hosts) => hosts.map((one, n) => ({ ...one, id: `agent-${n}` })));

  it('examines every host of the registry', () => {
    fc.assert(
      fc.property(registry, (hosts) => {
        let rows = 0;
        function* query(): Generator<RegisteredHost> {
          for (const one of hosts) {
            rows += 1;
            yield one;
          }
        }
        const sweep = sweepRegistry(query(), closed, now);
        expect([rows, sweep.examined]).toEqual([hosts.length, hosts.length]);
        expect(sweep.registry).toEqual(hosts.map((one) => one.id));
      }),
    );
  });

  it('lists a host in several counters, but no evicted host', () => {
    const all = registeredHost('agent-1', {
      provenVersion: null,
      pin: 'unreadable',
      unusableKey: true,
      sendsOld: true,
      holdsMaster: true,
      pendingPins: 3,
      unreadable: ['keys'],
    });
    const names = ['agent-1'];
    expect(sweepRegistry([all, { ...all, id: 'agent-2', status: 'evicted' }], closed, now)).toEqual({
      examined: 2,
      registry: ['agent-1', 'agent-2'],
      notProvenOnCurrent: names,
      unattributed: names,
      withoutUsablePin: names,
      rowsUnreadable: names,
      unusableKey: names,
      sendsOld: names,
      holdingMaster: names,
      pendingPin: names,
      pendingPins: 3,
      evicted: ['agent-2'],
      currentVersion: 2,
      previousVersion: 1,
      previousVerifiesUntilMs: now,
      previousLeaked: false,
      windowClosed: true,
    });
    const healthy = sweepRegistry([registeredHost('agent-1')], closed, now);
    expect([healthy.notProvenOnCurrent, healthy.withoutUsablePin, healthy.pendingPin]).toEqual([[], [], []]);
  });

  it('never reports that retiring has become safe because a host was added', () => {
    fc.assert(
      fc.property(registry, host, (hosts, another) => {
        fc.pre(hosts.length > 0);
        const before = sweepRegistry(hosts, closed, now);
        const after = sweepRegistry([...hosts, { ...another, id: 'another' }], closed, now);
        expect(safeToRetire(after) && !safeToRetire(before)).toBe(false);
        expect(retireNow(after) && !retireNow(before)).toBe(false);
      }),
    );
  });
});

describe('retire now', () => {
  it('has the same conditions except for the deadline', () => {
    const sweep = sweepRegistry(good, open, now);
    expect([retireNow(sweep), safeToRetire(sweep)]).toEqual([true, false]);
    expect(retireNow(sweepRegistry([], open, now))).toBe(false);
    expect(retireNow(sweepRegistry(good, [], now))).toBe(false);
    expect(sweepRegistry(good, [], now).notProvenOnCurrent).toEqual(good.map(({ id }) => id));
    const currentAlone = open.filter(({ state }) => state === 'current');
    expect(retireNow(sweepRegistry(good, currentAlone, now))).toBe(false);
    expect(sweepRegistry(good, [], now)).toMatchObject({
      previousVersion: null,
      previousLeaked: false,
      windowClosed: true,
    });
    expect(retireNow(sweepRegistry([...good, invitedHost('agent-3')], open, now))).toBe(false);
  });

  it('is refused if a host sends the old version again, except after a leak', () => {
    const hosts = [...good, registeredHost('agent-3', { sendsOld: true })];
    expect(retireNow(sweepRegistry(hosts, open, now))).toBe(false);
    expect(retireNow(sweepRegistry(hosts, masterVersions(now + 1, true), now))).toBe(true);
    expect(retireNow(sweepRegistry([...hosts, invitedHost('agent-4')], masterVersions(now + 1, true), now))).toBe(
      false,
    );
  });

  it('lists each host once, sorted', () => {
    const sweep = sweepRegistry(
      [invitedHost('b'), registeredHost('c', { provenVersion: 1 }), registeredHost('d'), invitedHost('a')],
      open,
      now,
    );
    expect(strandedByRetiring(sweep)).toEqual(['a', 'b', 'c']);
  });
});
