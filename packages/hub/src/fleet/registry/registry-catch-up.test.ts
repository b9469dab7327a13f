import { describe, expect, it } from 'vitest';
import { readLastChange } from '../../database/changes.ts';
import type { Db } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { joinNew } from '../../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { addHost } from '../../operations/join/add-host.ts';
import { evictHost, removeHost } from '../../operations/manage-hosts/end-host.ts';
import { suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { createRegistry, type HostEntry, masterOf, type Registry } from './registry.ts';

/** Compares only stored fields, because observations differ between processes. */
const trustOf = (entry: HostEntry) => [
  entry.id,
  entry.status,
  entry.incarnation,
  entry.pinFingerprint,
  masterOf(entry)?.revision,
];
const stateOf = (registry: Registry) => [...registry.entries()].map((entry) => trustOf(entry).join(' ')).sort();

/** The registry of another process with the same database. */
async function createWitness(hub: TestHub): Promise<Registry> {
  return createRegistry({ ...hub, db: hub.db.withoutPlugins() });
}

it('reads every kind of change from the database', async () => {
  const hub = await createTestHub();
  const registry = await createWitness(hub);
  const acts: readonly [string, () => Promise<unknown>][] = [
    ['a host is added', () => addHost(hub, { host: 'agent-8' }, operator)],
    ['a host joins', () => joinNew(hub, 'agent-7')],
    ['a host is suspended', () => suspendHost(hub, 'agent-7', operator)],
    ['a host is evicted', () => evictHost(hub, 'agent-7', false, operator)],
    ['a host is removed', () => removeHost(hub, 'agent-7', operator)],
    ['another program changes a row', async () => hub.tamper(`update hosts set incarnation = 9 where id = 'agent-8'`)],
  ];
  for (const [what, act] of acts) {
    const before = stateOf(registry);
    await act();
    expect(stateOf(registry), what).toEqual(before);
    await registry.catchUp();
    await hub.registry.catchUp();
    expect(stateOf(registry), what).not.toEqual(before);
    expect(stateOf(registry), what).toEqual(stateOf(hub.registry));
  }
  expect(registry.get('agent-8')?.status).toBe('unreadable');
});

it('reads a host again only if it has changed since the last time', async () => {
  const hub = await createTestHub();
  await joinNew(hub, 'agent-7');
  await joinNew(hub, 'agent-8');
  await hub.registry.catchUp();
  const publication = { text: 'as it was', answer: { state: 'none' } } as const;
  for (const entry of hub.registry.entries()) entry.publication = publication;
  await hub.registry.catchUp();
  hub.tamper(`update hosts set address = null where id = 'agent-8'`);
  await hub.registry.catchUp();
  // Reloading an entry clears its cached publication.
  expect(hub.registry.get('agent-7')?.publication).toEqual(publication);
  expect(hub.registry.get('agent-8')?.publication).toBeNull();
  await suspendHost(hub, 'agent-8', operator);
  for (const entry of hub.registry.entries()) entry.publication = publication;
  await hub.registry.catchUp();
  expect(hub.registry.get('agent-8')?.publication).toEqual(publication);
});

it('reads the changes of many hosts, and fails while the database does not answer', async () => {
  const hub = await createTestHub();
  const registry = await createWitness(hub);
  for (let index = 0; index < 80; index += 1) await addHost(hub, { host: `agent-${index}`, existing: true }, operator);
  await registry.catchUp();
  expect(stateOf(registry)).toEqual(stateOf(hub.registry));
  hub.tamper('alter table changes rename to away');
  await expect(registry.catchUp()).rejects.toThrow();
  hub.tamper('alter table away rename to changes');
  await expect(registry.catchUp()).resolves.toBeUndefined();
});

describe('a pass over all hosts', () => {
  const idsOf = async (registry: Registry, db: Db) => {
    const ids: string[] = [];
    await registry.visitAll(db, ({ id, status }) => ids.push(`${id} ${status}`));
    return ids;
  };

  it('includes all committed changes, even within a transaction, sorted by id', async () => {
    const hub = await createTestHub();
    const registry = await createWitness(hub);
    await addHost(hub, { host: 'b', existing: true }, operator);
    await addHost(hub, { host: 'a' }, operator);
    expect(await idsOf(registry, hub.db)).toEqual(['a invited', 'b active']);
    await suspendHost(hub, 'b', operator);
    await removeHost(hub, 'a', operator);
    const inside = await transact(hub.db, (tx) => idsOf(registry, tx));
    expect(inside).toEqual(['b suspended']);
  });

  it('includes a host with a damaged row', async () => {
    const hub = await createTestHub();
    await addHost(hub, { host: 'a' }, operator);
    hub.tamper(`update hosts set status = 'removed' where id = 'a'`);
    expect(await idsOf(hub.registry, hub.db)).toEqual(['a unreadable']);
  });
});

it.each(['before', 'after', 'never'])('a change of assignments hides no change of the host: %s', async (when) => {
  const hub = await createTestHub();
  await joinNew(hub, 'agent-7');
  const registry = await createWitness(hub);
  if (when === 'before') await suspendHost(hub, 'agent-7', operator);
  const after = await readLastChange(hub.db);
  hub.tamper('update assignments set send = 9');
  registry.recordOnlyAssignments({ after, last: await readLastChange(hub.db) });
  if (when === 'after') await suspendHost(hub, 'agent-7', operator);
  await registry.catchUp();
  expect(registry.get('agent-7')).toMatchObject({
    status: when === 'never' ? 'active' : 'suspended',
    assignments: [{ wanted: undefined }],
  });
});
