/** Rotations of a shared token whose servers are tested by check commands, from the heartbeat to the phase. */

import { encodeBase64url, encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveProofKey } from '@rollcall/core/internal/proofs';
import { deriveReport, RecordSelection } from '@rollcall/core/internal/report';
import { tokenFileDigest } from '@rollcall/core/keys';
import { GROWING_BATCH } from '@rollcall/core/rotation';
import type { MasterValue } from '@rollcall/core/seal';
import type { ServiceReport } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { listAudit } from '../../audit/audit.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { scrape } from '../../monitoring/metrics/metrics.fixture.ts';
import { readSummaries } from '../../monitoring/summaries/read-summaries.ts';
import { listNotices } from '../../monitoring/webhook/notices.ts';
import { acceptUnverified } from '../../operations/rotate/accept-unverified.ts';
import { excludeRotation } from '../../operations/rotate/change-rotation.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { planRotation } from '../../operations/rotate/plan.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { listRotationsWithResults, showRotation } from '../../operations/rotate/show-rotation.ts';
import { findRotation } from '../rotation/rotations.ts';

const COUNTER = 'A'.repeat(22);
const COUNTER_AFTER_RESET = `${'B'.repeat(21)}A`;
const WINDOW_MS = 2 * MINUTE_MS;
const heartbeatMs = 10_000;
const WINDOW_ROUNDS = WINDOW_MS / heartbeatMs + 1;

const PAUSED = {
  state: 'drifted',
  version: null,
  digest: null,
  problem: 'service_paused',
  cause: 'web.service',
} as const;

/** Returns what the agent of a host reports about its check. */
type Server = (host: TestHost) => ServiceReport;

let hub: TestHub;
let hosts: TestHost[];
let paused: readonly TestHost[];
let fileNotes: object;

beforeEach(async () => {
  hub = await createTestHub({
    settings: { quietWindowMs: WINDOW_MS, heartbeatMs },
    ask: { replica: (token) => probeHub(hub, token) },
  });
  hosts = [await joinNew(hub, 'node-1')];
  paused = [];
  fileNotes = {};
});

const phase = async () => (await findRotation(hub.db, hub.vault, 'fleet'))?.phase;
const listed = (items: readonly { who: string; code: string }[]) => items.map(({ who, code }) => `${who} ${code}`);
const blockers = async () => listed((await showRotation(hub, 'fleet')).blockers);
const unverified = async () => listed((await showRotation(hub, 'fleet')).unverified ?? []);
const sentVersions = () => hosts.map((host) => host.tokens.get('fleet')?.send);

function assignedTo(host: TestHost) {
  const { revision = 0, send = 0, accept = [], refuse = [] } = host.tokens.get('fleet') ?? {};
  const accepted = accept.map(({ version }) => version);
  const other = accepted.filter((version) => version !== send);
  return { revision, send, accepted, other, retired: refuse.map(({ version }) => version) };
}

function answering(host: TestHost, check: string, accepts: number[], refuses: number[]): ServiceReport {
  const { revision } = assignedTo(host);
  const at = new Date(0).toISOString();
  const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: check !== 'health', at };
  return { name: 'check', secret: 'fleet', check, probe, usage: null };
}

/** A server with a secondary. `count` is `undefined` while the agent cannot read the counter. */
function counting(count: number | undefined, counter = COUNTER): Server {
  return (host) => {
    const { accepted, other, retired } = assignedTo(host);
    const uses = count === undefined ? [] : other.map((version) => ({ version, count }));
    const usage = { secret: 'fleet', counter, uses, samples: [] };
    return { ...answering(host, 'two_versions', accepted, retired), usage };
  };
}

const quiet = counting(0);
const untested: Server = (host) => ({ ...quiet(host), probe: null });
const healthOnly: Server = (host) => answering(host, 'health', [], []);
const oneVersion: Server = (host) => {
  const { send, other, retired } = assignedTo(host);
  return answering(host, 'one_version', [send], [...other.filter((version) => version > send), ...retired]);
};

