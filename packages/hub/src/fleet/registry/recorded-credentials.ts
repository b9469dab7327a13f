/**
 * Reconciles host keys, random host tokens and auth method rules between the database and the trust record. The trust
 * record is a file outside the database that lists revocations, so that restoring an old database cannot undo them.
 * This file reads the credentials to record, applies the record on top of rows that may be outdated, and lists the
 * writes that repair a restored database.
 */
import { type AuthMethodPolicy, authMethods, noPolicy } from '@rollcall/core/auth-methods';
import { decodeBase64url, encodeBase64url, encodeHex } from '@rollcall/core/bytes';
import { type CredentialsSeen, findNewerPin, restorePolicy, type TrustRecord } from '@rollcall/core/pins';
import { HostPublicKey } from '@rollcall/core/seal';
import type { LostChange } from '@rollcall/protocol';
import {
  deleteAuthMethodRule,
  FLEET,
  findAuthMethodPolicy,
  listAuthMethodPolicies,
  writeAuthMethodRule,
} from '../../access/auth-methods/auth-policies.ts';
import {
  type HostTokenRecord,
  listHostTokens,
  type StoredHostToken,
  writeHostToken,
} from '../../access/host-tokens/host-tokens.ts';
import { inBatches } from '../../database/batches.ts';
import { onlyHosts } from '../../database/host-filter.ts';
import type { Db, Tx } from '../../database/schema.ts';
import type { Vault } from '../../database/vault.ts';
import {
  deleteHostKeys,
  historyOf,
  keysInState,
  listRotatedPins,
  type PinnedKey,
  writeHostKeys,
} from '../pins/host-keys.ts';
import { readStoredTrust, type StoredTrust } from './stored-trust.ts';

/**
 * Returns the rotated pinned keys, the digests of the live host tokens, and the auth method rules of `scopes`, for the
 * trust record. A scope is a host id or `FLEET`. Skips damaged keys and tokens, so that the record keeps what it has.
 */
export async function readCredentials(db: Db, vault: Vault, scopes: readonly string[]): Promise<CredentialsSeen> {
  const pins = new Map<string, { incarnation: number; generation: number; sinceMs: number; key: string }>();
  const hostTokens = new Map<string, string[]>();
  const policies = new Map<string, AuthMethodPolicy>();
  for (const batch of inBatches(scopes)) {
    const filter = onlyHosts(batch);
    for (const pin of await listRotatedPins(db, vault, filter)) {
      const { incarnation, generation = 0 } = historyOf(pin);
      pins.set(pin.host, { incarnation, generation, sinceMs: pin.since, key: encodeBase64url(pin.public) });
    }
    const tokensOf = await listHostTokens(db, vault, filter);
    const policyOf = await listAuthMethodPolicies(db, vault, filter);
    for (const scope of batch) {
      policies.set(scope, policyOf.get(scope) ?? noPolicy);
      const tokens = tokensOf.get(scope) ?? [];
      if (tokens.some(({ token }) => token === 'unreadable')) continue;
      hostTokens.set(
        scope,
        liveOf(tokens).map(({ digest }) => encodeHex(digest)),
      );
    }
  }
  return { pins, hostTokens, policies };
}

/** Returns the host's stored rows, with the newer key, revoked tokens and rules from the trust record applied. */
export function withRecord(record: TrustRecord, id: string, stored: StoredTrust): StoredTrust {
  const { keys, intactPin, hostTokens } = stored;
  if (!record.pins.has(id) && !record.policies.has(id) && hostTokens.length === 0) return stored;
  return {
    ...stored,
    keys: keys === 'unreadable' ? keys : keys.map((key) => (key.state === 'pinned' ? newestPin(record, key) : key)),
    intactPin: intactPin && newestPin(record, intactPin),
    hostTokens: hostTokens.map((row) =>
      row.token !== 'unreadable' && isRevoked(record, row.token)
        ? { ...row, token: { ...row.token, isLive: false } }
        : row,
    ),
    authMethods: newestPolicy(record, id, stored.authMethods),
  };
}

