/** Writes that all kinds of rotation share. Call them in the transaction of the change. */

import { RollcallError } from '@rollcall/core/errors';
import { type PhaseContext, summarizePhase } from '@rollcall/core/internal/phase-evidence';
import { assertReal, isRehearsal, judgePhase, type Rotation, type Unverified } from '@rollcall/core/rotation';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import type { Basics, Hub, Using } from '../../hub.ts';
import { quietWindowOf } from '../policy/policy.ts';
import { readDeparted } from './departed-hosts.ts';
import type { AuditDetails, ObservedRotation, RotationKind } from './kind.ts';
import { updateRotation } from './rotations.ts';

const cutOffHosts = keyedRecord<string[]>('cut_off');

/** Throws `rotation_moved_on` if the rotation is no longer in the phase `seen`, because someone else changed it. */
export async function storeRotation(
  hub: Pick<Hub, 'vault'>,
  tx: Tx,
  rotation: Rotation,
  seen: Rotation['phase'],
): Promise<void> {
  if (!(await updateRotation(tx, hub.vault, rotation, seen)))
    throw new RollcallError('rotation_moved_on', { phase: seen });
}

/** Starts the disable phase without regard to blockers or a pause. It cannot be rolled back. */
export function disableAtOnce(rotation: Rotation, nowMs: number): Rotation {
  return { ...rotation, phase: 'disable', phaseStartedAtMs: nowMs, pausedBecause: null };
}

interface PhaseChange<View extends ObservedRotation> {
  readonly kind: RotationKind<View>;
  readonly view: View;
  readonly after: Rotation;
  readonly actor: Actor;
  /** A code, or the reason that an operator gave. */
  readonly because: string;
  readonly action?: string;
  readonly details?: AuditDetails;
}

/** Stores the rotation in its new phase, issues the assignments of that phase, and appends the audit record. */
export async function enterPhase<View extends ObservedRotation>(
  hub: Using<'evidence'>,
  tx: Tx,
  change: PhaseChange<View>,
): Promise<void> {
  const { kind, view, after, actor, because, action = 'rotation.advanced' } = change;
  const { phase } = view.rotation;
  if (after.phase === 'disable') assertReal(after);
  await storeRotation(hub, tx, after, phase);
  const cutOff = after.phase === 'disable' ? await recordCutOff(hub, tx, change) : [];
  await kind.enter(hub, tx, view, after);
  await hub.clock.save(tx);
  await recordRotation(hub, tx, after, actor, action, {
    ...change.details,
    out_of: phase,
    because,
    notProven: kind.hostsBehind(view),
    ...(cutOff.length === 0 ? {} : { cutOff }),
    ...describeUnverified(view),
    ...(!isRehearsal(after) && { evidence: summarizePhase(view, await readContext(hub, tx, after)) }),
  });
}

async function readContext(hub: Using<'evidence'>, tx: Tx, rotation: Rotation): Promise<PhaseContext> {
  return {
    departed: await readDeparted(hub, tx, rotation),
    activeHosts: [...hub.registry.entries()].filter(({ status }) => status === 'active').map(({ id }) => id),
    quietWindowMs: quietWindowOf(hub, rotation.secret),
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

/** Hosts that the deadline locks out. Empty if the phase starts because nothing blocks it. */
async function recordCutOff<View extends ObservedRotation>(
  hub: Basics,
  tx: Tx,
  { kind, view }: Pick<PhaseChange<View>, 'kind' | 'view'>,
): Promise<readonly string[]> {
  const hosts = kind.whyDisableNow(view, hub.clock.now()) === null ? [] : kind.hostsBehind(view);
  if (hosts.length > 0) await cutOffHosts.write(tx, hub.vault, view.rotation.id, [...hosts]);
  return hosts;
}

/** Hosts that the deadline of this rotation has locked out. */
export async function readCutOff({ vault }: Pick<Hub, 'vault'>, db: Db, rotation: Rotation): Promise<string[]> {
  return (await cutOffHosts.find(db, vault, rotation.id)) ?? [];
}

export async function recordRotation(
  hub: Basics,
  tx: Tx,
  rotation: Rotation,
  actor: Actor,
  action: string,
  details: AuditDetails,
): Promise<void> {
  const { secret, from, to, phase } = rotation;
  const name = isRehearsal(rotation) ? action.replace('rotation.', 'rehearsal.') : action;
  await auditChange(hub, tx, actor, name, rotation.id, { secret, from, to, phase, ...details });
}
