/** Verifier reports on a shared token: the recording period, the number of uses, and the callers. */
import { quietSinceMs } from '@rollcall/core/rotation';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, DAY_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { acceptTime } from '../../operations/restore/accept-time.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, probeHost, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { findRotation } from '../rotation/rotations.ts';
import { observeParticipants } from '../shared-tokens/observe-participants.ts';

const COUNTER = 'AAAAAAAAAAAAAAAAAAAAAA';
const NO_TIME = '2020-01-01T00:00:00.000Z';
const WINDOW_MS = 10 * MINUTE_MS;
const heartbeatMs = 10_000;

let hub: TestHub;
let host: TestHost;
/** What the listener of the host has counted, by version. */
let counted: Map<number, number>;

beforeEach(async () => {
  counted = new Map();
  hub = await createTestHub({
    settings: { quietWindowMs: WINDOW_MS, heartbeatMs },
    ask: {
      replica: async (token) =>
        hub.secrets.accepts('fleet').some((of) => textOf(of) === token) ? 'accepted' : 'refused',
      host: ({ host: id }, token) => probeHost([host], id, token),
    },
  });
  host = await joinNew(hub, 'a', '127.0.0.1:1');
  await importToken(hub);
  await heartbeat();
  await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', batch: 1 });
});

const blockers = async () => (await showRotation(hub, 'fleet')).blockers.map(({ who, code }) => `${who} ${code}`);
const quietSince = () => ({
  hub: quietSinceMs(hub.evidence.watch('fleet', 1)),
  a: quietSinceMs(hub.evidence.of('a', 'fleet', 1) ?? expect.fail('no report')),
});
const textOf = (version: number) => Buffer.from(hub.secrets.read('fleet', version).value.reveal()).toString();
const phase = async () => (await findRotation(hub.db, hub.vault, 'fleet'))?.phase;

async function jobs(): Promise<void> {
  do await observeRotations(hub, new AbortController().signal);
  while (await stepRotations(hub));
}

interface Sent {
  readonly version: number;
  readonly address: string;
}

/** Sends the heartbeat of an agent with the uses that its listener has counted. `from`: callers that it names. */
async function heartbeat(from: readonly Sent[] = [], open = true): Promise<void> {
  const accept = host.tokens.get('fleet')?.accept ?? [];
  const uses = accept.map(({ version }) => ({ version, count: counted.get(version) ?? 0 }));
  const samples = from.map((sent) => ({ at: NO_TIME, userAgent: 'cron/1', route: '/v1/echo', host: null, ...sent }));
  const listener = { address: '127.0.0.1:7444', open };
  await host.heartbeat(hub, { body: { listener, tokens: [{ secret: 'fleet', counter: COUNTER, uses, samples }] } });
  await jobs();
}

async function heartbeats(times: number): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    await heartbeat();
  }
}

describe('after a rollback', () => {
  it('shows the callers that send the new version, which is now retiring', async () => {
    await heartbeats(6);
    expect(await phase()).toBe('observe');
    const both = [1, 2].map((version) => ({ version, address: `127.0.0.2${version}` }));
    const named = async () => {
      const { blockers, oldUses } = await showRotation(hub, 'fleet');
      const blocker = blockers.find(({ who, code }) => who === 'a' && code === 'old_version_used');
      const addresses = oldUses.sources.flatMap(({ verifier, address }) => (verifier === 'a' ? [address] : []));
      return [...addresses, blocker?.address];
    };
    await heartbeat(both);
    expect(await named()).toEqual(['127.0.0.21', '127.0.0.21']);
    await rollBackRotation(hub, 'fleet', 'not today', operator);
    await heartbeat();
    expect(await phase()).toBe('reverting');
    await heartbeat(both);
    expect(await named()).toEqual(['127.0.0.22', '127.0.0.22']);
  });
});

function stopCleanly(): Promise<void> {
  return hub.evidence.close();
}

