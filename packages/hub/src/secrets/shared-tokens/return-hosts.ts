/** Returns hosts to the old version while a verifier refuses the new one, and continues once that is fixed. */

import {
  answersOf,
  decideReturn,
  findRefusals,
  mayReturn,
  type Returns,
  refusingVerifier,
} from '@rollcall/core/internal/return-hosts';
import { hubActor } from '../../audit/audit.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Using } from '../../hub.ts';
import { issueAssignments } from '../assignments/issue-assignments.ts';
import type { Step } from '../rotation/rotator.ts';
import { recordRotation, storeRotation } from '../rotation/write.ts';
import { assignableHostsOf } from './check-token-start.ts';
import type { TokenView } from './view-token.ts';

const returnRecords = keyedRecord<Returns & { readonly rotation: string }>('returns');

/** A verifier that has lost the new version blocks the phase, also if hosts cannot return. */
export function withRefusals(view: TokenView): TokenView {
  const { rotation, participants, blockers } = view;
  const refusals = mayReturn(rotation) ? findRefusals(rotation, answersOf(rotation, participants)) : [];
  return refusals.length === 0 ? view : { ...view, blockers: [...refusals, ...blockers] };
}

export async function findReturnStep(hub: Using<'evidence'>, tx: Tx, view: TokenView): Promise<Step | undefined> {
  const { rotation, participants } = view;
  const { id, secret, phase, from } = rotation;
  const answers = mayReturn(rotation) ? answersOf(rotation, participants, view.counterpart.answer(rotation)) : [];
  if (refusingVerifier(rotation) === undefined && findRefusals(rotation, answers).length === 0) return undefined;
  // A damaged row only shortens the wait, and must not keep hosts on a refused version.
  const stored = await awaitOrUnreadable(returnRecords.find(tx, hub.vault, secret));
  const returns = stored !== 'unreadable' && stored?.rotation === id ? stored : { count: 0, fixedAtMs: null };
  const isOldRevoked = hub.secrets.refused(secret).includes(from);
  const step = decideReturn(rotation, { answers, returns, isOldRevoked }, hub.clock.now(), hub.settings.heartbeatMs);
  if (step === null) return undefined;
  return async () => {
    await storeRotation(hub, tx, step.rotation, phase);
    await returnRecords.write(tx, hub.vault, secret, { ...step.returns, rotation: id });
    await hub.clock.save(tx);
    if (step.kind === 'waiting') return;
    const refusedBy = refusingVerifier(step.rotation) ?? refusingVerifier(rotation) ?? null;
    await recordRotation(hub, tx, step.rotation, hubActor, `rotation.${step.kind}`, { out_of: phase, refusedBy });
    if (step.kind === 'returned') await issueAssignments(hub, tx, secret, assignableHostsOf(participants));
  };
}
