/**
 * Picks the next action, in this order: write pending state, join, fetch the trust bundle, request
 * certificates, send a heartbeat.
 */

import { encodeBase64url } from '@rollcall/core/bytes';
import type { SecretBytes } from '@rollcall/core/keys';
import { isTimeCheckDue } from '../clock/clock.ts';
import { withNewKey, withoutPendingKeys } from '../host-keys/host-keys.ts';
import { chooseBearer } from '../hub/bearer.ts';
import { waitMs } from '../hub/failures.ts';
import { heartbeatRequest, joinRequest, timeRequest, trustBundleRequest } from '../hub/hub-requests.ts';
import { dueCertificate } from '../identities/certificates.ts';
import type { AgentState, LogAction, Moment, TickResult, Write } from '../state/agent-state.ts';
import type { DurableState, PendingJoin } from '../state/durable-state.ts';
import { requestCertificate } from './on-certificate.ts';
import { proveKeyIfDue } from './on-key-proof.ts';
import { nothingDelivered, send, write } from './step.ts';

export function nextAction(state: AgentState, now: Moment, logs: readonly LogAction[] = []): TickResult {
  const { durable, onDisk, toRedeem, keyToJoin, diskProblem } = state;
  // A join token works only once, so do not redeem it while the new credential cannot be stored.
  const isBlocked = diskProblem !== undefined && bearerToSend(state, now) === undefined;
  if (onDisk && toRedeem === undefined && !isBlocked) return ask(state, now, logs);
  const keyed = keyToJoin === undefined ? durable : withoutPendingKeys(withNewKey(state, keyToJoin));
  // A token from after a rotation revokes the hub's old keys before the first request. An equal serial counts
  // too: an attacker may have relayed the new hub key, but withheld the new TLS key.
  const hubKeys = (state.tokenKeys?.hubKeySerial ?? 0) >= durable.hubKeySerial ? state.tokenKeys : {};
  const next = onDisk && toRedeem !== undefined ? { ...keyed, ...hubKeys, joining: toRedeem } : durable;
  return write(state, startingWrite(state, next, now), logs);
}

/** Requests whatever this host still needs from the hub, or else sends a heartbeat. */
export function ask(state: AgentState, now: Moment, logs: readonly LogAction[]): TickResult {
  if (isTimeCheckDue(state, now)) return requestTime(state, now, logs);
  const bearer = bearerToSend(state, now);
  const joining = joinToSend(state, bearer !== undefined);
  if (joining !== undefined) {
    return send(state, { route: 'join' }, { type: 'post_join', request: joinRequest(state, joining) }, logs);
  }
  // `decideStart` rejects a state that has neither a bearer nor a join token.
  if (bearer === undefined) throw new TypeError('agent: no bearer to send');
  if (state.durable.roots.length === 0) {
    return send(
      state,
      { route: 'trustBundle' },
      { type: 'fetch_trust_bundle', request: trustBundleRequest(state) },
      logs,
    );
  }
  const proving = proveKeyIfDue(state, now, logs);
  if (proving !== undefined) return proving;
  const due = dueCertificate(state, now);
  if (due !== undefined) return requestCertificate(state, due, now, logs);
  const next = { ...state, seq: state.seq + 1 };
  const asking = {
    route: 'heartbeat',
    ...(bearer.version === undefined ? {} : { bearerVersion: bearer.version }),
  } as const;
  return send(next, asking, { type: 'post_heartbeat', request: heartbeatRequest(next, bearer.key, now) }, logs);
}

/** The bearer for the next heartbeat. It has no version if it is derived from an existing fleet's master key. */
export function bearerToSend(
  { durable, bearer, fleet }: AgentState,
  now: Moment,
): { readonly version?: number; readonly key: SecretBytes<'host-key'> } | undefined {
  const master = durable.assignments.get('master');
  return master === undefined ? fleet : chooseBearer(master, bearer, now.monotonicMs);
}

/**
 * A host that has a bearer alternates joins with heartbeats, so a bad join token cannot stop its heartbeats. It does
 * not join while the disk is unwritable: joining revokes the current credential, and the new one would be lost.
 */
function joinToSend(state: AgentState, hasBearer: boolean): PendingJoin | undefined {
  if (hasBearer && state.diskProblem !== undefined) return undefined;
  const isTurn = !hasBearer || (!state.joiningRefused && state.lastRoute !== 'join');
  return isTurn ? state.durable.joining : undefined;
}

const NONCE_BYTES = 16;

/** Leaves `lastRoute` unchanged, so that other requests keep alternating. */
function requestTime(state: AgentState, now: Moment, logs: readonly LogAction[]): TickResult {
  const nonce = encodeBase64url(now.random(NONCE_BYTES));
  return {
    state: { ...state, doing: { kind: 'asking', route: 'time', nonce } },
    actions: [...logs, { type: 'post_time', request: timeRequest(state, nonce) }],
  };
}

function startingWrite(state: AgentState, next: DurableState, now: Moment): Write {
  const wakeAtMs = now.monotonicMs + waitMs(state.failures + 1, undefined, now);
  return { ...nothingDelivered, isStartupWrite: true, next, continueImmediately: true, wakeAtMs };
}
