/**
 * Verifies and applies the deliveries in a response from the hub. A delivery is an encrypted message that carries an
 * assignment: the versions of one secret that this host should accept and send. Each delivery applies atomically, and
 * never replaces a newer revision. The functions only compute the new state, which the caller must write to disk.
 */
import { type ErrorCode, isRollcallError } from '@rollcall/core/errors';
import type { JsonValue } from '@rollcall/core/json';
import { parseSecretName } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { type Assignment, isDrop, openDelivery } from '@rollcall/core/seal';
import type { LogAction, Refusal } from '../state/agent-state.ts';
import type { DurableState } from '../state/durable-state.ts';

/** After this many consecutive refusals for one secret, the log level changes from warning to error. */
const REFUSALS_BEFORE_ERROR = 3;

/** Agents up to 0.3.0 cannot read a state with more assignments. */
export const PORTABLE_ASSIGNMENTS = 64;

export interface AppliedDeliveries {
  /** The new state. It takes effect only after it is written to disk. */
  readonly next: DurableState;
  readonly applied: readonly Assignment[];
  /** The refusals by secret. They replace the previous ones, so a response without a bad delivery clears them. */
  readonly refused: ReadonlyMap<string, Refusal>;
  readonly logs: readonly LogAction[];
}

/**
 * Decrypts and applies each delivery, and skips those that the host has already applied. An invalid delivery does not
 * throw or affect the others: it is recorded in `refused` and `logs`, and its secret keeps the current assignment.
 */
export function applyDeliveries(
  durable: DurableState,
  deliveries: readonly JsonValue[],
  refusedBefore: ReadonlyMap<string, Refusal>,
): AppliedDeliveries {
  let next = durable;
  const applied: Assignment[] = [];
  const refused = new Map<string, Refusal>();
  const logs: LogAction[] = [];
  for (const delivery of deliveries) {
    try {
      const opened = openDelivery(delivery, {
        host: next.host,
        hostKeys: next.hostKeys,
        held: (secret) => next.assignments.get(secret),
        hubRoot: next.hubRoot,
        highestSerial: next.hubKeySerial,
      });
      if (opened.kind === 'held') continue;
      next = withAssignment(next, opened.assignment, opened.hubKeySerial);
      applied.push(opened.assignment);
    } catch (error) {
      if (!isRollcallError(error)) throw error;
      const secret = unverifiedSecret(delivery);
      const refusal = countRefusal(refusedBefore.get(secret), error.code);
      refused.set(secret, refusal);
      logs.push(refusalLine(secret, refusal, error.details['what']));
    }
  }
  return { next, applied, refused, logs };
}

/**
 * Returns the state with the hub's list of the secrets that have an issuer, such as database logins. Returns the same
 * object if the list is unchanged, or is `undefined` because the hub does not send it.
 */
export function withIssued(durable: DurableState, issued: readonly string[] | undefined): DurableState {
  return issued === undefined || issued.join() === (durable.issued ?? []).join() ? durable : { ...durable, issued };
}

/** Marks deliveries that could not be written as refused, so that the hub learns the reason. */
export function refuseUnwritten(
  refused: ReadonlyMap<string, Refusal>,
  before: ReadonlyMap<string, Refusal>,
  secrets: readonly string[],
  reason: ErrorCode,
): ReadonlyMap<string, Refusal> {
  return new Map([...refused, ...secrets.map((secret) => [secret, countRefusal(before.get(secret), reason)] as const)]);
}

function withAssignment(durable: DurableState, assignment: Assignment, hubKeySerial: number): DurableState {
  const assignments = new Map(durable.assignments);
  // Move the dropped secret to the end of the map, so that it is evicted last.
  if (isDrop(assignment)) assignments.delete(assignment.secret);
  assignments.set(assignment.secret, assignment);
  return {
    ...durable,
    assignments: evictDropped(assignments),
    hubKeySerial: Math.max(durable.hubKeySerial, hubKeySerial),
  };
}

/**
 * Removes the oldest entries of dropped secrets while the map is over its size limit. A secret that was removed from
 * the host ("dropped") keeps an entry with its revision, so that replayed deliveries are refused.
 */
function evictDropped(assignments: Map<string, Assignment>): ReadonlyMap<string, Assignment> {
  // A host with few secrets uses the lower limit, so that it can still be downgraded to 0.3.0.
  const isPortable =
    assignments.size <= PORTABLE_ASSIGNMENTS + 1 &&
    [...assignments.values()].filter((held) => !isDrop(held)).length <= limits.presentedTokens + 1;
  for (const [secret, held] of assignments) {
    if (assignments.size <= (isPortable ? PORTABLE_ASSIGNMENTS : limits.secretsPerHost)) break;
    if (isDrop(held)) assignments.delete(secret);
  }
  return assignments;
}

function countRefusal(before: Refusal | undefined, reason: ErrorCode): Refusal {
  return { reason, times: (before?.times ?? 0) + 1 };
}

function refusalLine(secret: string, { reason, times }: Refusal, what: unknown): LogAction {
  return {
    type: 'log',
    level: times >= REFUSALS_BEFORE_ERROR ? 'error' : 'warn',
    message: 'the agent rejected a delivery and keeps its current secrets; see `rollcall agent status`',
    fields: { code: reason, of: secret, times, ...(typeof what === 'string' ? { what } : {}) },
  };
}

/** The secret name that a delivery claims, for reports only. Returns `unknown` if the name is missing or invalid. */
function unverifiedSecret(delivery: JsonValue): string {
  try {
    return parseSecretName((delivery as { readonly secret?: unknown } | null)?.secret);
  } catch {
    return 'unknown';
  }
}
