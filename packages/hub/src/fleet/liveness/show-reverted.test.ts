import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveHostKey, tokenFileDigest } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { OwnerRow } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, requestWith, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { checkHosts } from '../../monitoring/health/host-checks.ts';
import { whoAmI } from '../../operations/heartbeat/who-am-i.ts';
import { destroyDisabledVersion } from '../../operations/manage-secrets/disabled-versions.ts';
import { showSecret } from '../../operations/manage-secrets/show-secret.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { showHost } from '../../operations/show-fleet/show-host.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import { changeOwners, showOwners } from '../../secrets/versions/owners.ts';

let hub: TestHub;
let host: TestHost;

beforeEach(async () => {
  hub = await createTestHub({
    settings: { quietWindowMs: MINUTE_MS },
    ask: { replica: (token) => probeHub(hub, token), host: () => Promise.reject(new Error('not asked')) },
  });
  host = await joinNew(hub, 'web-7');
  await importToken(hub);
  await heartbeats();
  return () => hub.close();
});

async function heartbeats(): Promise<void> {
  for (let round = 0; round < 3; round += 1) {
    await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
    await host.heartbeat(hub);
    expect(await reverted()).toBeUndefined();
  }
}

async function runUntil(wanted: string): Promise<void> {
  const phase = async () => (await findRotation(hub.db, hub.vault, 'fleet'))?.phase;
  for (let round = 0; round < 12 && (await phase()) !== wanted; round += 1) {
    await hub.wall.advance(MINUTE_MS);
    await heartbeats();
    await codeOf(advanceRotation(hub, 'fleet', undefined, operator));
  }
  expect(await phase()).toBe(wanted);
  await heartbeats();
}

async function rotateUntil(phase: string): Promise<void> {
  await rotateSecret(hub, { secret: 'fleet' });
  await runUntil(phase);
}

const reverted = async (at = hub) => (await showHost(at, 'web-7')).reverted;
const claim = (name = 'web-7', from = '192.0.2.9') =>
  codeOf(whoAmI(hub, requestWith(['X-Node-Token', OLD_TOKEN, 'X-Rollcall-Host', name], from)));
const add = (place: string, hosts: string[] = [], kind: OwnerRow['kind'] = 'image') =>
  changeOwners(hub, 'fleet', { add: { kind, place, hosts } }, operator);

