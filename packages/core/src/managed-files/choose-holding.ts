/** Which version a managed file must have now. It changes when its program starts, and without a program at the switch. */
import { hash } from 'node:crypto';
import { CLAIM_IDS, type Claim } from '../run/claims.ts';
import { holdsOnly } from '../run/holding.ts';

/** The numbers are holdings, which for a list of keys name two versions. */
export interface FileCircumstances {
  readonly accepted: readonly number[];
  /** What a program that starts now would get. */
  readonly wanted: number;
  /** What the agent has last put there. */
  readonly last: number | undefined;
  /** What wrappers claim about this file. */
  readonly claims: readonly Claim[];
  /** The agent restarts the program, and that restart has not begun. */
  readonly awaitsRestart: boolean;
}

export function chooseHolding({ accepted, wanted, last, claims, awaitsRestart }: FileCircumstances): number {
  const claimed = (kind: Claim['kind']): number[] => claims.flatMap((one) => (one.kind === kind ? one.version : []));
  const [holdings = []] = [claimed('awaits'), claimed('reads'), awaitsRestart && last !== undefined ? [last] : []]
    .map((all) => all.filter((holding) => holdsOnly(holding, accepted)))
    .filter(({ length }) => length > 0);
  return holdings.find((holding) => holding === last) ?? holdings[0] ?? wanted;
}

/** Names a managed file in claims. */
export function fileIdOf(realPath: string): number {
  return hash('sha256', realPath, 'buffer').readUInt32BE() % CLAIM_IDS;
}
