/**
 * Validates and matches the risks that an operator accepts in advance. An unverified item (something that a phase
 * depends on, but that Rollcall cannot observe) normally stops a rotation. An accepted risk lets all items with one
 * code pass within a "scope", such as a pool or a service, including those of hosts that join later.
 */
import { parseSecretName } from '../../keys/names.ts';
import { ALL_HOSTS, POOL_PREFIX, parseExcluded, poolNamedBy } from '../../keys/participant.ts';

/** An operator's decision that certain unverified items do not stop the rotations of one secret. */
export interface Acceptance {
  readonly code: string;
  readonly items: readonly AcceptedItem[];
  /** If set, `items` has one entry, whose `who` is a scope. The scope also covers later hosts and any `detail`. */
  readonly inAdvance?: true;
  readonly reason: string;
  readonly by: string;
  readonly atMs: number;
}

export interface AcceptedItem {
  readonly who: string;
  /** Distinguishes items of the same participant, so that another path or caller needs its own acceptance. */
  readonly detail: string;
  /** Set if `who` identifies one call (see `nameLastCall`). Such an acceptance matters only to the running rotation. */
  readonly isCall?: true;
}

export interface AcceptedRisk {
  readonly code: string;
  /** `all`, `service:NAME`, `pool:NAME`, `pool:NAME/SERVICE`, or the id of a participant. */
  readonly for: string;
  readonly reason: string;
}

export const MAX_RISKS = 200;

const SERVICE_PREFIX = 'service:';

/** For each subject of an item, the forms of scope that can cover it, besides `all`. */
const formsOf = {
  secret: [],
  issuer: ['issuer:HOST'],
  caller: ['caller:NAME'],
  pool: ['pool:NAME'],
  host: ['pool:NAME', 'HOST'],
  poolService: ['service:NAME', 'pool:NAME', 'pool:NAME/SERVICE'],
  service: ['service:NAME', 'pool:NAME', 'pool:NAME/SERVICE', 'HOST', 'HOST/SERVICE'],
  verifier: ['service:NAME', 'pool:NAME', 'pool:NAME/SERVICE', 'HOST', 'HOST/SERVICE', 'verifier:NAME'],
} as const;

/**
 * The codes that can be accepted in advance, each with the subject that its items are about. It lists only what
 * Rollcall cannot observe or prevent. Never add a code that shows a fault, or a caller of the old version.
 */
const subjects: ReadonlyMap<string, keyof typeof formsOf> = new Map([
  ['no_service', 'secret'],
  ['no_program', 'secret'],
  ['names_unused', 'secret'],
  ['callers_forgotten', 'secret'],
  ['logins_unseen', 'issuer'],
  ['usage_unsupported', 'issuer'],
  ['logins_unlogged', 'issuer'],
  ['logins_forgotten', 'issuer'],
  ['login_unproven', 'issuer'],
  ['standby_unseen', 'issuer'],
  ['pooler_unseen', 'issuer'],
  ['sessions_unseen', 'issuer'],
  ['caller_unseen', 'caller'],
  ['hosts_vanished', 'pool'],
  ['service_vanished', 'poolService'],
  ['usage_unreported', 'verifier'],
  ['probe_missing', 'service'],
  ['one_version', 'service'],
  ['list_missing', 'service'],
  ['reencryption_partial', 'service'],
  ['reencryption_unproven', 'service'],
  ['certificate_unprobed', 'service'],
  ['certificate_unreported', 'host'],
  ['mounts_hidden', 'service'],
  ['front_bypassed', 'service'],
  ['backend_exposed', 'service'],
  ['backend_unknown', 'service'],
  ['requests_unread', 'service'],
  ['callers_dropped', 'service'],
  ['store_unread', 'service'],
  ['connections_open', 'service'],
  ['connections_unknown', 'service'],
  ['log_lost', 'service'],
  ['log_truncated', 'service'],
  ['pods_lost', 'service'],
  ['reader_unconnected', 'host'],
  ['host_unconnected', 'host'],
  ['edit_pending', 'host'],
  ['coverage_unknown', 'host'],
  ['path_unreadable', 'host'],
  ['path_missing', 'host'],
  ['nothing_searched', 'host'],
  ['processes_hidden', 'host'],
  ['process_missing', 'host'],
  ['mount_skipped', 'host'],
  ['path_hidden', 'host'],
  ['namespace_empty', 'host'],
  ['link_unfinished', 'host'],
  ['more_gaps', 'host'],
]);

