/**
 * Reads from the database the facts that the trust record stores, and detects a database that is older than the record.
 * The trust record is a file outside the database that lists revocations, so that a restore cannot undo them.
 * `trust-record.ts` calls this module each time it saves the record.
 *
 * The table `changes` numbers the trust changes. Each has a *scope*: a host id, or `EVERY_HOST` for a change that is
 * not specific to one host, such as a new version of a secret.
 */

import { hash } from 'node:crypto';
import { encodeHex } from '@rollcall/core/bytes';
import { deadlineInForce } from '@rollcall/core/internal/awaited-value';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { type RecordedVersion, recordTrust, type TrustRecord, type TrustSeen } from '@rollcall/core/pins';
import { AUTHORITY, isBeforeDisable, isEnabled, isLeaked, isWindowOpen, type Rotation } from '@rollcall/core/rotation';
import { readArchiveMark } from '../../audit/archived-hashes.ts';
import { extendsTree, readTree, toTree } from '../../audit/tree.ts';
import { EVERY_HOST, listChanges, readLastChange } from '../../database/changes.ts';
import { readMeta } from '../../database/meta.ts';
import type { Db, SessionsTable, Tx } from '../../database/schema.ts';
import {
  awaitOrUnreadable,
  type Readable,
  readOrUnreadable,
  type Tables,
  verifyRow,
} from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import { type HostRecord, listHostsIgnoringCase } from '../../fleet/hosts/host-rows.ts';
import { credentialIdsOf, findMembers, listPools, type Member, readablePools } from '../../fleet/pools/pool-rows.ts';
import { readCredentials } from '../../fleet/registry/recorded-credentials.ts';
import { keyIdOf, listAuthorities } from '../../keys/authority/authorities.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import { readRowMarks } from '../../secrets/versions/row-marks.ts';
import { listSecretNames, listVersions, type VersionRecord } from '../../secrets/versions/secrets.ts';
import { NO_FLOOR, readStoredTime } from '../clock/hub-clock.ts';
import { liftBan, listLiftedBans } from '../trust-changes/lifted-bans.ts';
import { listRemovedGrants } from '../trust-changes/removed-grants.ts';

/**
 * Returns `record` updated with the changes whose number is above `after`, and with the current end of the audit log.
 * If `scope` is given, its rows are read even if `changes` does not list it.
 */
export async function withChanges(
  deps: Tables,
  record: TrustRecord,
  after: number,
  scope?: string,
): Promise<TrustRecord> {
  const { db, vault } = deps;
  const lifted = (await listLiftedBans(db, vault, record.changes)).reduce(liftBan, record);
  const recorded = recordTrust(lifted, await readSeen(deps, after, scope));
  return { ...recorded, lastAudit: await readAuditMark(db), auditTree: await readTree(db, vault) };
}

/** Reads the current state of every scope that has changed since `after`, and of all operator tokens and sessions. */
async function readSeen(deps: Tables, after: number, scope?: string): Promise<TrustSeen> {
  const { db, vault } = deps;
  const changes = await listChanges(db, after);
  const scopes = changes.map(({ host }) => host);
  if (scope !== undefined && !scopes.includes(scope)) scopes.push(scope);
  const ids = scopes.filter((host) => host !== EVERY_HOST);
  const rows = await listHostsIgnoringCase(db, vault, ids);
  // A deadline counts as passed only when the time stored in the database has reached it. Until then, the next start of
  // the hub may extend the deadline.
  const storedMs = await awaitOrUnreadable(readStoredTime(db, vault));
  const endedByMs = storedMs === 'unreadable' ? NO_FLOOR : storedMs;
  // These rows need no MAC check, because the record can only reject a token.
  const operators = await db.selectFrom('operators').select('token_digest').execute();
  const poolCredentials = readablePools(await listPools(db, vault)).flatMap(credentialIdsOf);
  const members = await findMembers(
    db,
    vault,
    rows.map(({ id }) => id),
  );
  const epoch = await awaitOrUnreadable(readMeta(db, vault, 'epoch'));
  return {
    ...(epoch !== 'unreadable' && { epoch: Number(epoch) }),
    ...(await readCredentials(db, vault, scopes)),
    changes: changes.at(-1)?.version ?? after,
    hosts: rows.flatMap(({ host }) =>
      host === 'unreadable' || isPoolJoinOrDeparture(host, members.get(host.id)) ? [] : [host],
    ),
    operatorTokens: operators.map(({ token_digest }) => encodeHex(token_digest)).concat(poolCredentials),
    versions: scopes.includes(EVERY_HOST) ? await readVersions(deps, endedByMs) : [],
    removedGrants: scopes.includes(EVERY_HOST) ? await listRemovedGrants(db, vault) : undefined,
    sessions: { present: await listSessions(deps), nowMs: endedByMs },
  };
}

