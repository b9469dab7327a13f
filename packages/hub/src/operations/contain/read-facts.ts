/**
 * Gathers the facts for `rollcall host compromised`: which secrets, issuers, stores and certificates an evicted host
 * had access to, and the current state of each item on the compromise's checklist. Core's `planCompromise` uses these
 * facts to add and close items. Nothing here writes.
 */

import {
  type Compromise,
  type Facts,
  isOpen,
  type Knowledge,
  type SecretFacts,
} from '@rollcall/core/internal/compromise';
import { mayLoseKey } from '@rollcall/core/internal/uses';
import { POOL_PREFIX } from '@rollcall/core/keys';
import { isEnabled, liveMasterVersions } from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import type { Db } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { findHost, identitiesOf } from '../../fleet/hosts/host-rows.ts';
import type { HostKeyRecord } from '../../fleet/pins/host-keys.ts';
import { listPools, readablePools } from '../../fleet/pools/pool-rows.ts';
import type { Basics, Using } from '../../hub.ts';
import { describeUnrevocable } from '../../keys/certificates/certificates.ts';
import { isRestoredRootReplaced, warnOfLostCertificates } from '../../keys/revocations/list-gaps.ts';
import { findAssignments } from '../../secrets/assignments/assignments.ts';
import { listTokensOf } from '../../secrets/assignments/participants.ts';
import { listStoresAndOrphans } from '../../secrets/dependents/list-dependents.ts';
import { reportedStores } from '../../secrets/dependents/reported.ts';
import { readAllOrphans } from '../../secrets/evidence/orphan-records.ts';
import { findIssuer, listIssuers } from '../../secrets/issued-login/issuer-record.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { dataNeedOf } from '../../secrets/versions/data-need.ts';
import { knowsMasterVersion, listMasterVersions, versionKnownByFleet } from '../../secrets/versions/master-versions.ts';
import { listVersions, MASTER } from '../../secrets/versions/secrets.ts';
import { showUnconfirmed } from '../../secrets/versions/unconfirmed-hosts.ts';
import { listRecorded } from './ways-in.ts';

type Deps = Using<'evidence'>;

/**
 * Returns the facts for one checklist. `evicting` lists the hosts that the current request locks out. The result
 * describes the access of those hosts, and of listed suspects that an operator has evicted separately.
 */
export async function readFacts(
  hub: Deps,
  db: Db,
  compromise: Compromise,
  evicting: readonly string[] = [],
): Promise<Facts> {
  const open = compromise.items.filter(isOpen);
  const alreadyEvicted = open.filter(
    ({ kind, name }) => kind === 'host' && hub.registry.get(name)?.status === 'evicted',
  );
  const pools = compromise.ways.flatMap((way) => ('pool' in way ? [way.pool] : []));
  const evicted = new Map<string, Knowledge>();
  for (const host of new Set([...evicting, ...alreadyEvicted.map(({ name }) => name)]))
    evicted.set(host, await readKnowledge(hub, db, host, pools));

  const names = [
    ...open.flatMap((item) => (item.kind === 'secret' ? [item.name] : 'secret' in item ? [item.secret] : [])),
    ...[...evicted.values()].flatMap(({ secrets, issuers, stores }) => [
      ...secrets.map(({ name }) => name),
      ...[...issuers, ...stores].map(({ secret }) => secret),
    ]),
  ];
  const secrets = new Map<string, SecretFacts>();
  for (const name of new Set(names)) {
    const highest = await readHighest(db, name);
    if (highest === 0) continue;
    const found = await awaitOrUnreadable(readSecretFacts(hub, db, name));
    const { use, expiries } = hub.secrets.declaration(name);
    const mustStay = !mayLoseKey(dataNeedOf(hub, name), { by: 'compromise' });
    secrets.set(name, {
      highest,
      hasNoDeadline: mustStay,
      isLikelyKey: mustStay && use === undefined,
      needsPerson: use === 'fixed' ? 'fixed' : expiries && 'vendor',
      ...(found === 'unreadable' ? { valid: [1], unconfirmed: [] } : found),
    });
  }

  const orphanedStores = new Set<string>();
  for (const secret of new Set(open.flatMap((item) => (item.kind === 'store' ? [item.secret] : [])))) {
    for (const { host, name, health } of await listStoresAndOrphans(hub, db, secret))
      if (health === 'orphaned') orphanedStores.add(`${host}/${name}`);
  }
  const hasOpenReport = open.some(({ kind }) => kind === 'report');
  const row = hasOpenReport ? await awaitOrUnreadable(findHost(db, hub.vault, compromise.host)) : undefined;
  const needsPins = secrets.has(MASTER) || open.some(({ kind }) => kind === 'pins');
  const poolTokens = await readPoolTokens(hub, db);
  return {
    nowMs: hub.clock.now(),
    heartbeatMs: hub.settings.heartbeatMs,
    secrets,
    poolTokens,
    orphanedStores,
    isHostActive: typeof row === 'object' && row.status === 'active',
    isRestoredRootReplaced: isRestoredRootReplaced(hub),
    firstUseHosts: needsPins ? listFirstUseHosts(hub, compromise.sinceMs).filter((id) => !evicted.has(id)) : [],
    evicted,
  };
}

