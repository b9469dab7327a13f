/**
 * Flattens a "fleet file", which declares a hub's setup for `rollcall apply`, into a list of entries. Each entry is one
 * fact, such as "this host is a member of that pool". Values are normalized, so that two spellings of the same fact
 * give equal entries, and a file can be compared with the hub entry by entry.
 */
import { presets } from '../jwt/index.ts';
import { ALL_HOSTS, poolNamedBy } from '../keys/participant.ts';
import { parseDuration } from '../time.ts';
import { pickDeclaration } from '../uses/declaration.ts';
import {
  type DeclaredOperator,
  type DeclaredPool,
  type DeclaredRule,
  type DeclaredSecret,
  encodeDuration,
  type FleetFile,
} from './file.ts';

/** The location of each kind of entry in the file: its section, and the field below the name, if there is one. */
const locations = {
  host: ['hosts'],
  pool: ['pools'],
  setting: ['pools'],
  member: ['pools', 'members'],
  secret: ['secrets'],
  declaration: ['secrets'],
  adoption: ['secrets', 'adopt_from'],
  assignment: ['secrets', 'used_by'],
  issuer: ['secrets', 'issuer'],
  verifier: ['secrets', 'verifiers'],
  policy: ['secrets', 'policy'],
  risk: ['secrets', 'accepted_risks'],
  identity: ['identities'],
  name: ['names'],
  operator: ['operators'],
} as const;

export type EntryKind = keyof typeof locations;

export interface Entry {
  readonly kind: EntryKind;
  /** The name directly below the section, such as that of a pool or secret. */
  readonly name: string;
  /** The setting or list item below the name, or the empty string. */
  readonly key: string;
  readonly value?: unknown;
}

/** Returns the top-level section of the file that contains the entry. */
export function sectionOf({ kind }: Entry): Exclude<keyof FleetFile, 'version'> {
  return locations[kind][0];
}

/** Returns the keys that lead from the top of the file to the entry. */
export function pathOf({ kind, name, key }: Entry): string[] {
  const [section, ...field] = locations[kind];
  return [section, name, ...field, ...(key === '' ? [] : [key])];
}

/** Returns the entry's identity, which does not include its value. */
export function idOf({ kind, name, key }: Entry): string {
  return `${kind} ${name} ${key}`;
}

/** Returns all entries of the file. The file must have passed `checkFleetFile`. */
export function listEntries(file: FleetFile): Entry[] {
  const { hosts = [], pools = {}, secrets = {}, identities = {}, names = {}, operators = {} } = file;
  return [
    ...hosts.map((name): Entry => ({ kind: 'host', name, key: '' })),
    ...Object.entries(pools).flatMap(([name, pool]) => ofPool(name, pool)),
    ...Object.entries(secrets).flatMap(([name, secret]) => ofSecret(name, secret)),
    ...Object.entries(identities).flatMap(([name, holders]) => items('identity', name, holders)),
    ...Object.entries(names).flatMap(([holder, granted]) => items('name', holder, granted)),
    ...Object.entries(operators).map(([name, operator]) => ofOperator(name, operator)),
  ];
}

function items(kind: EntryKind, name: string, keys: readonly string[] = []): Entry[] {
  return keys.map((key) => ({ kind, name, key }));
}

function fields(kind: EntryKind, name: string, pairs: readonly (readonly [string, unknown])[]): Entry[] {
  return pairs.flatMap(([key, value]) => (value === undefined ? [] : { kind, name, key, value }));
}

function ofPool(name: string, { members, jwt, expire_after, ...plain }: DeclaredPool): Entry[] {
  const settings = {
    ...plain,
    expire_after: expire_after && encodeDuration(parseDuration(expire_after)),
    jwt: jwt && completeRule(jwt),
  };
  return [
    { kind: 'pool', name, key: '' },
    ...fields('setting', name, Object.entries(settings)),
    ...items('member', name, members),
  ];
}

/** Returns a pool's JWT rule in normal form, with its platform's defaults filled in and its claims sorted. */
export function completeRule(rule: DeclaredRule): DeclaredRule & { issuer: string; instance_claims: string[] } {
  const preset = rule.platform && presets[rule.platform];
  return {
    ...rule,
    issuer: rule.issuer ?? preset?.issuer ?? '',
    claims: rule.claims
      .map(({ claim, values }) => ({ claim, values: values.toSorted() }))
      .sort((a, b) => Number(a.claim > b.claim) - Number(a.claim < b.claim)),
    instance_claims: [...(rule.instance_claims ?? preset?.instanceClaims ?? ['sub'])],
  };
}

function ofSecret(name: string, secret: DeclaredSecret): Entry[] {
  const verifiers = Object.entries(secret.verifiers ?? {}).map(
    ([key, { url, header = 'X-Node-Token' }]) => [key, { url: new URL(url).href, header }] as const,
  );
  const risks = (secret.accepted_risks ?? []).map((risk) => [keyOfRisk(risk), risk.reason] as const);
  return [
    { kind: 'secret', name, key: '' },
    ...fields('declaration', name, Object.entries(pickDeclaration(secret))),
    ...items('adoption', name, secret.adopt_from),
    ...items('assignment', name, secret.used_by),
    ...fields('issuer', name, [['', secret.issuer]]),
    ...fields('verifier', name, verifiers),
    ...fields('policy', name, Object.entries(secret.policy ?? {})),
    ...fields('risk', name, risks),
  ];
}

/** Returns the entry key of an accepted risk, `CODE for SCOPE`. */
export function keyOfRisk(risk: { readonly code: string; readonly for: string }): string {
  return `${risk.code} for ${risk.for}`;
}

function ofOperator(name: string, operator: DeclaredOperator): Entry {
  return { kind: 'operator', name, key: '', value: { role: operator.role, ...scopeOf(operator) } };
}

/**
 * Returns the sorted pools and secrets to which an operator is limited, or `undefined` for an operator without limits.
 */
export function scopeOf({ pools, secrets }: DeclaredOperator): { pools: string[]; secrets: string[] } | undefined {
  return (pools ?? secrets) && { pools: [...new Set(pools)].sort(), secrets: [...new Set(secrets)].sort() };
}

/** Returns the hosts, pools and secrets that the entry refers to, and that must therefore exist. */
export function referencesOf({ kind, name, key, value }: Entry): Entry[] {
  const to = (target: EntryKind, names: readonly string[] = []): Entry[] =>
    names.map((one) => ({ kind: target, name: one, key: '' }));
  const toHolder = (holder: string): Entry[] => {
    const pool = poolNamedBy(holder);
    if (pool !== undefined) return to('pool', [pool]);
    return /[:/]/.test(holder) ? [] : to('host', [holder]);
  };
  switch (kind) {
    case 'assignment':
      return key === ALL_HOSTS ? [] : toHolder(key);
    case 'member':
    case 'identity':
      return toHolder(key);
    case 'name':
      return toHolder(name);
    case 'issuer':
      return toHolder(value as string);
    case 'operator': {
      const { pools, secrets } = value as DeclaredOperator;
      return [...to('pool', pools), ...to('secret', secrets)];
    }
    default:
      return [];
  }
}
