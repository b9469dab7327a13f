import { load } from './adapters/load-file.ts';
import { systemClock, wallClockMs } from './adapters/system-clock.ts';
import { failure } from './client-error.ts';
import type { SignOn } from './messages.ts';
import { LEEWAY_MS, parseSignOnKeys, type SignOnClaims, verifySignOnToken } from './sign-on-token.ts';

/** The resolution of the uptime on Linux. */
const UPTIME_STEP_MS = 10;

export interface SignOnVerifierOptions {
  /** The `path` of a token file with `sign_on_from`. Read for each token, because a rotation changes the keys. */
  readonly directory: string;
  /**
   * Replaces the verifier's own memory, for several processes. It must store `id` atomically, keep it until `keepUntil`,
   * and return whether it was new.
   */
  readonly markUsed?: (id: string, keepUntil: Date) => boolean | Promise<boolean>;
}

/** Verifies sign-on tokens on a host, without calling the hub or the agent. Create one when your program starts. */
export class SignOnVerifier {
  readonly #options: SignOnVerifierOptions;
  readonly #used = new UsedSignOns();
  /** Not a date, because the host's clock may be corrected later. */
  readonly #startedAtUptimeMs = systemClock.now();

  constructor(options: SignOnVerifierOptions) {
    this.#options = options;
  }

  /** Accepts each token once. Rejects with `ClientError`. */
  async verify(token: string | null | undefined): Promise<SignOn> {
    const { directory, markUsed } = this.#options;
    const keys = await load(`${directory}/sign-on.json`, 'sign-on key', parseSignOnKeys);
    const nowMs = wallClockMs();
    const startedAtMs = nowMs - (systemClock.now() - this.#startedAtUptimeMs) - UPTIME_STEP_MS;
    const claims = verifySignOnToken(token, keys, nowMs);
    const { sub: user, resource, jti: id, exp } = claims;
    const isFirstUse = markUsed
      ? await markUsed(id, new Date(exp * 1_000 + LEEWAY_MS))
      : this.#used.markUsed(claims, nowMs, startedAtMs);
    if (!isFirstUse) throw failure('sign_on_used', 'The sign-on token was already used.');
    return { user, id, ...(resource !== undefined && { resource }) };
  }
}

/** The sign-on tokens that this process has accepted. It refuses those that are older than its memory. */
class UsedSignOns {
  readonly #used = new Map<string, SignOnClaims>();
  /** The latest `iat` of a forgotten token, which would be valid again if the clock were set back. */
  #forgottenUntil = 0;

  /** Returns whether this is the token's first use. Throws if an earlier process may have accepted it. */
  markUsed(claims: SignOnClaims, nowMs: number, startedAtMs: number): boolean {
    for (const { jti, iat, exp } of this.#used.values()) {
      if (nowMs < exp * 1_000 + LEEWAY_MS) break;
      this.#used.delete(jti);
      this.#forgottenUntil = Math.max(this.#forgottenUntil, iat);
    }
    if (claims.iat < Math.floor(startedAtMs / 1_000))
      throw failure('sign_on_expired', 'The sign-on token was issued before this verifier started.');
    if (claims.iat <= this.#forgottenUntil || this.#used.has(claims.jti)) return false;
    this.#used.set(claims.jti, claims);
    return true;
  }
}
