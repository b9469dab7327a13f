import { limits } from '@rollcall/core/limits';
import { beforeEach, expect, it, vi } from 'vitest';
import { beforeWrites } from '../../database/transaction.ts';
import { createTestHost, joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { addHost } from '../../operations/join/add-host.ts';
import { suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { findAssignment } from './assignments.fixture.ts';
import { GATHER_MS, type Proofs, writeProofs } from './record-proofs.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = createTestHost('agent-7');
  await host.join(hub, (await addHost(hub, { host: 'agent-7' }, operator)).token ?? '');
});

const proofs = async () => (await auditOf(hub)).filter((line) => line.startsWith('host.proved')).length;
const prove = (changes: Partial<Proofs> = {}, revision: number | null = 2) =>
  writeProofs(hub, {
    authMethod: 'host-token',
    host: 'agent-7',
    incarnation: 1,
    version: 1,
    revisions: revision === null ? [] : [{ secret: 'master', revision }],
    ...changes,
  });

it('one heartbeat proves both the version and the revision, and causes one audit record', async () => {
  expect(hub.registry.get('agent-7')).toMatchObject({
    provenVersion: null,
    assignments: [{ wanted: { ackedRevision: 0 } }],
  });
  await host.heartbeat(hub);
  expect(hub.registry.get('agent-7')).toMatchObject({
    provenVersion: 1,
    assignments: [{ wanted: { ackedRevision: 2 } }],
  });
  for (let heartbeat = 0; heartbeat < 3; heartbeat += 1) await host.heartbeat(hub);
  expect(await proofs()).toBe(1);
});

it.each([
  ['an earlier revision', { epoch: 1, revision: 1 }],
  ['a later revision', { epoch: 1, revision: 999 }],
  ['another epoch', { epoch: 2, revision: 2 }],
])(
  'a report of %s does not prove the assigned revision, even with a host token of its version',
  async (_what, position) => {
    await host.heartbeat(hub, { body: { held: { master: position } } });
    expect(hub.registry.get('agent-7')).toMatchObject({
      provenVersion: 1,
      assignments: [{ wanted: { ackedRevision: 0 } }],
    });
    await host.heartbeat(hub);
    expect(hub.registry.get('agent-7')).toMatchObject({ assignments: [{ wanted: { ackedRevision: 2 } }] });
  },
);

it('the proven version never decreases', async () => {
  await prove({ version: 5 }, null);
  await prove({ version: 3 }, null);
  expect(hub.registry.get('agent-7')).toMatchObject({ provenVersion: 5 });
  expect(await proofs()).toBe(1);
});

it('a proof counts only for the current incarnation', async () => {
  await host.rejoin(hub);
  await prove({}, 3);
  expect(hub.registry.get('agent-7')).toMatchObject({
    incarnation: 2,
    provenVersion: null,
    assignments: [{ wanted: { ackedRevision: 0 } }],
  });
  expect(await proofs()).toBe(0);
  await prove({ incarnation: 2 }, 3);
  expect(hub.registry.get('agent-7')).toMatchObject({
    incarnation: 2,
    provenVersion: 1,
    assignments: [{ wanted: { ackedRevision: 3 } }],
  });
});

it('a proof of a host that was suspended in the meantime does not count', async () => {
  await suspendHost(hub, 'agent-7', operator);
  await prove();
  expect(hub.registry.get('agent-7')).toMatchObject({
    provenVersion: null,
    assignments: [{ wanted: { ackedRevision: 0 } }],
  });
});

it('a report of an earlier revision does not acknowledge the assigned one', async () => {
  await prove({}, 1);
  await prove({}, 3);
  expect((await findAssignment(hub.db, hub.vault, 'agent-7', 'master'))?.ackedRevision).toBe(0);
  await prove();
  expect((await findAssignment(hub.db, hub.vault, 'agent-7', 'master'))?.ackedRevision).toBe(2);
});

it('a proof counts only for the host that sent it', async () => {
  const other = await joinNew(hub, 'agent-8');
  expect(hub.registry.get('agent-7')).toMatchObject({
    provenVersion: null,
    assignments: [{ wanted: { ackedRevision: 0 } }],
  });
  expect(await codeOf(prove({ host: 'unknown-host' }))).toBe('host_unknown');
  expect(hub.registry.get(other.id)).toMatchObject({
    provenVersion: 1,
    assignments: [{ wanted: { ackedRevision: 2 } }],
  });
});

it('concurrent proofs of one host apply in order', async () => {
  await Promise.all([prove({ version: 5 }, null), prove({ version: 3 })]);
  expect(hub.registry.get('agent-7')).toMatchObject({
    provenVersion: 5,
    assignments: [{ wanted: { ackedRevision: 2 } }],
  });
});

it('a corrupt row fails only the proof of the affected host', async () => {
  await joinNew(hub, 'agent-8');
  hub.tamper("update assignments set send = 9 where host = 'agent-8'");
  const [code] = await Promise.all([codeOf(prove({ host: 'agent-8', version: 2 })), prove({ version: 2 })]);
  expect(code).toBe('store_unreadable');
  expect(['agent-7', 'agent-8'].map((id) => hub.registry.get(id)?.provenVersion)).toEqual([2, 1]);
});

it('a proof of a revision alone rereads only the assignments of its host', async () => {
  await prove({}, null);
  const checks = vi.spyOn(hub.vault, 'assertMac');
  const tables = (): string[] => checks.mock.calls.map(([table]) => table);
  await prove();
  expect(hub.registry.get('agent-7')).toMatchObject({ assignments: [{ wanted: { ackedRevision: 2 } }] });
  expect(tables()).not.toContain('host_keys');
  await prove({ version: 2 });
  expect(tables()).toContain('host_keys');
});

it('while many hosts are being woken, proofs that arrive apart share a transaction', async () => {
  await joinNew(hub, 'agent-8');
  vi.spyOn(hub.wakeups, 'pending', 'get').mockReturnValue(limits.requestsPerTransaction);
  let transactions = 0;
  beforeWrites(hub.db, async () => (transactions += 1));
  const first = prove({ version: 2 });
  await hub.wall.advance(GATHER_MS - 1);
  await hub.registry.catchUp();
  const second = prove({ host: 'agent-8', version: 2 });
  await hub.wall.advance(1);
  await Promise.all([first, second]);
  expect(transactions).toBe(1);
  expect(['agent-7', 'agent-8'].map((id) => hub.registry.get(id)?.provenVersion)).toEqual([2, 2]);
});

it('a full batch of proofs does not wait', async () => {
  vi.spyOn(hub.wakeups, 'pending', 'get').mockReturnValue(limits.requestsPerTransaction);
  const others = Array.from({ length: limits.requestsPerTransaction - 1 }, (_, at) =>
    codeOf(prove({ host: `gone-${at}` })),
  );
  await Promise.all([prove(), ...others]);
  expect(await proofs()).toBe(1);
});
