import type { ScanReport } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { deleteMeta } from '../../database/meta.ts';
import { transact } from '../../database/transaction.ts';
import { joinNew } from '../../host.fixture.ts';
import { createTestHub, operator } from '../../hub.fixture.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { dismissCopy, showScan } from '../../operations/manage-secrets/scan-hosts.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { planRotation } from '../../operations/rotate/plan.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';

const daemon = { kind: 'unit', name: 'web.service', source: 'file', isUnconnected: true };
const inFile = { secret: 'fleet', version: 1, place: '/etc/web.conf' };
const known = { copies: [{ ...inFile, readers: [daemon] }] };
const guessed = { copies: [{ ...inFile, readers: [{ ...daemon, clue: 'package' }] }] };
const ofJob = { copies: [{ ...inFile, readers: [{ kind: 'cron', name: '/etc/crontab:1', source: 'file' }] }] };
const suspected = (pid: number, version = 1): Partial<ScanReport> => ({
  suspects: [{ ...inFile, version, place: daemon.name, pid, readers: [{ ...daemon, clue: 'package', file: '/a' }] }],
});
const hashed = (...versions: number[]): Partial<ScanReport> => ({
  hashes: versions.map((version) => ({ ...inFile, version, hash: 'sha256', readers: [daemon] })),
});
const counted = (old: number, next: number, hash = 'sha256'): Partial<ScanReport> => ({
  hashes: [old, next].map((times, at) => ({ ...inFile, version: at + 1, hash, times, readers: [daemon] })),
});
const beyondBudget = { covered: { paths: [], encodings: [], files: 1, processes: 1, uncheckedHashes: 1 } };
const service = { name: 'redis', secret: 'fleet', probe: null, usage: null };

interface Setup {
  readonly isOld?: boolean;
  readonly unverified?: 'stop';
  readonly seesUnits?: boolean;
  readonly hasService?: boolean;
}

/** The host has no token file, so `no_program` is an item too. */
async function start(found: Partial<ScanReport>, { isOld, unverified, seesUnits = true, hasService }: Setup = {}) {
  const hub = await createTestHub({
    settings: { quietWindowMs: 1_000, ...(unverified && { unverified }) },
    ask: { replica: (token) => probeHub(hub, token), host: async () => 'refused' },
  });
  const host = await joinNew(hub, 'a');
  host.scan = undefined;
  await importToken(hub);
  if (isOld) await transact(hub.db, (tx) => deleteMeta(tx, 'strict_readers fleet'));
  const fleet = {
    hub,
    host,
    found,
    answers: true,
    async beat(times = 8): Promise<void> {
      for (let n = 0; n < times; n += 1) {
        if (!fleet.answers) host.scan = undefined;
        const empty = { copies: [], more: 0, unread: 0, skipped: [], isComplete: true, gaps: [] };
        const scan = typeof host.scan === 'number' && { scan: { ...empty, id: host.scan, ...fleet.found } };
        await host.heartbeat(hub, { body: { seesUnits, ...scan, ...(hasService && { services: [service] }) } });
        await observeRotations(hub, new AbortController().signal);
        while (await stepRotations(hub));
      }
    },
    async rotate(changes: Parameters<typeof rotateSecret>[1] = {}): Promise<void> {
      await hub.wall.advance(1_000);
      await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', ...changes });
      await fleet.beat();
    },
    async status(): Promise<string[]> {
      const { rotation, blockers, unverified: items = [] } = await showRotation(hub, 'fleet');
      const open = items.map(({ code, accepted }) => (accepted ? `(${code})` : code));
      return [rotation.phase, ...(rotation.phase === 'accept' ? blockers.map(({ code }) => code) : []), ...open.sort()];
    },
  };
  await fleet.beat(2);
  return fleet;
}

it.each<[string, Partial<ScanReport>, Setup, string[]]>([
  ['a daemon', known, {}, ['accept', 'no_program', 'reader_unconnected']],
  ['a suspect', suspected(7), {}, ['accept', 'no_program', 'reader_unconnected']],
  ['a cron job', ofJob, {}, ['accept', 'no_program']],
  ['a daemon of an old secret', known, { isOld: true }, ['accept', '(no_program)', 'reader_unconnected']],
  ['a guess of an old secret', guessed, { isOld: true }, ['observe', '(no_program)']],
  ['a suspect of an old secret', suspected(7), { isOld: true }, ['observe', '(no_program)', '(reader_unconnected)']],
  [
    'a guess after the opt-in',
    guessed,
    { isOld: true, unverified: 'stop' },
    ['accept', 'no_program', 'reader_unconnected'],
  ],
  ['nothing in time', { isComplete: false }, { isOld: true }, ['accept', 'scan_timed_out', '(no_program)']],
  ['nothing, without systemd', {}, { seesUnits: false }, ['observe']],
])('a rotation whose search finds %s', async (_what, found, setup, expected) => {
  const fleet = await start(found, setup);
  await fleet.rotate();
  expect(await fleet.status()).toEqual(expected);
});

