/** The rollback of a finished rotation. Two hosts each run a service that their agents probe. */
import { copyFileSync, rmSync } from 'node:fs';
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import type { CreateSecretBody, ProbeReport, ServiceReport, TokenFileReport } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { listNotices } from '../../monitoring/webhook/notices.ts';
import { changeVerifiers } from '../../secrets/probes/change-verifiers.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { containHost } from '../contain/contain-host.ts';
import { setIssuer } from '../issued-login/set-issuer.ts';
import { evictHost, removeHost } from '../manage-hosts/end-host.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { destroyDisabledVersion, enableVersion, endEnabledVersion } from '../manage-secrets/disabled-versions.ts';
import { showSecret } from '../manage-secrets/show-secret.ts';
import { acceptRestore } from '../restore/accept-restore.ts';
import { writePolicy } from '../schedule/policies.ts';
import { startRehearsal } from '../schedule/rehearse.ts';
import { scheduleRotations } from '../schedule/schedules.ts';
import { startDueRuns } from '../schedule/start-due-runs.ts';
import { excludeRotation, pauseRotation, resumeRotation } from './change-rotation.ts';
import { observeRotations } from './observe-rotations.ts';
import { OLD_TOKEN, probeHub, rotateSecret } from './rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from './rotation.ts';
import { showRotation } from './show-rotation.ts';

const BILLING = { name: 'billing', url: 'https://billing.example/', header: 'X-Token' };
const heartbeatMs = 10_000;
let hub: TestHub;
let hosts: TestHost[];
/** The versions that a service or the verifier URL accepts, whatever its host is told. */
let stuck: Record<string, number[]>;
let changes: Record<string, (probe: ProbeReport) => Partial<ServiceReport>>;
let files: Record<string, Partial<TokenFileReport>>;

beforeEach(async () => {
  [stuck, changes, files] = [{}, {}, {}];
  hub = await createTestHub({
    settings: { quietWindowMs: 5 * heartbeatMs, heartbeatMs },
    ask: { replica: (token) => probeHub(hub, token), url: async (_, token) => askBilling(token) },
  });
  hosts = [await joinNew(hub, 'a'), await joinNew(hub, 'b')];
});

function askBilling(token: string): 'accepted' | 'refused' {
  return stuck['billing']?.includes(hub.secrets.findToken(token)?.version ?? 0) ? 'accepted' : 'refused';
}

function reportOf(host: TestHost): { services: ServiceReport[]; tokenFiles: TokenFileReport[] } {
  const { revision = 0, accept = [], refuse = [], send = null } = host.tokens.get('fleet') ?? {};
  const known = [...accept, ...refuse].map(({ version }) => version);
  const accepts = stuck[host.id] ?? accept.map(({ version }) => version);
  const refuses = known.filter((version) => !accepts.includes(version));
  const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at: new Date(0).toISOString() };
  const uses = known.map((version) => ({ version, count: 0 }));
  const usage = { secret: 'fleet', counter: 'A'.repeat(22), uses, samples: [] };
  const file = { name: 'job', secret: 'fleet', version: send, revision, digest: null, state: 'reloaded' } as const;
  return {
    services: [{ name: 'api', secret: 'fleet', probe, usage, ...changes[host.id]?.(probe) }],
    tokenFiles: host.id in files ? [{ ...file, checksTokens: false, ...files[host.id] }] : [],
  };
}

async function rounds(times: number): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    for (const host of hosts) await host.heartbeat(hub, { body: reportOf(host) });
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

const phase = async () => (await showRotation(hub, 'fleet')).rotation.phase;
const blockers = async () => (await showRotation(hub, 'fleet')).blockers.map(({ who, code }) => `${who} ${code}`);
const sends = () => hosts.map(({ tokens }) => tokens.get('fleet')?.send);
const accepts = () => hosts.map(({ tokens }) => tokens.get('fleet')?.accept.map(({ version }) => version));
const states = async () =>
  (await showSecret(hub, hub.db, 'fleet')).versions.map((one) => `${one.version} ${one.state}`).sort();
