/**
 * Moves a rotation of any kind from one phase to another, whether it advances or rolls back. It also records what the
 * hub knew at that time: the evidence for the finished phase, the unverified items, and the hosts that a deadline
 * locked out. Those records explain the step in the audit log, and determine whether the finished rotation counts as
 * verified.
 */

import { listHealthOnly, type PhaseContext, summarizePhase } from '@rollcall/core/internal/phase-evidence';
import { toPhaseEnd } from '@rollcall/core/internal/verification';
import { assertReal, isRehearsal, judgePhase, type Rotation, type Unverified } from '@rollcall/core/rotation';
import type { Actor } from '../../audit/audit.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Basics, Hub, Using } from '../../hub.ts';
import { listPaused } from '../evidence/record-pauses.ts';
import { quietWindowOf } from '../policy/policy.ts';
import type { AuditDetails, ObservedRotation, Rotator } from '../rotation/rotator.ts';
import { recordRotation, storeRotation } from '../rotation/write.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { readDeparted } from './departed-hosts.ts';
import { recordPhaseEnd } from './verification.ts';

const cutOffHosts = keyedRecord<string[]>('cut_off');

interface PhaseChange<View extends ObservedRotation> {
  readonly rotator: Rotator<View>;
  /** The rotation and its evidence before the change. */
  readonly view: View;
  /** The rotation in its new phase. */
  readonly after: Rotation;
  readonly actor: Actor;
  /** Why the phase changes: a code, or the reason that an operator gave. */
  readonly because: string;
  /** The action in the audit record, `rotation.advanced` by default. */
  readonly action?: string;
  readonly details?: AuditDetails;
}

/** Stores the rotation in its new phase, issues the assignments of that phase, and appends the audit record. */
export async function enterPhase<View extends ObservedRotation>(
  hub: Using<'evidence'>,
  tx: Tx,
  change: PhaseChange<View>,
): Promise<void> {
  const { rotator, view, after, actor, because, action = 'rotation.advanced' } = change;
  const { phase } = view.rotation;
  if (after.phase === 'disable') assertReal(after);
  await storeRotation(hub, tx, after, phase);
  const cutOff = after.phase === 'disable' ? await recordCutOff(hub, tx, change) : [];
  await rotator.enter(hub, tx, view, after);
  await hub.clock.save(tx);
  const evidence = isRehearsal(after) ? undefined : summarizePhase(view, await readContext(hub, tx, after));
  const paused = after.phase === 'done' ? listPaused(hub, after) : [];
  const healthOnly = after.phase === 'done' ? listHealthOnly(view) : [];
  await recordRotation(hub, tx, after, actor, action, {
    ...change.details,
    out_of: phase,
    because,
    notProven: rotator.hostsBehind(view),
    ...(cutOff.length === 0 ? {} : { cutOff }),
    ...(paused.length === 0 ? {} : { paused }),
    ...(healthOnly.length === 0 ? {} : { healthOnly }),
    ...describeUnverified(view),
    ...(evidence && { evidence }),
  });
  if (evidence === undefined) return;
  const end = toPhaseEnd({ phase, next: after.phase, because }, evidence);
  await recordPhaseEnd(hub, tx, after, end, async () => ({
    ...(await readLeftBehind(hub, tx, change)),
    paused,
    healthOnly,
  }));
}

/** Returns the hosts that the rotation has locked out, and the participants for which it did not wait. */
async function readLeftBehind<View extends ObservedRotation>(
  hub: Using<'evidence'>,
  tx: Tx,
  { rotator, view, after }: PhaseChange<View>,
): Promise<{ cutOff: readonly string[]; excluded: readonly string[] }> {
  const cutOff = await awaitOrUnreadable(readCutOff(hub, tx, after));
  return {
    cutOff: cutOff === 'unreadable' ? ['an unknown number of hosts'] : cutOff,
    excluded: [...after.excluded, ...(rotator.hostsAsleep?.(view) ?? [])],
  };
}

async function readContext(hub: Using<'evidence'>, tx: Tx, rotation: Rotation): Promise<PhaseContext> {
  return {
    departed: await readDeparted(hub, tx, rotation),
    activeHosts: [...hub.registry.entries()].filter(({ status }) => status === 'active').map(({ id }) => id),
    quietWindowMs: kindOfSecret(hub.secrets, rotation.secret).isSent ? quietWindowOf(hub, rotation.secret) : null,
  };
}

function describeUnverified(view: ObservedRotation): AuditDetails {
  const { unverified, accepted: passed } = judgePhase(view);
  const { warned = [], accepted = [] } = Object.groupBy(passed, ({ isWarning }) => (isWarning ? 'warned' : 'accepted'));
  const named = (items: readonly Unverified[]) => [...new Set(items.map(({ code, who }) => `${code} ${who}`))];
  return {
    ...(unverified.length > 0 && { unverified: named(unverified) }),
    ...(accepted.length > 0 && { accepted: named(accepted) }),
    ...(warned.length > 0 && { warned: named(warned) }),
  };
}

/**
 * Stores and returns the hosts that the deadline locks out. There are none unless a deadline forces the disable phase.
 */
async function recordCutOff<View extends ObservedRotation>(
  hub: Basics,
  tx: Tx,
  { rotator, view }: Pick<PhaseChange<View>, 'rotator' | 'view'>,
): Promise<readonly string[]> {
  const hosts = rotator.whyDisableNow(view, hub.clock.now()) === null ? [] : rotator.hostsBehind(view);
  if (hosts.length > 0) await cutOffHosts.write(tx, hub.vault, view.rotation.id, [...hosts]);
  return hosts;
}

/** Returns the hosts that this rotation's deadline locked out. Throws `store_unreadable` if that record is damaged. */
export async function readCutOff({ vault }: Pick<Hub, 'vault'>, db: Db, rotation: Rotation): Promise<string[]> {
  return (await cutOffHosts.find(db, vault, rotation.id)) ?? [];
}
