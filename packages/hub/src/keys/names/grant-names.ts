/**
 * Lets operators grant DNS names and IP addresses for the certificates that the hub issues, and tells hosts which names
 * their certificates should contain. A name is granted to a *holder*: a host id, a pool (`pool:NAME`), or a service
 * identity (a path that begins with `/`).
 */
import { RollcallError } from '@rollcall/core/errors';
import { type CsrUse, parseHostId, parseServiceIdentity } from '@rollcall/core/keys';
import { GRANTED_NAMES_MAX, type NamesAnswer, type NamesBody, routes } from '@rollcall/protocol';
import { parseGrantedName } from '@rollcall/x509';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import { upsertRows } from '../../database/batches.ts';
import { recordChange } from '../../database/changes.ts';
import type { Schema, Tx } from '../../database/schema.ts';
import { sealRow } from '../../database/trust-row.ts';
import { readHost } from '../../fleet/hosts/host-rows.ts';
import { field, type Part, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { readPool } from '../../fleet/pools/pool-rows.ts';
import type { Basics, Caches } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { readGrantedNames } from './name-rows.ts';

/**
 * Grants names to a holder, and returns all names of that holder. Granting a name again repairs its row if it is
 * damaged. Throws `name_invalid`, `name_reserved`, `too_many_names`, `host_unknown` or `pool_unknown`.
 */
export async function grantNames(hub: Caches, { holder, names: given }: NamesBody, actor: Actor): Promise<NamesAnswer> {
  const names = parseNewNames(hub, given);
  return change(hub, holder, (tx) => insertNames(hub, tx, holder, names, actor));
}

/**
 * Stores and audits the grant within `tx`. `names` must come from `parseNewNames`. Throws `too_many_names`,
 * `host_unknown` or `pool_unknown`.
 */
export async function insertNames(
  hub: Basics,
  tx: Tx,
  holder: string,
  names: readonly string[],
  actor: Actor,
): Promise<void> {
  const before = await listNamesOf(tx, holder);
  await assertHolder(hub, tx, holder);
  if (new Set([...before, ...names]).size > GRANTED_NAMES_MAX) throw new RollcallError('too_many_names');
  const rows = names.map((name) => sealRow<Schema['granted_names']>(hub.vault, 'granted_names', { holder, name }));
  await upsertRows(tx, 'granted_names', ['holder', 'name'], rows);
  await recordGrants(tx, hub.vault, [], (grant) => grantsOf(holder, names).includes(grant));
  await auditChange(hub, tx, actor, 'names.granted', holder, { names });
  await recordChange(tx);
}

/**
 * Removes names from a holder, and returns its remaining names. Throws `name_not_granted`, and removes nothing, if the
 * holder lacks one of the names, so that a typo does not look like a successful removal.
 */
export function removeNames(hub: Caches, { holder, names: given }: NamesBody, actor: Actor): Promise<NamesAnswer> {
  return change(hub, holder, (tx) => deleteNames(hub, tx, holder, given, actor));
}

/** Does the work of `removeNames` within `tx`. */
export async function deleteNames(
  hub: Basics,
  tx: Tx,
  holder: string,
  given: readonly string[],
  actor: Actor,
): Promise<void> {
  const before = await listNamesOf(tx, holder);
  // Do not parse a name that is stored as given, because a damaged row may contain an invalid name.
  const names = given.map((name) => (before.includes(name) ? name : parseGrantedName(name)));
  if (!names.every((name) => before.includes(name))) throw new RollcallError('name_not_granted');
  await tx.deleteFrom('granted_names').where('holder', '=', holder).where('name', 'in', names).execute();
  await recordGrants(tx, hub.vault, grantsOf(holder, names));
  await auditChange(hub, tx, actor, 'names.removed', holder, { names });
  await recordChange(tx);
}

/** Returns all granted names with their holders. */
export async function listNames({ db, vault }: Basics): Promise<NamesAnswer> {
  const rows = [...(await readGrantedNames(db, vault)).values()].flat();
  return { names: rows.map(({ holder, name }) => ({ holder, name })) };
}

/**
 * Returns the JSON text of the `names` field for a heartbeat response: the names that each of the host's certificates
 * should contain. The agent renews a certificate whose names differ. The field is `null` if the hub cannot be sure,
 * because a row is damaged or the trust record has a problem.
 */
export function sendNames({ names, trust }: Caches, { sender: { entry } }: RecordedHeartbeat): Part {
  // A restored database may lack a grant.
  if (trust.problem !== null) return field('names', null);
  if (names.isEmpty) return '';
  const uses = ['listener', ...entry.identities.map((identity) => identity.slice(1))] as CsrUse[];
  const all = uses.map((use) => ({ use, names: names.grantedTo(entry.id, use) }));
  const isDamaged = all.some((one) => one.names === 'unreadable');
  return field('names', isDamaged ? null : all.filter((one) => one.names.length > 0));
}

/** Registers the operator API routes. Names can be removed even while a restore waits for confirmation. */
export function registerNameRoutes(on: OperatorRegister, hub: Caches): void {
  on(routes.listNames, async () => listNames(hub));
  on(routes.grantNames, async ({ body, actor }) => grantNames(hub, body, actor));
  on(routes.removeNames, async ({ body, actor }) => removeNames(hub, body, actor), { isOpenDuringRestore: true });
}

async function change(hub: Caches, holder: string, write: (tx: Tx) => Promise<void>): Promise<NamesAnswer> {
  if (holder.startsWith('/')) parseServiceIdentity(holder);
  else parseHostId(holder.replace(/^pool:/, ''));
  const names = await commitChange(hub, async (tx) => {
    await write(tx);
    return (await listNamesOf(tx, holder)).map((name) => ({ holder, name }));
  });
  hub.nudgeRotation();
  return { names };
}

/**
 * Returns the parsed names without duplicates. Throws `name_invalid`, or `name_reserved` for a reserved name such as
 * the hub's own.
 */
export function parseNewNames(hub: Caches, given: readonly string[]): string[] {
  const names = [...new Set(given.map(parseGrantedName))];
  if (names.some((name) => hub.names.isReserved(name))) throw new RollcallError('name_reserved');
  return names;
}

async function listNamesOf(tx: Tx, holder: string): Promise<string[]> {
  const rows = await tx
    .selectFrom('granted_names')
    .select('name')
    .where('holder', '=', holder)
    .orderBy('name')
    .execute();
  return rows.map(({ name }) => name);
}

/**
 * Throws `host_unknown` or `pool_unknown` unless the holder exists. An identity need not be assigned to a host yet, so
 * that its first certificate can already contain the names.
 */
async function assertHolder({ vault }: Basics, tx: Tx, holder: string): Promise<void> {
  if (holder.startsWith('pool:')) await readPool(tx, vault, holder.slice('pool:'.length));
  else if (!holder.startsWith('/')) await readHost(tx, vault, holder);
}

function grantsOf(holder: string, names: readonly string[]): readonly string[] {
  return names.map((name) => `name ${name} ${holder}`);
}