/** A managed file that contains the version which the host sends. */
function filesOf(host: TestHost) {
  const { send: version, revision } = assignedTo(host);
  if (version === 0) return [];
  const master = host.assignment?.accept[0]?.value as MasterValue;
  const key = deriveProofKey((purpose) => master.keys[purpose]?.reveal()) as Uint8Array;
  const digest = encodeHex(tokenFileDigest(key, 'fleet', utf8(host.tokenText('fleet', version))));
  return [
    {
      name: 'token',
      secret: 'fleet',
      version,
      revision,
      digest,
      state: 'reloaded' as const,
      checksTokens: false,
      restartsAtSwitch: false,
      ...fileNotes,
      ...(paused.includes(host) && PAUSED),
    },
  ];
}

/** Runs the heartbeat of each host, and then the jobs of the hub. */
async function rounds(times: number, server: Server): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    for (const host of hosts)
      await host.heartbeat(hub, { body: { services: [server(host)], tokenFiles: filesOf(host) } });
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

async function start(server: Server): Promise<void> {
  await importToken(hub);
  await rounds(3, server);
  await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', batch: 1 });
}

async function reachObserve(): Promise<void> {
  await start(quiet);
  await rounds(8, quiet);
  expect(await phase()).toBe('observe');
}

describe('a server with a secondary and a counter', () => {
  it('keeps the rotation in accept, switch and disable until its check has passed there', async () => {
    const waiting = async () => [await phase(), await blockers()];
    await start(quiet);
    await rounds(6, untested);
    expect(await waiting()).toEqual(['accept', ['node-1/check service_not_probed']]);
    await rounds(6, (host) => (assignedTo(host).send === 1 ? quiet : untested)(host));
    expect(await waiting()).toEqual(['switch', ['node-1/check service_not_probed']]);
    await rounds(2 + WINDOW_ROUNDS, quiet);
    expect([...(await waiting()), await unverified()]).toEqual(['observe', [], []]);
    await advanceRotation(hub, 'fleet', 'observe', operator);
    await rounds(4, (host) => ({ ...quiet(host), probe: answering(host, 'two_versions', [2, 1], []).probe }));
    expect(await waiting()).toEqual(['disable', ['node-1/check version_accepted']]);
    await rounds(3, quiet);
    expect(await phase()).toBe('done');
  });

  it('blocks the rotation for a whole window after a counted request', async () => {
    await reachObserve();
    await rounds(WINDOW_ROUNDS, quiet);
    expect(await blockers()).toEqual([]);
    await rounds(WINDOW_ROUNDS - 1, counting(1));
    expect(await blockers()).toEqual(['node-1/check old_version_counted']);
    await rounds(1, counting(1));
    expect(await blockers()).toEqual([]);
  });

  it('restarts the quiet window after a reset of its counter', async () => {
    await reachObserve();
    await rounds(WINDOW_ROUNDS, quiet);
    await rounds(WINDOW_ROUNDS - 1, counting(0, COUNTER_AFTER_RESET));
    expect(await blockers()).toEqual(['node-1/check quiet_window']);
    await rounds(1, counting(0, COUNTER_AFTER_RESET));
    expect(await blockers()).toEqual([]);
  });

  it('does not count the time without a reading as quiet', async () => {
    await reachObserve();
    await rounds(2 * WINDOW_ROUNDS, counting(undefined));
    expect(await blockers()).toEqual(['node-1/check usage_unknown']);
    await rounds(1, quiet);
    expect(await blockers()).toEqual(['node-1/check quiet_window']);
    await rounds(WINDOW_ROUNDS, quiet);
    expect(await blockers()).toEqual([]);
  });

  it('keeps a rollback waiting for its check, and for the count of the new version', async () => {
    await reachObserve();
    await rollBackRotation(hub, 'fleet', 'not today', operator);
    await rounds(4 + WINDOW_ROUNDS, untested);
    expect([await phase(), await blockers()]).toEqual(['reverting', ['node-1/check service_not_probed']]);
    await rounds(1, counting(1));
    expect((await showRotation(hub, 'fleet')).blockers).toMatchObject([{ code: 'old_version_counted', version: 2 }]);
    await rounds(WINDOW_ROUNDS, counting(1));
    expect(await blockers()).toEqual([]);
  });
});