/** Returns the hosts whose key was pinned on first use at or after `sinceMs`, or is accepted for such a pin now. */
function listFirstUseHosts({ registry, clock }: Deps, sinceMs: number): string[] {
  const isAccepted = (key: HostKeyRecord): boolean =>
    key.state === 'observed' && (key.first_use_until ?? 0) > clock.now();
  return [...registry.entries()]
    .filter(
      ({ pinTrustSource, pinSince, otherKeys }) =>
        (pinTrustSource === 'first-use' && pinSince >= sinceMs) || otherKeys.some(isAccepted),
    )
    .map(({ id }) => id);
}

/** Returns the ids of each readable pool's unexpired tokens, by pool name. */
export async function readPoolTokens({ vault, clock }: Basics, db: Db): Promise<Facts['poolTokens']> {
  return new Map(
    readablePools(await listPools(db, vault)).map(({ name, tokens }) => [
      name,
      tokens.filter(({ expiresAtMs }) => expiresAtMs > clock.now()).map(({ id }) => id),
    ]),
  );
}

/**
 * Returns what the host had access to, including the highest version of each secret that it may know. `pools` are the
 * pools that the host could join again, and from which it would receive the current versions of their secrets.
 */
async function readKnowledge(hub: Deps, db: Db, host: string, pools: readonly string[]): Promise<Knowledge> {
  const { vault } = hub;
  const row = await awaitOrUnreadable(findHost(db, vault, host));
  const record = typeof row === 'object' ? row : undefined;
  const hasEnded = record?.status === 'evicted' || record?.status === 'removed';
  const known = new Map<string, number>();
  const assigned = await awaitOrUnreadable(listTokensOf(db, vault, host));
  for (const name of assigned === 'unreadable' ? hub.secrets.tokens() : assigned) known.set(name, Infinity);
  for (const { secret, assignment } of await findAssignments(db, vault, host)) {
    if (secret === MASTER) continue;
    if (assignment === 'unreadable') known.set(secret, Infinity);
    else if (isDrop(assignment)) known.set(secret, await readHighest(db, secret, assignment.issuedAt));
    else known.set(secret, hasEnded ? Math.max(assignment.send, ...assignment.accept) : Infinity);
  }
  for (const pool of assigned === 'unreadable' ? [] : pools)
    for (const name of await listTokensOf(db, vault, POOL_PREFIX + pool)) known.set(name, Infinity);

  const masters = await listMasterVersions(db, vault);
  const own = record ?? { known_master_version: row === 'unreadable' ? versionKnownByFleet(masters) : null };
  const knownMasters = masters.filter((version) => knowsMasterVersion(own, version));
  const master = knownMasters.map(({ version }) => ({ name: MASTER, upTo: version }));

  const { certificatesUntil } = await describeUnrevocable(db, host, hub.clock.now());
  const { lostCertificatesUntil } = await warnOfLostCertificates(hub, db);
  const valid = db.selectFrom('certificates').where('host', '=', host).where('not_after', '>', hub.clock.now());
  const rows = await valid.select('use').where('use', '<>', 'client').execute();
  const uses = new Set([...identitiesOf(record), ...rows.map(({ use }) => (use.includes('/') ? `/${use}` : use))]);
  return {
    host,
    secrets: [...master, ...[...known].map(([name, upTo]) => ({ name, upTo }))],
    issuers: await listIssuersOf(hub, db, host),
    stores: await listStoresOf(hub, db, host),
    certificates:
      certificatesUntil === undefined ? undefined : { uses: [...uses], untilMs: Date.parse(certificatesUntil) },
    ...(lostCertificatesUntil !== undefined && { lostCertificatesUntilMs: Date.parse(lostCertificatesUntil) }),
  };
}

