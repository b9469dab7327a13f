/**
 * Implements `secret enable`, `secret disable` and `secret destroy` for the old versions of a shared token. A disabled
 * version is rejected but still stored, so an operator can enable it again for a while. A destroyed version is deleted.
 * The hub also disables and destroys versions automatically when they are due.
 *
 * Enabling an old database password may need a temporary move (`detour`): programs first move to the second login, so
 * that the original login can have the old password again.
 */

import { decodeUtf8, encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { type Detour, findDetour, findWaiting, isRolledBack, needsDetour } from '@rollcall/core/internal/passes';
import { assertMayEndRecall } from '@rollcall/core/internal/recall';
import { mayLoseKey } from '@rollcall/core/internal/uses';
import { isSilent } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import {
  assertDestroyable,
  assertEnabled,
  decideEnable,
  dueChange,
  type EnableRequest,
  isEnabled,
  isRunning,
  type Participant,
} from '@rollcall/core/rotation';
import type { SecretRow } from '@rollcall/protocol';
import { type Actor, type AuditEntry, auditChange, hubActor } from '../../audit/audit.ts';
import { findRecorded, throwWithEnding } from '../../continuity/lost-changes/lost-rotations.ts';
import { assertMayChange } from '../../continuity/lost-changes/restore-gap.ts';
import type { Fence } from '../../continuity/replicas/replicas.ts';
import { writeLiftedBan } from '../../continuity/trust-changes/lifted-bans.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { toTime } from '../../http/to-time.ts';
import type { Hub, Using } from '../../hub.ts';
import { gapOf } from '../../secrets/assignments/hosts-ahead.ts';
import { type IssueOptions, issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { describeGoneIssuer, type IssuerRecord, isIssuerGone } from '../../secrets/issued-login/issuer-record.ts';
import { changeOldPasswords, findLogins } from '../../secrets/issued-login/old-passwords.ts';
import { findRotation, listRotationsOf } from '../../secrets/rotation/rotations.ts';
import { assignableHostsOf } from '../../secrets/shared-tokens/check-token-start.ts';
import { observeParticipants } from '../../secrets/shared-tokens/observe-participants.ts';
import { viewToken } from '../../secrets/shared-tokens/view-token.ts';
import { dataNeedOf } from '../../secrets/versions/data-need.ts';
import { kindOfSecret } from '../../secrets/versions/kind-of.ts';
import { rememberLeaked } from '../../secrets/versions/leaked-tokens.ts';
import {
  destroyVersion,
  disableVersion,
  listVersions,
  readSecret,
  type VersionRecord,
  writeSecret,
  writeVersion,
} from '../../secrets/versions/secrets.ts';
import { commitChange, refresh } from '../../transactions/refresh.ts';
import { showSecret } from './show-secret.ts';

/**
 * `secret enable`: makes verifiers accept a disabled version again for a while, and returns the secret's description.
 * If programs use that version's login, this only plans a temporary move, which enables the version later. Throws
 * `version_leaked`, `version_destroyed`, or an error of `decideEnable`. A temporary move can also fail with
 * `issuer_unavailable` or `agents_too_old`.
 */
export async function enableVersion(
  hub: Using<'evidence'>,
  secret: string,
  request: EnableRequest,
  actor: Actor,
): Promise<SecretRow> {
  await transact(hub.db, async (tx) => {
    const versions = await readVersions(hub, tx, secret);
    const logins = await findLogins(hub, tx, secret);
    const after = logins !== undefined && needsDetour(logins, request.version) ? logins.newest : undefined;
    // The running pass does not prevent the request, because the temporary move waits for it.
    const rotations = (await listRotationsOf(tx, hub.vault, secret)).filter(
      (rotation) => rotation.id !== after?.id || !isRunning(rotation),
    );
    // An encryption key may be enabled even after a leak, because only the leaked version can decrypt its data.
    const mayHaveLeaked = locksData(hub, secret);
    const untilMs = decideEnable(
      versions,
      mayHaveLeaked ? rotations.filter(isRunning) : rotations,
      request,
      hub.clock.now(),
    );
    const version = withNumber(versions, request.version);
    const ban = findBan(hub, version);
    if (ban !== undefined) throw new RollcallError(ban, { version: version.version });
    await assertMayChange(hub, tx, secret);
    if (logins === undefined || after === undefined) return storeEnabled(hub, tx, version, untilMs, actor);
    assertRestores(hub, secret, logins.issuer);
    const hasMoved = isRunning(after) && !isRolledBack(after) && findDetour(logins)?.hasMoved === true;
    const { forMs } = request;
    const detour = { version: version.version, forMs, by: actor.id, after: after.id, hasMoved, epoch: hub.epoch };
    await changeOldPasswords(hub, tx, secret, { detour });
    // Disable the version again to restart its retention period, which must not expire while the move is pending.
    await disableVersion(tx, hub.vault, version, hub.clock.now());
    await hub.clock.save(tx);
    await auditVersion(hub, tx, actor, 'version.enable_requested', version, { forMs });
  }).catch((error: unknown) => throwWithEnding(hub, secret, error));
  await refresh(hub);
  return showSecret(hub, hub.db, secret);
}

/**
 * Returns why a version must not be enabled, or `undefined` if it may be. Consults the trust record outside the
 * database, because a restored database may still contain a version that has since leaked or been destroyed. A leak
 * does not ban a key that stored data depends on.
 */
export function findBan(
  hub: Pick<Hub, 'trust' | 'secrets'>,
  { secret, digest, value }: VersionRecord,
): 'version_leaked' | 'version_destroyed' | undefined {
  const recorded = hub.trust.record.versions.get(encodeHex(digest));
  if (recorded?.isLeaked && !locksData(hub, secret)) return 'version_leaked';
  return value === undefined || recorded?.refused === 'destroyed' ? 'version_destroyed' : undefined;
}

function locksData({ secrets }: Pick<Hub, 'secrets'>, secret: string): boolean {
  return kindOfSecret(secrets, secret).locksData && !secrets.declaration(secret).isUnreadable;
}

/** Enables the version until `untilMs`, and reissues the hosts' assignments. Call it last in its transaction. */
export async function storeEnabled(
  hub: Using<'evidence'>,
  tx: Tx,
  version: VersionRecord,
  untilMs: number,
  actor: Actor,
  details: AuditEntry['details'] = {},
): Promise<void> {
  await writeVersion(tx, hub.vault, { ...version, enabledUntilMs: untilMs });
  await hub.clock.save(tx);
  await auditVersion(hub, tx, actor, 'version.enabled', version, { until: toTime(untilMs), ...details });
  await propagate(hub, tx, version.secret, { enables: version.version });
  await writeLiftedBan(tx, hub.vault, hub.trust.record, { digest: encodeHex(version.digest) });
}

/** Throws unless the issuer is available and able to restore an old password. Programs must not be moved otherwise. */
function assertRestores(hub: Using<'evidence'>, secret: string, issuer: IssuerRecord): void {
  const { host, evidence } = issuer;
  if (isIssuerGone(hub, issuer))
    throw new RollcallError('issuer_unavailable', { host, ...describeGoneIssuer(secret, issuer) });
  if (isSilent(evidence, hub.clock.now()) || evidence?.original === undefined)
    throw new RollcallError('issuer_unavailable', { host });
  if (evidence.original.restores !== true) throw new RollcallError('agents_too_old', { hosts: [host] });
}

/** Returns the temporary move that is waiting to enable the `wanted` version, if there is one. */
async function findWaitingVersion(
  hub: Using<'evidence'>,
  tx: Tx,
  secret: string,
  wanted: number,
): Promise<Detour | undefined> {
  const logins = await findLogins(hub, tx, secret);
  const waiting = logins && findWaiting(logins);
  return waiting?.version === wanted ? waiting : undefined;
}

/**
 * `secret disable`: disables a re-enabled version, or the version of a superseded rotation, before it expires. If a
 * temporary move is still waiting to enable the version, cancels that request. Returns the secret's description, and
 * throws if the version is neither enabled nor waiting.
 */
export function endEnabledVersion(
  hub: Using<'evidence'>,
  secret: string,
  wanted: number,
  actor: Actor,
): Promise<SecretRow> {
  return changeVersions(hub, secret, async (tx, versions) => {
    const waiting = await findWaitingVersion(hub, tx, secret, wanted);
    if (waiting !== undefined) await changeOldPasswords(hub, tx, secret, { detour: { ...waiting, forMs: null } });
    else {
      assertEnabled(versions, wanted, hub.clock.now());
      const rotation = await findRotation(tx, hub.vault, secret);
      if (rotation?.phase === 'planned')
        assertMayEndRecall(rotation, (await viewToken(hub, tx, rotation)).participants);
    }
    const version = withNumber(versions, wanted);
    await disableVersion(tx, hub.vault, version, hub.clock.now());
    await auditVersion(hub, tx, actor, 'version.disabled', version, { because: 'operator' });
  });
}

/**
 * `secret destroy`: destroys a disabled version before its 30-day retention period expires, and returns the secret's
 * description. Throws `version_enabled` if the version is enabled or waiting to be.
 */
export function destroyDisabledVersion(
  hub: Using<'evidence'>,
  secret: string,
  wanted: number,
  actor: Actor,
): Promise<SecretRow> {
  return changeVersions(hub, secret, async (tx, versions) => {
    assertDestroyable(versions, wanted, hub.clock.now());
    if (await findWaitingVersion(hub, tx, secret, wanted))
      throw new RollcallError('version_enabled', { version: wanted });
    await destroy(hub, tx, withNumber(versions, wanted), actor, 'operator');
  });
}

/**
 * Disables re-enabled versions that have expired, and destroys versions past their retention period. Returns whether
 * any were due.
 */
export async function changeDueVersions(hub: Using<'evidence'>, secret: string, fence?: Fence): Promise<boolean> {
  const isDue = (version: VersionRecord): boolean => {
    const due = dueChange(version, hub.clock.now());
    return due === 'disable' || (due === 'destroy' && mayLoseKey(dataNeedOf(hub, secret), { by: 'retention' }));
  };
  // Check the cache first, because this runs twice a second.
  if (!hub.secrets.versions(secret).some(isDue)) return false;
  await changeVersions(hub, secret, async (tx, versions) => {
    await fence?.(tx);
    for (const version of versions.filter(isDue)) {
      if (dueChange(version, hub.clock.now()) === 'destroy')
        await destroy(hub, tx, version, hubActor, 'kept_long_enough');
      else {
        await disableVersion(tx, hub.vault, version, hub.clock.now());
        await auditVersion(hub, tx, hubActor, 'version.disabled', version, { because: 'time_ended' });
      }
    }
  });
  return true;
}

/** Runs `act` in a transaction, reissues the hosts' assignments, and returns the secret's description. */
async function changeVersions(
  hub: Using<'evidence'>,
  secret: string,
  act: (tx: Tx, versions: readonly VersionRecord[]) => Promise<void>,
): Promise<SecretRow> {
  await commitChange(hub, async (tx) => {
    await act(tx, await readVersions(hub, tx, secret));
    await hub.clock.save(tx);
    await propagate(hub, tx, secret);
  });
  return showSecret(hub, hub.db, secret);
}

async function destroy(
  hub: Using<'evidence'>,
  tx: Tx,
  version: VersionRecord,
  actor: Actor,
  because: string,
): Promise<void> {
  // Store the fingerprint of a leaked value now, because a restore may have lost the rotation that stored it.
  if (findRecorded(hub, version.secret, version.version)?.isLeaked) await rememberLeaked(tx, hub.vault, version);
  await destroyVersion(tx, hub.vault, version);
  await hub.refused.forget(tx, version.secret, version.version);
  await auditVersion(hub, tx, actor, 'version.destroyed', version, { because });
}

/**
 * Reissues the hosts' assignments (the versions that each should accept and send) after the secret's versions changed,
 * and records whether any accepted version is weak. Without `always`, it skips hosts whose versions a restored hub does
 * not know yet. `correctAssignments` updates those hosts after they report.
 */
export async function propagate(hub: Using<'evidence'>, tx: Tx, secret: string, options?: IssueOptions): Promise<void> {
  const accepted = (await listVersions(tx, hub.vault, secret)).filter(
    (version) => version.state === 'current' || isEnabled(version, hub.clock.now()),
  );
  const weak = accepted.some(({ value }) => {
    const text = value === undefined ? undefined : decodeUtf8(value.reveal());
    return text !== undefined && text.length < limits.importedTokenMinCharacters;
  });
  await writeSecret(tx, hub.vault, { ...(await readSecret(hub, tx, secret)), weak });
  const participants: Participant[] = [];
  await observeParticipants(hub, tx, secret, null, (participant) => participants.push(participant));
  const hosts = assignableHostsOf(participants).filter((host) => {
    const entry = hub.registry.get(host);
    return options?.always === true || entry === undefined || gapOf(hub, entry, secret) === null;
  });
  await issueAssignments(hub, tx, secret, hosts, options);
}

async function readVersions({ vault }: Pick<Hub, 'vault'>, db: Db, secret: string): Promise<readonly VersionRecord[]> {
  const versions = await listVersions(db, vault, secret);
  if (versions.length === 0) throw new RollcallError('secret_unknown', { secret });
  return versions;
}

function withNumber(versions: readonly VersionRecord[], wanted: number): VersionRecord {
  return versions.find(({ version }) => version === wanted) as VersionRecord;
}

function auditVersion(
  hub: Pick<Hub, 'clock'>,
  tx: Tx,
  actor: Actor,
  action: string,
  { secret, version }: VersionRecord,
  details: NonNullable<AuditEntry['details']>,
): Promise<unknown> {
  return auditChange(hub, tx, actor, action, secret, { version, ...details });
}
