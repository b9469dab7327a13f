/**
 * Reads and writes the table `host_keys`. A host key is the public key to which the hub encrypts a host's secrets, and
 * the agent *publishes* it in heartbeats. Each key is in one of four states, described below: pinned (trusted),
 * pending, observed or approved. *First use* means pinning the first key that a host publishes, without a join token.
 */

import { RollcallError } from '@rollcall/core/errors';
import { type HeldPin, type HeldPins, noProofs, type ProofHistory } from '@rollcall/core/pins';
import { upsertRows } from '../../database/batches.ts';
import { compileOnce } from '../../database/compile-once.ts';
import type { HostFilter } from '../../database/host-filter.ts';
import { createIntern } from '../../database/intern.ts';
import type { Db, HostKeysTable, Tx } from '../../database/schema.ts';
import { openByHost, openRow, type Readable, readOrUnreadable, sealRow, verifyRow } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import type { HostRecord } from '../hosts/host-rows.ts';

type State = HostKeysTable['state'];

interface HostKey {
  readonly host: string;
  readonly fingerprint: string;
  /** When the key entered its current state. */
  readonly since: number;
}

/** The hub encrypts deliveries to this key. A host has at most one. */
export interface PinnedKey extends HostKey {
  readonly state: 'pinned';
  readonly public: Uint8Array;
  readonly trust_source: NonNullable<HostKeysTable['trust_source']>;
  /** JSON of `ProofHistory`. Use `historyOf` and `writePin`. */
  readonly proofs?: string | null;
}

/** A published key that differs from the host's pin and awaits an operator's decision. */
export interface PendingKey extends HostKey {
  readonly state: 'pending';
  readonly public: Uint8Array;
  /** The fingerprint of the pinned key that this key would replace. */
  readonly challenges: string;
  readonly address: string;
  readonly startup: string;
  /** Where and when the hub last saw the pinned key before this one. */
  readonly pinned_address: string | null;
  readonly pinned_last_seen_at: number | null;
}

/** A key published by a host that has no pin. */
export interface ObservedKey extends HostKey {
  readonly state: 'observed';
  readonly public: Uint8Array;
  /** The hub pins this key if the host publishes it again before this time; `null` if first use is off. */
  readonly first_use_until: number | null;
}

/** An operator approved this key before the host published it. A host has at most one. */
interface ApprovedKey extends HostKey {
  readonly state: 'approved';
  /** Who approved the key, as `approvalBy` encodes it. A new column would invalidate the MACs of existing rows. */
  readonly proofs?: string | null;
}

export type HostKeyRecord = PinnedKey | PendingKey | ObservedKey | ApprovedKey;

/** Defaults for the columns that a state does not use. */
const unused = {
  public: null,
  trust_source: null,
  challenges: null,
  address: null,
  startup: null,
  pinned_address: null,
  pinned_last_seen_at: null,
  first_use_until: null,
  proofs: null,
};

const selectOfHosts = compileOnce((db, hosts: readonly string[]) =>
  db.selectFrom('host_keys').selectAll().where('host', 'in', hosts).orderBy('since').orderBy('fingerprint'),
);

/**
 * Returns the keys of one host, oldest first. Throws `store_unreadable` if any row is corrupt, because that row may be
 * the pinned key.
 */
export async function findHostKeys(db: Db, vault: Vault, host: string): Promise<HostKeyRecord[]> {
  const rows = await selectOfHosts(db, [host]);
  return rows.map((row) => openRow<HostKeysTable>(vault, 'host_keys', row) as HostKeyRecord);
}

/**
 * Like `findHostKeys`, for a batch of hosts. A host with a corrupt row is `unreadable`, and a host without keys is
 * omitted.
 */
export async function findKeysOfHosts(
  db: Db,
  vault: Vault,
  hosts: readonly string[],
): Promise<Map<string, Readable<readonly HostKeyRecord[]>>> {
  const byHost = Map.groupBy(await selectOfHosts(db, hosts), ({ host }) => host);
  const verify = (row: HostKeysTable): HostKeyRecord => verifyRow(vault, 'host_keys', row) as HostKeyRecord;
  return new Map([...byHost].map(([host, rows]) => [host, readOrUnreadable(() => rows.map(verify))]));
}

/**
 * Returns the pinned key even if the host's other keys are corrupt, or `undefined` if the pin is missing or corrupt.
 */
export async function findIntactPin(db: Db, vault: Vault, host: string): Promise<PinnedKey | undefined> {
  const query = db.selectFrom('host_keys').selectAll().where('host', '=', host).where('state', '=', 'pinned');
  const row = await query.executeTakeFirst();
  const pin = row && readOrUnreadable(() => openRow<HostKeysTable>(vault, 'host_keys', row));
  return pin === 'unreadable' ? undefined : (pin as PinnedKey | undefined);
}

/**
 * Returns the pinned key, or `undefined` if there is none. Throws `store_unreadable` if any key of the host is corrupt.
 */
export async function findPin(db: Db, vault: Vault, host: string): Promise<PinnedKey | undefined> {
  return keysInState(await findHostKeys(db, vault, host), 'pinned')[0];
}

/**
 * Lists keys by host, oldest first, optionally filtered by `state`. The filter misses rows with a corrupt state, so
 * never use it to conclude that a host has no pin.
 */
