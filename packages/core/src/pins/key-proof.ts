/**
 * Decides the hub's response when a host proves that it has the private half of its pinned key (the host key that the
 * hub has on record). The host asks either for its current credentials ("recovery"), or to pin a new key ("rotation").
 *
 * The host and the hub both count these proofs. An outdated counter suggests that the host's disk was copied, and that
 * another machine has used the key. The hub then "freezes" the key: it refuses key rotation, and a recovery needs an
 * operator's approval.
 */
import { limits } from '../limits.ts';
import type { Fingerprint, TrustSource } from './pin.ts';

const HOST_KEY_SPREAD_MS = 86_400_000; // 1 d

/** Whether a key proof is enough for a recovery (`automatic`), or an operator must also approve it (`operator`). */
export type RecoveryPolicy = 'automatic' | 'operator';

export type ApprovalReason = 'copied_disk' | 'excluded_after_leak' | 'policy';

/**
 * The state of a host's key proofs, stored with the pinned key. It survives key rotations, and is reset when a join or
 * an operator sets the pin.
 */
export interface ProofHistory {
  /**
   * The only incarnation of the host for which the key is valid, even if an attacker puts the key's row back into the
   * database. An incarnation is a counter whose increase invalidates the host's earlier credentials.
   */
  readonly incarnation: number;
  /** Numbers the successive keys within one incarnation. Absent until the first key rotation. */
  readonly generation?: number;
  /** Increases with each recovery and key rotation. The host keeps the same number. */
  readonly counter: number;
  /** The random id that the host gave to the request that last increased the counter. It identifies a retry. */
  readonly attempt: string | null;
  /** The newest master key version when the key was pinned or the host last recovered. */
  readonly grantedVersion: number;
  /** Whether the hub has seen an outdated counter, which means that two machines may have the key. */
  readonly isFrozen: boolean;
  readonly isRotationRequested: boolean;
  /** A recovery that the hub has refused because it needs an operator's approval. */
  readonly waiting: WaitingRecovery | null;
  readonly approvedAtMs: number | null;
}

export interface WaitingRecovery {
  readonly atMs: number;
  readonly from: string;
  readonly because: ApprovalReason;
  /** The machine that asked had no valid host token, so its agent cannot send heartbeats until it has recovered. */
  readonly lacksToken?: boolean;
}

/**
 * Returns the state of a refused recovery, given the time of the host's last accepted heartbeat:
 * - `waiting`: the hub has accepted no heartbeat since the refusal.
 * - `ended`: a heartbeat has arrived since, and the machine that asked may have sent it.
 * - `copied`: a heartbeat has arrived since, but the machine that asked has no valid token. Another machine must have
 *   sent it, so two machines have the host key.
 */
export function judgeWaitingRecovery(waiting: WaitingRecovery, lastSeenAtMs: number): 'waiting' | 'ended' | 'copied' {
  if (waiting.atMs >= lastSeenAtMs) return 'waiting';
  return waiting.lacksToken === true ? 'copied' : 'ended';
}

/** The history of a key that has not been used for a proof yet. */
export const noProofs: ProofHistory = {
  incarnation: 1,
  counter: 0,
  attempt: null,
  grantedVersion: 0,
  isFrozen: false,
  isRotationRequested: false,
  waiting: null,
  approvedAtMs: null,
};

/** A verified proof of the pinned key of an active host. */
export interface KeyProof {
  readonly wants: 'recovery' | 'rotation';
  readonly counter: number;
  readonly attempt: string;
  /** The hub's counter when it issued the challenge. */
  readonly counterAtChallenge: number;
}

export interface ProofContext {
  readonly policy: RecoveryPolicy;
  /**
   * Whether an operator excluded the host from a rotation after a leak, and the host never received the new version.
   */
  readonly isExcludedAfterLeak: boolean;
  readonly nowMs: number;
}

