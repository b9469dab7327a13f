import type { ScanReport } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { deleteMeta } from '../../database/meta.ts';
import { transact } from '../../database/transaction.ts';
import { addWebPool, joinWith } from '../../fleet/pools/pool.fixture.ts';
import { joinNew } from '../../host.fixture.ts';
import { createTestHub, operator } from '../../hub.fixture.ts';
import { changeParticipants } from '../../operations/manage-secrets/create-secret.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { planRotation } from '../../operations/rotate/plan.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';

const service = { name: 'api', secret: 'fleet', probe: null, usage: null };
const empty = { copies: [], more: 0, unread: 0, skipped: [], isComplete: true, gaps: [] };

async function start(usedBy: string[], connected: string[], found: Record<string, Partial<ScanReport>> = {}) {
  const hub = await createTestHub({
    ask: { replica: (token) => probeHub(hub, token), host: async () => 'refused' },
  });
  const token = await addWebPool(hub);
  const hosts = [await joinNew(hub, 'a'), await joinNew(hub, 'b'), await joinNew(hub, 'c')];
  for (const id of ['web-1', 'web-2']) hosts.push(await joinWith(hub, token, id));
  for (const host of hosts) host.scan = undefined;
  await importToken(hub, usedBy);
  const beat = async () => {
    for (let n = 0; n < 4; n += 1) {
      for (const host of hosts) {
        const scan = typeof host.scan === 'number' && { scan: { ...empty, id: host.scan, ...found[host.id] } };
        const services = connected.includes(host.id) ? [service] : [];
        await host.heartbeat(hub, { body: { seesUnits: true, services, ...scan } });
      }
      await observeRotations(hub, new AbortController().signal);
      while (await stepRotations(hub));
    }
  };
  const listOpen = (items: readonly { code: string; who: string; accepted?: unknown }[] = []) =>
    items.filter(({ code, accepted }) => /^(?:no_program|host_)/.test(code) && !accepted).map(({ who }) => who);
  await beat();
  return {
    hub,
    beat,
    predicted: async () => listOpen((await planRotation(hub, 'fleet')).unverified),
    open: async () => listOpen((await showRotation(hub, 'fleet')).unverified),
    async rotate(exclude: string[] = []) {
      await hub.wall.advance(1_000);
      await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', exclude });
      await beat();
    },
  };
}

it.each<[string, string[], string[], string[]]>([
  ['a named host', ['a', 'b'], ['a'], ['b']],
  ['a named pool', ['a', 'pool:web'], ['a'], ['pool:web']],
  ['no pool with one connected host', ['a', 'pool:web'], ['a', 'web-1'], []],
  ['no host that only `all` includes', ['all'], ['a'], []],
  ['only the secret if nothing is connected at all', ['a', 'b'], [], ['fleet']],
])('asks about %s', async (_what, usedBy, connected, expected) => {
  const fleet = await start(usedBy, connected);
  expect(await fleet.predicted()).toEqual(expected);
  await fleet.rotate();
  expect(await fleet.open()).toEqual(expected);
});

it('leaves a host with a found copy to the rule for copies', async () => {
  const copies = [{ secret: 'fleet', version: 1, place: '/etc/cron.d/report' }];
  const fleet = await start(['a', 'b', 'c'], ['a'], { b: { copies } });
  await fleet.rotate();
  expect(await fleet.open()).toEqual(['c']);
});

it('leaves out an excluded host', async () => {
  const fleet = await start(['a', 'b', 'c'], ['a']);
  await fleet.rotate(['b']);
  expect(await fleet.open()).toEqual(['c']);
});

it('only warns for a secret from before 0.6', async () => {
  const fleet = await start(['a', 'b'], ['a']);
  await transact(fleet.hub.db, (tx) => deleteMeta(tx, 'strict_readers fleet'));
  await fleet.rotate();
  expect((await showRotation(fleet.hub, 'fleet')).unverified).toContainEqual(
    expect.objectContaining({ code: 'host_unconnected', who: 'b', isWarning: true }),
  );
});

it('goes on once the host is connected, or unassigned', async () => {
  const connected = ['a'];
  const fleet = await start(['a', 'b', 'c'], connected);
  expect(await fleet.predicted()).toEqual(['b', 'c']);
  await changeParticipants(fleet.hub, 'fleet', { remove: ['c'] }, operator);
  await fleet.rotate();
  expect(await fleet.open()).toEqual(['b']);
  connected.push('b');
  await fleet.beat();
  expect(await fleet.open()).toEqual([]);
});