const rollBack = (id = 'fleet') => codeOf(rollBackRotation(hub, id, 'a server never got the new value', operator));
const isOffered = async () => (await showRotation(hub, 'fleet')).actions?.rollBack === true;

async function reach(wanted: string): Promise<void> {
  for (let round = 0; round < 40 && (await phase()) !== wanted; round += 1) await rounds(1);
  expect(await phase(), (await blockers()).join()).toBe(wanted);
}

async function create(value = OLD_TOKEN, declared: Partial<CreateSecretBody> = {}): Promise<void> {
  await createSecret(
    hub,
    { name: 'fleet', value: encodeBase64url(utf8(value)), usedBy: ['all'], ...declared },
    operator,
  );
  await commitChange(hub, (tx) => writePolicy(hub, tx, 'fleet', { unattended: true }, operator));
  await rounds(2);
}

async function rotate(terms: Partial<StartInput> = {}): Promise<string> {
  const { id } = await rotateSecret(hub, { secret: 'fleet', auto: 'all', ...terms });
  await reach('done');
  return id;
}

describe('the rollback of a finished rotation', () => {
  beforeEach(async () => {
    await create();
    await rotate();
  });

  it('moves no caller before every service accepts the old version again', async () => {
    stuck = { b: [2] };
    expect([await isOffered(), await probeHub(hub, OLD_TOKEN), await rollBack()]).toEqual([true, 'refused', 'done']);
    await rounds(12);
    hosts.push(await joinNew(hub, 'c'));
    await rounds(3);
    expect([await blockers(), sends(), await states()]).toEqual([
      ['b/api version_rejected', 'fleet return_pending'],
      [2, 2, 2],
      ['1 next', '2 current'],
    ]);
    expect(await probeHub(hub, OLD_TOKEN)).toBe('accepted');
    stuck = {};
    await rounds(2);
    expect([sends(), accepts()[0], await states()]).toEqual([
      [1, 1, 1],
      [2, 1],
      ['1 current', '2 previous'],
    ]);
    await reach('rolled_back');
    expect([accepts(), await states()]).toEqual([
      [[1], [1], [1]],
      ['1 current', '2 disabled'],
    ]);
    expect([await isOffered(), await rollBack()]).toEqual([false, 'rotation_moved_on']);
  });

  it('repairs the outage of servers that never learned the new version', async () => {
    stuck = { b: [1], billing: [1] };
    await changeVerifiers(hub, 'fleet', { add: BILLING }, operator);
    await rollBack();
    await rounds(3);
    expect(sends()).toEqual([1, 1]);
  });

  it('waits for a server without an agent', async () => {
    stuck = { billing: [2] };
    await changeVerifiers(hub, 'fleet', { add: BILLING }, operator);
    await rollBack();
    await rounds(3);
    expect([await blockers(), sends()]).toEqual([
      ['fleet return_pending', 'verifier:billing version_rejected'],
      [2, 2],
    ]);
    stuck = { billing: [1, 2] };
    await rounds(8);
    expect(sends()).toEqual([1, 1]);
  });

  it.each([
    ['one_version', [1], 1],
    ['two_versions', [], 1],
    ['two_versions', [1], 2],
  ] as const)(
    'lets a check that covers %s and rejects %j leave callers on version %i',
    async (check, refuses, sent) => {
      changes = { b: (probe) => ({ check, probe: { ...probe, accepts: [2], refuses: [...refuses] } }) };
      await rollBack();
      await rounds(3);
      expect(sends()).toEqual([sent, sent]);
    },
  );

  it('waits for a failed program only if that program checks the token', async () => {
    files = { a: { state: 'unreloaded', problem: 'reload_failed', checksTokens: true } };
    await rollBack();
    await rounds(3);
    expect([await blockers(), sends()]).toEqual([
      ['a token_file_not_reloaded', 'fleet return_pending'],
      [2, 2],
    ]);
    files = { a: { state: 'unreloaded', problem: 'reload_failed' } };
    await rounds(2);
    expect(sends()).toEqual([1, 1]);
  });

  it.each([
    ['excluded', () => excludeRotation(hub, 'fleet', { exclude: ['b'], reason: 'it is gone' }, operator)],
    ['removed', () => removeHost(hub, 'b', operator)],
  ])('continues without a lost host once it is %s', async (_how, giveUp) => {
    hosts.pop();
    await rollBack();
    await rounds(8);
    expect([await blockers(), sends()]).toEqual([expect.arrayContaining(['b/api host_offline']), [2]]);
    await giveUp();
    await reach('rolled_back');
    expect(sends()).toEqual([1]);
  });

  it('lets no operator skip the return of the callers', async () => {
    await rollBack();
    await excludeRotation(hub, 'fleet', { exclude: ['a', 'b', 'replica:local'], reason: 'a test' }, operator);
    expect(await codeOf(advanceRotation(hub, 'fleet', undefined, operator))).toBe('phase_blocked');
    await stepRotations(hub);
    expect(await codeOf(advanceRotation(hub, 'fleet', undefined, operator))).toBe('done');
  });

  it('moves no caller while it is paused', async () => {
    await rollBack();
    await pauseRotation(hub, 'fleet', 'a test', operator);
    await rounds(3);
    expect(sends()).toEqual([2, 2]);
    await resumeRotation(hub, 'fleet', operator);
    await rounds(2);
    expect(sends()).toEqual([1, 1]);
  });

  it('continues after a restart of the hub, and a later rotation starts from the old version', async () => {
    await rollBack();
    hub = await hub.restart();
    await reach('rolled_back');
    await rotate();
    expect([sends(), await states()]).toEqual([
      [3, 3],
      ['1 disabled', '2 disabled', '3 current'],
    ]);
    expect(await rollBack()).toBe('done');
    await reach('rolled_back');
    expect(sends()).toEqual([1, 1]);
  });

  it('counts as the scheduled run that becomes due meanwhile', async () => {
    await scheduleRotations(hub, { secret: 'fleet', cron: '0 9 * * *' }, operator);
    const runDue = async (afterMs: number): Promise<string> => {
      await hub.wall.advance(afterMs);
      await hub.secrets.reload();
      await startDueRuns(hub);
      return phase();
    };
    await rollBack();
    expect(await runDue(DAY_MS)).toBe('reverting');
    await reach('rolled_back');
    expect([await runDue(0), await runDue(DAY_MS)]).toEqual(['rolled_back', 'accept']);
    expect((await showRotation(hub, 'fleet')).rotation).toMatchObject({ from: 1, to: 3 });
  });

  it('keeps a version beyond the time for which an operator had enabled it', async () => {
    await enableVersion(hub, 'fleet', { version: 1, forMs: 3 * heartbeatMs }, operator);
    await rollBack();
    await reach('rolled_back');
    await rounds(5);
    expect([await probeHub(hub, OLD_TOKEN), sends()]).toEqual(['accepted', [1, 1]]);
  });

  it.each([
    ['before callers have returned', 0, 2],
    ['after callers have returned', 3, 1],
  ])('is superseded by a rotation after a leak %s', async (_when, wait, from) => {
    await rollBack();
    await rounds(wait);
    const started = await rotateSecret(hub, {
      secret: 'fleet',
      reason: 'leak',
      deadlineMs: hub.clock.now() + HOUR_MS,
      auto: 'all',
    });
    await rounds(1);
    expect([started.from, sends()]).toEqual([from, [from, from]]);
    await reach('done');
    expect([sends(), await probeHub(hub, OLD_TOKEN)]).toEqual([[3, 3], 'refused']);
  });

  it('is in the audit log, and its end is announced as a new event', async () => {
    const endKeys = async () =>
      (await listNotices(hub, 0)).filter(({ type }) => type === 'rotation.ended').map(({ key }) => key);
    const [first] = await endKeys();
    await rollBack();
    await reach('rolled_back');
    const actions = (await auditOf(hub)).flatMap((line) => /^rotation\S+/.exec(line)?.[0] ?? []);
    expect(actions.slice(actions.indexOf('rotation.rolled_back'))).toEqual([
      'rotation.rolled_back',
      'rotation.callers_returned',
      'rotation.advanced',
      'rotation.advanced',
    ]);
    expect(await endKeys()).toEqual([expect.not.stringMatching(`^${first}$`)]);
  });
});