it.each<[string, Partial<ScanReport>, Setup, boolean]>([
  ['both hashes, on a host with a service', hashed(1, 2), { hasService: true }, false],
  ['both hashes for two users', counted(2, 2), { hasService: true }, false],
  ['the new hash for one of two users', counted(2, 1), { hasService: true }, true],
  ['both bcrypt hashes', counted(1, 1, 'bcrypt'), { hasService: true }, false],
  ['both bcrypt hashes, and perhaps more', { ...counted(1, 1, 'bcrypt'), ...beyondBudget }, { hasService: true }, true],
  ['only the old hash', hashed(1), { hasService: true }, true],
  ['both hashes, on a host without a service', hashed(1, 2), {}, true],
])('a daemon whose file has %s', async (_what, found, setup, isItem) => {
  const fleet = await start(found, setup);
  await fleet.rotate();
  const { unverified = [] } = await showRotation(fleet.hub, 'fleet');
  expect(unverified.some(({ code }) => code === 'reader_unconnected')).toBe(isItem);
});

it('waits in accept for the search of a host with systemd, except after a leak', async () => {
  const planned = await start({}, { isOld: true });
  const leaked = await start(known);
  planned.answers = false;
  await planned.rotate();
  expect(await planned.status()).toEqual(['accept', 'scan_pending', '(no_program)']);
  planned.answers = true;
  await planned.beat();
  expect(await planned.status()).toContain('observe');

  leaked.answers = false;
  await leaked.rotate({ reason: 'leak', deadlineMs: leaked.hub.clock.now() + 3_600_000 });
  expect(await leaked.status()).toContain('observe');
});

it('asks for one search that serves all rotations in accept', async () => {
  const fleet = await start({});
  await createSecret(fleet.hub, { name: 'later', usedBy: ['a'] }, operator);
  await fleet.beat();
  fleet.answers = false;
  await fleet.rotate();
  const first = fleet.host.scan;
  await fleet.rotate({ secret: 'later' });
  expect(fleet.host.scan).toBe(fleet.hub.secrets.rotation('later')?.phaseStartedAtMs);
  expect(fleet.host.scan).toBeGreaterThan(Number(first));
});

it('lets the search of accept also answer an earlier request', async () => {
  const fleet = await start({});
  fleet.answers = false;
  await fleet.hub.wall.advance(1_000);
  const askedAtMs = fleet.hub.clock.now();
  fleet.hub.scans.ask('fleet', askedAtMs);
  await fleet.beat(1);
  expect(fleet.host.scan).toBe(askedAtMs);
  await fleet.rotate();
  expect(fleet.host.scan).toBe(fleet.hub.secrets.rotation('fleet')?.phaseStartedAtMs);
  expect(fleet.host.scan).toBeGreaterThan(askedAtMs);
});

it('goes on by itself once a later search finds the daemon connected', async () => {
  const fleet = await start(known, { isOld: true });
  await fleet.rotate();
  expect((await planRotation(fleet.hub, 'fleet')).unverified).toContainEqual(
    expect.objectContaining({ code: 'reader_unconnected', place: 'web.service, from /etc/web.conf' }),
  );
  fleet.found = {};
  await fleet.beat();
  expect(await fleet.status()).toContain('accept');
  await fleet.hub.wall.advance(300_000);
  await fleet.beat();
  expect(await fleet.status()).toContain('observe');
});

it('keeps a wrong suspicion dismissed after the daemon has restarted', async () => {
  const fleet = await start(suspected(7));
  await fleet.rotate();
  await dismissCopy(fleet.hub, 'fleet', { host: 'a', place: '7', reason: 'a job reads it' }, operator);
  fleet.found = suspected(8);
  await fleet.hub.wall.advance(300_000);
  await fleet.beat();
  expect(await fleet.status()).toEqual(['accept', 'no_program']);
  expect((await showScan(fleet.hub, 'fleet')).hosts[0]?.copies).toMatchObject([
    { pid: 8, dismissed: 'a job reads it' },
  ]);
});

it.each([
  ['a new unit', 0, true],
  ['a unit that the search knew', 1, false],
  ['an agent that does not count units', undefined, false],
])('decides on another search for %s', async (_what, connectedUnits, isAsked) => {
  const fleet = await start({ ...known, managedFiles: 1, ...(connectedUnits !== undefined && { connectedUnits }) });
  await fleet.rotate();
  await fleet.hub.wall.advance(1_000);
  fleet.host.scan = undefined;
  await fleet.host.heartbeat(fleet.hub, { body: { seesUnits: true, connectedUnits: 1 } });
  expect(typeof fleet.host.scan === 'number').toBe(isAsked);
  // The unit has been removed again.
  fleet.host.scan = undefined;
  await fleet.host.heartbeat(fleet.hub, { body: { seesUnits: true } });
  expect(fleet.host.scan).toBeUndefined();
});