export const riskCodes: readonly string[] = [...subjects.keys()].sort();

export interface RiskProblem {
  readonly field: keyof AcceptedRisk;
  readonly problem: string;
}

/**
 * Returns what is wrong with the risk's code, scope or reason, or `undefined` if it is valid. The scope need not exist
 * yet, but its form must be able to cover an item with this code.
 */
export function findRiskProblem({ code, for: scope, reason }: AcceptedRisk): RiskProblem | undefined {
  const subject = subjects.get(code);
  if (subject === undefined)
    return { field: 'code', problem: `only these codes can be accepted in advance: ${riskCodes.join(', ')}` };
  const forms: readonly string[] = [ALL_HOSTS, ...formsOf[subject]];
  if (!forms.includes(formOf(scope)))
    return { field: 'for', problem: `${code} can be accepted for: ${forms.join(', ')}` };
  return reason.trim() === '' ? { field: 'reason', problem: 'the reason must not be empty' } : undefined;
}

/** Returns the form of a scope as `formsOf` writes it, such as `pool:NAME/SERVICE`, or `malformed`. */
function formOf(scope: string): string {
  if (scope === ALL_HOSTS) return scope;
  const [owner = '', service, ...rest] = scope.split('/');
  const prefix = owner.slice(0, owner.indexOf(':') + 1);
  try {
    if (prefix === SERVICE_PREFIX) parseSecretName(owner.slice(prefix.length));
    else parseExcluded(owner);
    if (service !== undefined) parseSecretName([service, ...rest].join('/'));
  } catch {
    return 'malformed';
  }
  return `${prefix}${prefix === '' || prefix === 'issuer:' ? 'HOST' : 'NAME'}${service === undefined ? '' : '/SERVICE'}`;
}

export interface RiskEvidence {
  readonly acceptances: readonly Acceptance[];
  readonly poolOf?: ((host: string) => string | null | undefined) | undefined;
}

type FindRisk = (code: string, who: string) => Pick<Acceptance, 'reason' | 'by' | 'atMs' | 'inAdvance'> | undefined;

/** Returns a function that finds the advance acceptance that covers an item, or `undefined` if none does. */
export function findRiskIn({ acceptances, poolOf }: RiskEvidence): FindRisk {
  const byCode = Map.groupBy(
    acceptances.filter(({ inAdvance }) => inAdvance),
    ({ code }) => code,
  );
  return (code, who) => {
    const risks = byCode.get(code);
    if (risks === undefined) return undefined;
    const scopes = scopesOf(who, poolOf);
    const found = risks.find(({ items }) => items.some((item) => scopes.includes(item.who)));
    return found && { reason: found.reason, by: found.by, atMs: found.atMs, inAdvance: true };
  };
}

/** The scopes that cover the items of `who`. */
function scopesOf(who: string, poolOf: RiskEvidence['poolOf']): string[] {
  const [owner = '', service] = who.split('/');
  const pool = poolOf?.(owner);
  const owners = pool ? [owner, POOL_PREFIX + pool] : [owner];
  const services = service === undefined ? [] : [...owners.map((one) => `${one}/${service}`), SERVICE_PREFIX + service];
  return [...services, ...owners, ALL_HOSTS];
}

/**
 * Returns a scope to suggest for accepting this item, one that remains valid after the item's host is replaced. Returns
 * `undefined` if the code cannot, or should not, be accepted in advance.
 */
export function lastingScope({ code, who }: { readonly code: string; readonly who: string }): string | undefined {
  const subject = subjects.get(code);
  // One restart resolves a pending edit, and a lasting acceptance would also let the next broken edit through.
  if (subject === undefined || code === 'edit_pending') return undefined;
  const [owner = '', service] = who.split('/');
  const isLasting = poolNamedBy(owner) !== undefined || (owner.includes(':') && subject !== 'issuer');
  const scope = isLasting ? who : service === undefined ? ALL_HOSTS : SERVICE_PREFIX + service;
  // Validate the scope, because hosts choose these names and the scope is printed in a command.
  return findRiskProblem({ code, for: scope, reason: code }) === undefined ? scope : ALL_HOSTS;
}
