import { createHmac } from 'node:crypto';
import { decodeBase64url, encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { spellingsOf } from '@rollcall/core/search';
import type { ScanReport } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { listAudit } from '../../audit/audit.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { planRotation } from '../rotate/plan.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { advanceRotation, stepRotations } from '../rotate/rotation.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { writePolicy } from '../schedule/policies.ts';
import { createSecret } from './create-secret.ts';
import { digestToken, dismissCopy, scanHosts, showScan } from './scan-hosts.ts';

const cron = { secret: 'fleet', version: 1, place: '/etc/cron.d/quarterly' } as const;
const job = { secret: 'fleet', version: 1, place: 'python3', pid: 812, ports: [8080] };

let hub: TestHub;
let hosts: TestHost[];

beforeEach(async () => {
  hub = await createTestHub({
    settings: { quietWindowMs: 1_000 },
    ask: { replica: (token) => probeHub(hub, token), host: async () => 'refused' },
  });
  hosts = [await joinNew(hub, 'a'), await joinNew(hub, 'b')];
  for (const host of hosts) host.scan = undefined;
  await importToken(hub);
  await heartbeats();
  await hub.wall.advance(1_000);
});

async function heartbeats(times = 1): Promise<void> {
  for (let n = 0; n < times; n += 1) {
    for (const host of hosts) await host.heartbeat(hub);
    await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}
const blockers = async () => (await showRotation(hub, 'fleet')).blockers.map(({ who, code }) => `${who} ${code}`);
const dismiss = (place: string, host = 'a') => dismissCopy(hub, 'fleet', { host, place, reason: 'a backup' }, operator);

/** Both hosts send the new version, and the quiet window is over. */
async function reachObserve(): Promise<void> {
  await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', batch: 2 });
  await heartbeats(8);
  expect((await showRotation(hub, 'fleet')).rotation.phase).toBe('observe');
  await hub.wall.advance(2_000);
}

it('names a caller on a host where nothing is connected in the scan and the plan', async () => {
  await hosts[1]?.heartbeat(hub, { from: '192.0.2.7', body: { seesUnits: true } });
  const read = async () => [await showScan(hub, 'fleet'), await planRotation(hub, 'fleet')];
  for (const answer of await read()) expect(answer).not.toHaveProperty('unconnectedCallers');
  const caller = { address: '192.0.2.7', userAgent: 'report' };
  hub.callers.note('fleet', { ...caller, host: null, version: 1, verifier: 'a/api', atMs: hub.clock.now() });
  for (const answer of await read()) expect(answer.unconnectedCallers).toMatchObject([{ ...caller, host: 'b' }]);
});

describe('a rotation', () => {
  it('does not wait for a hash, which the scan lists', async () => {
    await reachObserve();
    const hashes = [{ ...cron, hash: 'bcrypt' }];
    const scan = { id: hub.clock.now(), copies: [], hashes, more: 0, unread: 0, skipped: [], isComplete: true };
    await hosts[0]?.heartbeat(hub, { body: { scan } });
    expect(await blockers()).not.toContain('a copy_found');
    expect((await dismiss(cron.place)).hosts[0]?.hashes).toMatchObject([{ hash: 'bcrypt', dismissed: 'a backup' }]);
  });

  it('counts hosts without the token in the observe phase, and does not wait for them', async () => {
    await createSecret(hub, { name: 'other', usedBy: ['b'] }, operator);
    await heartbeats(2);
    await rotateSecret(hub, { secret: 'other', auto: 'to_disable' });
    expect(await showRotation(hub, 'other')).not.toHaveProperty('unassignedHosts');
    await heartbeats(8);
    const status = await showRotation(hub, 'other');
    expect(status).toMatchObject({ rotation: { phase: 'observe' }, unassignedHosts: 1 });
    expect(status.blockers.map(({ who }) => who)).not.toContain('a');
    await hub.wall.advance(2_000);
    await heartbeats(2);
    await advanceRotation(hub, 'other', 'observe', operator);
    const steps = await hub.db
      .selectFrom('audit')
      .select('details')
      .where('action', '=', 'rotation.advanced')
      .orderBy('seq')
      .execute();
    expect(JSON.parse(steps.at(-1)?.details ?? '')).toMatchObject({
      evidence: { search: { hosts: 1, unassigned: 1 }, usage: { quietWindowMs: 1_000 } },
    });
  });

  it.each([true, false])('notices a deleted copy within minutes if it is unattended: %s', async (unattended) => {
    await commitChange(hub, (tx) => writePolicy(hub, tx, 'fleet', { unattended }, operator));
    const [a] = hosts as [TestHost];
    a.copies = [cron];
    await reachObserve();
    a.copies = [];
    await heartbeats(2);
    expect(await blockers()).toContain('a copy_found');
    await hub.wall.advance(300_000);
    await heartbeats(2);
    expect((await blockers()).includes('a copy_found')).toBe(!unattended);
  });

  it.each([true, false])('repeats a search that met a store outage if it is unattended: %s', async (unattended) => {
    await commitChange(hub, (tx) => writePolicy(hub, tx, 'fleet', { unattended }, operator));
    await reachObserve();
    await heartbeats(2);
    const skipped = [{ place: 'vault://secret/ci (unreachable)', reason: 'unreadable' as const }];
    const scan = { id: hub.clock.now(), copies: [], more: 0, unread: 1, skipped, isComplete: true };
    await hosts[0]?.heartbeat(hub, { body: { scan } });
    expect(await blockers()).toContain('a path_unreadable');
    await hub.wall.advance(300_000);
    await heartbeats(2);
    expect((await blockers()).includes('a path_unreadable')).toBe(!unattended);
  });

  it.each([
    ['vault://secret/ci (unreachable)', false],
    ['/etc/private', true],
  ])('after 11 minutes without %s, still blocks 2 minutes later: %s', async (place, blocks) => {
    await commitChange(hub, (tx) => writePolicy(hub, tx, 'fleet', { unattended: true }, operator));
    await reachObserve();
    await heartbeats(2);
    await hub.wall.advance(660_000);
    const skipped = [{ place, reason: 'unreadable' as const }];
    const scan = { id: hub.clock.now(), copies: [], more: 0, unread: 1, skipped, isComplete: true };
    await hosts[0]?.heartbeat(hub, { body: { scan } });
    expect(await blockers()).toContain('a path_unreadable');
    await hub.wall.advance(100_000);
    await heartbeats(2);
    expect((await blockers()).includes('a path_unreadable')).toBe(blocks);
  });

  it('scans all hosts automatically in the observe phase, and waits for their results', async () => {
    const [a, b] = hosts as [TestHost, TestHost];
    await reachObserve();
    for (const host of hosts) host.scan = undefined;
    hub.scans.write(
      { id: 'a', incarnation: 1 },
      { id: 0, copies: [], more: 0, unread: 0, skipped: [], isComplete: true },
    );
    hub.scans.write(
      { id: 'b', incarnation: 1 },
      { id: 0, copies: [], more: 0, unread: 0, skipped: [], isComplete: true },
    );
    expect(await blockers()).toEqual(['a scan_pending', 'b scan_pending']);
    expect((await a.heartbeat(hub)).scan).toBeGreaterThan(0);
    expect((await a.heartbeat(hub)).scan).toBeUndefined();
    expect(await blockers()).toEqual(['b scan_pending']);
    await b.heartbeat(hub);
    await b.heartbeat(hub);
    expect(await blockers()).toEqual([]);
    // The last search must be recent when the phase ends.
    await hub.wall.advance(limits.scanAgainMs);
    await heartbeats();
    expect(await codeOf(advanceRotation(hub, 'fleet', 'observe', operator))).toBe('phase_blocked');
    await heartbeats(2);
    await hub.wall.advance(2_000);
    expect(await codeOf(advanceRotation(hub, 'fleet', 'observe', operator))).toBe('done');
  });

  it('names the unusual copy first, even if the shortened list leaves out its host', async () => {
    const [a, b] = hosts as [TestHost, TestHost];
    a.copies = [job];
    b.copies = [{ ...job, pid: 77 }, cron];
    await reachObserve();
    await heartbeats(2);
    const short = await showRotation(hub, 'fleet', 1);
    expect(short.blockers).toMatchObject([{ who: 'a', place: job.place, unlisted: 1 }]);
    expect(short.grouped?.blockers).toMatchObject({ groups: [{ place: cron.place, names: ['b'] }], total: 2 });
    const [, full] = (await showRotation(hub, 'fleet')).blockers;
    expect(full).toMatchObject({ who: 'b', place: job.place, pid: 77, more: 1, others: [{ place: cron.place }] });
  });

  it('waits for a copy of the old version until it is gone', async () => {
    const [a] = hosts as [TestHost];
    a.copies = [cron, { ...cron, version: 2, place: '/etc/app.env' }];
    await reachObserve();
    await heartbeats(2);
    expect(await blockers()).toEqual(['a copy_found']);
    expect((await showRotation(hub, 'fleet')).blockers[0]).toMatchObject({ place: cron.place, version: 1, more: 0 });
    a.copies = [{ ...cron, version: 2 }];
    await heartbeats(2);
    expect(await blockers()).toEqual(['a copy_found']);
    await hub.wall.advance(1_000);
    await scanHosts(hub, 'fleet', operator);
    await heartbeats(2);
    expect(await blockers()).toEqual([]);
  });

  it('does not wait for a copy that was dismissed, and waits for another one', async () => {
    const [a] = hosts as [TestHost];
    a.copies = [cron, job];
    await reachObserve();
    await heartbeats(2);
    expect(await codeOf(dismiss('/etc/cron.d/other'))).toBe('copy_unknown');
    expect(await codeOf(dismiss(cron.place, 'b'))).toBe('copy_unknown');
    expect(await codeOf(dismiss(cron.place, 'c'))).toBe('host_unknown');
    await dismiss(cron.place);
    expect((await showRotation(hub, 'fleet')).blockers).toMatchObject([{ code: 'copy_found', pid: 812 }]);
    await dismiss('812');
    expect(await blockers()).toEqual([]);
    hub = await hub.restart();
    await heartbeats(3);
    await hub.wall.advance(2_000);
    expect(await blockers()).toEqual([]);
    // The job has a new pid, so it is still in use.
    a.copies = [cron, { ...job, pid: 813 }];
    await hub.wall.advance(1_000);
    await scanHosts(hub, 'fleet', operator);
    await heartbeats(2);
    expect(await blockers()).toEqual(['a copy_found']);
  });
});

describe('a scan', () => {
  it('shows what each host has found since the operator requested it', async () => {
    const [a] = hosts as [TestHost];
    a.copies = [job, { ...job, secret: 'other' }];
    const before = await scanHosts(hub, 'fleet', operator);
    expect(before.hosts).toMatchObject([
      { host: 'a', isPending: true, copies: [] },
      { host: 'b', isPending: true, copies: [] },
    ]);
    await heartbeats(2);
    const { secret: _secret, ...copy } = job;
    expect(await showScan(hub, 'fleet')).toMatchObject({
      stayingVersion: null,
      hosts: [
        { host: 'a', isPending: false, isOnline: true, copies: [{ ...copy, dismissed: null }] },
        { host: 'b', isPending: false, copies: [] },
      ],
    });
    await dismiss('812');
    expect((await showScan(hub, 'fleet')).hosts[0]?.copies).toEqual([{ ...copy, dismissed: 'a backup' }]);
    expect(await listAudit(hub.db, 0, 100, { target: 'fleet' })).toMatchObject([
      { action: 'secret.imported' },
      { action: 'secret.scanned' },
      { action: 'secret.copy_dismissed', details: { host: 'a', place: '812', because: 'a backup' } },
    ]);
  });

  it('asks only hosts that have the token', async () => {
    await createSecret(hub, { name: 'other', usedBy: ['b'] }, operator);
    await scanHosts(hub, 'other', operator);
    const [a, b] = hosts as [TestHost, TestHost];
    expect((await a.heartbeat(hub)).scan).toBeUndefined();
    expect((await b.heartbeat(hub)).scan).toBeGreaterThan(0);
  });

  it('counts the active hosts that cannot search because they do not have the token', async () => {
    await createSecret(hub, { name: 'other', usedBy: ['b', 'caller:cron'] }, operator);
    expect(await scanHosts(hub, 'other', operator)).toMatchObject({ hosts: [{ host: 'b' }], unassignedHosts: 1 });
    expect(await scanHosts(hub, 'fleet', operator)).not.toHaveProperty('unassignedHosts');
  });

  it('is rejected for the master key or an unknown secret', async () => {
    expect(await codeOf(scanHosts(hub, 'master', operator))).toBe('master_not_searched');
    expect(await codeOf(scanHosts(hub, 'none', operator))).toBe('secret_unknown');
    expect(await codeOf(scanHosts(hub, 'fleet', operator))).toBe('done');
  });
});

describe('the digests for a repository', () => {
  it('match every encoding of the token, and use a new key each time', async () => {
    const { key, words, guessable } = await digestToken(hub, 'fleet');
    const digestOf = (text: string) =>
      encodeBase64url(
        createHmac('sha256', decodeBase64url(key) ?? '')
          .update(text)
          .digest(),
      );
    expect(guessable).toEqual([]);
    expect(words).toEqual(
      spellingsOf(OLD_TOKEN).map((text) => ({
        version: 1,
        checksum: expect.any(Number),
        bytes: text.length,
        digest: digestOf(text),
      })),
    );
    expect((await digestToken(hub, 'fleet')).key).not.toBe(key);
  });

  it('omit a guessable value', async () => {
    const value = encodeBase64url(utf8('summer2019'));
    await createSecret(hub, { name: 'weak', value, weak: true, usedBy: [] }, operator);
    expect(await digestToken(hub, 'weak')).toMatchObject({ words: [], guessable: [1] });
  });
});

describe('after a restart', () => {
  beforeEach(async () => {
    for (const host of hosts) host.copies = [cron];
    await scanHosts(hub, 'fleet', operator);
    await heartbeats(2);
    await hub.scans.flush();
  });

  it('the hub knows the copies before any host reports again', async () => {
    hub = await hub.restart();
    const found = { isPending: false, copies: [{ place: cron.place }] };
    expect((await showScan(hub, 'fleet')).hosts).toMatchObject([found, found]);
  });

  it('a requested scan is still pending', async () => {
    await hub.wall.advance(1_000);
    await scanHosts(hub, 'fleet', operator);
    hub = await hub.restart();
    expect((await showScan(hub, 'fleet')).hosts).toMatchObject([{ isPending: true }, { isPending: true }]);
  });

  it('only the host with a corrupt result is asked again', async () => {
    hub.tamper(`update host_scans set report = '{}' where host = 'a'`);
    hub = await hub.restart();
    expect((await showScan(hub, 'fleet')).hosts).toMatchObject([{ isPending: true }, { isPending: false }]);
  });
});

describe('an incomplete search', () => {
  async function report(changes: Partial<ScanReport>): Promise<void> {
    const scan = { id: hub.clock.now(), copies: [], more: 0, unread: 0, skipped: [], isComplete: true, ...changes };
    await hosts[0]?.heartbeat(hub, { body: { scan } });
  }

  const covered = { paths: ['/etc'], encodings: ['plain'], secrets: ['fleet'], files: 1, processes: 1 };

  it.each<readonly [string, Partial<ScanReport>]>([
    ['path_missing', { covered, gaps: [{ code: 'path_missing', place: '/ect' }] }],
    ['token_not_held', { covered: { ...covered, secrets: ['other'] }, gaps: [] }],
    ['coverage_unknown', {}],
  ])('is unverified because of %s', async (code, said) => {
    const judge = async () => [
      (await showScan(hub, 'fleet')).hosts[0]?.isComplete,
      (await showRotation(hub, 'fleet')).unverified?.filter(({ who }) => who === 'a').map((item) => item.code),
    ];
    await reachObserve();
    await report(said);
    expect(await judge()).toEqual([false, [code]]);
    await report({ covered, gaps: [] });
    expect(await judge()).toEqual([true, []]);
  });

  it('is repeated in an unattended rotation if the host lacked the token', async () => {
    await commitChange(hub, (tx) => writePolicy(hub, tx, 'fleet', { unattended: true }, operator));
    const codes = async () => (await showRotation(hub, 'fleet')).unverified?.map(({ code }) => code) ?? [];
    await reachObserve();
    await report({ covered: { ...covered, secrets: [] }, gaps: [] });
    await heartbeats(2);
    expect(await codes()).toContain('token_not_held');
    await hub.wall.advance(300_000);
    await heartbeats(2);
    expect(await codes()).not.toContain('token_not_held');
  });

  it('is repeated at once if the token has arrived since', async () => {
    await commitChange(hub, (tx) => writePolicy(hub, tx, 'fleet', { unattended: true }, operator));
    await reachObserve();
    const id = hub.clock.now();
    await hub.wall.advance(1_000);
    const late = await joinNew(hub, 'late');
    for (const _ of [1, 2, 3]) await late.heartbeat(hub);
    const askAfter = async (secrets: string[]) => {
      const scan = { id, copies: [], more: 0, unread: 0, skipped: [], isComplete: true };
      return (await late.heartbeat(hub, { body: { scan: { ...scan, covered: { ...covered, secrets } } } })).scan;
    };
    expect(await askAfter(['fleet'])).toBeUndefined();
    expect(await askAfter([])).toBeGreaterThan(id);
  });

  it('blocks until a search finishes in time', async () => {
    await reachObserve();
    await report({ isComplete: false });
    expect(await blockers()).toEqual(['a scan_timed_out']);
    await report({});
    expect(await blockers()).toEqual([]);
  });

  // biome-ignore format: a table
  it.each([
    ['an older agent does not say of which token', {}, ['a many_copies'], 1],
    ['they are of the old version', { moreOf: [{ secret: 'fleet', version: 1 }] }, ['a many_copies'], 1],
    ['they are of the new version', { moreOf: [{ secret: 'fleet', version: 2 }] }, [], 1],
    ['they are of another token', { moreOf: [{ secret: 'other', version: 1 }] }, [], 0],
  ])('omits copies, and %s', async (_what, said, expected, more) => {
    await reachObserve();
    await report({ copies: [cron, { ...job, secret: 'other' }], more: 1, ...said });
    await dismiss(cron.place);
    expect(await blockers()).toEqual(expected);
    await report({ copies: [{ ...job, secret: 'other' }], more: 1, ...said });
    expect(await blockers()).toEqual(expected);
    expect((await showScan(hub, 'fleet')).hosts[0]).toMatchObject({ copies: [], more });
    await report({ copies: [{ ...job, secret: 'other' }] });
    expect(await blockers()).toEqual([]);
  });

  it('blocks until the unreadable path is dismissed', async () => {
    await reachObserve();
    await report({ unread: 1, skipped: [{ place: '/root', reason: 'unreadable' }] });
    expect((await showRotation(hub, 'fleet')).blockers).toMatchObject([{ code: 'path_unreadable', place: '/root' }]);
    expect(await codeOf(dismiss('/root', 'b'))).toBe('copy_unknown');
    expect((await dismiss('/root')).hosts[0]?.skipped).toMatchObject([{ place: '/root', dismissed: 'a backup' }]);
    expect(await blockers()).toEqual([]);
  });
});