it('returns to a short imported value', async () => {
  await create('short-one', { weak: true });
  await rotate();
  await rollBack();
  await reach('rolled_back');
  expect([await probeHub(hub, 'short-one'), hub.secrets.weak()]).toEqual(['accepted', ['fleet']]);
});

it('waits again for an excluded host only if that host has caught up', async () => {
  await create();
  hosts.push(await joinNew(hub, 'c'));
  await rounds(2);
  hosts.pop();
  await rotate({ exclude: ['b', 'c'] });
  await rounds(2);
  await rollBack();
  expect((await showRotation(hub, 'fleet')).rotation.excluded).toEqual(['c']);
  await reach('rolled_back');
});

describe('a refused rollback of a finished rotation', () => {
  async function expectRefusal(code: string): Promise<void> {
    expect([await isOffered(), await rollBack(), await phase()]).toEqual([false, code, 'done']);
    expect(await probeHub(hub, OLD_TOKEN)).toBe('refused');
  }

  /** The control: the same secret can return to a version that did not exist when the cause arose. */
  async function expectLaterRollback(rotations = 1): Promise<void> {
    for (let count = 0; count < rotations; count += 1) await rounds(1).then(() => rotate());
    expect(await rollBack()).toBe('done');
  }

  it.each([
    ['a leak', 'leak', 'version_leaked'],
    ['a deadline', 'planned', 'no_rollback'],
  ] as const)('occurs after %s', async (_what, reason, code) => {
    await create();
    await rotate({ reason, deadlineMs: hub.clock.now() + HOUR_MS });
    await expectRefusal(code);
    await expectLaterRollback();
  });

  it('occurs after the destruction of the old version', async () => {
    await create();
    await rotate();
    await destroyDisabledVersion(hub, 'fleet', 1, operator);
    await expectRefusal('version_destroyed');
    await expectLaterRollback();
  });

  it('occurs if a host was evicted before the rotation, even if the host has been removed since', async () => {
    await create();
    await evictHost(hub, hosts.pop()?.id ?? '', false, operator);
    await removeHost(hub, 'b', operator);
    await rounds(1);
    await rotate();
    await expectRefusal('version_exposed');
    await expectLaterRollback();
  });

  it('occurs if a host was evicted after the rotation, unless the host never had the secret', async () => {
    await create(OLD_TOKEN, { usedBy: ['a', 'b'] });
    await joinNew(hub, 'c');
    await rotate();
    await evictHost(hub, 'c', false, operator);
    expect(await isOffered()).toBe(true);
    await evictHost(hub, hosts.pop()?.id ?? '', false, operator);
    await expectRefusal('version_exposed');
    await expectLaterRollback(2);
  });

  it('occurs after an eviction that an earlier release has only audited', async () => {
    await create();
    await rotate();
    await evictHost(hub, hosts.pop()?.id ?? '', false, operator);
    hub.tamper("delete from meta where key = 'exposure fleet'");
    expect(await rollBack()).toBe('version_exposed');
    await expectLaterRollback(2);
  });

  it('occurs after the compromise of a host', async () => {
    await create();
    const id = await rotate();
    expect(await isOffered()).toBe(true);
    await containHost(hub, 'b', {}, operator);
    expect(await rollBack(id)).toBe('version_exposed');
  });

  it('occurs for any rotation but the latest', async () => {
    await create();
    const first = await rotate();
    const second = await rotate();
    expect([await rollBack(first), await rollBack(second)]).toEqual(['no_rollback', 'done']);
  });

  it('occurs after a rehearsal, and suggests the command that still works', async () => {
    await create();
    const id = await rotate();
    await startRehearsal(hub, { secret: 'fleet', observeMs: heartbeatMs }, operator);
    await reach('rolled_back');
    await expect(rollBackRotation(hub, id, 'a test', operator)).rejects.toMatchObject({
      code: 'no_rollback',
      details: { hint: expect.stringContaining('rollcall secret enable fleet --version 1') },
    });
    await enableVersion(hub, 'fleet', { version: 1, forMs: HOUR_MS }, operator);
  });

  it('occurs while a third version is enabled', async () => {
    await create();
    await rotate();
    await rotate();
    await enableVersion(hub, 'fleet', { version: 1, forMs: HOUR_MS }, operator);
    expect(await rollBack()).toBe('version_enabled');
    await endEnabledVersion(hub, 'fleet', 1, operator);
    expect(await rollBack()).toBe('done');
  });

  it('occurs for a secret with an issuer', async () => {
    await create();
    await rotate();
    expect(await isOffered()).toBe(true);
    await setIssuer(hub, 'fleet', { host: 'a' }, operator);
    await expectRefusal('no_rollback');
  });

  it.each([
    [-HOUR_MS, 'version_revoked'],
    [HOUR_MS, 'done'],
  ])('occurs for a vendor’s key only once it has expired (%i ms)', async (leftMs, code) => {
    await create(OLD_TOKEN, { expires: new Date(hub.clock.now() + 2 * HOUR_MS).toISOString() });
    await rotate({ value: 'the-next-key-that-the-vendor-has-issued', expires: 'never', exclude: ['replica:local'] });
    await hub.wall.advance(2 * HOUR_MS - leftMs);
    expect(await rollBack()).toBe(code);
  });
});

