/**
 * After a rotation, the old version of a shared token is rejected but retained, so that an operator can re-enable it.
 */
import { limits } from '@rollcall/core/limits';
import { FakeClock } from '@rollcall/core/testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { confirmRevocation, expectRefusedVersion } from '../../access/operators/confirm-revocation.ts';
import { EVERY_HOST } from '../../database/changes.ts';
import { joinNew, requestWith, type TestHost } from '../../host.fixture.ts';
import {
  auditOf,
  codeOf,
  createTestHub,
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  operator,
  type TestHub,
} from '../../hub.fixture.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { whoAmI } from '../heartbeat/who-am-i.ts';
import { acceptTime } from '../restore/accept-time.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../rotate/rotation.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { changeParticipants, createSecret } from './create-secret.ts';
import { deleteSecret } from './delete-secret.ts';
import { destroyDisabledVersion, enableVersion, endEnabledVersion } from './disabled-versions.ts';
import { showSecret } from './show-secret.ts';

const KEPT_MS = limits.disabledVersionKeptMs;
let hub: TestHub;
let host: TestHost;

beforeEach(async () => {
  hub = await createTestHub({
    settings: { quietWindowMs: MINUTE_MS },
    ask: { replica: (token) => probeHub(hub, token), host: () => Promise.reject(new Error('not asked')) },
  });
  host = await joinNew(hub, 'agent-7');
  await importToken(hub);
  await heartbeats();
});

async function jobs(): Promise<void> {
  await observeRotations(hub, new AbortController().signal);
  while (await stepRotations(hub));
}

async function heartbeats(): Promise<void> {
  for (let round = 0; round < 3; round += 1) {
    await jobs();
    await host.heartbeat(hub);
  }
  await jobs();
}

const phase = async () => (await findRotation(hub.db, hub.vault, 'fleet'))?.phase;

async function runUntil(wanted: string): Promise<void> {
  for (let round = 0; round < 12 && (await phase()) !== wanted; round += 1) {
    await hub.wall.advance(MINUTE_MS);
    await heartbeats();
    await codeOf(advanceRotation(hub, 'fleet', undefined, operator));
  }
  expect(await phase()).toBe(wanted);
  await heartbeats();
}

async function rotate(changes: Partial<StartInput> = {}): Promise<void> {
  await rotateSecret(hub, { secret: 'fleet', ...changes });
  await runUntil('done');
}

/** What the host accepts and what it refuses. */
const held = () => {
  const { accept = [], refuse = [] } = host.tokens.get('fleet') ?? {};
  return [accept, refuse].map((versions) => versions.map(({ version }) => version).join('+')).join(', not ');
};
const states = async () => {
  return (await showSecret(hub, hub.db, 'fleet')).versions.map(({ version, state }) => `${version} ${state}`);
};
const hubVerdict = () => probeHub(hub, OLD_TOKEN);
const enable = (version = 1, forMs = HOUR_MS) => enableVersion(hub, 'fleet', { version, forMs }, operator);
const advance = async (ms: number) => {
  await hub.wall.advance(ms);
  await heartbeats();
};

describe('the old version of a shared token', () => {
  it('is accepted by another replica as soon as it is enabled', async () => {
    await rotate();
    const other = await hub.replica('b');
    expect(await probeHub(other, OLD_TOKEN)).toBe('refused');
    await enable();
    expect(await probeHub(other, OLD_TOKEN)).toBe('accepted');
  });

  it('is disabled at the end of its rotation, and destroyed 30 days later', async () => {
    expect(await hubVerdict()).toBe('accepted');
    await rotate();
    expect([await states(), held(), await hubVerdict()]).toEqual([['1 disabled', '2 current'], '2, not 1', 'refused']);
    await advance(KEPT_MS - HOUR_MS);
    expect(await states()).toEqual(['1 disabled', '2 current']);
    await advance(HOUR_MS);
    expect([await states(), held()]).toEqual([['1 destroyed', '2 current'], '2, not ']);
    expect(hub.secrets.versions('fleet')[0]?.value).toBeUndefined();
    expect((await auditOf(hub)).filter((record) => record.startsWith('version.'))).toEqual([
      'version.destroyed fleet done',
    ]);
    expect(await codeOf(enable())).toBe('version_destroyed');
  });

  it('is destroyed at once after a leak', async () => {
    await rotate({ reason: 'leak', deadlineMs: hub.clock.now() + 2 * HOUR_MS });
    expect([await states(), held()]).toEqual([['1 destroyed', '2 current'], '2, not ']);
    expect(await codeOf(enable())).toBe('version_leaked');
  });

  it('stays in use after a rollback, and the new one is disabled', async () => {
    await rotateSecret(hub, { secret: 'fleet' });
    await rollBackRotation(hub, 'fleet', 'too early', operator);
    await runUntil('rolled_back');
    expect([await states(), held(), await hubVerdict()]).toEqual([['1 current', '2 disabled'], '1, not 2', 'accepted']);
    await enable(2);
    await heartbeats();
    expect(held()).toBe('2+1, not ');
  });

  it('is kept for the full retention period if the wall clock jumps', async () => {
    await rotate();
    hub.wall.setWall(hub.wall.now() + 2 * KEPT_MS);
    await jobs();
    expect(await states()).toEqual(['1 disabled', '2 current']);
  });
});

