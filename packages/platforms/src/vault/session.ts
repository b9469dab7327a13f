/** One login for all callers. It renews its token for as long as Vault allows, because a secret id may work only once. */
import { isPlatformError } from '../secret-store.ts';
import { isTokenValid, type Login, renewToken, withHint } from './auth-calls.ts';
import { isEnding, type Lease, leaseOfLogin, postponed, timesOf } from './lease.ts';
import type { TokenSource, VaultPorts } from './ports.ts';

/** A missing permission must not create a new token with every request. */
const MIN_LOGIN_AGE_MS = 10_000;
const OLD_POLICIES_HINT = 'edit the policy, or add one to the role and restart Rollcall';

export function createSession(ports: VaultPorts, login: Login): TokenSource {
  const now = ports.monotonic;
  let lease: Lease | undefined;
  let loggedInAtMs = -Infinity;
  let usesLeft = Infinity;
  let pending: Promise<Lease> | undefined;
  let canLogInFreely = true;
  let lastWarning: string | undefined;

  const liveLease = (): Lease | undefined => (lease !== undefined && now() < lease.expiresAtMs ? lease : undefined);
  const isSafe = (token: string): Promise<boolean> => login.isSafe(token).catch(() => false);

  /** Only one change of the lease runs at a time, and later callers share its result. */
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

  /** Also tries to renew a token that seems expired, because the response to its last renewal may have been lost. */
  async function renewOrLogIn(): Promise<Lease> {
    const before = lease;
    const sentAtMs = now();
    if (before === undefined) return logIn();
    const ttlSeconds = before.isRenewable ? await renewToken(ports, before.token).catch(throwWhileLive) : undefined;
    const after = ttlSeconds === undefined ? before : { ...before, ...timesOf(ttlSeconds, sentAtMs) };
    lease = after;
    // Lets the login notice an expired credential while there is a token to ask with.
    if (liveLease() !== undefined) await isSafe(after.token);
    return after === before || isEnding(before, after) ? logIn() : after;
  }

  /** An outage is no reason to spend a credential. But Vault also answers 500 for a token whose role has changed. */
  function throwWhileLive(error: unknown): undefined {
    if (liveLease() !== undefined) throw error;
  }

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
    // Once the token has expired, the next request tries again and gets the error.
    refresh().catch(() => undefined);
  }

  async function replaceDenied(denied: Lease): Promise<Lease> {
    if (!(await isTokenValid(ports, denied.token))) {
      // If the login fails, the token gets another chance: a gateway in front of Vault may have denied both.
      return logIn();
    }
    // Only a new token has the policies that were added to the role.
    canLogInFreely = await isSafe(denied.token);
    return canLogInFreely ? logIn().catch(() => denied) : denied;
  }

  /** With `token_num_uses`, a few stores can use a token up while it is too young to be replaced after a denial. */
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