/**
 * Returns whether the host's state results only from joining or leaving a pool. Neither is a revocation, and recording
 * them would make the record grow with every host.
 */
function isPoolJoinOrDeparture({ status, incarnation }: HostRecord, member: Readable<Member> | undefined): boolean {
  if (typeof member !== 'object' || member.incarnation !== incarnation) return false;
  return status === (member.state === 'member' ? 'active' : 'removed');
}

/**
 * Lists the dashboard sessions and links. Skips damaged rows, because a forged expiry would make the record forget a
 * session early.
 */
async function listSessions(deps: Tables): Promise<{ digest: string; expiresAtMs: number }[]> {
  const rows = await deps.db.selectFrom('sessions').selectAll().execute();
  return rows
    .filter((row) => readOrUnreadable(() => verifyRow<SessionsTable>(deps.vault, 'sessions', row)) !== 'unreadable')
    .map(({ digest, expires_at }) => ({ digest, expiresAtMs: expires_at }));
}

/**
 * Lists the versions of all secrets, each with the reason why it is rejected at `nowMs` (`null` if it is accepted), and
 * the leaked versions of the certificate authority. Skips secrets that have damaged rows.
 */
export async function readVersions({ db, vault }: Tables, nowMs: number): Promise<TrustSeen['versions']> {
  const found: TrustSeen['versions'][number][] = [];
  for (const [secret, { versions, rotation }] of await readSecrets(db, vault)) {
    for (const stored of versions) {
      const { version, digest } = stored;
      const refused = whyRefused(stored, rotation, nowMs);
      const leak = rotation !== undefined && isLeaked(version, [rotation]) && ({ isLeaked: true } as const);
      const facts = { ...leak, ...deadlineOf(stored, rotation), ...rollbackOf(stored, rotation) };
      found.push({ secret, version, refused, ...facts, digest: hexOf(digest) });
    }
  }
  const authorities = await awaitOrUnreadable(listAuthorities(db, vault));
  for (const { version, state, root } of authorities === 'unreadable' ? [] : authorities) {
    // The key id of the root identifies the entry, so that an older intermediate in a backup cannot make the root
    // trusted again.
    if (state === 'leaked') found.push({ secret: AUTHORITY, version, refused: 'destroyed', digest: keyIdOf(root) });
  }
  return found;
}

const hexes = new WeakMap<Uint8Array, string>();

/**
 * Returns a version's digest in hex, which is its key in the record. The result is cached, because each step of a
 * rotation looks up all versions.
 */
export function hexOf(digest: Uint8Array): string {
  const known = hexes.get(digest);
  if (known !== undefined) return known;
  const hex = encodeHex(digest);
  hexes.set(digest, hex);
  return hex;
}

interface ReadSecret {
  readonly mark: string;
  readonly versions: readonly VersionRecord[];
  readonly rotation: Rotation | undefined;
}

/**
 * The result of the last `readSecrets`. Every change to one secret saves the record, and this cache avoids verifying
 * the rows of all other secrets again.
 */
const lastRead = new WeakMap<Vault, ReadonlyMap<string, ReadSecret>>();

/** Returns the versions and rotation of each readable secret. Rereads only the secrets whose rows have changed. */
async function readSecrets(db: Db, vault: Vault): Promise<ReadonlyMap<string, ReadSecret>> {
  const marks = await readRowMarks(db);
  const secrets = new Map<string, ReadSecret>();
  for (const secret of await listSecretNames(db)) {
    const [mark = '', before] = [marks.get(secret), lastRead.get(vault)?.get(secret)];
    const known = before?.mark === mark ? before : undefined;
    const versions = known ? known.versions : await awaitOrUnreadable(listVersions(db, vault, secret));
    const rotation = known ? known.rotation : await awaitOrUnreadable(findRotation(db, vault, secret));
    if (versions !== 'unreadable' && rotation !== 'unreadable') secrets.set(secret, { mark, versions, rotation });
  }
  lastRead.set(vault, secrets);
  return secrets;
}

