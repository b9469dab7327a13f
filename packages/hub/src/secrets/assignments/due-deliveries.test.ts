import { encodeBase64url, encodeHex } from '@rollcall/core/bytes';
import { deriveSsoSeed, ed25519PublicKey } from '@rollcall/core/keys';
import { beforeEach, describe, expect, it } from 'vitest';
import { masterOf } from '../../fleet/registry/registry.ts';
import { addExisting, attackerBearer, createHostKey, createTestHost, joinNew, open } from '../../host.fixture.ts';
import { codeOf, createTestHub, DAY_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { addHost } from '../../operations/join/add-host.ts';
import { suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { acceptFirstUse } from '../../operations/pin-keys/accept-first-use.ts';
import { approvePin } from '../../operations/pin-keys/decide-pin.ts';
import { rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { dueDeliveries } from './due-deliveries.ts';

let hub: TestHub;
beforeEach(async () => {
  hub = await createTestHub();
});

/** Starts a rotation and runs it until it waits for hosts. */
async function rotate(): Promise<void> {
  await rotateSecret(hub);
  while (await stepRotations(hub));
}

const entryOf = (id: string) => hub.registry.get(id) ?? expect.fail(`${id} is not in the registry`);

describe('a due delivery', () => {
  it('is in every response until the host reports that it has it', async () => {
    const host = await joinNew(hub, 'agent-7');
    expect((await host.heartbeat(hub)).deliveries).toEqual([]);
    await rotate();
    for (let heartbeat = 0; heartbeat < 3; heartbeat += 1)
      expect((await host.heartbeat(hub, { lost: true })).deliveries).toHaveLength(1);
    expect((await host.heartbeat(hub)).deliveries).toHaveLength(1);
    expect(host.assignment).toMatchObject({ send: 2 });
    expect((await host.heartbeat(hub, { version: 1 })).deliveries).toEqual([]);
    expect((await host.heartbeat(hub)).deliveries).toEqual([]);
  });

  it('is encrypted again at most once a minute', async () => {
    const host = await joinNew(hub, 'agent-7');
    await rotate();
    const first = (await host.heartbeat(hub, { lost: true })).deliveries;
    await hub.wall.advance(59_999);
    expect((await host.heartbeat(hub, { lost: true })).deliveries).toEqual(first);
    await hub.wall.advance(1);
    const second = (await host.heartbeat(hub, { lost: true })).deliveries;
    expect(second[0]?.enc).not.toBe(first[0]?.enc);
    expect(open(hub, host, first[0])).toEqual(open(hub, host, second[0]));
  });

  it('is not sent to a host that is not active', async () => {
    const host = await joinNew(hub, 'agent-7');
    await rotate();
    expect(await dueDeliveries(hub, entryOf('agent-7'), {})).toHaveLength(1);
    await suspendHost(hub, host.id, operator);
    expect(await dueDeliveries(hub, entryOf('agent-7'), {})).toEqual([]);
  });

  it('is not sent to a host without a pinned key, because deliveries are always encrypted', async () => {
    await addHost(hub, { host: 'invited' }, operator);
    await addExisting(hub, 'existing');
    for (const id of ['invited', 'existing']) {
      expect(masterOf(entryOf(id))).toMatchObject({ ackedRevision: 0, revision: 1 });
      expect(await dueDeliveries(hub, entryOf(id), {})).toEqual([]);
    }
  });

  it('causes a 503 if the pinned key of the host is unreadable', async () => {
    const host = await joinNew(hub, 'agent-7');
    await rotate();
    hub.tamper(`update host_keys set since = since + 1`);
    await hub.registry.reload('agent-7');
    expect(await codeOf(host.heartbeat(hub))).toBe('unavailable');
    hub.tamper(`update host_keys set since = since - 1`);
    await hub.registry.reload('agent-7');
    expect((await host.heartbeat(hub)).deliveries).toHaveLength(1);
  });
});

describe('a new host key', () => {
  it('can decrypt deliveries only after it is approved, and the old key then no longer can', async () => {
    const host = await joinNew(hub, 'agent-7');
    const a = host.key;
    const b = createHostKey();
    const opensWith = async (envelope: unknown) => [
      await codeOf(() => open(hub, host, envelope, a)),
      await codeOf(() => open(hub, host, envelope, b)),
    ];

    await rotate();
    const [first] = (await host.heartbeat(hub)).deliveries;
    host.assignment = undefined;
    expect(await opensWith(first)).toEqual(['done', 'delivery_unknown_recipient']);
    open(hub, host, first);

    const old = attackerBearer(hub, 'agent-7', 1, 2);
    await host.heartbeat(hub, { bearer: old, key: b, lost: true });
    await rotateSecret(hub, { reason: 'leak', exclude: ['agent-7'] });
    while (await stepRotations(hub));
    const [second] = (await host.heartbeat(hub, { bearer: old, key: b, lost: true })).deliveries;
    expect(await opensWith(second)).toEqual(['done', 'delivery_unknown_recipient']);

    await approvePin(hub, 'agent-7', b.public.fingerprint, operator);
    const [third] = (await host.heartbeat(hub, { bearer: old, key: b, lost: true })).deliveries;
    expect(await opensWith(third)).toEqual(['delivery_unknown_recipient', 'done']);
  });
});

describe('an encrypted delivery', () => {
  it('opens only for its host', async () => {
    const host = await joinNew(hub, 'agent-7');
    await joinNew(hub, 'agent-8');
    await rotate();
    const [envelope] = (await host.heartbeat(hub, { lost: true })).deliveries;
    const other = Object.assign(createTestHost('agent-8'), { key: host.key });
    expect(await codeOf(() => open(hub, other, envelope))).toBe('delivery_other_host');
    expect(await codeOf(() => open(hub, other, { ...envelope, host: 'agent-8' }))).not.toBe('done');
    expect(await codeOf(() => open(hub, host, envelope))).toBe('done');
  });

  it.each(['host', 'secret', 'epoch', 'revision', 'send', 'recipient', 'enc', 'ct', 'sig'] as const)(
    'does not open with another %s',
    async (field) => {
      const host = await joinNew(hub, 'agent-7');
      await rotate();
      const [envelope] = (await host.heartbeat(hub, { lost: true })).deliveries;
      const value = envelope?.[field] ?? '';
      const other = typeof value === 'number' ? value + 1 : `${value.startsWith('A') ? 'B' : 'A'}${value.slice(1)}`;
      expect(await codeOf(() => open(hub, host, { ...envelope, [field]: other }))).toMatch(/^delivery_/);
      expect(await codeOf(() => open(hub, host, envelope))).toBe('done');
    },
  );

  it('of an earlier revision is rejected as a replay, and the current one is not applied again', async () => {
    const host = await joinNew(hub, 'agent-7');
    await rotate();
    const [earlier] = (await host.heartbeat(hub)).deliveries;
    await host.heartbeat(hub);
    expect(open(hub, host, earlier).kind).toBe('held');
    await rotateSecret(hub);
    while (await stepRotations(hub));
    await host.heartbeat(hub);
    expect(await codeOf(() => open(hub, host, earlier))).toBe('delivery_replayed');
  });
});

describe('the response to a heartbeat', () => {
  it('never has the master key, a derived key or a host token in plain text, and no delivery has the master key', async () => {
    const host = await joinNew(hub, 'agent-7');
    const existing = await addExisting(hub, 'existing');
    const bearer = attackerBearer(hub, 'existing', 1, 1);
    await existing.heartbeat(hub, { bearer });
    await hub.wall.advance(DAY_MS);
    await Promise.all([host.heartbeat(hub), existing.heartbeat(hub, { bearer })]);
    await acceptFirstUse(
      hub,
      { on: true, exposed: 0, until: new Date(hub.wall.now() + DAY_MS).toISOString() },
      operator,
    );
    const answers = [await existing.heartbeat(hub, { bearer })];
    await existing.heartbeat(hub);
    await rotate();
    // First the canary, then the other host.
    for (let round = 0; round < 2; round += 1) {
      for (const of of [host, existing]) answers.push(await of.heartbeat(hub), await of.heartbeat(hub));
      while (await stepRotations(hub));
    }

    const secrets = [1, 2].flatMap((version) => {
      const master = hub.secrets.read('master', version).value.reveal();
      return [
        master,
        ...['agent-7', 'existing'].map((id) =>
          Buffer.from(attackerBearer(hub, id, 1, version).slice(4), 'base64url').subarray(0, 32),
        ),
      ];
    });
    const text = JSON.stringify(answers);
    for (const secret of secrets) {
      for (const form of [encodeBase64url(secret), encodeHex(secret), Buffer.from(secret).toString('base64')])
        expect(text).not.toContain(form);
    }
    expect(answers.flatMap(({ deliveries }) => deliveries)).toHaveLength(3);
    for (const of of [host, existing]) {
      for (const { version, value } of of.assignment?.accept ?? []) {
        expect(Object.keys(value).sort()).toEqual(['incarnation', 'keys', 'sso']);
        const master = hub.secrets.read('master', version).value.reveal();
        // Hosts can verify a single sign-on, but only the hub can issue one.
        expect('sso' in value && value.sso).toEqual([ed25519PublicKey(deriveSsoSeed(master))]);
        expect(JSON.stringify(value)).not.toContain(encodeBase64url(deriveSsoSeed(master)));
      }
      // Control: the hosts have received the new version.
      expect(of.bearer(2)).toBe(attackerBearer(hub, of.id, 1, 2));
    }
  });
});
