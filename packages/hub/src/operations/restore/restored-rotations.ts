/**
 * After a restore, brings the rotations of shared tokens up to date. The database may show a rotation in a phase that
 * it has long left. The trust record, a file outside the database, records which versions have been disabled or given
 * an expiry since, and from that the hub infers the real phase and deadline. `hub accept-restore` calls this code.
 */
import { hasLostRollback, reopen } from '@rollcall/core/internal/reopen';
import { findLostDeadline } from '@rollcall/core/pins';
import {
  isBeforeDisable,
  isRehearsal,
  isRunning,
  type Phase,
  type RecordedPhase,
  type Rotation,
  recordedPhase,
  shortestDeadlineMs,
  withDeadline,
} from '@rollcall/core/rotation';
import type { RestoreAnswer } from '@rollcall/protocol';
import type { Actor } from '../../audit/audit.ts';
import { hexOf, readVersions } from '../../continuity/trust-record/trust-seen.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Basics, Using } from '../../hub.ts';
import { enterPhase } from '../../secrets/phases/enter-phase.ts';
import { findRotation, findRunning } from '../../secrets/rotation/rotations.ts';
import { recordRotation, storeRotation } from '../../secrets/rotation/write.ts';
import { reenableOldVersion } from '../../secrets/shared-tokens/reenabling.ts';
import { tokenRotator } from '../../secrets/shared-tokens/token-rotator.ts';
import { refusedOf } from '../../secrets/versions/accepted-versions.ts';
import { listTokenNames, listVersions, MASTER, writeVersion } from '../../secrets/versions/secrets.ts';
import { endRotation } from './adopt-tokens.ts';

type Deps = Using<'evidence' | 'replicas'>;

/** How a secret's state in the database compares with the trust record. */
interface Comparison {
  /** The current version according to the database. */
  readonly current: number | undefined;
  /**
   * The running rotation. If the restore has lost the rollback of a finished rotation, this is that rotation as it was
   * when the rollback began.
   */
  readonly running: Rotation | undefined;
  /** The finished rotation whose rollback was lost, as the database contains it. */
  readonly toReopen: Rotation | undefined;
  /** The versions that the trust record rejects. */
  readonly revoked: readonly number[];
  /** Whether the trust record accepts a version that is newer than all in the database. */
  readonly hasLostVersion: boolean;
  /** The phase that the trust record implies for the running rotation, if any. */
  readonly phase: RecordedPhase | null;
}

async function compareWithRecord({ vault, trust, clock }: Basics, db: Db, secret: string): Promise<Comparison> {
  const versions = await listVersions(db, vault, secret);
  const newest = await findRotation(db, vault, secret);
  const old = versions.find(({ version, value }) => version === newest?.from && value !== undefined);
  const recordedOld = old && trust.record.versions.get(hexOf(old.digest));
  const toReopen = newest !== undefined && hasLostRollback(newest, recordedOld) ? newest : undefined;
  // The hub does not know which participants the lost rollback excluded, so it waits for all of them.
  const reopened = toReopen && reopen(toReopen, [], clock.now());
  const running = reopened ?? (newest !== undefined && isRunning(newest) ? newest : undefined);
  const revoked = refusedOf(versions, trust);
  const highest = Math.max(...versions.map(({ version }) => version));
  const hasLostVersion = [...trust.record.versions.values()].some(
    (recorded) => recorded.secret === secret && recorded.version > highest && recorded.refused === null,
  );
  const current = versions.find(({ state }) => state === 'current')?.version;
  // If the new version has an expiry, it was rolled back or replaced since.
  const expiring = versions.filter(({ version, digest }) => version === running?.to && trust.expiryOf(digest));
  const ended = [...revoked, ...expiring.map(({ version }) => version)];
  const phase = running === undefined ? null : recordedPhase(running, ended, hasLostVersion);
  return { current, running, toReopen, revoked, hasLostVersion, phase };
}

/**
 * Returns what the hub or the operator must do about a version that the database accepts but the trust record rejects.
 */
export async function actionForRevoked(
  hub: Basics,
  secret: string,
  version: number,
): Promise<NonNullable<RestoreAnswer['versions'][number]['action']>> {
  const { current, running, revoked, hasLostVersion, phase } = await compareWithRecord(hub, hub.db, secret);
  if (secret === MASTER) return version === current ? 'rotate' : 'none';
  if (phase === 'disable') return 'finish';
  if (phase === 'withdrawing') return 'roll_back';
  if (hasLostVersion || revoked.includes((phase === 'done' ? running?.to : current) ?? version)) return 'adopt';
  // The hub itself disables a version that has only expired.
  const isDisabled = [...hub.trust.record.versions.values()].some(
    (recorded) => recorded.secret === secret && recorded.version === version && recorded.refused !== null,
  );
  return running === undefined && isDisabled ? 'disable' : 'none';
}

