/** Exports of `@rollcall/core/rotation` that take the kind of a secret as flags, or have another name today. */
import { judgeTurnover as judge } from '../rotation/evidence/turnover.ts';
import { findUnverifiedOf, predictUnverifiedOf } from '../rotation/evidence/unverified.ts';
import type { TokenEvidence as Evidence, Unverified } from '../rotation/evidence/unverified-item.ts';
import type { Blocker } from '../rotation/model/blocker.ts';
import type { Observations, EvidencePolicy as Policy } from '../rotation/model/observations.ts';
import type { Rotation } from '../rotation/model/phases.ts';
import { findBlockersOf, findMasterBlockers } from '../rotation/requirements/find-blockers.ts';
import type { SecretKind } from '../secret-kinds/kind.ts';
import { chooseKind } from '../secret-kinds/kinds.ts';

export { versionRulesOf as secretKind } from '../rotation/model/version-rules.ts';
export {
  assertMayEndRecall as assertMayEndHandover,
  assertMayRecall as assertMayHandOver,
  decideRecall as decideHandover,
  findRecallBlockers as findHandoverBlockers,
} from '../rotation/steps/supersede.ts';

export interface EvidencePolicy extends Policy {
  /** The secret signs or encrypts. */
  readonly isKey?: boolean;
  /** It is a key that only signs. */
  readonly signs?: boolean;
}

export interface TokenEvidence extends Evidence {
  /** The secret signs or encrypts. */
  readonly isKey?: boolean;
  readonly encrypts?: boolean;
}

type Judge = typeof judge;
export const judgeTurnover: (
  view: Parameters<Judge>[0],
  turnover: Parameters<Judge>[1],
  policy: EvidencePolicy,
  nowMs: number,
) => ReturnType<Judge> = judge;

/** Sorted by name, then by code. An ended rotation has none. */
export function findBlockers(
  rotation: Rotation,
  observations: Observations,
  policy: EvidencePolicy,
  nowMs: number,
): readonly Blocker[] {
  if (rotation.secret === 'master') return findMasterBlockers(rotation, observations, policy, nowMs);
  return findBlockersOf(kindOf({ ...policy, encrypts: policy.signs !== true }), rotation, observations, policy, nowMs);
}

export function findUnverified(rotation: Rotation, evidence: TokenEvidence): readonly Unverified[] {
  return findUnverifiedOf(kindOf(evidence), rotation, evidence);
}

export function predictUnverified(secret: string, evidence: TokenEvidence, nowMs: number): readonly Unverified[] {
  return predictUnverifiedOf(kindOf(evidence), secret, evidence, nowMs);
}

function kindOf({ isKey, encrypts }: Pick<TokenEvidence, 'isKey' | 'encrypts'>): SecretKind {
  return chooseKind(isKey === true ? { use: encrypts === true ? 'encrypts' : 'signs' } : {});
}
