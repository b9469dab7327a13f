/** Follows the advice of `rotation status` at the hub, which must accept every heartbeat and every request of a job. */
import { X509Certificate } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { describeEarlierDeadline } from '@rollcall/core/internal/leak-wording';
import { parseDuration } from '@rollcall/core/time';
import { templatesOf } from '@rollcall/core/wording';
import { generateP256KeyPair } from '@rollcall/protocol/adapters/random';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinWith, runFor } from '../../fleet/pools/pool.fixture.ts';
import {
  addExisting,
  createHostKey,
  createTestHost,
  type HeartbeatChanges,
  joinNew,
  requestWith,
  type TestHost,
} from '../../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { requestAuthority } from '../../keys/authority/authority-request.ts';
import { signOffline } from '../../keys/authority/sign-offline.ts';
import { certify, leafOf, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { listNotices } from '../../monitoring/webhook/notices.ts';
import { authenticateAndNote } from '../../secrets/evidence/record-uses.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { addHost, issueJoinToken, rejoinHost } from '../join/add-host.ts';
import { decideAuthMethodRule } from '../manage-access/decide-auth-method.ts';
import { issueHostToken } from '../manage-access/issue-host-token.ts';
import { evictHost, removeHost } from '../manage-hosts/end-host.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { changeParticipants, createSecret } from '../manage-secrets/create-secret.ts';
import { rejectPin } from '../pin-keys/decide-pin.ts';
import { syncReplica } from '../replicate/sync-replica.ts';
import { startRehearsal } from '../schedule/rehearse.ts';
import { showRehearsal } from '../schedule/show-rehearsals.ts';
import { showHost } from '../show-fleet/show-host.ts';
import { excludeRotation, resumeRotation, setDeadline } from './change-rotation.ts';
import { observeRotations } from './observe-rotations.ts';
import { planRotation } from './plan.ts';
import { importToken, OLD_TOKEN, probeHost, probeHub, rotateSecret } from './rotation.fixture.ts';
import { advanceRotation, stepRotations } from './rotation.ts';
import { showReadiness, showRotation } from './show-rotation.ts';

const ROUND_MS = 10_000;
const MAX_ROUNDS = 30;
let hub: TestHub;
let otherReplica: TestHub | undefined;
let secret: string;
let a: TestHost;
/** The running agents, and what is unusual about their heartbeats. */
let agents: Map<TestHost, HeartbeatChanges>;
/** The headers of a program that calls the hub. */
let job: (() => string[]) | undefined;
/** Answers at the address of the host, in place of its agent. */
let stranger: ((token: string) => Promise<'accepted' | 'refused'>) | undefined;

beforeEach(async () => {
  [job, stranger, otherReplica] = [undefined, undefined, undefined];
  hub = await createTestHub({
    settings: { quietWindowMs: 2 * ROUND_MS },
    ask: {
      replica: (token) => probeHub(hub, token),
      host: ({ host }, token) => stranger?.(token) ?? probeHost([a], host, token),
    },
  });
  await importToken(hub);
  a = await joinNew(hub, 'a', '127.0.0.1:1');
  agents = new Map([[a, {}]]);
  return () => hub.close();
});

/** Throws if the hub refuses a request. */
async function sendTraffic(): Promise<void> {
  for (const [host, changes] of agents) {
    const uses = (host.tokens.get('fleet')?.accept ?? []).map(({ version }) => ({ version, count: 0 }));
    const tokens = [{ secret: 'fleet', counter: host.instance, uses, samples: [] }];
    await host.heartbeat(hub, { ...changes, body: { tokens, bundle: hub.authorities.bundleId, ...changes.body } });
  }
  if (job !== undefined) await authenticateAndNote(hub, requestWith(job()), '/v1/whoami');
}

function round(): Promise<void> {
  return runFor(hub, ROUND_MS, async () => {
    await sendTraffic();
    if (hub.trust.writeFailure !== null) await hub.trust.save();
    for (const replica of otherReplica === undefined ? [] : [otherReplica, hub]) {
      await observeRotations(replica, new AbortController().signal);
      await syncReplica(replica);
    }
    await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  });
}

async function status(): Promise<string[]> {
  const { rotation, blockers, unverified = [] } = await showRotation(hub, secret);
  return [rotation.phase, ...[...blockers, ...unverified].map(({ code }) => code)];
}

async function runUntil(isReached: (shown: string[]) => boolean): Promise<void> {
  for (let left = MAX_ROUNDS; left > 0; left -= 1) {
    if (isReached(await status())) return;
    await round();
  }
  expect.fail(`the rotation is stuck: ${(await status()).join(', ')}`);
}

const reach = (phaseOrCode: string): Promise<void> => runUntil((shown) => shown.includes(phaseOrCode));

/** The item stays until `act` does what the advice says in `words`. Then its phase ends. */
async function follow(code: string, words: string, act: () => unknown): Promise<void> {
  expect(templatesOf({ code, names: [] })[1]).toContain(words);
  await reach(code);
  for (let count = 0; count < 2; count += 1) await round();
  const [phase = '', ...items] = await status();
  expect(items).toContain(code);
  await act();
  await runUntil((shown) => !shown.includes(phase) && !shown.includes(code));
  await sendTraffic();
  expect(await status()).not.toContain(code);
}

async function start(name = 'fleet', changes: Partial<StartInput> = {}): Promise<void> {
  secret = name;
  await sendTraffic();
  await rotateSecret(hub, { secret, ...(name !== 'master' && { auto: 'all' }), ...changes });
}

async function rejoin(host: TestHost): Promise<void> {
  const { token = '' } = await rejoinHost(hub, host.id, undefined, operator);
  await sendTraffic();
  await host.join(hub, token);
  agents.set(host, {});
}

async function useMtls(host: TestHost): Promise<void> {
  const { der } = leafOf(await certify(hub, proofBody(hub, host, newRequest().csr, { use: 'client' })));
  agents.set(host, { certificate: new X509Certificate(der) });
}

const exclude = (host: string) => excludeRotation(hub, secret, { exclude: [host], reason: 'advice' }, operator);
const setRule = (method: 'mtls' | 'host-token', host: string, isAccepted: boolean) =>
  decideAuthMethodRule(hub, method, { isAccepted, host, reason: 'advice' }, operator);

describe('hosts', () => {
  it('host_not_joined: the agent starts', async () => {
    await start();
    const { token = '' } = await addHost(hub, { host: 'c' }, operator);
    await follow('host_not_joined', 'Start the host’s agent', async () => {
      const c = createTestHost('c');
      await c.join(hub, token);
      agents.set(c, {});
    });
  });

  it.each([
    ['evict', () => evictHost(hub, 'b', false, operator)],
    ['rotation exclude', () => exclude('b')],
  ])('host_suspended: %s', async (words, act) => {
    await joinNew(hub, 'b', '127.0.0.1:2');
    await start();
    await suspendHost(hub, 'b', operator);
    await follow('host_suspended', words, act);
  });

  it('host_offline: the agent starts', async () => {
    await start();
    agents.delete(a);
    await hub.wall.advance(6 * ROUND_MS);
    await follow('host_offline', 'start the agent', () => agents.set(a, {}));
  });

  it('host_key_missing: the host rejoins', async () => {
    await start();
    const c = await addExisting(hub, 'c');
    await follow('host_key_missing', 'host rejoin', () => rejoin(c));
  });

  it('host_data_damaged: the host rejoins', async () => {
    await start();
    hub.tamper(`update host_keys set since = since + 1 where host = 'a'`);
    // The damage locks out the agent, but not the programs of its host.
    agents.delete(a);
    job = () => ['X-Node-Token', a.tokenText('fleet')];
    await follow('host_data_damaged', 'host show', async () => {
      expect((await showHost(hub, 'a')).unreadable).toEqual(['host_keys']);
      await rejoin(a);
    });
  });

  it('key_change_pending: the key is rejected', async () => {
    const problems = async () => (await showReadiness(hub, [])).problems.map(({ code }) => code);
    await a.heartbeat(hub, { key: createHostKey() });
    await round();
    expect(await problems()).toEqual(['key_change_pending']);
    await rejectPin(hub, 'a', null, operator);
    await round();
    expect(await problems()).toEqual([]);
  });

  it('certificate_not_presented: mTLS is denied for the host', async () => {
    await useMtls(a);
    await start();
    agents.set(a, {});
    await follow('certificate_not_presented', 'deny mtls --host', () => setRule('mtls', 'a', false));
  });

  it('delivery_refused: the disk has room again, and the rotation is resumed', async () => {
    await start();
    await reach('switch');
    agents.set(a, { lost: true, body: { refused: [{ secret, reason: 'disk_full' }] } });
    await follow('delivery_refused', 'fix what it reports', async () => {
      agents.set(a, {});
      await sendTraffic();
      await resumeRotation(hub, secret, operator);
    });
  });

  it('switched_back: the second agent stops', async () => {
    await start();
    await reach('observe');
    const copy = Object.assign(createTestHost('a'), { key: a.key, assignment: a.assignment });
    agents.set(copy, { tokens: [OLD_TOKEN], lost: true });
    await follow('switched_back', 'second agent', () => agents.delete(copy));
  });

  it('empty_registry: a host is added', async () => {
    await start('auth-method:shared-token');
    for (const { id } of agents.keys()) await removeHost(hub, id, operator);
    agents.clear();
    await follow('empty_registry', 'host add', async () => agents.set(await joinNew(hub, 'c'), {}));
  });

  it('token_unassigned: the token is assigned', async () => {
    await addExisting(hub, 'c');
    await createSecret(hub, { name: 'spare', usedBy: ['c'] }, operator);
    await start('spare', { exclude: ['c'] });
    await removeHost(hub, 'c', operator);
    await follow('token_unassigned', 'secret assign', () => changeParticipants(hub, secret, { add: ['a'] }, operator));
  });

  it.each(['Start the agents', 'host remove'])('names_unused: %s', async (words) => {
    const { token } = await issueJoinToken(hub, { hosts: 'db-[1-2]' }, operator);
    await start();
    await follow('names_unused', words, async () => {
      for (const id of ['db-1', 'db-2']) {
        if (words === 'host remove') await removeHost(hub, id, operator);
        else agents.set(await joinWith(hub, token, id), {});
      }
    });
  });
});

describe('listeners and callers', () => {
  it.each<[string, string, typeof stranger]>([
    ['any_token_accepted', 'which program listens', async () => 'accepted'],
    ['version_rejected', 'which program listens', async (token) => (token === OLD_TOKEN ? 'accepted' : 'refused')],
    [
      'version_accepted',
      'which program listens',
      async (token) => (token === OLD_TOKEN ? 'accepted' : probeHub(hub, token)),
    ],
    ['probe_unanswered', 'can connect', () => Promise.reject(new RollcallError('listener_unreachable'))],
  ])('%s: the hub reaches the agent again', async (code, words, answer) => {
    stranger = answer;
    await start();
    await follow(code, words, () => {
      stranger = undefined;
    });
  });

  it('listener_closed: the listener opens', async () => {
    const report = (open: boolean) => agents.set(a, { body: { listener: { address: '127.0.0.1:1', open } } });
    report(false);
    await start();
    await follow('listener_closed', 'fix what it reports', () => report(true));
  });

  it('caller_not_switched: the job runs once with the current token', async () => {
    const runJob = (token: string) => authenticateAndNote(hub, requestWith(['X-Node-Token', token]), '/v1/whoami');
    await start();
    await runJob(OLD_TOKEN);
    await follow('caller_not_switched', 'run the job once', () => runJob(a.tokenText('fleet')));
  });

  it('after a leak, the intruder gets no new version, and an earlier deadline locks it out', async () => {
    const intrude = () => authenticateAndNote(hub, requestWith(['X-Node-Token', OLD_TOKEN]), '/v1/whoami');
    await start('fleet', { reason: 'leak', deadlineMs: hub.clock.now() + 7_200_000 });
    job = () => ['X-Node-Token', OLD_TOKEN];
    await reach('observe');
    for (let count = 0; count < 4; count += 1) await round();
    const { rotation, blockers, unverified = [] } = await showRotation(hub, secret);
    const fixes = [...blockers, ...unverified]
      .filter(({ address }) => address !== undefined)
      .map((row) => [row.code, templatesOf({ ...row, names: [row.who] })[1]]);
    const warning = expect.stringMatching(/^This may be the intruder\.(?!.*rollcall run)/);
    expect(fixes).toEqual([
      ['old_version_used', warning],
      ['caller_not_switched', warning],
    ]);
    const advice = describeEarlierDeadline(rotation) ?? 'missing';
    expect(await listNotices(hub, 0)).toMatchObject([{ text: expect.stringContaining(advice) }]);
    const untilMs = hub.clock.now() + parseDuration(/set-deadline fleet --until (\w+)/.exec(advice)?.[1] ?? '');
    await setDeadline(hub, secret, { untilMs, exclude: [] }, operator);
    job = () => ['X-Node-Token', a.tokenText('fleet')];
    await reach('done');
    await expect(intrude()).rejects.toBeInstanceOf(RollcallError);
  });

  it('caller_unseen: the caller gets the token of a host, and is unassigned after the rotation', async () => {
    await changeParticipants(hub, 'fleet', { add: ['caller:ci'] }, operator);
    job = () => ['X-Node-Token', OLD_TOKEN];
    await start();
    await reach('caller_unseen');
    job = () => ['X-Node-Token', a.tokenText('fleet')];
    await runUntil((shown) => shown.join() === 'observe,caller_unseen');
    await advanceRotation(hub, secret, 'observe', operator);
    await reach('done');
    const planned = async () => (await planRotation(hub, secret)).unverified.map(({ code }) => code);
    expect(await planned()).toEqual(['caller_unseen']);
    await changeParticipants(hub, secret, { remove: ['caller:ci'] }, operator);
    await sendTraffic();
    expect(await planned()).toEqual([]);
  });

  it('period_missed: the rehearsal is repeated', async () => {
    secret = 'fleet';
    hub.settings.quietWindowMs = 10 * ROUND_MS;
    for (const isInterrupted of [true, false]) {
      await round();
      await startRehearsal(hub, { secret, observeMs: 4 * ROUND_MS, phaseTimeoutMs: 6 * ROUND_MS }, operator);
      await reach('observe');
      for (let left = MAX_ROUNDS; left > 0 && (await status())[0] === 'observe'; left -= 1) {
        if (isInterrupted) a.newInstance();
        await round();
      }
      await reach('rolled_back');
      const result = JSON.stringify(await showRehearsal(hub, secret));
      expect(result.includes('period_missed'), result).toBe(isInterrupted);
    }
  });
});

describe('the hub', () => {
  it('trust_record_unwritable: the disk has room again', async () => {
    await start();
    hub.trustStorage.error = 'ENOSPC';
    await follow('trust_record_unwritable', 'Check the disk', () => {
      hub.trustStorage.error = undefined;
    });
  });

  it('replica_outdated: the replica restarts', async () => {
    otherReplica = await hub.replica('second');
    otherReplica.ask.replica = async () => 'refused';
    await start();
    await follow('replica_outdated', 'restart the replica', async () => {
      otherReplica = await hub.replica('second');
    });
  });

  it('deadline_pending: the deadline is moved', async () => {
    await start('master');
    await follow('deadline_pending', 'set-deadline', () =>
      setDeadline(hub, secret, { untilMs: hub.clock.now() + ROUND_MS, exclude: [] }, operator),
    );
  });

  it('bundle_outdated: a host without an agent is excluded', async () => {
    const { token = '' } = await addHost(hub, { host: 'c', token: true }, operator);
    agents.set(createTestHost('c'), { bearer: token, lost: true, body: { bundle: hub.authorities.bundleId } });
    const { request, trustDomain } = await requestAuthority(hub, operator);
    const ports = { random: hub.random, nowMs: hub.clock.now(), generateKeyPair: generateP256KeyPair };
    await start('authority', { chain: signOffline(request, { trustDomain }, ports).chain });
    await follow('bundle_outdated', 'exclude that host', () => exclude('c'));
  });
});

describe('disabling shared tokens', () => {
  let c: TestHost;
  beforeEach(async () => {
    c = await addExisting(hub, 'c');
    await start('auth-method:shared-token');
  });

  async function giveHostToken(): Promise<void> {
    const { token } = await issueHostToken(hub, 'c', operator);
    agents.set(c, { bearer: token, lost: true });
  }

  it('host_token_denied: host tokens are allowed', async () => {
    job = () => ['X-Node-Token', OLD_TOKEN, 'X-Rollcall-Host', 'c'];
    for (const method of ['mtls', 'host-token'] as const) await setRule(method, 'c', false);
    await follow('host_token_denied', 'allow host-token --host', () => setRule('host-token', 'c', true));
  });

  it.each([
    ['agent join FILE --rejoin', () => rejoin(c)],
    ['host token HOST', giveHostToken],
  ])('host_token_unused: %s', async (words, act) => {
    job = () => ['X-Node-Token', OLD_TOKEN, 'X-Rollcall-Host', 'c'];
    await follow('host_token_unused', words, act);
  });

  it('shared_token_used: the program gets a host token', async () => {
    await rejoin(c);
    job = () => ['X-Node-Token', OLD_TOKEN];
    const act = async (): Promise<void> => {
      const { token } = await issueHostToken(hub, 'c', operator);
      job = () => ['Authorization', `Bearer ${token}`];
    };
    await follow('shared_token_used', 'a host token', act);
  });
});

describe('disabling host tokens', () => {
  beforeEach(async () => {
    await start('auth-method:host-token');
  });

  it('mtls_denied, mtls_unused: mTLS is allowed, and the agent uses it', async () => {
    await setRule('mtls', 'a', false);
    await follow('mtls_denied', 'allow mtls --host', () => setRule('mtls', 'a', true));
    await follow('mtls_unused', 'a running agent', () => useMtls(a));
  });

  it('host_token_used: host tokens are allowed for the host', async () => {
    await useMtls(a);
    job = () => ['Authorization', `Bearer ${a.bearer()}`, 'X-Rollcall-Host', 'a'];
    await follow('host_token_used', 'allow host tokens', () => setRule('host-token', 'a', true));
  });
});
