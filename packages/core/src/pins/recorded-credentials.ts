/**
 * The part of the trust record that covers host keys, random host tokens and the rules for auth methods. The trust
 * record is a file outside the hub's database that keeps a restore of an old backup from undoing revocations.
 *
 * These credentials can change without an increase of the host's incarnation (the counter that invalidates all its
 * earlier credentials), so they are recorded individually. `trust-record.ts` covers the rest.
 */
import { type AuthMethod, authMethods } from '../auth-methods/auth-method.ts';
import type { AuthMethodPolicy, AuthMethodRule } from '../auth-methods/policy.ts';
import { limits } from '../limits.ts';

export interface RecordedCredentials {
  /** The newest key of each host that has rotated its key recently. See `limits.recordedPins`. */
  readonly pins: ReadonlyMap<string, RecordedPin>;
  /** The keyed digests of each host's valid random tokens. */
  readonly hostTokens: ReadonlyMap<string, readonly string[]>;
  readonly revokedHostTokens: ReadonlySet<string>;
  /** The rules for auth methods, by host id. The empty id stands for the whole fleet. */
  readonly policies: ReadonlyMap<string, RecordedPolicy>;
}

export interface RecordedPin {
  readonly incarnation: number;
  readonly generation: number;
  readonly sinceMs: number;
  /** The public key in base64url. */
  readonly key: string;
}

/** The rule for each auth method. `null` means that an operator has removed the rule. */
type RecordedPolicy = Readonly<Partial<Record<AuthMethod, AuthMethodRule | null>>>;

/** The database's current credentials of the hosts that have changed. A host without an entry stays as recorded. */
export interface CredentialsSeen extends Pick<RecordedCredentials, 'pins' | 'hostTokens'> {
  readonly policies: ReadonlyMap<string, AuthMethodPolicy>;
}

export const noCredentials: RecordedCredentials & CredentialsSeen = {
  pins: new Map(),
  hostTokens: new Map(),
  revokedHostTokens: new Set(),
  policies: new Map<string, never>(),
};

/**
 * Returns the record updated from the database. A recorded token that is no longer among its host's valid tokens
 * becomes revoked. An unreadable rule leaves the recorded rule unchanged.
 */
export function recordCredentials(record: RecordedCredentials, seen: CredentialsSeen): RecordedCredentials {
  const hostTokens = new Map(record.hostTokens);
  const revokedHostTokens = new Set(record.revokedHostTokens);
  for (const [host, valid] of seen.hostTokens) {
    for (const digest of hostTokens.get(host) ?? []) if (!valid.includes(digest)) revokedHostTokens.add(digest);
    if (valid.length === 0) hostTokens.delete(host);
    else hostTokens.set(host, valid);
  }
  const policies = new Map(record.policies);
  for (const [scope, stored] of seen.policies) {
    const rules = { ...policies.get(scope) };
    for (const method of authMethods) {
      const rule = stored[method] ?? null;
      const hasOrHadRule = rule !== null || method in rules;
      if (rule !== 'unreadable' && hasOrHadRule) rules[method] = rule;
    }
    if (Object.keys(rules).length > 0) policies.set(scope, rules);
  }
  return { pins: withNewerPins(record.pins, seen.pins), hostTokens, revokedHostTokens, policies };
}

/**
 * Merges two records. The result has each host's newer key, the revoked tokens of both records, and the valid tokens of
 * `record` only.
 *
 * If both records have a rule for the same scope and auth method, the rule of `other` wins, unless `record` denies the
 * method. A denial in either record therefore always stays.
 */
export function mergeCredentials(record: RecordedCredentials, other: RecordedCredentials): RecordedCredentials {
  const policies = new Map(record.policies);
  for (const [scope, rules] of other.policies) {
    const denied = Object.entries(policies.get(scope) ?? {}).filter(([, rule]) => rule?.isAccepted === false);
    policies.set(scope, { ...policies.get(scope), ...rules, ...Object.fromEntries(denied) });
  }
  const revokedHostTokens = new Set([...record.revokedHostTokens, ...other.revokedHostTokens]);
  return { pins: withNewerPins(record.pins, other.pins), hostTokens: record.hostTokens, revokedHostTokens, policies };
}

/**
 * Returns each host's newer key, compared by incarnation and then by generation. Above `limits.recordedPins`, it drops
 * the keys that were pinned longest ago.
 */
function withNewerPins(pins: RecordedCredentials['pins'], others: RecordedCredentials['pins']) {
  if (others.size === 0) return pins;
  const newest = new Map(pins);
  for (const [host, pin] of others) {
    const { incarnation = 0, generation = 0 } = pins.get(host) ?? {};
    if ((pin.incarnation - incarnation || pin.generation - generation) >= 0) newest.set(host, pin);
  }
  if (newest.size <= limits.recordedPins) return newest;
  return new Map([...newest].sort(([, a], [, b]) => b.sinceMs - a.sinceMs).slice(0, limits.recordedPins));
}

/**
 * Returns the recorded key that has replaced the database's key within the same incarnation, or `undefined` if the
 * record has no such key.
 */
export function findNewerPin(
  { pins }: RecordedCredentials,
  host: string,
  { incarnation, generation = 0 }: { readonly incarnation: number; readonly generation?: number },
): RecordedPin | undefined {
  const pin = pins.get(host);
  return pin?.incarnation === incarnation && pin.generation > generation ? pin : undefined;
}

/**
 * Returns the auth method rules that apply to `scope` (a host id, or empty for the fleet) when the database has lost
 * changes. `stored` contains the database's rules.
 *
 * A stored denial or unreadable rule always stays. Otherwise a recorded denial or removal replaces the stored rule. A
 * recorded rule that allows a method is restored only if the database has no rule for the method. Without that, a
 * denial for the whole fleet would lock out a host that has lost its override.
 */
export function restorePolicy(record: RecordedCredentials, scope: string, stored: AuthMethodPolicy): AuthMethodPolicy {
  const recorded = record.policies.get(scope);
  if (recorded === undefined) return stored;
  const rules = authMethods.flatMap((method) => {
    const own = stored[method];
    const later = recorded[method];
    const isDenied = own === 'unreadable' || own?.isAccepted === false;
    // The stored rule (`own`) stays if it is a denial or unreadable, or if nothing is recorded. A recorded rule
    // (`later`) that allows the method applies only if no rule is stored. A recorded denial or removal (`null`)
    // replaces a stored rule that allows the method.
    const rule = isDenied || later === undefined || later?.isAccepted === true ? (own ?? later) : later;
    return rule === undefined || rule === null ? [] : [[method, rule] as const];
  });
  return Object.fromEntries(rules);
}