/** Returns the versions that expire earlier according to the trust record than according to the database. */
export async function listLostDeadlines({ vault, trust, clock, settings }: Basics, db: Db) {
  const nowMs = clock.now();
  const soonestMs = nowMs + shortestDeadlineMs(settings.heartbeatMs);
  const lost: { secret: string; version: number; untilMs: number }[] = [];
  for (const stored of await readVersions({ db, vault }, nowMs)) {
    const { secret, version, digest } = stored;
    const recorded = trust.record.versions.get(digest);
    const untilMs = findLostDeadline(recorded, stored, soonestMs);
    if (untilMs === undefined) continue;
    // A planned deadline applies only while its rotation is running. An expiry is enforced by the trust record itself.
    if (recorded?.expiresAtMs !== undefined || willDisable(await findRunning(db, vault, secret), version))
      lost.push({ secret, version, untilMs });
  }
  return lost;
}

/** Stores the lost deadlines, so that hosts also stop accepting those versions. */
export async function repeatDeadlines(hub: Basics, tx: Tx): Promise<void> {
  for (const { secret, version, untilMs } of await listLostDeadlines(hub, tx)) {
    const running = await findRunning(tx, hub.vault, secret);
    if (running !== undefined && willDisable(running, version))
      await storeRotation(hub, tx, { ...running, terms: withDeadline(running.terms, untilMs) }, running.phase);
    for (const stored of await listVersions(tx, hub.vault, secret)) {
      if (stored.version === version && stored.enabledUntilMs !== null)
        await writeVersion(tx, hub.vault, { ...stored, enabledUntilMs: untilMs });
    }
  }
}

/** Returns whether the running rotation has yet to disable this version. */
function willDisable(running: Rotation | undefined, version: number): boolean {
  return running?.from === version && isBeforeDisable(running.phase) && !isRehearsal(running);
}

/**
 * Moves each shared token's rotation to the phase that the trust record implies. Call it in the new epoch, so that
 * hosts apply the assignments. Skips secrets with damaged rows, and is safe to repeat.
 */
export async function moveRestoredRotations(hub: Deps, actor: Actor): Promise<void> {
  for (const secret of await listTokenNames(hub.db)) await awaitOrUnreadable(moveRotation(hub, secret, actor));
}

function moveRotation(hub: Deps, secret: string, actor: Actor): Promise<void> {
  return transact(hub.db, async (tx) => {
    const { running, toReopen, phase } = await compareWithRecord(hub, tx, secret);
    if (running !== undefined && toReopen !== undefined) await repeatReopening(hub, tx, running, toReopen.phase, actor);
    if (running === undefined || phase === null || phase === running.phase) return;
    const after = { ...running, phase, phaseStartedAtMs: hub.clock.now(), pausedBecause: null };
    // This issues no assignments, so hosts keep their later tokens until the operator adopts them.
    if (!isRunning(after)) {
      await endRotation(hub, tx, running, phase === 'done' ? after.to : after.from, actor, 'restored');
      return keepUntilExpiry(hub, tx, running);
    }
    const view = await tokenRotator.view(hub, tx, running);
    await enterPhase(hub, tx, { rotator: tokenRotator, view, after, actor, because: 'restored' });
  });
}

/**
 * Reopens a finished rotation for its lost rollback. Issues no assignments, because hosts may have returned to the old
 * version already.
 */
async function repeatReopening(hub: Basics, tx: Tx, reopened: Rotation, stored: Phase, actor: Actor): Promise<void> {
  await storeRotation(hub, tx, reopened, stored);
  await reenableOldVersion(hub, tx, reopened);
  await recordRotation(hub, tx, reopened, actor, 'rotation.rolled_back', { out_of: stored, because: 'restored' });
}

/**
 * Keeps the disabled new version of a finished rotation enabled until its expiry in the trust record, if it has one.
 * Hosts may still send that version.
 */
async function keepUntilExpiry({ vault, trust }: Basics, tx: Tx, { secret, to }: Rotation): Promise<void> {
  const versions = await listVersions(tx, vault, secret);
  const ended = versions.find(({ version, state }) => version === to && state === 'disabled');
  if (ended === undefined || refusedOf(versions, trust).includes(to)) return;
  const enabledUntilMs = trust.expiryOf(ended.digest);
  if (enabledUntilMs !== undefined) await writeVersion(tx, vault, { ...ended, enabledUntilMs });
}
