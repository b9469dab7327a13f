/**
 * The entry point `@rollcall/core/rungs` of release e74c039, kept only for compatibility. The hub does not use it.
 * A "rung" is that release's term for an auth method, ordered by strength, and an "act" is something that a host asks
 * the hub to do. Two of the three rungs are now a single auth method, so their policies cannot be translated to the
 * current ones, and these functions keep their own rules.
 */
import type { AuthMethodRule } from '../auth-methods/policy.ts';
import { RollcallError } from '../errors.ts';
import type { HostStatus } from '../pins/pin.ts';

/** The rungs, weakest first. */
export const rungs = ['fleet-token', 'host-token', 'derived'] as const;

export type Rung = (typeof rungs)[number];
export type Proof = 'enrolment' | 'continuity' | 'pinned-key' | 'operator';
export type Credential = Rung | Proof;
export type RungRule = AuthMethodRule;
export type RungPolicy = Readonly<Partial<Record<Rung, RungRule | 'unreadable'>>>;
export type RungVerdict = 'accepted' | 'refused' | 'too_low' | 'unreadable';
export type Act = keyof typeof requirements;

export interface StandingHost {
  readonly id: string;
  readonly status: HostStatus | 'unreadable';
  /** The rungs that the host has been seen to use. */
  readonly proven: readonly Rung[];
  readonly policy: RungPolicy;
}

const requirements = {
  heartbeat: { least: 'fleet-token', proofs: [] },
  'ask-who-i-am': { least: 'fleet-token', proofs: [] },
  'describe-unproven-host': { least: 'fleet-token', proofs: [] },
  'describe-host': { least: 'host-token', proofs: [] },
  'receive-deliveries': { least: 'host-token', proofs: ['enrolment'] },
  'publish-key': { least: 'host-token', proofs: ['enrolment', 'continuity'] },
  'create-first-pin': { least: 'host-token', proofs: ['enrolment', 'operator'] },
  'replace-pin': { least: null, proofs: ['enrolment', 'continuity', 'operator'] },
  'obtain-certificate': { least: null, proofs: ['enrolment', 'pinned-key'] },
  enrol: { least: null, proofs: ['enrolment'] },
} as const;

/** For each act, the weakest rung that allows it (`null` if none does), and the other proofs that allow it. */
export const acts: Readonly<Record<Act, { readonly least: Rung | null; readonly proofs: readonly Proof[] }>> =
  requirements;
export const noPolicy: RungPolicy = Object.freeze({});
/** The rule for a rung on which nobody has decided. */
export const openRule: RungRule = Object.freeze({ isAccepted: true, reason: 'Accepted by default.', sinceMs: null });
/** The prefix of the name of a "closing", which is the rotation that disables a rung. */
export const CLOSING = 'rung:';

/** Returns whether the value is the name of a rung. */
export const isRung = (text: unknown): text is Rung => rungs.some((rung) => rung === text);
/** Returns the rung's strength, where 0 is the weakest. */
export const heightOf = (rung: Rung): number => rungs.indexOf(rung);
/** Returns the rungs that are stronger than this one, from the weakest to the strongest. */
export const rungsAbove = (rung: Rung): readonly Rung[] => rungs.slice(heightOf(rung) + 1);
/** Returns the name of the rotation that disables the rung. */
export const closingOf = (rung: Rung): string => CLOSING + rung;
/** The names of all closings. The strongest rung cannot be disabled. */
export const closings: readonly string[] = rungs.slice(0, -1).map(closingOf);

/** Returns the rung that a rotation with this name disables, or `undefined` for any other name. */
export function rungOfClosing(secret: string): Rung | undefined {
  return rungs.find((rung) => closingOf(rung) === secret);
}

/** Returns the text as a rung, or throws `malformed_auth_method`. */
export function parseRung(text: unknown): Rung {
  if (!isRung(text)) throw new RollcallError('malformed_auth_method');
  return text;
}

/** Returns whether the rung is strong enough for the act, or the proof allows it. Policies are not considered. */
export function isEnoughFor(act: Act, credential: Credential): boolean {
  const { least, proofs } = acts[act];
  return isRung(credential) ? least !== null && heightOf(credential) >= heightOf(least) : proofs.includes(credential);
}

/**
 * Decides whether a host may perform the act with this rung. Returns `refused` if the policy denies the rung, `too_low`
 * if it is too weak, and `unreadable` if the rule that applies is damaged.
 */
export function decideRung(act: Act, rung: Rung, fleet: RungPolicy, host: RungPolicy): RungVerdict {
  const rule = ruleOf(rung, fleet, host);
  if (rule === 'unreadable') return 'unreadable';
  if (!rule.isAccepted) return 'refused';
  return isEnoughFor(act, rung) ? 'accepted' : 'too_low';
}

/** Returns the rule that applies: the host's, otherwise the fleet's, and otherwise `openRule`. */
export function ruleOf(rung: Rung, fleet: RungPolicy, host: RungPolicy): RungRule | 'unreadable' {
  return host[rung] ?? fleet[rung] ?? openRule;
}

/** Returns whose rule applies to the rung. */
export function decidedFor(rung: Rung, fleet: RungPolicy, host: RungPolicy): 'host' | 'fleet' | 'nobody' {
  if (host[rung] !== undefined) return 'host';
  return fleet[rung] === undefined ? 'nobody' : 'fleet';
}

/** Returns the rungs that the policies accept. A rung with an unreadable rule is not accepted. */
export function acceptedRungs(fleet: RungPolicy, host: RungPolicy): readonly Rung[] {
  return rungs.filter((rung) => {
    const rule = ruleOf(rung, fleet, host);
    return rule !== 'unreadable' && rule.isAccepted;
  });
}

/** Throws `no_auth_method_left` if the policies accept no rung. */
export function assertRungLeft(fleet: RungPolicy, host: RungPolicy): void {
  if (acceptedRungs(fleet, host).length === 0) throw new RollcallError('no_auth_method_left');
}

/**
 * Returns the ids of the hosts that would be locked out if the fleet denied this rung. Evicted hosts, and hosts with
 * their own rule for the rung, are not affected.
 */
export function whoNeeds(rung: Rung, fleet: RungPolicy, hosts: readonly StandingHost[]): readonly string[] {
  const after: RungPolicy = { ...fleet, [rung]: { isAccepted: false, reason: '', sinceMs: null } };
  return hosts.filter((host) => isStranded(rung, after, host)).map(({ id }) => id);
}

function isStranded(rung: Rung, after: RungPolicy, { status, proven, policy }: StandingHost): boolean {
  if (status === 'evicted' || policy[rung] !== undefined) return false;
  const left = acceptedRungs(after, policy);
  if (status === 'invited') return !left.includes('derived');
  return !left.some((other) => proven.includes(other));
}