/** The outcome of a key proof. The caller must store `history` even after a refusal, which may have frozen the key. */
export type ProofDecision = { readonly history: ProofHistory } & (
  | { readonly kind: 'granted' | 'late' | 'frozen' }
  | { readonly kind: 'needs_approval'; readonly because: ApprovalReason }
);

/**
 * Decides whether to grant a recovery or a key rotation, and returns the outcome with the updated history:
 * - `granted`: the request may proceed.
 * - `late`: the counter is outdated, but the hub's counter has changed since the challenge. Nothing changes.
 * - `frozen`: a key rotation is refused because the key is frozen.
 * - `needs_approval`: a recovery is refused until an operator approves it.
 *
 * Any other outdated counter freezes the key, unless the request is a retry of the last granted request.
 */
export function decideKeyProof(before: ProofHistory, proof: KeyProof, context: ProofContext): ProofDecision {
  const isRetry = proof.counter + 1 === before.counter && proof.attempt === before.attempt;
  // A counter that is ahead is accepted, because the hub may have been restored from a backup.
  const isOutdated = proof.counter < before.counter && !isRetry;
  // The network may deliver a request after the host has completed later ones, so this is no evidence of a copy. A real
  // copy is detected when it tries again with a new challenge.
  if (isOutdated && proof.counterAtChallenge !== before.counter) return { kind: 'late', history: before };

  // Freezing cancels an earlier approval, because the operator who gave it did not know about the copy.
  const history = isOutdated && !before.isFrozen ? { ...before, isFrozen: true, approvedAtMs: null } : before;
  const counted = isOutdated ? history : { ...history, counter: proof.counter + 1, attempt: proof.attempt };
  if (proof.wants === 'rotation') {
    if (history.isFrozen) return { kind: 'frozen', history };
    return { kind: 'granted', history: counted };
  }
  const because = whyApprovalIsNeeded(history, context);
  if (because !== null && !isApproved(history, context.nowMs)) return { kind: 'needs_approval', because, history };
  return { kind: 'granted', history: { ...counted, waiting: null } };
}

/**
 * Returns the history with the key unfrozen. The hub then accepts any counter once, and asks the host for a new key.
 * Only one of the machines that have the old key can get its new key pinned.
 */
export function unfreeze(history: ProofHistory): ProofHistory {
  return { ...history, counter: 0, attempt: null, isFrozen: false, isRotationRequested: true };
}

/**
 * Returns the time from which the hub asks the host for a new key, or 0 if a rotation has already been requested.
 * Returns `null` if the key must not rotate, because it is frozen or was trusted on first use.
 */
export function keyRotationDueMs(
  pin: { readonly fingerprint: Fingerprint; readonly trustSource: TrustSource; readonly sinceMs: number },
  history: ProofHistory,
  maxAgeMs: number = limits.hostKeyLifetimeMs,
): number | null {
  if (pin.trustSource === 'first-use' || history.isFrozen) return null;
  if (history.isRotationRequested) return 0;
  // Hosts that joined together must not all rotate within one heartbeat interval.
  const spreadMs = Math.min(HOST_KEY_SPREAD_MS, Math.ceil(maxAgeMs / 10));
  const earlyMs = Number.parseInt(pin.fingerprint.slice(0, 10), 16) % spreadMs;
  return pin.sinceMs + maxAgeMs - earlyMs;
}

function whyApprovalIsNeeded({ isFrozen }: ProofHistory, context: ProofContext): ApprovalReason | null {
  if (isFrozen) return 'copied_disk';
  if (context.isExcludedAfterLeak) return 'excluded_after_leak';
  return context.policy === 'operator' ? 'policy' : null;
}

/**
 * Returns whether an operator's approval is valid now. An approval lasts for a period instead of a single use, so that
 * a lost response does not require a second approval.
 */
function isApproved({ approvedAtMs }: ProofHistory, nowMs: number): boolean {
  return approvedAtMs !== null && approvedAtMs <= nowMs && nowMs < approvedAtMs + limits.recoveryApprovalMs;
}
