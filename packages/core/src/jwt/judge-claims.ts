/**
 * Decides whether a platform's JWT lets a machine join a "pool" (a named group of hosts), and derives the machine's
 * host id. The pool's rule lists the required issuer, audience and claims. The hub calls this after it has verified the
 * JWT's signature.
 */
import { hash } from 'node:crypto';
import { presets, resolveClaim } from './presets.ts';
import { type ClaimRule, selectsAzurePrincipals } from './rule.ts';

/** Allows for a difference between the clocks of issuer and hub. */
const CLOCK_TOLERANCE_MS = 60_000;
const NAME_CHARACTERS = 50;
const SHOWN_CHARACTERS = 120;

/** The identity of an admitted machine. */
export interface Instance {
  /** The host id, `POOL.NAME-HASH`. */
  readonly host: string;
  /**
   * The SHA-256, in hex, of the issuer and the claims that identify the machine. It is the same for all of its JWTs.
   */
  readonly instance: string;
}

/** Why a JWT was refused. It is shown only to operators, and never to the machine that tried to join. */
export interface JwtRefusal {
  readonly cause:
    | 'malformed_jwt'
    | 'wrong_algorithm'
    | 'wrong_issuer'
    | 'keys_unreachable'
    | 'unknown_key'
    | 'wrong_signature'
    | 'wrong_audience'
    | 'jwt_expired'
    | 'jwt_not_yet_valid'
    | 'wrong_claim'
    | 'missing_claim';
  readonly detail: string;
}

type Claims = Readonly<Record<string, unknown>>;

/** Returns the audience that a rule requires if it specifies none. */
export function defaultAudience(trustDomain: string): string {
  return `rollcall:${trustDomain}`;
}

/**
 * Returns the machine's identity if the claims satisfy the rule, and otherwise the first reason for refusing them.
 * The issuer and audience must match, and the JWT must be valid now, within `CLOCK_TOLERANCE_MS`. Each claim in the
 * rule must match one of its values, in which `*` is a wildcard. Each claim that identifies the machine must have
 * exactly one value.
 */
export function judgeClaims(
  rule: ClaimRule,
  claims: Claims,
  { pool, trustDomain, nowMs }: { readonly pool: string; readonly trustDomain: string; readonly nowMs: number },
): Instance | JwtRefusal {
  const { platform, issuer, audience = defaultAudience(trustDomain) } = rule;
  const { iss, aud, exp, nbf = 0 } = claims;
  const preset = platform && presets[platform];
  const hintFor = (claim: string): string => (preset?.hints?.has(claim) ? `; ${preset.hints.get(claim)}` : '');
  if (iss !== issuer)
    return { cause: 'wrong_issuer', detail: mismatch('iss', textsOf(iss), [issuer]) + hintFor('iss') };
  if (!textsOf(aud).includes(audience))
    return { cause: 'wrong_audience', detail: mismatch('aud', textsOf(aud), [audience]) + hintFor('aud') };
  if (typeof exp !== 'number') return missing('exp');
  if (nowMs >= exp * 1_000 + CLOCK_TOLERANCE_MS)
    return { cause: 'jwt_expired', detail: 'the JWT has expired; check its source and the hub’s clock' };
  if (typeof nbf !== 'number' || nbf * 1_000 > nowMs + CLOCK_TOLERANCE_MS)
    return { cause: 'jwt_not_yet_valid', detail: 'the JWT is not valid yet; check the clocks of hub and issuer' };

  const fold = (text: string) => (preset?.ignoresCase ? text.toLowerCase() : text);
  const read = (name: string) =>
    textsOf(
      resolveClaim(platform, name)
        .map((each) => readClaim(claims, each))
        .find((value) => value !== undefined),
    ).map(fold);
  // Entra ID includes the VM's resource id only for Microsoft's own audiences. For others, `oid` alone identifies the
  // managed identity.
  const isPrincipal = selectsAzurePrincipals(rule) && read('resource').length === 0;
  // A user can have an application role too. Only the JWTs of service principals repeat `oid` in `sub`.
  const repeatsOidInSub = claims['oid'] !== undefined && claims['sub'] === claims['oid'];
  if (isPrincipal && !repeatsOidInSub)
    return { cause: 'wrong_claim', detail: 'sub differs from oid, so the JWT is not that of a managed identity' };
  for (const { claim, values } of isPrincipal ? rule.claims : rule.claims.concat(preset?.required ?? [])) {
    const found = read(claim);
    if (found.length === 0) return missing(claim, hintFor(claim));
    if (!found.some((text) => values.some((value) => matches(fold(value), text))))
      return { cause: 'wrong_claim', detail: mismatch(claim, found, values) };
  }
  const instanceClaims = rule.instanceClaims.map((claim) => (isPrincipal && claim === 'resource' ? 'oid' : claim));
  const absent = instanceClaims.find((claim) => read(claim).length !== 1);
  if (absent !== undefined) return missing(absent, hintFor(absent));
  const parts = instanceClaims.flatMap(read);
  const instance = hash('sha256', JSON.stringify([issuer, ...parts]), 'hex');
  // A pool's name contains no dot, so a machine cannot obtain an id that looks like a member of another pool.
  return { host: `${pool}.${readableName(parts[0] ?? '')}-${instance.slice(0, 10)}`, instance };
}

/** Returns a claim by its name, or by a JSON Pointer if the name starts with `/`. */
function readClaim(claims: Claims, name: string): unknown {
  const steps = name.startsWith('/')
    ? name
        .slice(1)
        .split('/')
        .map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'))
    : [name];
  let value: unknown = claims;
  for (const step of steps) {
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, step)) return undefined;
    value = (value as Claims)[step];
  }
  return value;
}

/**
 * Returns a claim's values as strings. Drops numbers that JSON parsing may have rounded, because two ids could then
 * look the same.
 */
function textsOf(value: unknown): string[] {
  const isText = (item: unknown) =>
    typeof item === 'string' ? item !== '' : typeof item === 'boolean' || Number.isSafeInteger(item);
  return [value].flat().filter(isText).map(String);
}

/**
 * Matches a pattern in which `*` stands for any text. It avoids regular expressions, which could backtrack for a long
 * time.
 */
function matches(pattern: string, text: string): boolean {
  const [first = '', ...middle] = pattern.split('*');
  const last = middle.pop();
  if (last === undefined) return text === first;
  let at = first.length;
  for (const part of middle) {
    const found = text.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return text.startsWith(first) && text.slice(at).endsWith(last);
}

/** Returns the last part of an ARN, a resource id or a subject, in a form that is valid in a host id. */
function readableName(text: string): string {
  const last = text.split(/[/:]/).at(-1) ?? '';
  return (
    last
      .toLowerCase()
      .replace(/[^a-z0-9]+/g, '-')
      .slice(0, NAME_CHARACTERS)
      .replace(/^-|-$/g, '') || 'host'
  );
}

function missing(claim: string, hint = ''): JwtRefusal {
  return { cause: 'missing_claim', detail: `the JWT has no usable claim ${claim}${hint}` };
}

function mismatch(claim: string, found: readonly string[], wanted: readonly string[]): string {
  const show = (texts: readonly string[]) => JSON.stringify(texts.join(', ').slice(0, SHOWN_CHARACTERS));
  return `${claim} is ${show(found)}, but the pool requires ${show(wanted)}`;
}