describe('a restore that loses the rollback', () => {
  const backUp = () => hub.tamper(`vacuum into '${hub.file}.backup'`);

  /** Returns the advice for each revoked version. */
  async function restore({ keepsRecord = true } = {}): Promise<string[]> {
    await hub.trust.save();
    await hub.close();
    for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
    copyFileSync(`${hub.file}.backup`, hub.file);
    if (!keepsRecord) hub.trustStorage.bytes = undefined;
    hub = await hub.restart();
    return (await acceptRestore(hub, operator)).versions.map(({ version, action }) => `${version} ${action}`);
  }

  beforeEach(() => create());

  it.each(['observe', 'disable', 'done', 'reverting'])('finishes it from a backup in %s', async (backedUp) => {
    await rotateSecret(hub, { secret: 'fleet', auto: 'all' });
    for (const reached of ['observe', 'disable', 'done', 'reverting']) {
      if (reached === 'reverting') await rollBack();
      await reach(reached);
      if (reached === backedUp) backUp();
    }
    await reach('rolled_back');
    expect([await restore(), await phase()]).toEqual([['2 roll_back'], 'withdrawing']);
    await reach('rolled_back');
    expect([accepts(), await probeHub(hub, OLD_TOKEN)]).toEqual([[[1], [1]], 'accepted']);
    await rotate();
    expect(sends()).toEqual([3, 3]);
  });

  it('moves no host away from the old version while the rollback is unfinished', async () => {
    await rotate();
    backUp();
    await rollBack();
    await rounds(3);
    await restore();
    await rounds(5);
    expect([await phase(), sends(), await probeHub(hub, OLD_TOKEN)]).toEqual(['reverting', [1, 1], 'accepted']);
    expect(await blockers()).toContain('a host_ahead');
  });

  it('lets the operator repeat it with --overwrite if the trust record is lost too', async () => {
    await rotate();
    backUp();
    await rollBack();
    await reach('rolled_back');
    await restore({ keepsRecord: false });
    // The hub rejects the token that these hosts send, so they leave it out.
    for (const host of hosts) await host.heartbeat(hub, { tokens: [] });
    expect([await phase(), await rollBack()]).toEqual(['done', 'hosts_ahead']);
    await rollBackRotation(hub, 'fleet', 'a restore has lost the rollback', operator, { overwrite: true });
    await reach('rolled_back');
    expect(sends()).toEqual([1, 1]);
  });

  it('starts no rollback for a version that was only enabled', async () => {
    await rotate();
    backUp();
    await enableVersion(hub, 'fleet', { version: 1, forMs: HOUR_MS }, operator);
    await restore();
    expect([await phase(), await probeHub(hub, OLD_TOKEN)]).toEqual(['done', 'refused']);
  });
});
