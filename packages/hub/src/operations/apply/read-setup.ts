/**
 * Reads the hub's current setup (pools, secrets, hosts, identities, names and operators) in the form of a fleet file,
 * the declarative file that `rollcall apply` applies. The result is exported, or compared with a file to make a plan.
 */

import { RollcallError } from '@rollcall/core/errors';
import {
  type DeclaredPool,
  type DeclaredSecret,
  encodeDuration,
  type FleetFile,
  type HubSetup,
  type KnownHost,
  listEntries,
  referencesOf,
  snakeKeys,
} from '@rollcall/core/internal/fleet-file';
import { POOL_PREFIX } from '@rollcall/core/keys';
import type { OperatorScope, VerifierRow } from '@rollcall/protocol';
import { listOperators } from '../../access/operators/operators.ts';
import { everyHost } from '../../database/host-filter.ts';
import type { Tx } from '../../database/schema.ts';
import { readSnapshot } from '../../database/transaction.ts';
import type { Readable } from '../../database/trust-row.ts';
import { identitiesOf, listRegistry } from '../../fleet/hosts/host-rows.ts';
import { findMembers, listPools, type Member, type Pool } from '../../fleet/pools/pool-rows.ts';
import { withValidCredentials } from '../../fleet/pools/pools.ts';
import type { Basics } from '../../hub.ts';
import { readGrantedNames } from '../../keys/names/name-rows.ts';
import { permissions } from '../../secrets/adoption/permissions.ts';
import { listParticipants, showParticipant } from '../../secrets/assignments/participants.ts';
import { findIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { readDeclaration, toDeclaration } from '../../secrets/policy/declarations.ts';
import { listVerifiers, redactVerifier } from '../../secrets/probes/verifiers.ts';
import { listRisks } from '../../secrets/rotation/acceptances.ts';
import { listSecretNames, listVersions, MASTER } from '../../secrets/versions/secrets.ts';
import { defaultSettings } from '../manage-pools/manage-pools.ts';
import { readPolicy } from '../schedule/policies.ts';

type ShowVerifier = (row: VerifierRow) => VerifierRow;

/** Returns the setup as a fleet file, with verifier URLs redacted. Includes the master key only if it has a policy. */
export async function exportSetup(hub: Basics, scope: OperatorScope | undefined): Promise<FleetFile> {
  const { file } = await readSnapshot(hub.db, (tx) => readSetup(hub, tx, scope, redactVerifier));
  const secrets = Object.entries(file.secrets ?? {}).filter(([name, { policy }]) => name !== MASTER || policy);
  return { ...file, secrets: Object.fromEntries(secrets) };
}

/**
 * Returns the hub's setup. With a `scope`, returns only the pools and secrets that the limited operator may manage.
 * `show` can redact each verifier. Throws `store_unreadable` for a damaged row, which must not be treated as absent.
 */
export async function readSetup(
  hub: Basics,
  tx: Tx,
  scope: OperatorScope | undefined,
  show: ShowVerifier = (row) => row,
): Promise<HubSetup> {
  const { vault } = hub;
  const pools = [...(await listPools(tx, vault))]
    .filter(([name]) => scope?.pools.includes(name) ?? true)
    .map(([name, pool]) => withValidCredentials(hub.trust, requireReadable(pool, 'pools', name)));
  const members = [...(await findMembers(tx, vault, everyHost))].map(([id, row]) =>
    requireReadable(row, 'pool_members', id),
  );
  const hosts = await readHosts(hub, tx, members);
  // Find the hosts that an operator added to a pool. Only their rows have neither an incarnation nor the digest of a
  // join.
  const addedByOperator = members.filter(
    ({ host, state, incarnation, joined_by }) =>
      state === 'member' && (incarnation ?? joined_by) === null && hosts.has(host),
  );
  const secrets = new Map<string, DeclaredSecret>();
  for (const name of await listSecretNames(tx))
    if (scope?.secrets.includes(name) ?? true) secrets.set(name, await readDeclaredSecret(hub, tx, name, show));
  const waiting: string[] = [];
  for (const [name, row] of await permissions.list(tx, vault)) {
    if (scope?.secrets.includes(name) === false) continue;
    const permission = requireReadable(row, 'meta', `adoption ${name}`);
    if (!secrets.has(name)) waiting.push(name);
    const declared = secrets.get(name) ?? showDeclared(permission.waiting?.declared ?? {}, show);
    secrets.set(name, { adopt_from: [...permission.from], ...declared });
  }
  const poolDefaults = snakeKeys(defaultSettings);
  const own = {
    pools: Object.fromEntries(pools.map((pool) => [pool.name, declarePool(pool, addedByOperator)])),
    secrets: Object.fromEntries(secrets),
  };
  if (scope !== undefined)
    return {
      file: { version: 1, ...own },
      poolDefaults,
      waiting,
      hosts: new Map([...hosts].filter(([, { pool }]) => scope.pools.includes(pool ?? ''))),
    };

  const names = [...(await readGrantedNames(tx, vault))].map(
    ([holder, rows]) =>
      [
        holder,
        rows.map((row) => requireReadable(row.isIntact ? row : 'unreadable', 'granted_names', holder).name),
      ] as const,
  );
  const operators = (await listOperators(tx, vault)).map(
    (one) => [one.name, { role: one.role, ...one.scope }] as const,
  );
  const sections = {
    ...own,
    identities: declareIdentities(pools, hosts),
    names: Object.fromEntries(names),
    operators: Object.fromEntries(operators),
  };
  const named = listEntries({ version: 1, ...sections })
    .flatMap(referencesOf)
    .filter(({ kind }) => kind === 'host');
  const joined = new Set(members.filter(({ incarnation }) => incarnation !== null).map(({ host }) => host));
  const ids = [...new Set(named.map(({ name }) => name))].filter((id) => hosts.has(id) && !joined.has(id));
  return { file: { version: 1, hosts: ids.sort(), ...sections }, hosts, poolDefaults, waiting };
}

function requireReadable<Row extends object>(found: Readable<Row>, table: string, row: string): Row {
  if (found === 'unreadable') throw new RollcallError('store_unreadable', { table, row });
  return found;
}

async function readHosts({ vault }: Basics, tx: Tx, members: readonly Member[]): Promise<Map<string, KnownHost>> {
  const poolOf = new Map(members.filter(({ state }) => state === 'member').map(({ host, pool }) => [host, pool]));
  // These rows need no integrity (MAC) check, because a forged row can only postpone a change.
  const pins = await tx.selectFrom('host_keys').select('host').where('state', '=', 'pinned').execute();
  const pinned = new Set(pins.map(({ host }) => host));
  const hosts = new Map<string, KnownHost>();
  for (const { host, pool, state } of members)
    if (state !== 'member' && pinned.has(host)) hosts.set(host, { status: 'away', pool, identities: [] });
  for (const row of await listRegistry(tx, vault)) {
    const host = requireReadable(row.status === 'unreadable' ? row.status : row, 'hosts', row.id);
    hosts.set(host.id, { status: host.status, pool: poolOf.get(host.id), identities: identitiesOf(host) });
  }
  return hosts;
}

function declarePool(
  { name, hosts, maxHosts, expireAfterMs, vanishedHosts, jwt }: Pool,
  addedByOperator: readonly Member[],
): DeclaredPool {
  const members = addedByOperator.filter(({ pool }) => pool === name).map(({ host }) => host);
  return {
    hosts,
    max_hosts: maxHosts,
    ...(expireAfterMs !== null && { expire_after: encodeDuration(expireAfterMs) }),
    ...(vanishedHosts && { vanished_hosts: vanishedHosts }),
    ...(members.length > 0 && { members }),
    ...(jwt && { jwt: snakeKeys(jwt) }),
  };
}

async function readDeclaredSecret(hub: Basics, tx: Tx, name: string, show: ShowVerifier): Promise<DeclaredSecret> {
  const policy = snakeKeys(await readPolicy(hub, tx, name));
  const withPolicy = Object.keys(policy).length > 0 ? { policy } : {};
  if (name === MASTER) return withPolicy;
  const issuer = await findIssuer(hub, tx, name);
  const verifiers = (await listVerifiers(tx, hub.vault, name))
    .map(show)
    .map((row) => [row.name, { url: row.url, header: row.header }] as const);
  const risks = await listRisks(tx, hub.vault, name);
  const declared = await readDeclaration(tx, hub.vault, name);
  return {
    used_by: (await listParticipants(tx, hub.vault, name)).map(showParticipant),
    ...toDeclaration(declared, declared.expiries ? await listVersions(tx, hub.vault, name) : []),
    ...(issuer && { issuer: issuer.host }),
    ...(verifiers.length > 0 && { verifiers: Object.fromEntries(verifiers) }),
    ...withPolicy,
    ...(risks.length > 0 && { accepted_risks: risks }),
  };
}

/** Applies `show` to the verifier URLs of a declared secret. */
function showDeclared(secret: DeclaredSecret, show: ShowVerifier): DeclaredSecret {
  const verifiers = Object.entries(secret.verifiers ?? {}).map(
    ([name, verifier]) => [name, { ...verifier, url: show({ name, header: '', ...verifier }).url }] as const,
  );
  return { ...secret, ...(verifiers.length > 0 && { verifiers: Object.fromEntries(verifiers) }) };
}

/**
 * Returns the pools and hosts to which each service identity is assigned. A member's row repeats the identities of its
 * pool, so those are listed only for the pool.
 */
function declareIdentities(pools: readonly Pool[], hosts: HubSetup['hosts']): Record<string, string[]> {
  const ofPool = new Map<string | undefined, readonly string[]>(
    pools.map(({ name, identities }) => [name, identities]),
  );
  const grants = [
    ...pools.flatMap(({ name, identities }) =>
      identities.map((identity) => ({ identity, holder: POOL_PREFIX + name })),
    ),
    ...[...hosts].flatMap(([holder, { pool, identities }]) =>
      identities.filter((identity) => !ofPool.get(pool)?.includes(identity)).map((identity) => ({ identity, holder })),
    ),
  ];
  const groups = [...Map.groupBy(grants, ({ identity }) => identity)].sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(groups.map(([identity, rows]) => [identity, rows.map(({ holder }) => holder)]));
}
