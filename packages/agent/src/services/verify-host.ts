/** Asks the hub whether a credential belongs to a host. Only the hub knows which hosts are suspended or evicted. */
import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Clock, Transport } from '@rollcall/core/ports';
import { whoAmIRequest } from '../hub/hub-requests.ts';
import type { AgentState } from '../state/agent-state.ts';

export const VERIFIED_HOSTS = 10_000;
/** Concurrent verification requests to the hub on behalf of services. */
export const PENDING_VERIFICATIONS = 64;

export type VerifyHost = (host: string, authorization: string) => Promise<boolean>;

/** `known` is for credentials that the hub has accepted before, and `unknown` for all others. */
type Lanes<T> = Readonly<Record<'known' | 'unknown', T>>;

/**
 * Caches acceptances briefly and never caches refusals. Rejects if the hub is unavailable. Known credentials have their own slots and
 * their own connection, so that a flood of invalid tokens cannot delay them.
 */
export function createHostVerifier(
  { clock, transports }: { readonly clock: Clock; readonly transports: Lanes<Transport> },
  state: () => AgentState,
): VerifyHost {
  /** An expired entry stays, and marks the credential as known. */
  const acceptedUntilMs = new Map<string, number>();
  const pendingIn: Lanes<Map<string, Promise<boolean>>> = { known: new Map(), unknown: new Map() };

  const ask = async (transport: Transport, host: string, authorization: string): Promise<boolean> => {
    const answer = await transport.request(whoAmIRequest(state(), host, authorization));
    if (answer.status === 401 || answer.status === 403) return false;
    if (answer.status !== 200) throw new RollcallError('unavailable', { status: answer.status });
    return decode.anyObject(parseJson(answer.body), 'identity')['host'] === host;
  };

  const remember = (key: string, isProven: boolean): boolean => {
    acceptedUntilMs.delete(key);
    if (isProven) acceptedUntilMs.set(key, clock.monotonic() + limits.verifiedHostMs);
    const [oldest] = acceptedUntilMs.keys();
    if (acceptedUntilMs.size > VERIFIED_HOSTS && oldest !== undefined) acceptedUntilMs.delete(oldest);
    return isProven;
  };

  return async (host, authorization) => {
    const key = hash('sha256', `${host}\n${authorization}`);
    if ((acceptedUntilMs.get(key) ?? 0) > clock.monotonic()) return true;
    const lane = acceptedUntilMs.has(key) ? 'known' : 'unknown';
    const pending = pendingIn[lane];
    const asked = pending.get(key);
    if (asked !== undefined) return asked;
    if (pending.size >= PENDING_VERIFICATIONS) throw new RollcallError('unavailable');
    const asking = ask(transports[lane], host, authorization)
      .then((isProven) => remember(key, isProven))
      .finally(() => pending.delete(key));
    pending.set(key, asking);
    return asking;
  };
}
