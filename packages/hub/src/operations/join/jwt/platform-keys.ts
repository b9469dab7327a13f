/** The public keys of an issuer: pasted into the rule, or fetched and cached. */

import type { JwtRule } from '@rollcall/protocol';
import type { createLocalJWKSet, JSONWebKeySet } from 'jose';
import type { OwnCluster } from '../../../adapters/own-cluster.ts';

export const KEYS_FRESH_MS = 300_000; // 5 min
/** Hosts can still join during an outage of the issuer, but a key that it has withdrawn must not work forever. */
export const KEYS_USABLE_MS = 3_600_000; // 1 h
/** Anyone can cause a fetch, by sending a JWT with an unknown key id. */
export const FETCH_INTERVAL_MS = 5_000;

export interface KeyPorts {
  readonly clock: { monotonic(): number };
  /** Rejects with a message that operators may see. */
  readonly fetchJson: (url: string, ca: string | undefined) => Promise<unknown>;
  readonly cluster?: Pick<OwnCluster, 'issuer' | 'keys'> | undefined;
}

export type KeySet = ReturnType<typeof createLocalJWKSet>;

export interface KnownKeys {
  readonly keys: KeySet | undefined;
  /** Why the latest fetch failed. */
  readonly problem: string | undefined;
}

/** `isKeyMissing`: the cached keys did not verify a JWT, so the issuer may have a new one. */
export type PlatformKeys = (isKeyMissing: boolean) => Promise<KnownKeys>;

export function createPlatformKeys(rule: JwtRule, ports: KeyPorts): PlatformKeys {
  const { clock } = ports;
  let keys: KeySet | undefined;
  let problem: string | undefined;
  let loadedAtMs = Number.NEGATIVE_INFINITY;
  let triedAtMs = Number.NEGATIVE_INFINITY;
  let loading: Promise<void> | undefined;
  const load = async () => {
    try {
      const jose = await import('jose');
      const set: unknown = rule.jwks === undefined ? await fetchKeys(rule, ports) : JSON.parse(rule.jwks);
      keys = jose.createLocalJWKSet(set as JSONWebKeySet);
      loadedAtMs = clock.monotonic();
      problem = undefined;
    } catch (error) {
      problem = (error as Error).message;
    }
    triedAtMs = clock.monotonic();
    loading = undefined;
  };
  return async (isKeyMissing) => {
    const nowMs = clock.monotonic();
    if ((isKeyMissing || nowMs - loadedAtMs >= KEYS_FRESH_MS) && nowMs - triedAtMs >= FETCH_INTERVAL_MS) {
      loading ??= load();
      await loading;
    }
    return { keys: nowMs - loadedAtMs < KEYS_USABLE_MS ? keys : undefined, problem };
  };
}

/** An attacker who can change the keys in transit can join. */
export function isSafeKeyUrl(text: string): boolean {
  const url = URL.parse(text);
  if (url === null || url.username + url.password !== '') return false;
  return (
    url.protocol === 'https:' ||
    (url.protocol === 'http:' && ['127.0.0.1', '[::1]', 'localhost'].includes(url.hostname))
  );
}

/** The issuer of the hub's own cluster may be unreachable, or refuse anonymous requests. Its API server has the same keys. */
async function fetchKeys(rule: JwtRule, { fetchJson, cluster }: KeyPorts): Promise<unknown> {
  const fromIssuer = async (): Promise<unknown> =>
    fetchJson(rule.jwksUrl ?? (await discover(rule, fetchJson)), rule.issuerCa);
  const mayBeOwn = rule.platform === 'kubernetes' && (rule.jwksUrl ?? rule.issuerCa) === undefined;
  if (!cluster || !mayBeOwn || (await cluster.issuer().catch(() => undefined)) !== rule.issuer) return fromIssuer();
  return cluster.keys().catch((error: unknown) =>
    fromIssuer().catch(() => {
      throw error;
    }),
  );
}

async function discover({ issuer, issuerCa }: JwtRule, fetchJson: KeyPorts['fetchJson']): Promise<string> {
  const url = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
  const found = (await fetchJson(url, issuerCa)) as { issuer?: unknown; jwks_uri?: unknown } | null;
  if (found?.issuer !== issuer)
    throw new Error(
      `${url} reports a different issuer than the JWT rule; the two must match exactly, including any trailing slash`,
    );
  const keysUrl = String(found.jwks_uri);
  const isDowngrade = issuer.startsWith('https:') && !keysUrl.startsWith('https:');
  if (!isSafeKeyUrl(keysUrl) || isDowngrade) throw new Error(`${url} has no https:// URL in jwks_uri`);
  return keysUrl;
}