describe('a disabled version that an operator enables', () => {
  beforeEach(() => rotate());

  it('is accepted by the hub and all verifiers until it expires', async () => {
    const { versions } = await enable();
    expect(versions[0]).toMatchObject({
      state: 'enabled',
      verifyUntil: new Date(hub.clock.now() + HOUR_MS).toISOString(),
    });
    await heartbeats();
    expect([held(), await hubVerdict()]).toEqual(['2+1, not ', 'accepted']);
    await hub.wall.advance(HOUR_MS);
    // Expiry follows the hub's clock and does not wait for a job to run.
    expect(await hubVerdict()).toBe('refused');
    await heartbeats();
    expect([await states(), held()]).toEqual([['1 disabled', '2 current'], '2, not 1']);
    const versionsChanged = (await auditOf(hub)).filter((record) => record.startsWith('version.'));
    expect(versionsChanged).toEqual(['version.enabled fleet done', 'version.disabled fleet done']);
  });

  it('can be disabled earlier, and destroyed only after that', async () => {
    await enable();
    expect(await codeOf(destroyDisabledVersion(hub, 'fleet', 1, operator))).toBe('version_enabled');
    await endEnabledVersion(hub, 'fleet', 1, operator);
    expect(await hubVerdict()).toBe('refused');
    expect(await codeOf(endEnabledVersion(hub, 'fleet', 1, operator))).toBe('version_not_enabled');
    await destroyDisabledVersion(hub, 'fleet', 1, operator);
    await heartbeats();
    expect([await states(), held()]).toEqual([['1 destroyed', '2 current'], '2, not ']);
  });

  it('is kept for 30 days after it expires', async () => {
    await advance(KEPT_MS - DAY_MS);
    await enable(1, 2 * DAY_MS);
    await advance(2 * DAY_MS);
    expect(await states()).toEqual(['1 disabled', '2 current']);
    await advance(KEPT_MS);
    expect(await states()).toEqual(['1 destroyed', '2 current']);
  });

  it('stays accepted across a restart, and is refused after a restart once it has expired', async () => {
    await enable();
    hub = await hub.restart();
    expect(await hubVerdict()).toBe('accepted');
    await hub.wall.advance(HOUR_MS);
    await hub.clock.save(hub.db);
    hub = await hub.restart();
    expect(await hubVerdict()).toBe('refused');
  });

  it('blocks a planned rotation to avoid lockouts, and is disabled immediately after a leak', async () => {
    await enable();
    expect(await codeOf(rotateSecret(hub, { secret: 'fleet' }))).toBe('version_enabled');
    const deadlineMs = hub.clock.now() + 2 * HOUR_MS;
    await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs });
    await heartbeats();
    expect([held(), await hubVerdict()]).toEqual(['3+2, not 1', 'refused']);
    expect(await codeOf(enable())).toBe('rotation_running');
    await runUntil('done');
    expect(await states()).toEqual(['1 disabled', '2 destroyed', '3 current']);
    expect(await codeOf(enable())).toBe('version_leaked');
  });

  it('never results in three accepted versions: only one can be enabled at a time', async () => {
    await rotate();
    expect([await states(), held()]).toEqual([['1 disabled', '2 disabled', '3 current'], '3, not 2+1']);
    await enable();
    expect(await codeOf(enable(2))).toBe('version_enabled');
    await heartbeats();
    expect(held()).toBe('3+1, not 2');
  });
});

