/** The part of the trust record that changes within one incarnation: host keys, random host tokens and auth methods. */
import { type AuthMethod, authMethods } from '../auth-methods/auth-method.ts';
import type { AuthMethodPolicy, AuthMethodRule } from '../auth-methods/policy.ts';
import { limits } from '../limits.ts';

export interface RecordedCredentials {
  /** The newest key of each host that has rotated its key recently. See `limits.recordedPins`. */
  readonly pins: ReadonlyMap<string, RecordedPin>;
  /** The keyed digests of each host's valid random tokens. */
  readonly hostTokens: ReadonlyMap<string, readonly string[]>;
  readonly revokedHostTokens: ReadonlySet<string>;
  /** By host id. The empty id is the fleet. */
  readonly policies: ReadonlyMap<string, RecordedPolicy>;
}

export interface RecordedPin {
  readonly incarnation: number;
  readonly generation: number;
  readonly sinceMs: number;
  /** The public key in base64url. */
  readonly key: string;
}

/** `null`: an operator has removed the rule. */
type RecordedPolicy = Readonly<Partial<Record<AuthMethod, AuthMethodRule | null>>>;

/** What the database has for the hosts that have changed. A host without an entry stays as recorded. */
export interface CredentialsSeen extends Pick<RecordedCredentials, 'pins' | 'hostTokens'> {
  readonly policies: ReadonlyMap<string, AuthMethodPolicy>;
}

export const noCredentials: RecordedCredentials & CredentialsSeen = {
  pins: new Map(),
  hostTokens: new Map(),
  revokedHostTokens: new Set(),
  policies: new Map<string, never>(),
};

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
      if (rule !== 'unreadable' && (rule !== null || method in rules)) rules[method] = rule;
    }
    if (Object.keys(rules).length > 0) policies.set(scope, rules);
  }
  return { pins: withNewerPins(record.pins, seen.pins), hostTokens, revokedHostTokens, policies };
}

/** Keeps the newer keys, and the revoked tokens and denied auth methods of both records. */
export function mergeCredentials(record: RecordedCredentials, other: RecordedCredentials): RecordedCredentials {
  const policies = new Map(record.policies);
  for (const [scope, rules] of other.policies) {
    const denied = Object.entries(policies.get(scope) ?? {}).filter(([, rule]) => rule?.isAccepted === false);
    policies.set(scope, { ...policies.get(scope), ...rules, ...Object.fromEntries(denied) });
  }
  const revokedHostTokens = new Set([...record.revokedHostTokens, ...other.revokedHostTokens]);
  return { pins: withNewerPins(record.pins, other.pins), hostTokens: record.hostTokens, revokedHostTokens, policies };
}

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

/** The key that has replaced this stored one; `undefined` if the stored key is the newest. */
export function findNewerPin(
  { pins }: RecordedCredentials,
  host: string,
  { incarnation, generation = 0 }: { readonly incarnation: number; readonly generation?: number },
): RecordedPin | undefined {
  const pin = pins.get(host);
  return pin?.incarnation === incarnation && pin.generation > generation ? pin : undefined;
}

/**
 * The rules of a database that has lost changes. A stored denial always stays. A lost override that allows an auth method
 * comes back, or a denial for the fleet would lock that host out.
 */
export function restorePolicy(record: RecordedCredentials, scope: string, stored: AuthMethodPolicy): AuthMethodPolicy {
  const recorded = record.policies.get(scope);
  if (recorded === undefined) return stored;
  const rules = authMethods.flatMap((method) => {
    const own = stored[method];
    const later = recorded[method];
    const isDenied = own === 'unreadable' || own?.isAccepted === false;
    const rule = isDenied || later === undefined || later?.isAccepted === true ? (own ?? later) : later;
    return rule === undefined || rule === null ? [] : [[method, rule] as const];
  });
  return Object.fromEntries(rules);
}
