/** Exports of `@rollcall/core/issuers` whose released type has fields that they do not read. */
import type { Blocker } from '../rotation/model/blocker.ts';
import type { Rotation } from '../rotation/model/phases.ts';
import { findIssuerBlockers as find } from '../secret-kinds/issued-login/evidence.ts';
import type { EvidencePolicy } from './secret-kinds.ts';

export const findIssuerBlockers: (
  rotation: Rotation,
  issuer: Parameters<typeof find>[1],
  policy: EvidencePolicy,
  nowMs: number,
) => Blocker[] = find;