/**
 * Returns the secrets for which the host is or was the issuer. Former issuers count, because moving an issuer to
 * another host does not replace its login.
 */
async function listIssuersOf({ vault }: Basics, db: Db, host: string): Promise<Knowledge['issuers']> {
  const chosen = (await listRecorded(db, 'issuer.set')).filter(({ details }) => details['host'] === host);
  return (await listIssuers(db, vault)).flatMap(([secret, issuer]) => {
    const present = typeof issuer === 'object' && issuer.host === host ? issuer : undefined;
    if (present === undefined && !chosen.some(({ target }) => target === secret)) return [];
    return [{ secret, hasLogin: present?.evidence?.kind !== 'manual' }];
  });
}

/**
 * Returns the stores to which the host writes or wrote. Stores that another agent has taken over count, because a
 * takeover revokes no login.
 */
async function listStoresOf(hub: Deps, db: Db, host: string): Promise<Knowledge['stores']> {
  const entry = hub.registry.get(host);
  const left = [...(await readAllOrphans(db, hub.vault))].flatMap(([secret, orphans]) =>
    orphans.filter((orphan) => orphan.host === host).map((orphan) => ({ ...orphan, secret })),
  );
  return [...left, ...(entry === undefined ? [] : reportedStores(hub, entry))].flatMap(({ secret, name, uri }) =>
    uri === undefined ? [] : [{ secret, name, uri }],
  );
}

async function readSecretFacts(hub: Deps, db: Db, name: string): Promise<Omit<SecretFacts, 'highest'>> {
  const { vault } = hub;
  const nowMs = hub.clock.now();
  const valid =
    name === MASTER
      ? liveMasterVersions(await listMasterVersions(db, vault), nowMs)
      : (await listVersions(db, vault, name)).filter(
          (version) => (version.state !== 'disabled' && version.state !== 'destroyed') || isEnabled(version, nowMs),
        );
  const { host, evidence } = (await findIssuer(hub, db, name)) ?? {};
  // Include the versions that the cache still accepts. Hosts count as unconfirmed only after the cache shows the
  // version as disabled.
  const cached = name === MASTER ? [] : hub.secrets.accepts(name);
  const { unconfirmed = [] } = await showUnconfirmed(hub, name);
  return {
    valid: valid.map(({ version }) => version),
    unconfirmed: [...cached, ...unconfirmed.map(({ version }) => version), ...(evidence?.unrefused ?? [])],
    running: await findRunning(db, vault, name),
    issuerHost: host !== undefined && (await findHost(db, vault, host))?.status === 'active' ? host : undefined,
  };
}

/**
 * Returns the highest version of the secret that existed at `atMs`, or 0 if there is none. The rows' integrity is not
 * verified, so that a damaged secret stays on the checklist.
 */
async function readHighest(db: Db, secret: string, atMs = Number.MAX_SAFE_INTEGER): Promise<number> {
  const rows = db.selectFrom('secret_versions').select('version').where('secret', '=', secret);
  return (await rows.where('created_at', '<=', atMs).orderBy('version', 'desc').executeTakeFirst())?.version ?? 0;
}