describe('a server with one version', () => {
  const acceptRisk = () => acceptUnverified(hub, 'fleet', { code: 'one_version', reason: 'at night' }, operator);

  it('switches only after the operator has accepted the risk, and needs no counter', async () => {
    await start(oneVersion);
    await rounds(8, oneVersion);
    expect([await phase(), await blockers(), await unverified()]).toEqual(['accept', [], ['node-1/check one_version']]);
    await acceptRisk();
    await rounds(8 + WINDOW_ROUNDS, oneVersion);
    expect([await phase(), await blockers()]).toEqual(['observe', []]);
  });

  it('lets the hosts switch after the operator has given the server the new version', async () => {
    const changed: Server = (host) => answering(host, 'one_version', [2], [1]);
    await start(oneVersion);
    await rounds(8, changed);
    expect([await phase(), await blockers(), await unverified()]).toEqual(['accept', [], ['node-1/check one_version']]);
    await acceptRisk();
    await rounds(8, changed);
    expect(sentVersions()).toEqual([2]);
  });

  async function switchThreeHosts(afterSwitch: Server): Promise<Set<string>> {
    hosts.push(await joinNew(hub, 'node-2'), await joinNew(hub, 'node-3'));
    await start(oneVersion);
    await rounds(3, oneVersion);
    await acceptRisk();
    const switched = new Set<string>();
    await rounds(40, (host) => {
      if (assignedTo(host).send === 1) return oneVersion(host);
      switched.add(host.id);
      return afterSwitch(host);
    });
    return switched;
  }

  it('switches all hosts without waiting for their checks, unless the operator has chosen a batch', async () => {
    hosts.push(await joinNew(hub, 'node-2'), await joinNew(hub, 'node-3'));
    await importToken(hub);
    await rounds(3, oneVersion);
    await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', batch: GROWING_BATCH });
    await rounds(3, oneVersion);
    await acceptRisk();
    await rounds(5, (host) => (assignedTo(host).send === 1 ? oneVersion(host) : { ...oneVersion(host), probe: null }));
    expect([await phase(), sentVersions()]).toEqual(['switch', [2, 2, 2]]);
  });

  it('switches on every host if each check passes', async () => {
    await switchThreeHosts(oneVersion);
    expect([await phase(), sentVersions()]).toEqual(['observe', [2, 2, 2]]);
  });

  it('returns the first host to the old version, and switches no other, if it rejects the new version', async () => {
    const switched = await switchThreeHosts((host) => answering(host, 'one_version', [1], [2]));
    expect([switched.size, sentVersions()]).toEqual([1, [1, 1, 1]]);
    expect(await findRotation(hub.db, hub.vault, 'fleet')).toMatchObject({
      phase: 'switch',
      pausedBecause: { refusedBy: `${[...switched].join()}/check` },
    });
  });

  it('switches no other host while its check is inconclusive', async () => {
    const switched = await switchThreeHosts((host) => ({
      ...oneVersion(host),
      probe: null,
      problem: 'check_inconclusive',
    }));
    expect([await phase(), switched.size]).toEqual(['switch', 1]);
  });
});

describe('a health check', () => {
  it('is not blamed in the plan for succeeding with a wrong value', async () => {
    const predicted = async (server: Server) => {
      await rounds(3, server);
      return listed((await planRotation(hub, 'fleet')).blockers);
    };
    await importToken(hub);
    expect(await predicted(healthOnly)).toEqual([]);
    expect(await predicted((host) => ({ ...healthOnly(host), check: 'one_version' }))).toEqual([
      'node-1/check any_token_accepted',
    ]);
  });

  it('does not count as a service', async () => {
    await start(healthOnly);
    await rounds(8, healthOnly);
    expect([await phase(), await blockers(), await unverified()]).toEqual(['accept', [], ['fleet no_service']]);
  });

  it('keeps the rotation in switch while it fails', async () => {
    await start(healthOnly);
    await rounds(3, healthOnly);
    await acceptUnverified(hub, 'fleet', { code: 'no_service', reason: 'tested by hand' }, operator);
    await rounds(8, (host) => ({ ...healthOnly(host), probe: null, problem: 'check_inconclusive' }));
    expect([await phase(), await blockers()]).toEqual(['switch', ['node-1/check service_not_probed']]);
    await rounds(2 + WINDOW_ROUNDS, healthOnly);
    expect([await phase(), await blockers()]).toEqual(['observe', []]);
  });
});