describe('a caller with a disabled version', () => {
  const call = (token: string, userAgent = 'nightly-report/1', address = '10.0.4.7') =>
    codeOf(whoAmI(hub, requestWith(['X-Node-Token', token], address, userAgent)));
  const callers = async () => {
    const { refusedCallers = [] } = await showSecret(hub, hub.db, 'fleet');
    return refusedCallers.map(
      ({ version, userAgent, verifier, count }) => `${userAgent} ${version} ${verifier} ${count}`,
    );
  };

  it('gets the uniform refusal and is listed by name, even after a restart', async () => {
    await rotate();
    expect([await call(OLD_TOKEN), await call(OLD_TOKEN), await call('another token, of no secret at all')]).toEqual([
      'unauthenticated',
      'unauthenticated',
      'unauthenticated',
    ]);
    expect(await callers()).toEqual(['nightly-report/1 1 replica:local 2']);
    expect((await showRotation(hub, 'fleet')).refusedCallers).toHaveLength(1);
    await hub.refused.flush();
    hub = await hub.restart();
    expect(await callers()).toEqual(['nightly-report/1 1 replica:local 2']);
  });

  it('is not listed while the version is accepted, for probes of the hub, or after it was destroyed', async () => {
    await call(OLD_TOKEN);
    await rotate();
    expect(await callers()).toEqual([]);
    await enable();
    expect([await call(OLD_TOKEN), await callers()]).toEqual(['done', []]);
    await endEnabledVersion(hub, 'fleet', 1, operator);
    expect([await call(OLD_TOKEN), (await callers()).length]).toEqual(['unauthenticated', 1]);
    await destroyDisabledVersion(hub, 'fleet', 1, operator);
    expect([await call(OLD_TOKEN), await callers()]).toEqual(['unauthenticated', []]);
  });

  it('is listed if a listener or a service of a host reports it', async () => {
    await rotate();
    const sample = { at: '2026-03-01T12:00:00Z', address: '10.0.4.7', route: '/nodes', host: null, version: 1 };
    const usage = (userAgent: string, count?: number) => ({
      secret: 'fleet',
      counter: 'AAAAAAAAAAAAAAAAAAAAAA',
      uses: [],
      samples: [
        { ...sample, userAgent, ...(count === undefined ? {} : { count }) },
        { ...sample, userAgent: 'up to date', version: 2 },
      ],
    });
    const services = [{ name: 'api', secret: 'fleet', probe: null, usage: usage('cron/1', 3) }];
    await host.heartbeat(hub, { body: { tokens: [usage('curl/8')], services } });
    expect((await callers()).sort()).toEqual(['cron/1 1 agent-7/api 3', 'curl/8 1 agent-7 1']);
  });

  it('does not displace others with a flood, and costs the database one row', async () => {
    await rotate();
    await call(OLD_TOKEN);
    for (let at = 0; at < 3 * limits.refusedCallers; at += 1) await call(OLD_TOKEN, `flood/${at}`, '10.9.9.9');
    expect(await callers()).toContainEqual(expect.stringContaining('nightly-report/1'));
    expect(await callers()).toHaveLength(limits.refusedCallers);
    await hub.refused.flush();
    expect(await hub.db.selectFrom('refused_callers').selectAll().execute()).toHaveLength(1);
  });
});

it.each([
  ['disabled', endEnabledVersion],
  ['destroyed', destroyDisabledVersion],
] as const)('the hub confirms that a version is %s, even without triggers', async (as, revoke) => {
  await rotate();
  if (as === 'disabled') await enableVersion(hub, 'fleet', { version: 1, forMs: HOUR_MS }, operator);
  for (const table of ['secrets', 'secret_versions']) hub.tamper(`drop trigger ${table}_update_is_a_change`);
  const confirm = (act: () => Promise<unknown>) =>
    codeOf(confirmRevocation(hub, EVERY_HOST, () => expectRefusedVersion(hub, 'fleet', 1, as), act));
  expect(await confirm(async () => {})).toBe('revocation_unconfirmed');
  expect(await confirm(() => revoke(hub, 'fleet', 1, operator))).toBe('done');
  expect(hub.secrets.accepts('fleet')).toEqual([2]);
});

it('an enabled version keeps only its remaining time when the time is set back', async () => {
  await rotate();
  const rightMs = hub.clock.now();
  hub = await hub.restart(new FakeClock(rightMs + 20 * DAY_MS));
  await acceptTime(hub, operator);
  await enableVersion(hub, 'fleet', { version: 1, forMs: HOUR_MS }, operator);
  hub = await hub.restart(new FakeClock(rightMs));
  await acceptTime(hub, operator);
  expect([...hub.trust.record.versions.values()]).toContainEqual(
    expect.objectContaining({ version: 1, expiresAtMs: rightMs + HOUR_MS }),
  );
  await hub.wall.advance(HOUR_MS - 1);
  expect(await probeHub(hub, OLD_TOKEN)).toBe('accepted');
  await hub.wall.advance(1);
  expect(await probeHub(hub, OLD_TOKEN)).toBe('refused');
});

it.each(['disabled', 'enabled'])(
  'a version that was %s when its secret was deleted cannot be imported',
  async (state) => {
    await rotate();
    if (state === 'enabled') await enableVersion(hub, 'fleet', { version: 1, forMs: HOUR_MS }, operator);
    await changeParticipants(hub, 'fleet', { remove: ['all'] }, operator);
    await heartbeats();
    await deleteSecret(hub, 'fleet', operator);
    expect(await codeOf(importToken(hub))).toBe('secret_value_revoked');
    expect(await codeOf(createSecret(hub, { name: 'fleet' }, operator))).toBe('done');
  },
);
