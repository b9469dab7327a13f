/** `secret declare --revoked`: an operator confirms that an old version no longer works in the system that issued it. */
import { RollcallError } from '@rollcall/core/errors';
import { assertMayConfirmRevoked } from '@rollcall/core/internal/old-values';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Caches } from '../../hub.ts';
import { kindOfSecret } from '../../secrets/versions/kind-of.ts';
import { findOldValueState, writeOldValue } from '../../secrets/versions/old-values.ts';
import { listVersions, MASTER } from '../../secrets/versions/secrets.ts';

/** Stores the confirmation with its audit record. Repeating it changes nothing. Throws if the version is in use or a key. */
export async function confirmRevoked(
  hub: Caches,
  tx: Tx,
  secret: string,
  version: number,
  actor: Actor,
): Promise<void> {
  if (secret === MASTER || kindOfSecret(hub.secrets, secret).ending !== undefined) {
    const hint = 'Only a token or a login can be revoked in another system. A key needs no confirmation.';
    throw new RollcallError('declaration_unsupported', { secret, hint });
  }
  assertMayConfirmRevoked(await listVersions(tx, hub.vault, secret), version, hub.clock.now());
  if ((await awaitOrUnreadable(findOldValueState(hub, tx, secret, version))) === 'revoked') return;
  await writeOldValue(hub, tx, secret, { version, state: 'revoked' });
  await auditChange(hub, tx, actor, 'version.revoked', secret, { version, because: 'operator' });
}
