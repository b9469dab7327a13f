/** `rotation accept`: an operator takes responsibility for items that Rollcall cannot verify. */
import { RollcallError } from '../../errors.ts';
import { limits } from '../../limits.ts';
import { type AcceptedRisk, findRiskProblem, MAX_RISKS } from './risks.ts';
import { type Acceptance, type AcceptedItem, toAcceptedCall, toAcceptedItem, type Unverified } from './unverified.ts';

export interface AcceptRequest extends Omit<Acceptance, 'items'> {
  /** Names of participants, addresses or last calls. Empty: everyone who has such an item now. Later items are never included. */
  readonly who: readonly string[];
  readonly undo: boolean;
}

/** Returns all acceptances after the request, and the items that it concerns. Throws `item_unknown`. */
export function decideAccept(
  before: readonly Acceptance[],
  current: readonly Unverified[],
  { who, undo, ...decision }: AcceptRequest,
): { readonly acceptances: readonly Acceptance[]; readonly items: readonly AcceptedItem[] } {
  const hasCode = ({ code }: { readonly code: string }) => code === decision.code;
  const named = new Set(who);
  const open = current.filter(hasCode);
  const calls = named.size === 0 ? [] : open.flatMap((item) => toAcceptedCall(item) ?? []);
  const known = undo ? before.filter(hasCode).flatMap(({ items }) => items) : [...open.map(toAcceptedItem), ...calls];
  const items = known.filter((item) => named.size === 0 || named.has(item.who));
  if (new Set(items.map((item) => item.who)).size < Math.max(1, named.size)) {
    const choices =
      known.length > 0 ? known.map((item) => item.who) : (undo ? before : current).map(({ code }) => code);
    throw new RollcallError('item_unknown', { choices: [...new Set(choices)].slice(0, limits.namesInSentence) });
  }
  const keyOf = (item: AcceptedItem) => `${item.who}\n${item.detail}`;
  const changed = new Set(items.map(keyOf));
  const kept = before
    .map((one) =>
      hasCode(one) && (undo || !one.inAdvance)
        ? { ...one, items: one.items.filter((item) => !changed.has(keyOf(item))) }
        : one,
    )
    .filter((one) => one.items.length > 0);
  return { acceptances: undo ? kept : [...kept, { ...decision, items }], items };
}

/** Returns the acceptances that outlast a rotation, which are all but those of single calls. */
export function withoutCalls(acceptances: readonly Acceptance[]): Acceptance[] {
  return acceptances
    .map((one) => ({ ...one, items: one.items.filter(({ isCall }) => !isCall) }))
    .filter(({ items }) => items.length > 0);
}

/** Sorted by code and scope. */
export function risksOf(acceptances: readonly Acceptance[]): AcceptedRisk[] {
  return acceptances
    .flatMap(({ code, items, reason, inAdvance }) =>
      inAdvance ? items.map(({ who }) => ({ code, for: who, reason })) : [],
    )
    .sort((a, b) => (keyOfRisk(a) < keyOfRisk(b) ? -1 : 1));
}

export interface RiskChanges {
  readonly acceptances: readonly Acceptance[];
  /** Includes risks with a new reason. */
  readonly added: readonly AcceptedRisk[];
  readonly withdrawn: readonly AcceptedRisk[];
}

/** Replaces all risks. An unchanged one keeps its author and time, and of two alike the later counts. Throws `risk_invalid`. */
export function decideRisks(
  before: readonly Acceptance[],
  risks: readonly AcceptedRisk[],
  author: Pick<Acceptance, 'by' | 'atMs'>,
): RiskChanges {
  const wanted = new Map(risks.map((risk) => [keyOfRisk(risk), risk]));
  const reason =
    wanted.size > MAX_RISKS
      ? `a secret can have at most ${MAX_RISKS} accepted risks`
      : risks.map(findRiskProblem).find(Boolean)?.problem;
  if (reason !== undefined) throw new RollcallError('risk_invalid', { reason });
  const kept = before.filter((one) =>
    risksOf([one]).every((risk) => wanted.get(keyOfRisk(risk))?.reason === risk.reason),
  );
  const unchanged = new Set(risksOf(kept).map(keyOfRisk));
  const added = [...wanted.values()].filter((risk) => !unchanged.has(keyOfRisk(risk)));
  const stored = added.map(({ for: who, code, reason }): Acceptance => {
    return { code, reason, items: [{ who, detail: '' }], inAdvance: true, ...author };
  });
  const withdrawn = risksOf(before).filter((risk) => !wanted.has(keyOfRisk(risk)));
  return { acceptances: [...kept, ...stored], added, withdrawn };
}

function keyOfRisk(risk: AcceptedRisk): string {
  return `${risk.code} ${risk.for}`;
}
