/** Starts rehearsals. The rotation job drives them: see `step-rehearsal.ts`. */
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { RehearsalTerms, Rotation } from '@rollcall/core/rotation';
import type { StartRehearsalBody } from '@rollcall/protocol';
import type { Actor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { estimateRestartsMs, planRestarts } from '../../fleet/restarts/plan-restarts.ts';
import type { Caches, Using } from '../../hub.ts';
import { assertSupported } from '../../secrets/kinds/read-kind.ts';
import { quietWindowOf } from '../../secrets/policy/policy.ts';
import { newRehearsal, writeRehearsal } from '../../secrets/rehearsals/rehearsals.ts';
import { readSecret } from '../../secrets/versions/secrets.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { storeStart } from '../rotate/rotation.ts';

type Deps = Using<'evidence' | 'keys'>;

export async function startRehearsal(hub: Deps, request: StartRehearsalBody, actor: Actor): Promise<Rotation> {
  await hub.trust.testWrite();
  const rotation = await commitChange(hub, (tx) => storeRehearsal(hub, tx, request, actor));
  hub.nudgeRotation();
  return rotation;
}

export async function storeRehearsal(hub: Deps, tx: Tx, request: StartRehearsalBody, actor: Actor): Promise<Rotation> {
  const terms = await readTerms(hub, tx, request);
  const input = { secret: request.secret, reason: 'rehearsal', exclude: [], deadlineMs: null } as const;
  const rotation = await storeStart(hub, tx, input, actor);
  // Restarts that take turns are no sign that a phase is blocked.
  const phaseTimeoutMs = terms.phaseTimeoutMs + estimateRestartsMs(planRestarts(hub, request.secret));
  await writeRehearsal(tx, hub.vault, rotation, newRehearsal({ ...terms, phaseTimeoutMs }));
  return rotation;
}

/** Throws if the secret cannot be rehearsed on these terms. */
export async function readTerms(hub: Caches, tx: Tx, request: StartRehearsalBody): Promise<RehearsalTerms> {
  const { secret, observeMs = quietWindowOf(hub, secret), phaseTimeoutMs = limits.rehearsalPhaseTimeoutMs } = request;
  await assertSupported(hub, tx, secret, 'rehearse');
  await readSecret(hub, tx, secret);
  if (Math.max(observeMs, phaseTimeoutMs) > Math.max(limits.rehearsalPhaseMaxMs, quietWindowOf(hub, secret))) {
    throw new RollcallError('rehearsal_too_long');
  }
  return { observeMs, phaseTimeoutMs };
}