describe('the quiet window', () => {
  beforeEach(async () => {
    await heartbeats(6);
    expect(await phase()).toBe('observe');
  });

  it('includes uses that occur during the pass over the registry', async () => {
    await heartbeats(WINDOW_MS / heartbeatMs);
    expect(await blockers()).toEqual([]);
    const { visitAll } = hub.registry;
    const source = { address: '192.0.2.9', userAgent: 'cron/1', route: '/', host: null };
    const registry = {
      ...hub.registry,
      visitAll: async (...args: Parameters<typeof visitAll>) => {
        await visitAll(...args);
        hub.evidence.note('fleet', 1, { ...source, atMs: hub.clock.now() });
      },
    };
    const { blockers: found } = await showRotation({ ...hub, registry }, 'fleet');
    expect(found.map(({ code }) => code)).toEqual(['old_version_used']);
  });

  it("treats a verifier's state as unknown if its last report is damaged", async () => {
    const tokenFiles = async () => {
      const found: unknown[] = [];
      await observeParticipants(hub, hub.db, 'fleet', null, (participant) => found.push(participant.tokenFiles));
      return found[0];
    };
    hub = await hub.restart();
    expect(await tokenFiles()).toEqual([]);
    hub.tamper(`update host_reports set report = '{}'`);
    hub = await hub.restart();
    expect(await tokenFiles()).toBeNull();
  });

  it('excludes hub downtime', async () => {
    await heartbeats(6);
    const before = quietSince();
    await stopCleanly();
    await hub.wall.advance(2 * DAY_MS);
    hub = await hub.restart();
    await heartbeat();
    // The jump of two days is not confirmed yet.
    expect(quietSince()).toEqual(before);
    await acceptTime(hub, operator);
    await heartbeat();
    expect(quietSince()).toEqual({ hub: before.hub + 2 * DAY_MS, a: before.a + 2 * DAY_MS });
    expect(await blockers()).toEqual(['a quiet_window', 'replica:local quiet_window']);
    await heartbeats(WINDOW_MS / heartbeatMs);
    expect(await blockers()).toEqual([]);
  });

  it('continues after a short restart', async () => {
    await heartbeats(6);
    const before = quietSince();
    await stopCleanly();
    await hub.wall.advance(20_000);
    hub = await hub.restart();
    await heartbeat();
    expect(quietSince()).toEqual({ hub: before.hub + 20_000, a: before.a });
  });

  it('does not include the time for which an agent was stopped or its listener was closed', async () => {
    await heartbeats(6);
    const before = quietSince();
    await hub.wall.advance(2 * DAY_MS);
    await heartbeat();
    expect(quietSince()).toEqual({ hub: before.hub, a: before.a + 2 * DAY_MS });
    expect(await blockers()).toEqual(['a quiet_window']);
    for (let round = 0; round < 12; round += 1) {
      await hub.wall.advance(heartbeatMs);
      await heartbeat([], false);
    }
    expect(await blockers()).toEqual(['a listener_closed']);
    await heartbeats(1);
    expect(quietSince().a).toBe(before.a + 2 * DAY_MS + 13 * heartbeatMs);
  });

  it('is written a few times per window, not with each heartbeat', async () => {
    let writes = 0;
    const { transaction } = hub.db;
    hub.db.transaction = () => {
      writes += 1;
      return transaction.call(hub.db);
    };
    const report = async () => {
      const reported = { secret: 'fleet', version: 1, recorder: COUNTER, count: 7, sources: [] };
      hub.evidence.report('b', reported, hub.settings);
      await hub.evidence.flush();
    };
    for (let round = 0; round < WINDOW_MS / heartbeatMs; round += 1) {
      await report();
      await hub.wall.advance(heartbeatMs);
    }
    expect(writes).toBe(20);
  });
});

it('deletes evidence when the rotation ends', async () => {
  await heartbeats(6);
  await heartbeat([{ version: 1, address: '127.0.0.21' }]);
  const rows = async () =>
    (await hub.db.selectFrom('evidence').select('verifier').where('secret', '=', 'fleet').execute())
      .map(({ verifier }) => verifier)
      .sort();
  await stopCleanly();
  const kept = async () => ({
    rows: await rows(),
    named: hub.evidence.of('a', 'fleet', 1)?.sources.length,
  });
  expect(await kept()).toEqual({ rows: ['a', 'replica:local'], named: 1 });
  await heartbeats(WINDOW_MS / heartbeatMs);
  await advanceRotation(hub, 'fleet', 'observe', operator);
  for (let round = 0; round < 4; round += 1) {
    await heartbeats(1);
    await advanceRotation(hub, 'fleet', undefined, operator).catch(() => undefined);
  }
  expect(await phase()).toBe('done');
  await heartbeats(2);
  expect(await kept()).toEqual({ rows: [], named: undefined });
});

it('counts the uses of the retiring version since the rotation started', async () => {
  counted.set(1, 1_000);
  await heartbeat();
  const uses = async () => (await showRotation(hub, 'fleet')).oldUses;
  // Uses from before the rotation do not count. Heartbeats of the host since then do.
  const { count: own } = await uses();
  expect(own).toBeLessThan(20);
  counted.set(1, 6_000);
  await heartbeat([{ version: 1, address: '127.0.0.21' }]);
  const address = { address: '127.0.0.22', userAgent: '', route: '/v1/whoami', host: null };
  for (let n = 0; n < 70; n += 1) {
    hub.evidence.note('fleet', 1, { ...address, atMs: hub.clock.now() });
  }
  const { count, sources } = await uses();
  expect(count - own).toBeGreaterThanOrEqual(5_070);
  expect(count - own).toBeLessThan(5_080);
  expect(sources.filter((source) => source.address.startsWith('127.0.0.2')).length).toBe(2);
  await stopCleanly();
  hub = await hub.restart();
  expect((await uses()).count).toBe(count);
});
