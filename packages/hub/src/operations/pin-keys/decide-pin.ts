/**
 * Implements `pin approve`, `pin confirm` and `pin reject`. The pin is the hub's record of the public key to which it
 * encrypts a host's secrets. If a host publishes a different key, that key stays pending until an operator approves or
 * rejects it. The rules are in core's `pins` module.
 */

import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { decideApproval, decideConfirmation, decideRejection } from '@rollcall/core/pins';
import { assertTimeTrusted } from '@rollcall/core/rotation';
import { HostPublicKey } from '@rollcall/core/seal';
import type { PinChangeAnswer } from '@rollcall/protocol';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { type HostRecord, readHost } from '../../fleet/hosts/host-rows.ts';
import {
  approvalBy,
  deleteHostKeys,
  findHostKeys,
  findPin,
  type HostKeyRecord,
  keysInState,
  toHeldPins,
  writeHostKeys,
} from '../../fleet/pins/host-keys.ts';
import type { Caches } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { setPin } from './set-pin.ts';

/**
 * Approves the key with this fingerprint. The result's `effect` is `pinned` if the key is pinned immediately, or
 * `when_published` if the hub has not seen it yet. Replacing a pin starts a new incarnation of the host.
 *
 * Throws `host_not_joined`, `pin_unchanged`, `fingerprint_mistyped`, `hub_time_jumped`, or `pin_not_pending` if the
 * dashboard approves a key that the hub no longer has.
 */
export async function approvePin(hub: Caches, id: string, fingerprint: string, actor: Actor): Promise<PinChangeAnswer> {
  const time = hub.clock.read();
  assertTimeTrusted(time, time.nowMs + limits.formerIncarnationMs);
  return changePin(hub, id, async (tx, host, keys) => {
    const currentPins = toHeldPins(host, keys);
    const seen = [...keysInState(keys, 'pending'), ...keysInState(keys, 'observed')];
    const decision = decideApproval(
      currentPins,
      fingerprint,
      seen.map((key) => key.fingerprint),
    );
    const replaced = currentPins.pin.state === 'pinned' ? currentPins.pin.fingerprint : null;
    if (decision.kind === 'recorded') {
      // The dashboard approves the key that it showed. Someone may have rejected that key since.
      if (actor.authMethod === 'session') throw new RollcallError('pin_not_pending');
      if (currentPins.approved !== null) await deleteHostKeys(tx, id, currentPins.approved);
      // Record the approver only for an operator token. A name that was claimed over the Unix socket is not an
      // operator's.
      const proofs = actor.authMethod === 'operator-token' ? approvalBy(actor.id) : null;
      await writeHostKeys(tx, hub.vault, [
        { host: id, fingerprint: decision.approved, state: 'approved', since: hub.clock.now(), proofs },
      ]);
      await auditChange(hub, tx, actor, 'pin.approved', id, { fingerprint, replaces: replaced, seen: false });
      return 'when_published';
    }
    const key = seen.find((candidate) => candidate.fingerprint === decision.pin.fingerprint);
    if (key === undefined) throw new RollcallError('internal');
    const after = await setPin(hub, tx, host, decision.pin, new HostPublicKey(key.public));
    await auditChange(hub, tx, actor, 'pin.approved', id, {
      fingerprint,
      replaces: replaced,
      seen: true,
      incarnation: after.incarnation,
    });
    return 'pinned';
  });
}

/**
 * Confirms a key that was pinned on first use, after the operator has compared its fingerprint on the host itself. The
 * `effect` is `confirmed` or `already_confirmed`. Throws `pin_absent` or `fingerprint_mismatch`.
 */
export function confirmPin(hub: Caches, id: string, fingerprint: string, actor: Actor): Promise<PinChangeAnswer> {
  return changePin(hub, id, async (tx, host, keys) => {
    const decision = decideConfirmation(toHeldPins(host, keys), fingerprint);
    if (decision.kind === 'already_confirmed') return 'already_confirmed';
    const confirmed = keysInState(keys, 'pinned').map((pin) => ({ ...pin, trust_source: decision.trustSource }));
    await writeHostKeys(tx, hub.vault, confirmed);
    await auditChange(hub, tx, actor, 'pin.confirmed', id, { fingerprint });
    return 'confirmed';
  });
}

/**
 * Rejects the pending or approved key with the fingerprint `only`, or all of them if `only` is `null`. Throws
 * `pin_not_pending` if there is no such key.
 */
export function rejectPin(hub: Caches, id: string, only: string | null, actor: Actor): Promise<PinChangeAnswer> {
  return changePin(hub, id, async (tx, host, keys) => {
    const currentPins = toHeldPins(host, keys);
    const { rejected, withdrawsApproval } = decideRejection(currentPins, only);
    const withdrawn = withdrawsApproval && currentPins.approved !== null ? [currentPins.approved] : [];
    for (const fingerprint of [...rejected, ...withdrawn]) {
      await deleteHostKeys(tx, id, fingerprint);
      await auditChange(hub, tx, actor, 'pin.rejected', id, { fingerprint });
    }
    return 'rejected';
  });
}

/** Runs `act` in a transaction, and returns its effect together with the host's resulting pin and incarnation. */
async function changePin(
  hub: Caches,
  id: string,
  act: (tx: Tx, host: HostRecord, keys: readonly HostKeyRecord[]) => Promise<string>,
): Promise<PinChangeAnswer> {
  return commitChange(hub, async (tx) => {
    const effect = await act(tx, await readHost(tx, hub.vault, id), await findHostKeys(tx, hub.vault, id));
    const { incarnation } = await readHost(tx, hub.vault, id);
    const pin = await findPin(tx, hub.vault, id);
    return {
      host: id,
      effect,
      incarnation,
      pin: pin === undefined ? null : { fingerprint: pin.fingerprint, trustSource: pin.trust_source },
    };
  });
}
