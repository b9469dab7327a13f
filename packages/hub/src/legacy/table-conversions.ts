/**
 * Describes how the tables of the first release become those of schema 1. `convert-database.ts` applies these rules.
 * Later migrations do the rest, so this file never changes with the schema. In the old tables, `life` means
 * incarnation, `rung` means auth method, and `generations` are the versions of the master key.
 *
 * The counts of token uses are not converted. Quiet windows (the time for which an old version must be unused)
 * therefore start again, based on what upgraded agents report.
 */
import { utf8 } from '@rollcall/core/bytes';
import type { Schema } from '../database/schema.ts';
import { joinTokenPlace } from '../fleet/join-tokens/join-tokens.ts';
import { authorityKeyPlace } from '../keys/authority/authorities.ts';
import { hubKeyPlace } from '../keys/hub-keys/hub-keys.ts';
import { MASTER, versionPlace } from '../secrets/versions/secrets.ts';
import { FIRST_RELEASE } from './first-schema.ts';
import type { Fields, OldRows } from './old-rows.ts';

/**
 * How the rows of one old table become rows of a new table. A new column takes its value from the first of these that
 * applies: the result of `set`, the old column given in `renamed`, the old column with the same name, or `null`.
 */
export interface Conversion {
  readonly from: string;
  readonly to: keyof Schema;
  /** An SQL condition on the old rows. */
  readonly where?: string;
  /** Old column names by new name. */
  readonly renamed?: Readonly<Record<string, string>>;
  /** For each new column, the new values by old value. Values that are not listed stay unchanged. */
  readonly values?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly set?: (row: Fields, old: OldRows) => Fields;
}

/**
 * In the first release, `host-token` meant only random tokens, and `derived` meant tokens derived from the master key.
 * The current auth method `host-token` covers both.
 */
const authMethods = { 'fleet-token': 'shared-token', derived: 'host-token' };
const proofs = { enrolment: 'join-token' };

/**
 * The old name of a rotation that disables random host tokens. It is not converted, because disabling the current auth
 * method `host-token` would lock out every host without mTLS.
 */
export const RANDOM_TOKEN_ROTATION = 'rung:host-token';

/** An SQL condition that skips approved keys, because a key can have only one state in the new schema. */
const isNotApproved = '(host, fingerprint) not in (select id, coalesce(approved_fingerprint, 0) from hosts)';