describe('a reverted host', () => {
  it('is reported with its owner, even if the version is destroyed, and the agent is still served', async () => {
    await add('base');
    await add('user-data.yaml', ['web-*'], 'cloud-init');
    await rotateUntil('done');
    await destroyDisabledVersion(hub, 'fleet', 1, operator);
    expect(await claim()).toBe('unauthenticated');
    await host.heartbeat(hub);
    const rows = await reverted();
    expect(rows).toMatchObject([{ version: 1, had: 2, verified: false, owners: [{ place: 'user-data.yaml' }] }]);
    expect((await showSecret(hub, hub.db, 'fleet')).reverted).toEqual(rows);
    expect((await showRotation(hub, 'fleet')).reverted).toEqual(rows);
    expect(await checkHosts(hub)).toMatchObject([{ detail: expect.stringContaining('cloud-init: user-data.yaml') }]);
    await host.rejoin(hub);
    await heartbeats();
  });

  it('is not reported for a request that waited while the hub was paused', async () => {
    await rotateUntil('done');
    await hub.wall.advance(limits.cachedAcceptanceMs);
    expect([await claim(), await reverted()]).toEqual(['unauthenticated', undefined]);
    await claim();
    expect(await reverted()).toHaveLength(1);
  });

  it('is verified if the agent sends the old version, until a rollback', async () => {
    await rotateUntil('observe');
    await host.heartbeat(hub, { tokens: [OLD_TOKEN] });
    expect(await reverted()).toMatchObject([{ secret: 'fleet', version: 1, verified: true, owners: [] }]);
    await rollBackRotation(hub, 'fleet', 'too early', operator);
    expect(await reverted()).toBeUndefined();
    await runUntil('rolled_back');
  });

  it('is not reported while it is ahead, as after a restore that has lost a rollback', async () => {
    await rotateUntil('observe');
    await host.heartbeat(hub, { tokens: [OLD_TOKEN] });
    expect(await reverted()).toHaveLength(1);
    await host.heartbeat(hub, { tokens: [OLD_TOKEN], body: { held: { fleet: { epoch: 1, revision: 99 } } } });
    expect([await reverted(), (await showSecret(hub, hub.db, 'fleet')).ahead]).toEqual([undefined, ['web-7']]);
  });

  it('is noticed by its host token, but not by a heartbeat that arrives late', async () => {
    const bearer = host.bearer();
    await rotateSecret(hub);
    await heartbeats();
    await host.heartbeat(hub, { bearer, body: { seq: 1 } });
    expect(await reverted()).toBeUndefined();
    await host.heartbeat(hub, { bearer });
    expect(await reverted()).toMatchObject([{ secret: 'master', version: 1, had: 2 }]);
    await heartbeats();
  });

  it('is not reported for another sender with the old master key, and only unverified once the host is offline', async () => {
    const forged = { bearer: host.bearer(), body: { instance: 'A'.repeat(host.instance.length) } };
    await rotateSecret(hub);
    await heartbeats();
    await host.heartbeat(hub, forged);
    expect(await reverted()).toBeUndefined();
    await hub.wall.advance(10 * MINUTE_MS);
    await host.heartbeat(hub, forged);
    expect(await reverted()).toMatchObject([{ secret: 'master', version: 1, had: 2, verified: false }]);
    await heartbeats();
  });

  it('is neither reported nor repaired by the shared token of a sender with the old master key', async () => {
    const forged = { bearer: host.bearer(), body: { instance: 'A'.repeat(host.instance.length) } };
    await rotateUntil('observe');
    await rotateSecret(hub);
    await heartbeats();
    await host.heartbeat(hub, { ...forged, tokens: [OLD_TOKEN] });
    expect(await reverted()).toBeUndefined();
    await host.heartbeat(hub, { tokens: [OLD_TOKEN] });
    await host.heartbeat(hub, { ...forged, tokens: [] });
    expect(await reverted()).toMatchObject([{ secret: 'fleet', verified: true }]);
  });

  it.each(['token_file_drifted', 'token_file_in_the_way'])('is noticed by a token file: %s', async (problem) => {
    await rotateUntil('done');
    const key = deriveHostKey(hub.secrets.read('master', 1).value.reveal(), 'heartbeat', 'web-7', 1);
    const digest = encodeHex(tokenFileDigest(key, 'fleet', utf8(OLD_TOKEN)));
    const file = {
      name: 'api',
      secret: 'fleet',
      version: 2,
      revision: 1,
      state: 'unwritten' as const,
      problem,
      digest,
    };
    await host.heartbeat(hub, { body: { tokenFiles: [file] } });
    expect(await reverted()).toMatchObject([{ version: 1, had: 2, verified: true, tokenFile: 'api' }]);
    await heartbeats();
  });

  it('is noticed when another host refuses it', async () => {
    await rotateUntil('done');
    const at = new Date(hub.clock.now()).toISOString();
    const samples = [{ version: 1, host: 'web-7', address: '10.0.4.7', userAgent: 'boot', route: '/', at }];
    const tokens = [{ secret: 'fleet', counter: host.instance, uses: [], samples }];
    await (await joinNew(hub, 'api-1')).heartbeat(hub, { body: { tokens } });
    expect(await reverted()).toMatchObject([{ version: 1, had: 2, verified: false, address: '10.0.4.7' }]);
  });

  it('causes one write for many claims, and both replicas show its beginning and its end', async () => {
    await rotateUntil('done');
    const other = await hub.replica('b');
    const write = async () => {
      for (const replica of [hub, other]) await replica.replicas.renew();
      await hub.liveness.writeChanges();
      await other.liveness.catchUp();
      return (await hub.db.selectFrom('updates').select('version').where('subject', '=', 'liveness').execute()).length;
    };
    const before = await write();
    for (let at = 0; at < 10; at += 1) {
      await claim('web-7', `192.0.2.${at}`);
      await claim(`unknown-${at}`);
      await host.heartbeat(hub);
      expect(await write()).toBe(before + 1);
    }
    expect(await reverted(other)).toEqual([expect.objectContaining({ address: '192.0.2.0' })]);
    await hub.wall.advance(limits.reversionQuietMs);
    await host.heartbeat(hub);
    await write();
    expect([await reverted(), await reverted(other)]).toEqual([undefined, undefined]);
  });
});

describe('an owner', () => {
  it('is replaced and removed by its place, with audit records', async () => {
    await add('base');
    expect((await add('base', ['db-1'])).owners).toEqual([{ kind: 'image', place: 'base', hosts: ['db-1'] }]);
    const remove = () => codeOf(changeOwners(hub, 'fleet', { remove: 'base' }, operator));
    expect([await remove(), await remove()]).toEqual(['done', 'owner_unknown']);
    expect(await showOwners(hub, 'fleet')).toEqual({ owners: [] });
    expect(await auditOf(hub)).toContain('secret.owners_changed fleet done');
    expect(await codeOf(showOwners(hub, 'other'))).toBe('secret_unknown');
  });

  it('must not contain a secret, and there is a maximum', async () => {
    const encoded = Buffer.from(OLD_TOKEN).toString('base64');
    for (const place of [`env/${OLD_TOKEN}.txt`, encoded, host.bearer(), 'https://ci:hunter2@git.example/infra']) {
      expect(await codeOf(add(place))).toBe('owner_contains_secret');
    }
    expect(await codeOf(add('base', [OLD_TOKEN]))).toBe('owner_contains_secret');
    for (let at = 0; at < limits.ownersPerSecret; at += 1) await add(`https://git.example:8443/infra/${at}`);
    expect(await codeOf(add('one more'))).toBe('too_many_owners');
  });
});
