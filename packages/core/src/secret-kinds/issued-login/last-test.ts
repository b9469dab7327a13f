import { retiringVersion } from '../../rotation/model/participant.ts';
import type { Rotation } from '../../rotation/model/phases.ts';
import { type IssuerEvidence, issuerId } from './evidence.ts';

export interface TestingIssuer {
  readonly host: string;
  readonly evidence?: IssuerEvidence | undefined;
}

interface IssuerTest {
  readonly who: string;
  readonly result: 'refused' | 'unknown';
  readonly refusedAtMs?: number | undefined;
}

/** Whether the issuer has seen the retiring version refused in this phase, for the rotation's report. Empty without an issuer. */
export function listIssuerTests(rotation: Rotation, issuer: TestingIssuer | undefined): IssuerTest[] {
  if (issuer === undefined) return [];
  const who = issuerId(issuer.host);
  const { evidence } = issuer;
  const version = retiringVersion(rotation);
  return evidence?.rotation === rotation.id && evidence.phase === rotation.phase && evidence.refuses.includes(version)
    ? [{ who, result: 'refused', refusedAtMs: evidence.refusedAtMs?.[version] }]
    : [{ who, result: 'unknown' }];
}