describe('a finished rotation', () => {
  const accept = (code: string) => acceptUnverified(hub, 'fleet', { code, reason: 'a test' }, operator);

  async function finish(server: Server): Promise<void> {
    await rounds(10 + WINDOW_ROUNDS, server);
    if ((await phase()) === 'observe') await advanceRotation(hub, 'fleet', 'observe', operator);
    await rounds(4, server);
    expect(await phase()).toBe('done');
  }

  /** Returns the codes of the reasons, after checking that every place shows the same result. */
  async function reasons(): Promise<string[] | undefined> {
    const { rotation, verification } = await showRotation(hub, 'fleet');
    const summary = (await readSummaries(hub)).find(({ name }) => name === 'fleet');
    const notice = (await listNotices(hub, 0)).find(({ type }) => type === 'rotation.ended');
    const metric = (await scrape(hub)).value('rollcall_rotation_verified{secret="fleet"}');
    expect(summary?.verification).toEqual(verification && { rotation: rotation.id, ...verification });
    expect(notice?.data['verification']).toEqual(verification);
    expect(metric).toBe(verification && Number(verification.verified));
    expect((await listRotationsWithResults(hub))[0]?.verified).toBe(verification?.verified);
    return verification?.reasons.map(({ code }) => code);
  }

  async function expectReasons(...codes: string[]): Promise<void> {
    expect(await reasons()).toEqual(codes);
    const selection = new RecordSelection((await showRotation(hub, 'fleet')).rotation.id);
    for (const record of await listAudit(hub.db, 0, 500)) selection.add(record);
    const gaps = deriveReport(selection, 'test')?.legs[0]?.notProven.map(({ code }) => code);
    expect(gaps).toEqual(expect.arrayContaining(codes));
  }

  const announced = async () => (await listNotices(hub, 0)).find(({ type }) => type === 'rotation.ended')?.text;

  it('is verified if its check has passed, also after a restart of the hub', async () => {
    await reachObserve();
    expect(await reasons()).toBeUndefined();
    hub = await hub.restart();
    await finish(quiet);
    hub = await hub.restart();
    await expectReasons();
    expect(await announced()).toBe('The rotation of fleet is done. It is verified.');
  });

  it('is not verified by a health check', async () => {
    await start(healthOnly);
    await rounds(3, healthOnly);
    await accept('no_service');
    await finish(healthOnly);
    await expectReasons('no_service');
    expect(await announced()).toMatch(/^The rotation of fleet is done\. It is not verified\. No server was tested/);
  });

  it('is not verified if the check of a second server also succeeds with a wrong value', async () => {
    hosts.push(await joinNew(hub, 'node-2'));
    const mixed: Server = (host) => (host === hosts[0] ? quiet : healthOnly)(host);
    await start(mixed);
    await finish(mixed);
    await expectReasons('health_only');
    expect(await announced()).toContain('node-2');
  });

  it('is verified if the accepted risk concerns only callers', async () => {
    const uncounted: Server = (host) => ({ ...quiet(host), usage: null });
    await start(uncounted);
    const risk = { code: 'usage_unreported', reason: 'a test', inAdvance: true, who: ['all'] };
    await acceptUnverified(hub, 'fleet', risk, operator);
    await finish(uncounted);
    await expectReasons();
  });

  it('is not verified if a program was paused, and waits until that is resumed', async () => {
    await start(quiet);
    paused = hosts;
    await rounds(6, quiet);
    const { blockers: waiting } = await showRotation(hub, 'fleet');
    expect(await phase()).toBe('accept');
    expect(waiting).toContainEqual(
      expect.objectContaining({ problem: 'service_paused', place: 'web.service', verdict: 'blocked' }),
    );
    paused = [];
    await finish(quiet);
    await expectReasons('paused');
    expect(await announced()).toContain('web.service on node-1');

    await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable' });
    await finish(quiet);
    expect((await showRotation(hub, 'fleet')).verification?.verified).toBe(true);
  });

  it.each([
    [false, [2, 2]],
    [true, [2, 1]],
  ])('switches no further host while a switched one is paused (paused: %s)', async (isPaused, versions) => {
    hosts.push(await joinNew(hub, 'node-2'));
    await start(quiet);
    while (sentVersions()[0] !== 2) await rounds(1, quiet);
    if (isPaused) paused = hosts.slice(0, 1);
    await rounds(10, quiet);
    expect(sentVersions()).toEqual(versions);
  });

  it.each([
    [false, 0],
    [true, 1],
  ])('after a leak ends in time, and raises alerts for a paused program (paused: %s)', async (isPaused, count) => {
    hosts.push(await joinNew(hub, 'node-2'));
    await importToken(hub);
    await rounds(3, quiet);
    if (isPaused) paused = hosts.slice(0, 1);
    const server: Server = (host) => (paused.includes(host) ? untested : quiet)(host);
    const deadlineMs = hub.clock.now() + 10 * MINUTE_MS;
    await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs, auto: 'to_disable' });
    await rounds((9 * MINUTE_MS) / heartbeatMs, server);
    expect(sentVersions()).toEqual([2, 2]);
    await rounds((2 * MINUTE_MS) / heartbeatMs, server);
    expect(await phase()).toBe('done');
    expect((await reasons())?.includes('paused')).toBe(isPaused);
    const metrics = await scrape(hub);
    expect(metrics.value('rollcall_hosts_rejection_unconfirmed{secret="fleet"}') ?? 0).toBe(count);
    expect(metrics.value('rollcall_hosts_token_file_problem')).toBe(count);
  });

  it('names an unread file from the switch until it is read, and neither waits for it nor counts it as a gap', async () => {
    const unreadFiles = async () => (await showRotation(hub, 'fleet')).unreadFiles;
    fileNotes = { path: '/etc/report.env', reads: 'unread' };
    await start(quiet);
    expect(await unreadFiles()).toBeUndefined();
    await finish(quiet);
    await expectReasons();
    expect(await unreadFiles()).toEqual([{ host: 'node-1', path: '/etc/report.env', reads: 'unread' }]);
    fileNotes = { path: '/etc/report.env' };
    await rounds(1, quiet);
    expect(await unreadFiles()).toBeUndefined();
  });

  it('names a stale variable once, until the database has a new container, and does not wait for it', async () => {
    const stale = { unit: 'compose:blog/db', variable: 'MYSQL_PASSWORD' };
    const programsWith = (more: object): object[] =>
      ['web', 'worker'].map((id) => ({
        id,
        service: id,
        state: 'up',
        isBehind: false,
        handover: 'closes',
        budget: '1',
        ...more,
      }));
    fileNotes = { programs: programsWith({ staleVariables: [stale] }) };
    await start(quiet);
    await finish(quiet);
    await expectReasons();
    expect((await showRotation(hub, 'fleet')).staleVariables).toEqual([{ host: 'node-1', ...stale }]);
    fileNotes = { programs: programsWith({}) };
    await rounds(1, quiet);
    expect((await showRotation(hub, 'fleet')).staleVariables).toBeUndefined();
  });

  it('is verified by a server with one version', async () => {
    await start(oneVersion);
    await rounds(3, oneVersion);
    await accept('one_version');
    await finish(oneVersion);
    await expectReasons();
  });

  it.each([
    [false, []],
    [true, ['excluded', 'refusal_unseen']],
  ])('needs the test of a second server (excluded: %s)', async (isExcluded, codes) => {
    hosts.push(await joinNew(hub, 'node-2'));
    await reachObserve();
    if (isExcluded) {
      hosts.pop();
      await excludeRotation(hub, 'fleet', { exclude: ['node-2'], reason: 'offline' }, operator);
    }
    await finish(quiet);
    await expectReasons(...codes);
    if (isExcluded) expect(await announced()).toContain('did not wait for `node-2`.');
  });

  it.each([
    [false, []],
    [true, ['phase_forced', 'refusal_unseen']],
  ])('after a leak is verified unless its deadline ends a phase (late: %s)', async (isLate, codes) => {
    await importToken(hub);
    await rounds(3, quiet);
    const deadlineMs = hub.clock.now() + 10 * MINUTE_MS;
    await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs, auto: 'to_disable' });
    if (isLate) await rounds((10 * MINUTE_MS) / heartbeatMs, quiet);
    await finish(quiet);
    await expectReasons(...codes);
  });

  it.each([
    ['an earlier release has finished it', "delete from meta where key like 'verification %'"],
    ['its result is damaged', "update meta set value = '{\"gaps\":[] }' where key like 'verification %'"],
  ])('is not verified if %s', async (_name, statement) => {
    await reachObserve();
    await finish(quiet);
    hub.tamper(statement);
    expect(await reasons()).toEqual(['not_recorded']);
  });

  it('ends, but is not verified, if the record of its earlier phases is damaged', async () => {
    await reachObserve();
    hub.tamper("update meta set value = '[]' where key like 'phase_ends %'");
    await finish(quiet);
    expect(await reasons()).toEqual(['not_recorded']);
  });

  it('is not rolled back to a version that the operator has removed from a server', async () => {
    await reachObserve();
    await finish(quiet);
    expect((await showRotation(hub, 'fleet')).actions?.rollBack).not.toBe(true);
    await expect(rollBackRotation(hub, 'fleet', 'a test', operator)).rejects.toMatchObject({ code: 'version_revoked' });
    fileNotes = { hasSecondary: true };
    await rounds(1, quiet);
    await rollBackRotation(hub, 'fleet', 'a test', operator);
    expect(await phase()).toBe('reverting');
  });

  it('that had a supplied value returns its callers once the check of a server with one version is excluded', async () => {
    await importToken(hub);
    await rounds(3, oneVersion);
    await rotateSecret(hub, {
      secret: 'fleet',
      auto: 'to_disable',
      value: encodeBase64url(utf8('q7Lw2Zr9Tb4Xn6Vc1Hd8Kf3MuY5pS0eA')),
    });
    await rounds(3, oneVersion);
    await accept('one_version');
    await finish(oneVersion);
    await rollBackRotation(hub, 'fleet', 'a test', operator);
    await rounds(6, oneVersion);
    expect([sentVersions(), await blockers()]).toEqual([
      [2],
      ['fleet return_pending', 'node-1/check old_version_not_restored'],
    ]);
    await excludeRotation(hub, 'fleet', { exclude: ['node-1/check'], reason: 'it reads a managed file' }, operator);
    await rounds(3, oneVersion);
    expect(sentVersions()).toEqual([1]);
  });

  it('returns no caller while a server with one version is paused', async () => {
    hosts.push(await joinNew(hub, 'node-2'));
    await start(oneVersion);
    await rounds(3, oneVersion);
    await accept('one_version');
    await finish(oneVersion);
    paused = hosts.slice(0, 1);
    await rounds(1, oneVersion);
    await rollBackRotation(hub, 'fleet', 'a test', operator);
    await rounds(6, oneVersion);
    expect(sentVersions()).toEqual([2, 2]);
    paused = [];
    await rounds(6, oneVersion);
    expect(sentVersions()).toEqual([1, 1]);
  });

  it('has no result once it is rolled back', async () => {
    fileNotes = { hasSecondary: true };
    await reachObserve();
    await finish(quiet);
    await rollBackRotation(hub, 'fleet', 'a test', operator);
    expect(await reasons()).toBeUndefined();
    await rounds(10 + WINDOW_ROUNDS, quiet);
    await advanceRotation(hub, 'fleet', 'reverting', operator);
    await rounds(4, quiet);
    expect([await phase(), await reasons()]).toEqual(['rolled_back', undefined]);
  });
});
