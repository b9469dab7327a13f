import { expect, it } from 'vitest';
import { heartbeatBody, joinNew } from '../../host.fixture.ts';
import { createTestHub, operator } from '../../hub.fixture.ts';
import { importToken, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { rollBackRotation } from '../../operations/rotate/rotation.ts';
import { type AssignmentRecord, listAssignments } from './assignments.ts';
import { findLaterVersions } from './withhold-tokens.ts';

it('does not take the version that a rollback withdraws for a later one', async () => {
  const hub = await createTestHub();
  await joinNew(hub, 'a');
  await importToken(hub);
  await rotateSecret(hub, { secret: 'fleet' });
  await rollBackRotation(hub, 'fleet', 'a test', operator);
  const stored = (await listAssignments(hub.db, hub.vault, 'fleet')).get('a') as AssignmentRecord;
  const findWith = (version: number) => {
    const file = { name: 'api', secret: 'fleet', version: 1, revision: 2, digest: null, state: 'reloaded' } as const;
    const tokenFiles = [{ ...file, alsoAccepts: { version, digest: '' } }];
    const body = { ...heartbeatBody(hub), held: { fleet: { epoch: 1, revision: 2 } }, tokenFiles };
    return findLaterVersions(hub, body, { ...stored, epoch: 2 })?.accept;
  };
  expect([findWith(2), findWith(3)]).toEqual([undefined, [1, 3]]);
});