export async function listHostKeys(
  db: Db,
  vault: Vault,
  state?: Exclude<State, 'pinned'>,
): Promise<Map<string, Readable<readonly HostKeyRecord[]>>> {
  const all = db.selectFrom('host_keys').selectAll();
  const query = state === undefined ? all : all.where('state', '=', state);
  const keys = await openByHost<HostKeysTable>(vault, 'host_keys', query, ['host', 'since', 'fingerprint']);
  return keys as Map<string, Readable<readonly HostKeyRecord[]>>;
}

/** Like `findKeysOfHosts`, for any number of hosts that match `filter`. */
export async function findKeysWhere(
  db: Db,
  vault: Vault,
  filter: HostFilter,
): Promise<Map<string, Readable<readonly HostKeyRecord[]>>> {
  const query = db.selectFrom('host_keys').selectAll().where(filter('host'));
  const keys = await openByHost<HostKeysTable>(vault, 'host_keys', query, ['host', 'fingerprint']);
  // Sorting in the database would double the time of the query, although most hosts have one key.
  for (const [host, found] of keys) {
    if (found !== 'unreadable' && found.length > 1)
      keys.set(
        host,
        found.toSorted((a, b) => a.since - b.since),
      );
  }
  return keys as Map<string, Readable<readonly HostKeyRecord[]>>;
}

/**
 * Returns the intact pinned keys that resulted from a key rotation. The query skips all others, which saves verifying
 * them.
 */
export async function listRotatedPins(db: Db, vault: Vault, filter: HostFilter): Promise<PinnedKey[]> {
  const pins = db.selectFrom('host_keys').selectAll().where(filter('host')).where('state', '=', 'pinned');
  const rows = await pins.where('proofs', 'like', '%"generation"%').execute();
  const opened = rows.map((row) =>
    readOrUnreadable(() => openRow<HostKeysTable>(vault, 'host_keys', row) as PinnedKey),
  );
  return opened.filter((pin) => pin !== 'unreadable');
}

/** Returns those of `keys` that are in `state`. */
export function keysInState<Wanted extends State>(
  keys: readonly HostKeyRecord[],
  state: Wanted,
): Extract<HostKeyRecord, { readonly state: Wanted }>[] {
  return keys.filter((key): key is Extract<HostKeyRecord, { readonly state: Wanted }> => key.state === state);
}

/** Upserts the keys by host and fingerprint. */
export async function writeHostKeys(tx: Tx, vault: Vault, keys: readonly HostKeyRecord[]): Promise<void> {
  const rows = keys.map((key) => sealRow<HostKeysTable>(vault, 'host_keys', { ...unused, ...key }));
  await upsertRows(tx, 'host_keys', ['host', 'fingerprint'], rows);
}

const parseHistory = createIntern((text) => JSON.parse(text) as ProofHistory);

/** Returns the counters and flags that are stored with a pinned key, or `noProofs` if there are none. */
export function historyOf(pin: PinnedKey | undefined): ProofHistory {
  return typeof pin?.proofs === 'string' ? parseHistory(pin.proofs) : noProofs;
}

/** Stores a pinned key together with its counters and flags. */
export function writePin(tx: Tx, vault: Vault, pin: PinnedKey, history: ProofHistory): Promise<void> {
  return writeHostKeys(tx, vault, [{ ...pin, proofs: JSON.stringify(history) }]);
}

/** Deletes one key of the host, or all of them. */
export async function deleteHostKeys(tx: Tx, host: string, fingerprint?: string): Promise<void> {
  const query = tx.deleteFrom('host_keys').where('host', '=', host);
  await (fingerprint === undefined ? query : query.where('fingerprint', '=', fingerprint)).execute();
}

/** Returns the value of the column `proofs` for a key that this operator has approved. */
export function approvalBy(operator: string): string {
  return JSON.stringify({ approvedBy: operator });
}

/**
 * Withdraws the approvals of keys that their hosts have not published yet: all of them, or those of one operator.
 * Returns the affected hosts, sorted.
 */
export async function deleteApprovedKeys(tx: Tx, operator?: string): Promise<string[]> {
  const all = tx.deleteFrom('host_keys').where('state', '=', 'approved');
  const query = operator === undefined ? all : all.where('proofs', '=', approvalBy(operator));
  const rows = await query.returning('host').execute();
  return rows.map(({ host }) => host).sort();
}

// Converts the stored keys of a host for the decisions in core.

/**
 * Returns the host's key state in the form that the pinning rules in core use. Throws `host_unknown` for a removed
 * host. Read `host` and `keys` in the transaction that acts on the decision.
 */
export function toHeldPins(host: HostRecord, keys: Readable<readonly HostKeyRecord[]>): HeldPins {
  if (host.status === 'removed') throw new RollcallError('host_unknown', { host: host.id });
  const readable = keys === 'unreadable' ? [] : keys;
  return {
    status: host.status,
    banned: host.banned === 1,
    pin: keys === 'unreadable' ? { state: keys } : toHeldPin(keys),
    approved: keysInState(readable, 'approved')[0]?.fingerprint ?? null,
    firstUse: findFirstUse(keysInState(readable, 'observed'))?.fingerprint ?? null,
    pendings: keysInState(readable, 'pending'),
  };
}

/** Returns the observed key that trust on first use may pin, or `undefined` if there is none. */
export function findFirstUse(observed: readonly ObservedKey[]): ObservedKey | undefined {
  return observed.find(({ first_use_until }) => first_use_until !== null);
}

function toHeldPin(keys: readonly HostKeyRecord[]): HeldPin {
  const [pin] = keysInState(keys, 'pinned');
  if (pin === undefined) return { state: 'none' };
  return { state: 'pinned', fingerprint: pin.fingerprint, trustSource: pin.trust_source };
}