/**
 * Returns the newer key from the trust record if the host has replaced `stored`, and otherwise the same `stored`
 * object.
 */
export function newestPin(record: TrustRecord, stored: PinnedKey): PinnedKey {
  const history = historyOf(stored);
  const newer = findNewerPin(record, stored.host, history);
  if (newer === undefined) return stored;
  const { bytes, fingerprint } = new HostPublicKey(decodeBase64url(newer.key) ?? new Uint8Array());
  return {
    ...stored,
    public: bytes,
    fingerprint,
    since: newer.sinceMs,
    proofs: JSON.stringify({ ...history, generation: newer.generation }),
  };
}

/**
 * Returns the auth method rules to enforce. The rules in the trust record apply only while a restore waits for
 * confirmation, because operators may allow an auth method again afterward.
 */
export function newestPolicy(record: TrustRecord, scope: string, stored: AuthMethodPolicy): AuthMethodPolicy {
  return record.isBehind ? restorePolicy(record, scope, stored) : stored;
}

interface Repair {
  readonly lost: LostChange;
  readonly write: (tx: Tx) => Promise<unknown>;
}

/** Returns the changes that the trust record has and the database lacks, each with a function that writes it again. */
export async function findRepairs(tx: Db, vault: Vault, record: TrustRecord): Promise<Repair[]> {
  const repairs = ruleRepairs(vault, record, FLEET, await findAuthMethodPolicy(tx, vault, FLEET));
  for await (const { hosts } of readStoredTrust(tx, vault)) {
    for (const [host, stored] of hosts) {
      repairs.push(
        ...credentialRepairs(vault, record, host, stored),
        ...ruleRepairs(vault, record, host, stored.authMethods),
      );
    }
  }
  return repairs;
}

function credentialRepairs(vault: Vault, record: TrustRecord, host: string, stored: StoredTrust): Repair[] {
  const repairs = liveOf(stored.hostTokens)
    .filter((token) => isRevoked(record, token))
    .map(
      (token): Repair => ({
        lost: { kind: 'host_token', host, name: token.id },
        write: (tx) => writeHostToken(tx, vault, { ...token, isLive: false }),
      }),
    );
  const [replaced] = stored.keys === 'unreadable' ? [stored.intactPin] : keysInState(stored.keys, 'pinned');
  const pin = replaced && newestPin(record, replaced);
  if (pin === undefined || pin === replaced) return repairs;
  const write = async (tx: Tx) => {
    await deleteHostKeys(tx, host, replaced?.fingerprint);
    await writeHostKeys(tx, vault, [pin]);
  };
  return [{ lost: { kind: 'host_key', host, name: pin.fingerprint }, write }, ...repairs];
}

function ruleRepairs(vault: Vault, record: TrustRecord, scope: string, stored: AuthMethodPolicy): Repair[] {
  const newest = newestPolicy(record, scope, stored);
  return authMethods.flatMap((authMethod): Repair[] => {
    const rule = newest[authMethod];
    if (rule === 'unreadable' || rule === stored[authMethod]) return [];
    const write = (tx: Tx) =>
      rule === undefined
        ? deleteAuthMethodRule(tx, scope, authMethod)
        : writeAuthMethodRule(tx, vault, { scope, authMethod, rule });
    return [{ lost: { kind: 'auth_method', host: scope === FLEET ? null : scope, name: authMethod }, write }];
  });
}

function liveOf(stored: readonly StoredHostToken[]): HostTokenRecord[] {
  return stored.flatMap(({ token }) => (token !== 'unreadable' && token.isLive ? [token] : []));
}

function isRevoked({ revokedHostTokens }: TrustRecord, { digest }: HostTokenRecord): boolean {
  return revokedHostTokens.has(encodeHex(digest));
}
