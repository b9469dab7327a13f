import { copyFileSync, rmSync } from 'node:fs';
import { openTokenRequest, sealHostTokens } from '@rollcall/core/internal/lost-tokens';
import { HOSTS_RETURN_MS } from '@rollcall/core/internal/signed-lists';
import type { JsonObject } from '@rollcall/core/json';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import type { HeartbeatBody } from '@rollcall/protocol';
import { afterEach, expect, it } from 'vitest';
import { addWebPool, joinWith } from '../../fleet/pools/pool.fixture.ts';
import { createHostKey, createTestHost, joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { checkHosts } from '../../monitoring/health/host-checks.ts';
import { addHost } from '../../operations/join/add-host.ts';
import { removeHost } from '../../operations/manage-hosts/end-host.ts';
import { setPool } from '../../operations/manage-pools/manage-pools.ts';
import { changeParticipants } from '../../operations/manage-secrets/create-secret.ts';
import { acceptRestore } from '../../operations/restore/accept-restore.ts';
import { adoptFromHosts } from '../../operations/restore/adopt-tokens.ts';
import { importToken, OLD_TOKEN, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { dueDeliveries } from './due-deliveries.ts';

const LATER_TOKEN = 'the-token-that-the-restore-has-lost';
const LATER = { epoch: 1, revision: 9 };

let hub: TestHub;
let poolToken: string;
afterEach(() => hub.close());

async function startFleet(...ids: string[]): Promise<TestHost[]> {
  hub = await createTestHub();
  const hosts: TestHost[] = [];
  for (const id of ids) hosts.push(await joinNew(hub, id));
  poolToken = await addWebPool(hub);
  await importToken(hub, [...ids, 'pool:web']);
  for (const host of [...hosts, ...hosts]) await beat(host);
  return hosts;
}

/** The hub loses its trust record too. The hosts in `rotated` have finished a rotation that the backup lacks. */
async function restore(rotated: readonly TestHost[]): Promise<void> {
  hub.tamper(`vacuum into '${hub.file}.backup'`);
  await hub.db.destroy();
  for (const suffix of ['-wal', '-shm']) rmSync(hub.file + suffix, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  hub.trustStorage.bytes = undefined;
  hub = await hub.restart();
  await acceptRestore(hub, operator);
  rotated.forEach(giveLaterToken);
}

function giveLaterToken({ tokens }: TestHost): void {
  const accept = [{ version: 2, value: new SecretBytes('token', Buffer.from(LATER_TOKEN)) }];
  tokens.set('fleet', { secret: 'fleet', ...LATER, send: 2, accept } as unknown as Assignment);
}

/** Returns the token that the host sends afterward. Like an agent, a host with the later token shows it on request. */
async function beat(host: TestHost, showsVersion = true): Promise<string | undefined> {
  const sent = (): string | undefined => (host.tokens.get('fleet')?.send ? host.tokenText('fleet') : undefined);
  if (sent() !== LATER_TOKEN || host.tokens.get('fleet')?.epoch !== LATER.epoch) await host.heartbeat(hub);
  else {
    const body: Partial<HeartbeatBody> = showsVersion
      ? { proofs: [{ secret: 'fleet', version: 2, digest: '0'.repeat(64) }] }
      : {};
    const request = (await host.heartbeat(hub, { tokens: [], body })).lostTokens?.request;
    if (request !== undefined) {
      const keys = { hostKeys: [host.key], hubRoot: hub.identity.hubTrust.root, hubKeySerial: 1 };
      const replyKey = openTokenRequest(host.id, request as JsonObject, keys);
      const tokens = { send: 2, accept: [{ version: 2, token: LATER_TOKEN }] };
      const reply = sealHostTokens({ secret: 'fleet', ...LATER }, tokens, replyKey, hub.random);
      await host.heartbeat(hub, { tokens: [], body: { ...body, lostTokens: [{ secret: 'fleet', reply }] } });
    }
  }
  return sent();
}

async function rejoin(host: TestHost): Promise<TestHost> {
  host.key = createHostKey();
  host.newInstance();
  await host.rejoin(hub);
  return host;
}

async function add(host: TestHost): Promise<TestHost> {
  await host.join(hub, (await addHost(hub, { host: host.id }, operator)).token ?? '');
  await setPool(hub, 'web', { addHosts: [host.id] }, operator);
  return host;
}

/** Does what the status advises. */
async function adopt(): Promise<void> {
  expect((await checkHosts(hub)).map(({ detail }) => detail).join()).toContain('rollcall secret adopt');
  await adoptFromHosts(hub, 'fleet', {}, operator);
}

const ways: Record<string, (known: TestHost) => Promise<TestHost>> = {
  'rejoins with its state': rejoin,
  'rejoins with a new disk': (known) => rejoin(createTestHost(known.id)),
  'is removed and added again': (known) => removeHost(hub, known.id, operator).then(() => add(known)),
  'is new': (known) => removeHost(hub, known.id, operator).then(() => add(createTestHost('new'))),
  'joins a pool': (known) => removeHost(hub, known.id, operator).then(() => joinWith(hub, poolToken, 'web-1')),
  async 'drops the token, and gets it again through a pool'(known) {
    await changeParticipants(hub, 'fleet', { remove: [known.id] }, operator);
    for (let beats = 0; beats < 2; beats += 1) await beat(known);
    await setPool(hub, 'web', { addHosts: [known.id] }, operator);
    return known;
  },
};

it.each(Object.entries(ways))('gives the token of the backup to no host that %s', async (_, arrive) => {
  const [a, b] = (await startFleet('a', 'b')) as [TestHost, TestHost];
  await restore([a, b]);
  await beat(a);
  const host = await arrive(b);
  for (const waitMs of [0, HOSTS_RETURN_MS]) {
    await hub.wall.advance(waitMs);
    expect(await beat(host, false)).not.toBe(OLD_TOKEN);
  }
  const entry = hub.registry.get(host.id) ?? expect.unreachable();
  expect(await dueDeliveries(hub, entry, {}, new Set(['fleet'])), 'as for a join or a recovery').toEqual([]);
  await adopt();
  expect([await beat(host), host.tokens.get('fleet')?.epoch]).toEqual([LATER_TOKEN, hub.epoch]);
});

it.each(['rejoins with its state', 'is removed and added again'])(
  'adopts the token from the only host, if that %s',
  async (way) => {
    const [only] = (await startFleet('a')) as [TestHost];
    await restore([only]);
    await ways[way]?.(only);
    for (let beats = 0; beats < 2; beats += 1) expect(await beat(only)).toBe(LATER_TOKEN);
    await adopt();
    expect([await beat(only), only.tokens.get('fleet')?.epoch]).toEqual([LATER_TOKEN, hub.epoch]);
  },
);

it('does not count rejoined hosts as agreeing with the hub', async () => {
  const [a, ...others] = (await startFleet('a', 'b', 'c', 'd')) as [TestHost, ...TestHost[]];
  await restore([a]);
  await beat(a);
  const replaced: TestHost[] = [];
  for (const { id } of others) replaced.push(await rejoin(createTestHost(id)));
  for (const host of replaced) expect(await beat(host)).toBeUndefined();
  await adopt();
  for (const host of replaced) expect(await beat(host)).toBe(LATER_TOKEN);
});

it('serves a rejoined host at once if the restore has lost no token', async () => {
  const [a, b] = (await startFleet('a', 'b')) as [TestHost, TestHost];
  await restore([]);
  await beat(a);
  await rejoin(b);
  await b.heartbeat(hub, { body: { proofs: [{ secret: 'fleet', version: 1, digest: '0'.repeat(64) }] } });
  expect([b.tokenText('fleet'), b.tokens.get('fleet')?.epoch]).toEqual([OLD_TOKEN, hub.epoch]);
  expect(await codeOf(rotateSecret(hub, { secret: 'fleet' }))).toBe('done');
});

it('lets a rotation after a leak replace the tokens of a rejoined host', async () => {
  const [only] = (await startFleet('a')) as [TestHost];
  await restore([only]);
  await rejoin(only);
  await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + HOSTS_RETURN_MS * 10 });
  await beat(only);
  expect(only.tokens.get('fleet')?.epoch).toBe(hub.epoch);
});

it('lets --overwrite replace the tokens of a rejoined host', async () => {
  const [only] = (await startFleet('a')) as [TestHost];
  await restore([only]);
  await rejoin(only);
  for (let beats = 0; beats < 2; beats += 1) await beat(only);
  expect(await codeOf(rotateSecret(hub, { secret: 'fleet' }))).toBe('hosts_ahead');
  await rotateSecret(hub, { secret: 'fleet', overwrite: true });
  await beat(only);
  expect(only.tokens.get('fleet')?.epoch).toBe(hub.epoch);
});