/** Returns why the hub rejects this version at `nowMs`, or `null` if the hub does not reject it. */
function whyRefused(version: VersionRecord, rotation: Rotation | undefined, nowMs: number): RecordedVersion['refused'] {
  if (version.state === 'destroyed') return 'destroyed';
  if (version.state === 'disabled') return isEnabled(version, nowMs) ? null : 'disabled';
  if (rotation === undefined || !isRetired(version.version, rotation, nowMs)) return null;
  // `destroyed` is permanent in the record, and the hub may keep a leaked version to decrypt existing data.
  return versionRulesOf(rotation.secret).keepsDisabledVersions ? 'disabled' : 'destroyed';
}

/**
 * Returns when the version stops being accepted. The end of a re-enabled period and the deadline of a rotation after a
 * leak are returned as `expiresAtMs`, and the deadline of any other rotation as `plannedDeadlineMs`.
 */
function deadlineOf(
  { version, enabledUntilMs }: VersionRecord,
  rotation: Rotation | undefined,
): Pick<RecordedVersion, 'expiresAtMs' | 'plannedDeadlineMs'> {
  if (enabledUntilMs !== null) return { expiresAtMs: enabledUntilMs };
  if (rotation?.from !== version || !isBeforeDisable(rotation.phase)) return {};
  const deadlineMs = deadlineInForce(rotation);
  if (deadlineMs === null) return {};
  return rotation.reason === 'leak' ? { expiresAtMs: deadlineMs } : { plannedDeadlineMs: deadlineMs };
}

function rollbackOf(
  { version }: VersionRecord,
  rotation: Rotation | undefined,
): Pick<RecordedVersion, 'rolledBackFrom'> {
  return rotation?.phase === 'reverting' && rotation.from === version ? { rolledBackFrom: rotation.to } : {};
}

/**
 * Returns whether the rotation has retired `version`: the new version while it is being withdrawn, or the old version
 * in the disable phase or after its grace period.
 */
function isRetired(version: number, { secret, phase, from, to, terms }: Rotation, nowMs: number): boolean {
  if (phase === 'withdrawing') return version === to;
  if (version !== from) return false;
  return phase === 'disable' || (versionRulesOf(secret).hasGracePeriod && !isWindowOpen(terms.deadlineMs, nowMs));
}

/** Returns the number and digest of the newest audit record, or of the newest one whose number is at most `seq`. */
async function readAuditMark(db: Db, seq?: number): Promise<TrustRecord['lastAudit']> {
  const newest = db.selectFrom('audit').select(['seq', 'at', 'action', 'target']).orderBy('seq', 'desc').limit(1);
  const row = await (seq === undefined ? newest : newest.where('seq', '<=', seq)).executeTakeFirst();
  return row && { seq: row.seq, digest: hash('sha256', JSON.stringify(row), 'hex') };
}

/**
 * Compares the database with the trust record. Returns the database's newest change number and its audit tree, and
 * `isBehind`, which is true if the record has seen changes or audit records that the database lacks.
 */
export async function compareDatabase(tx: Tx, vault: Vault, record: TrustRecord) {
  const newest = await readLastChange(tx);
  const auditTree = await readTree(tx, vault);
  const isRewritten = record.auditTree && !(await extendsTree(tx, toTree(record.auditTree), toTree(auditTree)));
  return {
    newest,
    auditTree,
    isBehind: newest < record.changes || isRewritten || (await hasLostAudit(tx, vault, record)),
  };
}

/**
 * Returns whether the last audit record that the trust record saw is missing or different in the database. If the log
 * has no record that old, or has archived it, the log was only shortened, which does not count as a loss.
 */
async function hasLostAudit(db: Db, vault: Vault, { lastAudit }: TrustRecord): Promise<boolean> {
  const found = lastAudit && (await readAuditMark(db, lastAudit.seq));
  if (lastAudit === undefined || found === undefined || found.digest === lastAudit.digest) return false;
  return lastAudit.seq > (await readArchiveMark(db, vault)).size;
}