/** All conversions, in an order that satisfies the foreign keys. */
export const conversions: readonly Conversion[] = [
  { from: 'meta', to: 'meta', where: "key not in ('token_counter', 'rung_sightings')" },
  { from: 'operators', to: 'operators' },
  { from: 'audit', to: 'audit', renamed: { actor_auth_method: 'actor_rung' } },
  { from: 'hub_keys', to: 'hub_keys', set: hubKey },
  { from: 'authorities', to: 'authorities', renamed: { root: 'certificate' }, set: authority },
  {
    from: 'hosts',
    to: 'hosts',
    renamed: {
      lowercase_id: 'folded',
      incarnation: 'life',
      former_incarnation_until: 'former_life_until',
      known_master_version: 'knows_master',
    },
    set: ({ reach, address }) => ({ address: reach === 'push' ? address : null }),
  },
  {
    from: 'pins',
    to: 'host_keys',
    renamed: { trust_source: 'anchor' },
    values: { trust_source: proofs },
    set: () => ({ state: 'pinned' }),
  },
  {
    from: 'hosts',
    to: 'host_keys',
    where:
      'approved_fingerprint is not null and (id, approved_fingerprint) not in (select host, fingerprint from pins)',
    renamed: { host: 'id', fingerprint: 'approved_fingerprint', since: 'added_at' },
    set: () => ({ state: 'approved', address: null }),
  },
  {
    from: 'pending_pins',
    to: 'host_keys',
    where: isNotApproved,
    renamed: { since: 'first_seen_at', challenges: 'pinned' },
    set: () => ({ state: 'pending' }),
  },
  {
    from: 'observed_keys',
    to: 'host_keys',
    where: isNotApproved,
    renamed: { since: 'first_seen_at' },
    set: observedKey,
  },
  {
    // The old hub kept reports only in memory. Without a row, rotations would assume that the host has no listener or
    // token file.
    from: 'hosts',
    to: 'host_reports',
    where: 'id in (select host from pins)',
    renamed: { host: 'id', incarnation: 'life' },
    set: () => ({ report: 'null' }),
  },
  { from: 'enrolment_tokens', to: 'join_tokens', set: joinToken },
  { from: 'host_tokens', to: 'host_tokens', renamed: { incarnation: 'life' }, set: hostToken },
  { from: 'certificates', to: 'certificates', renamed: { incarnation: 'life' }, values: { proof: proofs } },
  {
    from: 'rung_rules',
    to: 'auth_policies',
    where: "rung <> 'host-token'",
    renamed: { auth_method: 'rung' },
    values: { auth_method: authMethods },
  },
  {
    from: 'liveness',
    to: 'liveness',
    renamed: { auth_method: 'rung' },
    values: { auth_method: authMethods },
    set: liveness,
  },
  {
    from: 'generations',
    to: 'secrets',
    where: 'version = (select min(version) from generations)',
    renamed: { name: 'secret' },
    set: () => ({ weak: 0 }),
  },
  { from: 'generations', to: 'secret_versions', set: masterVersion },
  { from: 'tokens', to: 'secrets' },
  { from: 'token_versions', to: 'secret_versions', set: tokenVersion },
  { from: 'token_holders', to: 'participants', renamed: { participant: 'member' } },
  {
    from: 'assignments',
    to: 'assignments',
    renamed: { revision: 'step', send: 'present', acked_revision: 'acked_step' },
    set: ({ refuse }) => ({ refuse: refuse ?? '[]' }),
  },
  {
    from: 'rotations',
    to: 'rotations',
    where: `secret <> '${RANDOM_TOKEN_ROTATION}'`,
    renamed: { excluded_hosts: 'left_hosts' },
    values: {
      secret: { 'rung:fleet-token': 'auth-method:shared-token' },
      phase: { widening: 'accept', rolling: 'switch', proving: 'observe', narrowing: 'disable' },
      auto: { to_narrowing: 'to_disable' },
    },
    set: rotation,
  },
];

/**
 * Queries for data that cannot be converted safely, each with a hint for the operator. With such data, the current hub
 * would have to lock out a host, or accept something that an operator has refused.
 */
export const obstacles: readonly { readonly query: string; readonly hint: string }[] = [
  {
    query: `select 1 from rotations join rotation_terms on rotation = id
      where secret = '${RANDOM_TOKEN_ROTATION}' and narrow_by is not null and phase in ('widening', 'rolling', 'proving')`,
    hint: `Start the previous hub, and let its rotation ${RANDOM_TOKEN_ROTATION} reach its deadline. Then upgrade.`,
  },
  {
    query: `select 1 from host_tokens where live = 1 and not ${isAccepted('derived')} and ${isAccepted('host-token')}`,
    hint: 'Random and derived host tokens are now accepted or rejected by a single rule. Start the previous hub, and run its command `rung accept derived` for hosts with a random token. Then upgrade.',
  },
  {
    query: `select 1 from rotations where secret = 'authority' and phase not in ('done', 'rolled_back')`,
    hint: 'The rotation name authority is now reserved for the certificate authority. Start the previous hub, and finish the rotation of your token that is named authority. Then upgrade.',
  },
];

/**
 * Returns an SQL expression for whether the row's host may use this old auth method. A host's own rule takes
 * precedence, because it sorts after the fleet's rule, whose scope is empty.
 */
function isAccepted(rung: string): string {
  return `coalesce((select accepted from rung_rules where rung = '${rung}' and scope in (host, '') order by scope desc), 1)`;
}

const oldAuthorityPlace = (column: string) => ({ table: 'authorities', row: 'fleet', column });

