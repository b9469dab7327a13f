/** The first step in the rollback of a finished rotation: verifiers accept the old version again, and then callers return. */
import { decodeUtf8 } from '@rollcall/core/bytes';
import { mayCallersReturn } from '@rollcall/core/internal/reopen';
import { limits } from '@rollcall/core/limits';
import type { Rotation } from '@rollcall/core/rotation';
import { hubActor } from '../../audit/audit.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Tx } from '../../database/schema.ts';
import type { Basics, Using } from '../../hub.ts';
import { issueAssignments } from '../assignments/issue-assignments.ts';
import type { Step } from '../rotation/rotator.ts';
import { recordRotation, storeRotation } from '../rotation/write.ts';
import { disableVersion, listVersions, readSecret, writeSecret, writeVersion } from '../versions/secrets.ts';
import { assignableHostsOf } from './check-token-start.ts';
import type { TokenView } from './view-token.ts';

const reopenedRecord = keyedRecord<true>('reopened');

/** Whether the rotation had finished before its rollback. */
export async function wasReopened({ db, vault }: Basics, { id }: Rotation): Promise<boolean> {
  return (await reopenedRecord.find(db, vault, id)) === true;
}

/** Stores the old version as the next one, and the new version as the current one. Issues no assignments. */
export async function reenableOldVersion(hub: Basics, tx: Tx, { id, secret, from, to }: Rotation): Promise<void> {
  await reopenedRecord.write(tx, hub.vault, id, true);
  await storeRoles(hub, tx, secret, { current: to, next: from });
  const value = (await listVersions(tx, hub.vault, secret)).find(({ version }) => version === from)?.value;
  const text = value && decodeUtf8(value.reveal());
  const weak = text !== undefined && text.length < limits.importedTokenMinCharacters;
  await writeSecret(tx, hub.vault, { ...(await readSecret(hub, tx, secret)), weak });
}

/** Returns the step that moves callers to the old version, once it is due. After it, the rollback is like any other. */
export function findCallersReturnStep(hub: Using<'evidence'>, tx: Tx, view: TokenView): Step | undefined {
  const { rotation, blockers, participants } = view;
  if (!mayCallersReturn(rotation, blockers)) return undefined;
  return async () => {
    const { secret, from, to, phase } = rotation;
    // Searches from before the return prove nothing about the new version.
    const after: Rotation = { ...rotation, phaseStartedAtMs: hub.clock.now() };
    await storeRotation(hub, tx, after, phase);
    await storeRoles(hub, tx, secret, { current: from, next: to });
    await issueAssignments(hub, tx, secret, assignableHostsOf(participants));
    await hub.clock.save(tx);
    await recordRotation(hub, tx, after, hubActor, 'rotation.callers_returned', {});
  };
}

async function storeRoles(
  { vault, clock }: Basics,
  tx: Tx,
  secret: string,
  roles: Readonly<Record<'current' | 'next', number>>,
): Promise<void> {
  const both = (await listVersions(tx, vault, secret)).filter(({ version }) => Object.values(roles).includes(version));
  // The database allows only one version in each of these states, even within a transaction.
  for (const stored of both) await disableVersion(tx, vault, stored, clock.now());
  for (const stored of both) {
    const state = stored.version === roles.current ? 'current' : 'next';
    await writeVersion(tx, vault, { ...stored, state, disabledAtMs: null, enabledUntilMs: null });
  }
}
