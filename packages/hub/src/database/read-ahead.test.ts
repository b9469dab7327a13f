import { beforeEach, expect, it, vi } from 'vitest';
import { joinNew } from '../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../hub.fixture.ts';
import { createSecret } from '../operations/manage-secrets/create-secret.ts';
import { listSecretRows, showSecret } from '../operations/manage-secrets/show-secret.ts';
import { importToken, rotateSecret } from '../operations/rotate/rotation.fixture.ts';
import { findMeta } from './meta.ts';
import { readAhead } from './read-ahead.ts';
import { awaitOrUnreadable } from './trust-row.ts';

const names = ['master', 'api', 'django', 'fleet'];
let hub: TestHub;

beforeEach(async () => {
  hub = await createTestHub();
  const host = await joinNew(hub, 'web-1');
  await importToken(hub);
  await createSecret(hub, { name: 'api', usedBy: ['web-1'], variable: 'API_TOKEN' }, operator);
  await createSecret(hub, { name: 'django', variable: 'SECRET_KEY' }, operator);
  await host.heartbeat(hub);
  await host.heartbeat(hub);
  return () => hub.close();
});

it('lists what it shows for each secret, also after a change', async () => {
  const showEach = () => Promise.all(names.map((name) => showSecret(hub, hub.db, name)));
  expect(await listSecretRows(hub)).toEqual(await showEach());
  await rotateSecret(hub, { secret: 'fleet' });
  expect(await listSecretRows(hub)).toEqual(await showEach());
});

it.each([
  [0, 1],
  [4_000, 2],
  [100_000, 4],
])('keeps damage to its own secret, with %i hosts and %i statements', async (hosts, statements) => {
  await hub.db.updateTable('meta').set({ value: 'forged' }).where('key', '=', 'variable api').execute();
  const transformResult = vi.fn(async ({ result }) => result);
  const counted = hub.db.withPlugin({ transformQuery: ({ node }) => node, transformResult });
  const found: unknown[] = [];
  for (const [name, db] of readAhead(counted, names, hosts))
    found.push(await awaitOrUnreadable(findMeta(db, hub.vault, `variable ${name}`)));
  expect(found).toEqual([undefined, 'unreadable', 'SECRET_KEY', undefined]);
  expect(transformResult).toHaveBeenCalledTimes(statements);
});

it('finds a key that is not on the page', async () => {
  const found = [...readAhead(hub.db, ['fleet'], 1)].map(([, db]) => findMeta(db, hub.vault, 'variable api'));
  expect(await Promise.all(found)).toEqual(['API_TOKEN']);
});
