/** A mistaken import can be undone as long as no host has received the value. */
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { changeVerifiers, showVerifiers } from '../../secrets/probes/change-verifiers.ts';
import { addHost } from '../join/add-host.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { changeParticipants, createSecret } from './create-secret.ts';
import { deleteSecret } from './delete-secret.ts';
import { listSecretRows } from './show-secret.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
});

const remove = () => codeOf(deleteSecret(hub, 'fleet', operator));

describe('a secret', () => {
  it('that no host has received is deleted, and the value can be imported again', async () => {
    await addHost(hub, { host: 'invited' }, operator);
    await importToken(hub, ['caller:deploy', 'invited']);
    expect(await probeHub(hub, OLD_TOKEN)).toBe('accepted');
    expect([await remove(), await probeHub(hub, OLD_TOKEN), await remove()]).toEqual([
      'done',
      'refused',
      'secret_unknown',
    ]);
    expect(await auditOf(hub)).toContain('secret.deleted fleet done');
    await importToken(hub, ['caller:deploy']);
    expect(await probeHub(hub, OLD_TOKEN)).toBe('accepted');
  });

  it('that is deleted while the secrets are being listed leaves the others in the list', async () => {
    await createSecret(hub, { name: 'api', usedBy: ['caller:deploy'] }, operator);
    await importToken(hub, ['caller:deploy']);
    const list = async () => (await listSecretRows(hub)).map(({ name }) => name);
    expect(await list()).toEqual(['master', 'api', 'fleet']);
    // In a large fleet, each secret is read alone.
    vi.spyOn(hub.registry, 'size', 'get').mockReturnValue(10_000);
    vi.spyOn(hub.callers, 'recent').mockImplementationOnce(async () => {
      await deleteSecret(hub, 'fleet', operator);
      return [];
    });
    expect(await list()).toEqual(['master', 'api']);
  });

  it('that a host may have received is deleted only once the host has confirmed that it dropped it', async () => {
    await importToken(hub);
    expect(await remove()).toBe('secret_received');
    await host.heartbeat(hub);
    expect(await remove()).toBe('secret_received');
    await changeParticipants(hub, 'fleet', { remove: ['all'] }, operator);
    expect(await remove()).toBe('secret_received');
    await host.heartbeat(hub);
    await host.heartbeat(hub);
    expect(await remove()).toBe('done');
  });

  it('with the same name is accepted by a host that had dropped the deleted one', async () => {
    await importToken(hub);
    await host.heartbeat(hub);
    await changeParticipants(hub, 'fleet', { remove: ['all'] }, operator);
    for (let round = 0; round < 2; round += 1) await host.heartbeat(hub);
    await remove();
    await host.heartbeat(hub);
    await importToken(hub);
    await host.heartbeat(hub);
    expect(host.tokenText('fleet')).toBe(OLD_TOKEN);
  });

  it('with the same name has no verifiers of the deleted one', async () => {
    const add = { name: 'billing', url: 'https://billing.example/nodes', header: 'X-Node-Token' };
    await importToken(hub, ['caller:deploy']);
    expect((await changeVerifiers(hub, 'fleet', { add }, operator)).verifiers).toEqual([add]);
    await remove();
    await importToken(hub, ['caller:deploy']);
    expect((await showVerifiers(hub, 'fleet')).verifiers).toEqual([]);
  });

  it('cannot be deleted during a rotation, nor can the master key once hosts have it', async () => {
    await importToken(hub, ['caller:deploy']);
    await rotateSecret(hub, { secret: 'fleet' });
    expect(await remove()).toBe('rotation_running');
    expect(await codeOf(deleteSecret(hub, 'master', operator))).toBe('secret_received');
  });

  it('discards callers refused during its deletion, because their rows could never be written', async () => {
    await importToken(hub, ['caller:deploy']);
    const caller = { verifier: 'replica:local', address: '10.0.4.7', userAgent: 'report/1', host: null };
    const note = () => hub.refused.note('fleet', 1, { ...caller, count: 1, atMs: hub.clock.now() });
    note();
    await hub.refused.flush();
    const { forget } = hub.refused;
    vi.spyOn(hub.refused, 'forget').mockImplementationOnce(async (...of) => {
      await forget(...of);
      note();
    });
    expect(await remove()).toBe('done');
    await hub.refused.flush();
    expect(hub.refused.of('fleet', 1)).toEqual([]);
  });

  it('loses its recent callers, so that a token with the same name has none', async () => {
    await importToken(hub, ['caller:deploy']);
    const caller = { verifier: 'web-1/api', address: '10.0.4.7', userAgent: 'report/1', host: null, version: 1 };
    const record = async () => {
      hub.callers.note('fleet', { ...caller, atMs: hub.clock.now() });
      await hub.callers.flush();
      return hub.callers.recent(hub.db, 'fleet');
    };
    expect(await record()).toHaveLength(1);
    expect(await remove()).toBe('done');
    // Another replica writes its uses after the deletion.
    expect(await record()).toEqual([]);
  });

  it('can be the master key, if no host has joined yet', async () => {
    const empty = await createTestHub();
    await addHost(empty, { host: 'invited' }, operator);
    expect(await codeOf(deleteSecret(empty, 'master', operator))).toBe('done');
    await createSecret(empty, { name: 'master' }, operator);
    expect((await joinNew(empty, 'agent-7')).assignment).toMatchObject({ send: 1 });
  });
});
