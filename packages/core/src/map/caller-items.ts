/**
 * Converts the hub's records of callers (programs that send a secret) into items for the secret's map, the graph of
 * everything that sends, checks or stores the secret. Each item shows which version the caller sends, and whether that
 * is a problem.
 */
import { type Caller, callerKey, UNVERIFIED_PROBE } from '../rotation/evidence/callers.ts';
import type { Phase } from '../rotation/model/phases.ts';
import { isWorkload } from '../wording/workloads.ts';
import { type MapItem, ORDINARY, type Remark } from './model.ts';

export interface CallerFacts {
  readonly recent: readonly Caller[];
  /** The callers that may still need the version that is being retired, regardless of what they have sent since. */
  readonly unsettled: readonly Caller[];
  readonly refused: readonly Caller[];
  /** The phase of the running rotation, or `undefined` if none is running. */
  readonly phase: Phase | undefined;
  /** The version that callers should send once they have switched. */
  readonly staying: number | undefined;
  readonly accepted: readonly number[];
}

/**
 * Returns one item for each caller, identified by host, address and user agent. The item shows the caller's latest
 * request if that was refused. Otherwise it shows the latest request from `unsettled`, or else the latest of all.
 * Rollcall's own unverified probes are left out.
 */
export function callerItems(facts: CallerFacts): MapItem[] {
  const unsettled = new Set(facts.unsettled);
  const refused = new Set(facts.refused);
  const uses = [...refused, ...facts.recent, ...unsettled]
    .filter(({ userAgent }) => userAgent !== UNVERIFIED_PROBE)
    .sort((a, b) => b.atMs - a.atMs);
  return [...Map.groupBy(uses, callerKey).values()].flatMap((same): MapItem[] => {
    const [latest] = same;
    if (latest === undefined) return [];
    const use = refused.has(latest) ? latest : (same.find((one) => unsettled.has(one)) ?? latest);
    const { address, userAgent, host, version, atMs } = use;
    const where = isWorkload(address)
      ? { name: address, group: 'Kubernetes', place: userAgent }
      : { name: userAgent || 'Unnamed caller', place: [host, address].filter(Boolean).join(' · ') };
    const remark: Remark = refused.has(use)
      ? { state: 'bad', note: 'Refused' }
      : evaluateUse(use, unsettled.has(use), facts);
    return [
      {
        kind: 'caller',
        ...where,
        versions: [version],
        ...remark,
        calls: same.map((one) => one.verifier),
        seenAtMs: atMs,
      },
    ];
  });
}

/** Returns the state and note for a request that was not refused. */
function evaluateUse(
  { version, isAmbiguous }: Caller,
  isUnsettled: boolean,
  { phase, staying, accepted }: CallerFacts,
): Remark {
  if (version === staying) return ORDINARY;
  const isAccepted = accepted.includes(version);
  if (isAccepted && isSwitchOpen(phase)) return ORDINARY;
  const isAcceptedOutsideRotation = isAccepted && phase === undefined;
  if (isUnsettled || isAcceptedOutsideRotation)
    return { state: 'warn', note: isAmbiguous ? 'May not have switched' : 'Has not switched' };
  return { state: 'unseen', note: 'Not seen since the switch' };
}

/** Returns whether, in this phase, the hub may still tell hosts to send either version. */
export function isSwitchOpen(phase: Phase | undefined): boolean {
  return phase === 'planned' || phase === 'accept' || phase === 'switch';
}
