/**
 * A signing key behind `--listen`. The wrapper or front verifies signatures of each accepted version, and reports who
 * sends them. So its program needs no list, and a forgotten signer shows as a caller.
 */
import { listFronted, listWrapped } from '../../rotation/evidence/wrapped-services.ts';
import type { EvidencePolicy, Observations } from '../../rotation/model/observations.ts';
import type { Participant } from '../../rotation/model/participant.ts';
import type { Rotation } from '../../rotation/model/phases.ts';
import type { Requirement } from '../../rotation/requirements/check-requirements.ts';
import { everyVerifierQuiet } from '../../rotation/requirements/token-requirements.ts';
import { listFiles } from '../keys/key-items.ts';

/** Of the verifiers of a signing key, only a wrapper sees which version has signed a request. */
export function everyWrapperQuiet(
  rotation: Rotation,
  observations: Observations,
  policy: EvidencePolicy,
  nowMs: number,
): Requirement<Participant> {
  return {
    ...everyVerifierQuiet(rotation, observations, policy, nowMs),
    appliesTo: ({ wrapper }) => wrapper !== undefined,
    ifNoneApplies: null,
  };
}

/** The token files that need no list. Without a wrapper, any of the supposed signers may be the program that verifies. */
export function listCovered(participants: readonly Participant[]): string[] {
  const wrapped = listWrapped(participants);
  return wrapped.length === 0 ? [] : [...wrapped, ...listSigners(participants), ...listFronted(participants)];
}

/** The token files whose programs are assumed to verify nothing. */
export function listSigners(participants: readonly Participant[]): string[] {
  return listFiles(participants).flatMap(({ who, onlySigns, checksTokens }) => (onlySigns && !checksTokens ? who : []));
}
