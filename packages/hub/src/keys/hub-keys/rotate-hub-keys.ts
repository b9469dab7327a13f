/**
 * The operations behind `rollcall hub-key`, which replaces the hub key (with which the hub signs its messages) and the
 * hub's TLS key (docs/design/keys.md#hub-keys):
 * 1. `createHubKeys` generates *pending* keys, and the hub starts to announce the new TLS key to hosts.
 * 2. An operator signs the new hub key with the offline hub root.
 * 3. `activateHubKeys` switches to the new keys.
 *
 * Online hosts and replicas that do not know the pending keys yet block the activation. Offline hosts do not, because
 * they catch up through `POST /v1/time`.
 */

import { decodeBase64url, encodeBase64url, encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { SecretBytes } from '@rollcall/core/keys';
import { decideActivation } from '@rollcall/core/seal';
import { type ActivateHubKeysBody, type HubKeysAnswer, routes } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { type Actor, type AuditEntry, appendAudit } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { Basics, Using } from '../../hub.ts';
import { createServerKey, type HubKeys, idOfKeys, type KeySet, putHubKeys, readHubKeys } from './hub-keys.ts';
import { recordHubKeys } from './recorded-hub-keys.ts';

type Deps = Using<'liveness' | 'keys' | 'replicas'>;

/** Registers the operator API routes for the three operations below. */
export function registerHubKeyRoutes(on: OperatorRegister, hub: Deps): void {
  on(routes.showHubKeys, async () => showHubKeys(hub));
  on(routes.createHubKeys, async ({ actor }) => createHubKeys(hub, actor));
  on(routes.activateHubKeys, async ({ body, actor }) => activateHubKeys(hub, body, actor));
}

/** Returns the public halves of the current and pending keys, and the replicas and hosts that block the activation. */
export function showHubKeys(hub: Deps): HubKeysAnswer {
  const { current, pending } = hub.keys.get();
  return {
    current: { serial: current.hubKey.serial, ...publicHalves(current) },
    pending: pending === undefined ? null : publicHalves(pending),
    blockers:
      pending === undefined ? [] : [...findReplicasBehind(hub, { current, pending }), ...findBlockers(hub, pending)],
  };
}

/**
 * Generates and stores pending keys, and returns the new status. Replaces earlier pending keys, which may have leaked
 * together with the current ones.
 */
export async function createHubKeys(hub: Deps, actor: Actor): Promise<HubKeysAnswer> {
  const keys = { seed: new SecretBytes('hub-key', hub.random(32)), serverKey: createServerKey(hub.generateKeyPair) };
  const stored = await transact(hub.db, async (tx) => {
    await putHubKeys(tx, hub.vault, keys, null);
    return recordChange(hub, tx, { actor, action: 'hub.keys_created' });
  });
  hub.keys.set(stored);
  return showHubKeys(hub);
}

/**
 * Makes the pending keys current, deletes the old keys, and returns the new status. It is safe to retry with the same
 * signature. Throws `hub_key_not_pending` if there are no pending keys. `decideActivation` checks the signature, the
 * serial and the blockers, and throws if they do not allow the activation.
 */
export async function activateHubKeys(hub: Deps, body: ActivateHubKeysBody, actor: Actor): Promise<HubKeysAnswer> {
  // If the authority's key is in a KMS, test it first. The new TLS key needs a certificate immediately, because hosts
  // stop trusting the old key.
  await hub.authorities.issuing.remote?.issuer.signer.test();
  const stored = await transact(hub.db, async (tx) => {
    const { current, pending } = await readHubKeys(tx, hub.vault);
    if (current.hubKey.record.rootSig === body.rootSig) return { current, pending };
    if (pending === undefined) throw new RollcallError('hub_key_not_pending');
    const highestSerial = Math.max(current.hubKey.serial, hub.trust.record.hubKeySerial ?? 0);
    await hub.replicas.read(tx);
    const blockers = [...findReplicasBehind(hub, { current, pending }), ...findBlockers(hub, pending)];
    const record = decideActivation(
      { hubRoot: hub.identity.hubTrust.root, pending: pending.public, highestSerial, blockers },
      { ...body, rootSig: decodeBase64url(body.rootSig) ?? new Uint8Array() },
    );
    await putHubKeys(tx, hub.vault, pending, record);
    const details = { serial: record.serial, formerSerial: highestSerial, skippedHosts: blockers.length };
    return recordChange(hub, tx, { actor, action: 'hub.keys_activated', details });
  });
  hub.keys.set(stored);
  await recordHubKeys(hub, stored);
  return showHubKeys(hub);
}

/** Appends the audit record, and returns the keys as they are now stored. */
async function recordChange(
  hub: Basics,
  tx: Tx,
  entry: Pick<AuditEntry, 'actor' | 'action' | 'details'>,
): Promise<HubKeys> {
  const keys = await readHubKeys(tx, hub.vault);
  const details = { ...publicHalves(keys.pending ?? keys.current), ...entry.details };
  await appendAudit(tx, { ...entry, at: hub.clock.now(), target: 'hub', outcome: 'done', details });
  return keys;
}

/**
 * Returns the active hosts that have not reported the pending TLS key and are not known to be offline. After a restart
 * of the hub, that is initially every active host.
 */
function findBlockers({ registry, clock, pacing }: Using<'liveness'>, pending: KeySet): string[] {
  const spki = encodeBase64url(pending.spki);
  const now = clock.monotonic();
  return registry
    .entries()
    .filter(({ status, nextSpki }) => status === 'active' && nextSpki !== spki)
    .filter((entry) => pacing.livenessOf(entry, now) !== 'stale')
    .map(({ id }) => id);
}

/**
 * Returns the other replicas that are silent or have not loaded `keys`, each as `replica:NAME`. Such a replica would
 * keep presenting the old TLS key, which hosts stop trusting after the activation.
 */
export function findReplicasBehind({ replicas }: Using<'replicas'>, keys: HubKeys): string[] {
  return replicas
    .others()
    .filter(({ isSilent, holds }) => isSilent || holds['hub keys'] !== idOfKeys(keys))
    .map(({ name }) => `replica:${name}`);
}

function publicHalves(keys: KeySet): { public: string; spki: string } {
  return { public: encodeHex(keys.public), spki: encodeBase64url(keys.spki) };
}
