/**
 * Decides whether the agent may listen on the network. It needs a credential to require from callers, a certificate,
 * and a recent confirmation that the hub still accepts its master key version. Otherwise an attacker with an old master
 * key could send commands to a host that missed a rotation.
 */
import type { ErrorCode } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Assignment } from '@rollcall/core/seal';
import type { Confirmation } from '../state/agent-state.ts';
import { MASTER } from './acceptance.ts';

export interface ListenerInputs {
  /** The listen address, or `undefined` if no listener is configured. */
  readonly listen: string | undefined;
  readonly assignments: ReadonlyMap<string, Assignment>;
  /** True if the host has no credential to require from callers. */
  readonly isEmpty: boolean;
  readonly certificate: { readonly notBeforeMs: number; readonly notAfterMs: number } | undefined;
  readonly confirmation: Confirmation | undefined;
  /** Whether the machine has been suspended since the confirmation arrived. */
  readonly hasResumed: boolean;
  readonly isOpen: boolean;
  /** Whether deliveries from the last response are still being written, and so are missing from `assignments`. */
  readonly isPersisting: boolean;
}

export type ListenerDecision = { readonly open: true } | { readonly open: false; readonly reason: ListenerReason };

export type ListenerReason = Extract<
  ErrorCode,
  | 'listener_not_configured'
  | 'listener_no_credential'
  | 'listener_no_certificate'
  | 'listener_unconfirmed'
  | 'listener_certificate_expired'
>;

export function decideListener(inputs: ListenerInputs, nowMonotonicMs: number): ListenerDecision {
  const { listen, assignments, isEmpty, certificate, confirmation, hasResumed } = inputs;
  if (listen === undefined) return closed('listener_not_configured');
  if (isEmpty) return closed('listener_no_credential');
  if (certificate === undefined) return closed('listener_no_certificate');
  if (confirmation === undefined || hasResumed) return closed('listener_unconfirmed');
  const elapsedMs = nowMonotonicMs - confirmation.monotonicMs;
  // Missed deliveries arrive with the confirmation. Opening before they apply would reject callers with a newer token.
  if (inputs.isPersisting && !inputs.isOpen) return closed('listener_unconfirmed');
  // If the clock went backward, the confirmation's age is unknown.
  if (elapsedMs < 0 || elapsedMs >= (confirmation.windowMs ?? limits.gracePeriodMs))
    return closed('listener_unconfirmed');
  if (!isConfirmed(assignments.get(MASTER), confirmation)) return closed('listener_unconfirmed');
  // Use the hub's clock, because the host's wall clock may be wrong.
  const hubNowMs = confirmation.hubTimeMs + elapsedMs;
  const isValid = hubNowMs >= certificate.notBeforeMs && hubNowMs < certificate.notAfterMs;
  return isValid ? { open: true } : closed('listener_certificate_expired');
}

/** A hub that was restored from before a rotation knows only the older of the host's two versions. */
function isConfirmed(master: Assignment | undefined, { masterVersions }: Confirmation): boolean {
  if (master === undefined) return false;
  const newest = Math.max(...masterVersions);
  const isHubBehind = newest < master.send && master.accept.some(({ version }) => version === newest);
  return masterVersions.includes(master.send) || isHubBehind;
}

/**
 * A recovery delivers a version that the hub accepts now. Counting it as confirmed keeps an open listener open until the
 * next heartbeat, as after a restore that lost a rotation. It neither opens a closed listener nor extends the confirmation.
 */
export function confirmRecovered(
  confirmation: Confirmation,
  before: ListenerInputs['assignments'],
  after: ListenerInputs['assignments'],
): Confirmation {
  const former = before.get(MASTER)?.send;
  const send = after.get(MASTER)?.send;
  if (former === undefined || send === undefined || !confirmation.masterVersions.includes(former)) return confirmation;
  return send === former ? confirmation : { ...confirmation, masterVersions: [former, send] };
}

function closed(reason: ListenerReason): ListenerDecision {
  return { open: false, reason };
}
