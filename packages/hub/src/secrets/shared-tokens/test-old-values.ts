/** Updates the state of old values from the tests of servers: when a rotation finishes, and afterward. */
import {
  evaluateOldValue,
  isRejectedByUnmanaged,
  listUnrevoked,
  type OldValue,
  type OldValueFacts,
} from '@rollcall/core/internal/old-values';
import { listIssuerTests } from '@rollcall/core/internal/phase-evidence';
import type { Participant, Rotation } from '@rollcall/core/rotation';
import { auditChange, hubActor } from '../../audit/audit.ts';
import type { Fence } from '../../continuity/replicas/replicas.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Using } from '../../hub.ts';
import { readCredentialKind } from '../kinds/read-kind.ts';
import { findOldValueState, listOldValues, writeOldValue } from '../versions/old-values.ts';
import { observeParticipants } from './observe-participants.ts';
import type { TokenView } from './view-token.ts';

type Deps = Using<'evidence'>;

/** Ends the reminder of a rotation that has just finished, if the tests of its last phase show the old value rejected. */
export async function recordFinalTests(hub: Deps, tx: Tx, view: TokenView): Promise<void> {
  const { rotation, participants, issuer } = view;
  const { secret, from: version } = rotation;
  if ((await awaitOrUnreadable(findOldValueState(hub, tx, secret, version))) !== 'unrevoked') return;
  const issuerTest = listIssuerTests(rotation, issuer)[0]?.result;
  const facts = { participants, issuerTest, isIssuedByHand: await isIssuedByHand(hub, tx, secret) };
  const state = evaluateOldValue(version, facts);
  if (state !== 'unrevoked') await storeTested(hub, tx, secret, { version, state });
}

/** Ends each reminder whose value a later check or probe shows rejected. */
export async function recordLaterTests(hub: Deps, fence?: Fence): Promise<void> {
  for (const [secret, values] of await listOldValues(hub, hub.db)) {
    // Hosts test only the versions whose values they have, and an issuer tests only in a rotation.
    const testable = listUnrevoked(values).filter(({ version }) => hub.secrets.disabled(secret).includes(version));
    if (testable.length === 0 || hub.secrets.isIssued(secret)) continue;
    const facts = await awaitOrUnreadable(readFacts(hub, hub.db, secret));
    if (facts === 'unreadable') continue;
    for (const { version } of testable) {
      const state = evaluateOldValue(version, facts);
      if (state === 'unrevoked') continue;
      await transact(hub.db, async (tx) => {
        await fence?.(tx);
        // An operator may have confirmed the revocation or started a rollback since.
        const stored = await awaitOrUnreadable(findOldValueState(hub, tx, secret, version));
        if (stored === 'unrevoked') await storeTested(hub, tx, secret, { version, state });
      });
    }
  }
}

/** Returns whether any check shows that a server which Rollcall does not manage rejects the old version of this finished rotation. */
export async function isRevokedAtServer(hub: Deps, db: Db, { secret, from, excluded }: Rotation): Promise<boolean> {
  return isRejectedByUnmanaged(from, await readFacts(hub, db, secret), excluded);
}

async function readFacts(hub: Deps, db: Db, secret: string): Promise<OldValueFacts> {
  const participants: Participant[] = [];
  await observeParticipants(hub, db, secret, null, (participant) => participants.push(participant));
  return { participants, isIssuedByHand: await isIssuedByHand(hub, db, secret) };
}

async function isIssuedByHand(hub: Deps, db: Db, secret: string): Promise<boolean> {
  return (await awaitOrUnreadable(readCredentialKind(hub, db, secret))) === 'issued_by_hand';
}

async function storeTested(hub: Deps, tx: Tx, secret: string, value: OldValue): Promise<void> {
  await writeOldValue(hub, tx, secret, value);
  if (value.state === 'revoked')
    await auditChange(hub, tx, hubActor, 'version.revoked', secret, { version: value.version, because: 'tested' });
}
