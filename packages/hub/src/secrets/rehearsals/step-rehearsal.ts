/** The steps of the rotation job that are special to rehearsals, and the record that they keep. */

import { rollbackPhase } from '@rollcall/core/internal/awaited-value';
import { limits } from '@rollcall/core/limits';
import { decideRehearsalStep, isRehearsal, phases, type Rotation, type Unverified } from '@rollcall/core/rotation';
import { hubActor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { listReverted } from '../../fleet/liveness/show-reverted.ts';
import type { Basics, Using } from '../../hub.ts';
import { enterPhase } from '../phases/enter-phase.ts';
import { quietWindowOf } from '../policy/policy.ts';
import type { Rotator, Step } from '../rotation/rotator.ts';
import { recordRotation, storeRotation } from '../rotation/write.ts';
import type { TokenView } from '../shared-tokens/view-token.ts';
import { type RehearsalRecord, readRehearsal, writeRehearsal } from './rehearsals.ts';

/** The step that ends the phase, if that is complete or has timed out. If it cannot end, the step records why. */
export async function findRehearsalStep(
  hub: Using<'evidence'>,
  tx: Tx,
  rotator: Rotator,
  view: TokenView,
): Promise<Step | undefined> {
  const { rotation } = view;
  const { nowMs, monotonicMs } = hub.clock.read();
  const record = await readRehearsal(tx, hub.vault, rotation);
  const uptimeMs = monotonicMs - hub.clock.startedMonotonic;
  const { heartbeatMs } = hub.settings;
  const quietWindowMs = quietWindowOf(hub, rotation.secret);
  const isRefused = hub.secrets.refused(rotation.secret).includes(rotation.to);
  const step = decideRehearsalStep({ ...record, ...view, isRefused }, { nowMs, uptimeMs, quietWindowMs, heartbeatMs });
  if (step === null) return undefined;
  if (step.next === rotation.phase) {
    const noted = withFindings(record, rotation, step.findings);
    const isNews = noted.findings.length > record.findings.length;
    return isNews ? () => writeRehearsal(tx, hub.vault, rotation, noted) : undefined;
  }
  return async () => {
    const isRollback = step.next === rollbackPhase(rotation);
    const result = isRefused ? 'canceled' : rotation.phase === 'observe' ? 'completed' : 'blocked';
    const outcome = record.outcome ?? (isRollback ? result : null);
    // The rollback ends these reports, because the old version is then the right one again.
    const reverted = isRollback ? await listReverted(hub, tx, hub.registry.entries(), rotation.secret) : [];
    const { warnings = [] } = step;
    await writeRehearsal(tx, hub.vault, rotation, {
      ...withFindings(record, rotation, [...step.findings, ...(step.unverified ?? [])]),
      ...(reverted.length === 0 ? {} : { reverted: reverted.slice(0, limits.rehearsalFindings) }),
      ...(warnings.length === 0 ? {} : { warnings: warnings.slice(0, limits.rehearsalFindings) }),
      outcome,
    });
    const after = { ...rotation, phase: step.next, phaseStartedAtMs: nowMs };
    const change = isRollback
      ? { action: 'rotation.rolled_back', because: result }
      : { because: step.findings.length === 0 ? 'no_blockers' : 'timed_out' };
    await enterPhase(hub, tx, { rotator, view, after, actor: hubActor, ...change });
  };
}

/** A problem that lasts for several phases counts once. */
function withFindings(record: RehearsalRecord, { phase }: Rotation, blockers: readonly Unverified[]): RehearsalRecord {
  const known = new Set(record.findings.map(({ who, code }) => `${who} ${code}`));
  const added = blockers.filter(({ who, code }) => !known.has(`${who} ${code}`));
  const listed = added.slice(0, limits.rehearsalFindings - record.findings.length);
  const findings = [...record.findings, ...listed.map((blocker) => ({ ...blocker, phase }))];
  return { ...record, findings, found: record.found + added.length };
}

/** Call for every change of phase. `view` is from before the change. */
export async function recordPhaseEnd(
  { vault }: Basics,
  tx: Tx,
  { rotation, participants }: Pick<TokenView, 'rotation' | 'participants'>,
  after: Rotation,
  interrupted: 'canceled' | 'superseded' = 'canceled',
): Promise<void> {
  const record = await readRehearsal(tx, vault, rotation);
  const durationMs = Math.max(0, Math.round(after.phaseStartedAtMs - rotation.phaseStartedAtMs));
  const unswitched = participants.filter((one) => one.kind === 'host' && !one.switched && one.verifies === false);
  // The job stores its outcome before it rolls back, so any other rollback is an operator's.
  await writeRehearsal(tx, vault, rotation, {
    ...record,
    outcome: record.outcome ?? (phases[after.phase].rollback === null ? interrupted : null),
    phases: [...record.phases, { phase: rotation.phase, durationMs }],
    unswitched: after.phase === 'reverting' ? unswitched.map(({ id }) => id) : [],
  });
}

/** Ends a rotation or rehearsal at once. The caller must end its versions and issue new assignments. */
export async function supersede(
  hub: Basics,
  tx: Tx,
  rotation: Rotation,
  phase: 'done' | 'rolled_back' = 'rolled_back',
): Promise<Rotation> {
  const after: Rotation = { ...rotation, phase, phaseStartedAtMs: hub.clock.now(), pausedBecause: null };
  await storeRotation(hub, tx, after, rotation.phase);
  if (isRehearsal(rotation)) await recordPhaseEnd(hub, tx, { rotation, participants: [] }, after, 'superseded');
  await recordRotation(hub, tx, after, hubActor, 'rotation.superseded', { out_of: rotation.phase });
  return after;
}