function hubKey({ kid }: Fields, old: OldRows): Fields {
  const { server_key_ciphertext: key } = old.get('authorities', { id: 'fleet' });
  const place = hubKeyPlace(String(kid), 'server_key');
  return { server_key_ciphertext: old.move(oldAuthorityPlace('server_key'), place, key) };
}

/**
 * Converts the old CA root into version 1 of the authority. It issued certificates directly, without an intermediate,
 * and continues to do so until an operator rotates the authority.
 */
function authority({ key_ciphertext: key }: Fields, old: OldRows): Fields {
  const key_ciphertext = old.move(oldAuthorityPlace('key'), authorityKeyPlace(1), key);
  return { version: 1, state: 'issuing', sequence: 1, key_ciphertext };
}

function observedKey({ host, fingerprint }: Fields, old: OldRows): Fields {
  const { first_use_fingerprint: accepted, first_use_until: until } = old.get('hosts', { id: host });
  return { state: 'observed', first_use_until: accepted === fingerprint ? until : null };
}

/** Puts the host's state into the id of an unused token, which `isTokenCurrent` requires for a rejoin. */
function joinToken({ id: oldId, host, state, key_ciphertext: key }: Fields, old: OldRows): Fields {
  const { status, life } = old.get('hosts', { id: host });
  const issuedFor = (status === 'invited' ? 'i' : 'r') + Number(life).toString(16).padStart(15, '0');
  const id = state === 'live' ? String(oldId).slice(0, 16) + issuedFor : String(oldId);
  const from = { table: 'enrolment_tokens', row: String(oldId), column: 'key' };
  return { id, key_ciphertext: old.move(from, joinTokenPlace(id), key) };
}

/** Revokes a random token that an old rule refused, because no current rule can refuse only random tokens. */
function hostToken({ host, live }: Fields, old: OldRows): Fields {
  const ruleOf = (scope: Fields[string]) => old.find('rung_rules', { scope, rung: 'host-token' });
  return { live: (ruleOf(host) ?? ruleOf(''))?.['accepted'] === 0 ? 0 : live };
}

/** Corrects the agent version: agents of the first release reported 0.1.0, as those of the next release do. */
function liveness({ rung, agent_version: version }: Fields): Fields {
  const agent_version = rung === 'derived' && version === '0.1.0' ? FIRST_RELEASE : version;
  return { bundle: '', reissuing: 0, reloading: 0, agent_version };
}

/**
 * Adds the digest, which master key versions lacked. A destroyed version gets the digest of a text that cannot be a
 * token.
 */
function masterVersion({ version, value_ciphertext: value }: Fields, old: OldRows): Fields {
  const place = versionPlace(MASTER, Number(version));
  const from = { ...place, table: 'generations' };
  const digest = old.vault.digest(value === null ? utf8(`\0${place.row}`) : old.decrypt(from, value));
  return { digest, value_ciphertext: old.move(from, place, value) };
}

/** Derives the version's state. Only the current version and the new version of a running rotation had a value. */
function tokenVersion({ secret, version, value_ciphertext: value }: Fields, old: OldRows): Fields {
  const place = versionPlace(String(secret), Number(version));
  const { current_version: current } = old.get('tokens', { name: secret });
  const value_ciphertext = old.move({ ...place, table: 'token_versions' }, place, value);
  // Damaged rows must not collide in the unique index of states.
  if (value === null || !old.isIntact) return { state: 'destroyed', value_ciphertext };
  return { state: version === current ? 'current' : 'next', value_ciphertext };
}

function rotation({ id, secret, from_version: version, paused_because: reason }: Fields, old: OldRows): Fields {
  const paused_because = reason === null ? null : JSON.stringify({ reason });
  if (secret === MASTER) {
    const { verify_until: deadline } = old.get('generations', { secret, version });
    return { paused_because, auto: 'all', batch: 1, deadline };
  }
  const { auto = 'off', batch = 1, narrow_by: deadline } = old.get('rotation_terms', { rotation: id });
  return { paused_because, auto, batch, deadline };
}
