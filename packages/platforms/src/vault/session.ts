/**
 * Maintains one Vault token for all callers in the process. It logs in on first use, and renews the token in the
 * background after two thirds of its TTL. It logs in again only when it must, because an AppRole secret id may work
 * only once: when the token cannot be renewed further, has no uses left, or may be the cause of a denied request.
 */
import { isPlatformError } from '../secret-store.ts';
import { isTokenValid, type Login, renewToken, withHint } from './auth-calls.ts';
import { isEnding, type Lease, leaseOfLogin, postponed, timesOf } from './lease.ts';
import type { TokenSource, VaultPorts } from './ports.ts';

/** A denial does not replace a younger token, so that a missing permission does not cause a login for every request. */
const MIN_LOGIN_AGE_MS = 10_000;
const OLD_POLICIES_HINT = 'edit the policy, or add one to the role and restart Rollcall';

/**
 * Returns a token source whose `use` runs a request with a valid token. If Vault denies the request and a newer token
 * is available, the request is repeated once with that token. If renewal and login fail, the current token stays in use
 * until it expires, and a warning is logged.
 */
export function createSession(ports: VaultPorts, login: Login): TokenSource {
  const now = ports.monotonic;
  let lease: Lease | undefined;
  let loggedInAtMs = -Infinity;
  let usesLeft = Infinity;
  let pending: Promise<Lease> | undefined;
  /** Whether another login was known to be free of any risk of a lockout, as of the last denial. */
  let canLogInFreely = true;
  let lastWarning: string | undefined;

  const liveLease = (): Lease | undefined => (lease !== undefined && now() < lease.expiresAtMs ? lease : undefined);
  const isSafe = (token: string): Promise<boolean> => login.isSafe(token).catch(() => false);

  /**
   * Runs `change` unless another change of the token is in progress, in which case it returns that one's result.
   * Afterward, it schedules the next renewal.
   */
  function share(change: () => Promise<Lease>): Promise<Lease> {
    pending ??= change().finally(() => {
      pending = undefined;
      const live = liveLease();
      if (live !== undefined) ports.wakeAfter(live.refreshAtMs - now(), refreshInBackground);
    });
    return pending;
  }

  async function logIn(): Promise<Lease> {
    const sentAtMs = now();
    const auth = await login.logIn();
    lease = leaseOfLogin(auth, sentAtMs);
    usesLeft = auth.num_uses || Infinity;
    [loggedInAtMs, lastWarning] = [now(), undefined];
    return lease;
  }

  /**
   * Renews the token, or logs in if there is none, it cannot be renewed, or it nears its maximum lifetime. It tries to
   * renew even a token that seems expired, because the response to its last renewal may have been lost.
   */
  async function renewOrLogIn(): Promise<Lease> {
    const before = lease;
    const sentAtMs = now();
    if (before === undefined) return logIn();
    const ttlSeconds = before.isRenewable ? await renewToken(ports, before.token).catch(throwWhileLive) : undefined;
    const after = ttlSeconds === undefined ? before : { ...before, ...timesOf(ttlSeconds, sentAtMs) };
    lease = after;
    // Call `isSafe` while a valid token exists, so that the login method can find out whether its credential has
    // expired.
    if (liveLease() !== undefined) await isSafe(after.token);
    return after === before || isEnding(before, after) ? logIn() : after;
  }

  /**
   * Rethrows a failed renewal while the token is still valid, because an outage is no reason to use up a credential.
   * Once the token has expired, a login follows, because Vault also answers 500 for a token whose role has changed.
   */
  function throwWhileLive(error: unknown): undefined {
    if (liveLease() !== undefined) throw error;
  }

  /** Handles a failed refresh by warning and scheduling a retry. Rethrows the error if no valid token is left. */
  function keepOldToken(error: unknown): Lease {
    const live = liveLease();
    if (live === undefined || !isPlatformError(error)) throw error;
    if (lastWarning !== error.message)
      ports.warn('cannot renew or replace the Vault token; correct the cause before the token expires', error.message);
    lastWarning = error.message;
    lease = postponed(live, now());
    return lease;
  }

  function refresh(): Promise<Lease> {
    return share(() => renewOrLogIn().catch(keepOldToken));
  }

  function refreshInBackground(): void {
    // Ignore the error. Once the token has expired, the next request tries again and receives the error.
    refresh().catch(() => undefined);
  }

  /** After a denied request, logs in again if the token is invalid or a login is safe. Otherwise keeps the token. */
  async function replaceDenied(denied: Lease): Promise<Lease> {
    if (!(await isTokenValid(ports, denied.token))) {
      // If this login fails, the old token stays in use, because a gateway in front of Vault may have denied both.
      return logIn();
    }
    // The token is valid, but only a new token includes policies that have since been added to the role.
    canLogInFreely = await isSafe(denied.token);
    return canLogInFreely ? logIn().catch(() => denied) : denied;
  }

  /**
   * Counts one use of the token, and logs in first if none is left. With `token_num_uses`, a few stores can exhaust a
   * token while it is still too young to be replaced after a denial.
   */
  async function reserveUse(known: Lease): Promise<Lease> {
    if (usesLeft === 0) return reserveUse(await share(logIn));
    usesLeft -= 1;
    return lease ?? known;
  }

  return {
    async use(request) {
      const used = await reserveUse(liveLease() ?? (await refresh()));
      if (now() >= used.refreshAtMs) refreshInBackground();
      return request(used.token).catch(async (error: unknown) => {
        if (!isPlatformError(error, 'denied')) throw error;
        const isSuspect = lease?.token === used.token && now() - loggedInAtMs > MIN_LOGIN_AGE_MS;
        const newer = isSuspect ? await share(() => replaceDenied(used)) : (lease ?? used);
        if (newer.token !== used.token) return request((await reserveUse(newer)).token);
        throw canLogInFreely ? error : withHint(error, OLD_POLICIES_HINT, error.permission);
      });
    },
  };
}
