/** Applies the policy of a secret to the steps that the hub takes by itself. */
import { findHoldMs, type RunPolicy, underPolicy } from '@rollcall/core/internal/policy';
import { type Batch, isRehearsal, isRunning, type Rotation } from '@rollcall/core/rotation';
import type { RotationStatus } from '@rollcall/protocol';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { toTime } from '../../http/to-time.ts';
import type { Caches } from '../../hub.ts';
import { policyOf, scheduledRunRecord } from '../../secrets/policy/policy.ts';
import type { ObservedRotation } from '../../secrets/rotation/rotator.ts';
import { tokenRotator } from '../../secrets/shared-tokens/token-rotator.ts';
import type { TokenView } from '../../secrets/shared-tokens/view-token.ts';

export interface PolicyView extends ObservedRotation {
  readonly policy?: RunPolicy;
  /** Set while the allowed hours forbid the steps of this phase. */
  readonly opensMs?: number;
  /** Set while the next step waits only for the allowed hours, or for verifiers to fetch a JWT key. */
  readonly heldUntilMs?: number;
}

/** Adds the policy, and how long its allowed hours hold the next step. */
export async function addPolicy(
  hub: Caches,
  db: Db,
  observed: TokenView,
  policy: RunPolicy,
): Promise<TokenView & PolicyView> {
  const view = { ...observed, policy };
  const nowMs = hub.clock.now();
  const opensMs = findHoldMs(view.rotation, policy, nowMs);
  if (opensMs === undefined || (await view.counterpart.isUrgent(db))) return view;
  const hasStep =
    view.rotation.phase === 'switch'
      ? switchesHosts(tokenRotator.planBatch(view, nowMs, hub.settings.heartbeatMs))
      : isReady(view);
  return { ...view, opensMs, ...(hasStep && { heldUntilMs: opensMs }) };
}

/** Whether the hub would end the phase by itself, were it not for the allowed hours. */
export function isReady(view: TokenView & PolicyView): boolean {
  const { policy = { isScheduledRun: false } } = view;
  // This decision reads the participants only to find those that probe themselves.
  const participants = view.participants.filter(({ probedBy }) => !(policy.unattended && probedBy === 'itself'));
  return tokenRotator.continuesAutomatically({ ...view, participants, rotation: underPolicy(view.rotation, policy) });
}

/** Only an operator begins the switch outside the allowed hours, and expects the hosts to switch now. This records that. */
export async function recordCommandedSwitch(hub: Caches, tx: Tx, view: PolicyView, after: Rotation): Promise<void> {
  if (view.rotation.phase === 'accept' && after.phase === 'switch' && view.opensMs !== undefined)
    await scheduledRunRecord.write(tx, hub.vault, after.secret, { id: after.id, commandedUntilMs: view.opensMs });
}

export function switchesHosts(batch: Batch): boolean {
  return batch.kind === 'switch' && batch.participants.length > 0;
}

export async function readRunPolicy(hub: Caches, db: Db, { id, secret }: Rotation): Promise<RunPolicy> {
  const policy = policyOf(hub, secret);
  if (!policy.unattended && policy.hours === undefined) return { ...policy, isScheduledRun: false };
  const run = await awaitOrUnreadable(scheduledRunRecord.find(db, hub.vault, secret));
  if (run === 'unreadable') return { isScheduledRun: false, isUnreadable: true };
  return { ...policy, isScheduledRun: run?.id === id, commandedUntilMs: run?.commandedUntilMs };
}

/** For `rotation status`. */
export async function showRunPolicy(
  hub: Caches,
  { rotation, opensMs, heldUntilMs }: PolicyView,
): Promise<Pick<RotationStatus, 'policy'>> {
  if (!isRunning(rotation) || isRehearsal(rotation)) return {};
  const { owner, unattended, isUnreadable } = policyOf(hub, rotation.secret);
  const run = await awaitOrUnreadable(scheduledRunRecord.find(hub.db, hub.vault, rotation.secret));
  const policy = {
    ...(owner !== undefined && { owner }),
    ...(unattended && { unattended }),
    ...(isUnreadable && { isUnreadable }),
    ...(run !== 'unreadable' && run?.id === rotation.id && { isScheduled: true }),
    ...(opensMs !== undefined && heldUntilMs !== undefined && { heldUntil: toTime(heldUntilMs) }),
  };
  return Object.keys(policy).length === 0 ? {} : { policy };
}
