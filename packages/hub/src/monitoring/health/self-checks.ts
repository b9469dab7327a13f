/**
 * The hub's checks of its own health: its database, disk, trust record, keys, certificates, background jobs, time and
 * settings. They are used for readiness, for `rollcall hub status` and for the metrics. A check with `isWarning` is
 * reported when it fails, but leaves the hub ready. A host cannot cause any of these checks to fail.
 */

import { isDeepStrictEqual } from 'node:util';
import { type AuthMethodPolicy, noPolicy } from '@rollcall/core/auth-methods';
import { limits } from '@rollcall/core/limits';
import { type HubCheck, isWallClockCorrected } from '@rollcall/core/rotation';
import { hubConfigTable } from '@rollcall/protocol';
import type { TrustProblem } from '../../continuity/trust-record/trust-record.ts';
import { CORRUPT_HINT, findDatabaseFailure } from '../../database/failures.ts';
import { listMissingTriggers } from '../../database/missing-triggers.ts';
import { transact } from '../../database/transaction.ts';
import { isUnreadable } from '../../fleet/registry/registry.ts';
import { listNames } from '../../http/list-names.ts';
import type { Basics, Caches, Using } from '../../hub.ts';
import { checkAuthorityEnds, REQUEST_COMMAND } from '../../keys/authority/authority-ends.ts';
import type { ServerCertificate } from '../../keys/certificates/server-certificate.ts';
import { checkRevocationList } from '../../keys/revocations/list-gaps.ts';
import type { Checkpoints } from '../../operations/back-up/checkpoint.ts';
import { inSlices } from '../../transactions/in-slices.ts';

/** How long the database check waits for its write. This is less than the default scrape timeout of Prometheus. */
export const DATABASE_CHECK_MS = 5_000;

/** Runs all checks, and returns both those that passed and those that failed. */
export type SelfChecks = () => Promise<HubCheck[]>;

const silentDatabase: HubCheck = {
  code: 'database',
  ok: false,
  hint: `The database did not complete a write within ${DATABASE_CHECK_MS / 1_000} s. Check the PostgreSQL server, its locks and its synchronous standby.`,
};

/**
 * Returns whether the database check timed out. If it did, do not query the database, because each query would wait for
 * its own timeout.
 */
export function isDatabaseSilent(checks: readonly HubCheck[]): boolean {
  return checks.includes(silentDatabase);
}

/** The directory of the SQLite database, and the free space there; `null` if that is unknown. */
interface DatabaseDisk {
  readonly dir: string;
  readonly freeBytes: () => number | null;
}

/**
 * Returns the function that runs the checks. `observed.areJobsAlive` says whether the periodic jobs have run recently.
 */
export function createSelfChecks(
  hub: Using<'keys' | 'replicas' | 'listeners'>,
  observed: {
    /** Absent in a hub without a data directory. */
    readonly checkpoints?: Pick<Checkpoints, 'failure'>;
    /** Absent with PostgreSQL. */
    readonly disk?: DatabaseDisk | undefined;
    readonly isCorrupt?: (() => boolean) | undefined;
    /** The checks of the KMS and the webhook, if the hub has them. */
    readonly outbound?: { checks(): HubCheck[] };
    readonly areJobsAlive: () => boolean;
    readonly certificate: Pick<ServerCertificate, 'hasEnded' | 'isLate'>;
  },
): SelfChecks {
  const check = async (): Promise<HubCheck[]> => {
    // Unauthenticated requests trigger this write, so limit it to once a second regardless of fleet size.
    const database = await hub.reads.read(checkDatabase, () => checkDatabaseInTime(hub), { always: true });
    const isSilent = database === silentDatabase;
    const weak = hub.secrets.weak().filter((secret) => hub.secrets.declaration(secret).use !== 'fixed');
    const [hosts, authMethods] = await checkHosts(hub, isSilent);
    return [
      observed.isCorrupt?.() === true ? { code: 'database', ok: false, hint: CORRUPT_HINT } : database,
      checkDiskSpace(observed.disk),
      hosts,
      await checkSecrets(hub, isSilent),
      {
        code: 'weak_secrets',
        ok: weak.length === 0,
        hint: `${listNames(weak)} is short enough to be guessed, and was imported with --weak. Rotate it: \`rollcall rotation start NAME\`.`,
        isWarning: true,
      },
      authMethods,
      await checkTrustRecord(hub, isSilent),
      checkCheckpoint(observed.checkpoints?.failure() ?? null),
      {
        code: 'hub_key',
        ok: hub.hubKey.serial >= (hub.trust.record.hubKeySerial ?? 0),
        hint: 'The database is older than the last rotation of the hub’s keys, so hosts reject this hub. Rotate the keys again: `rollcall hub-key request`.',
      },
      {
        code: 'jobs',
        ok: observed.areJobsAlive(),
        hint: `The background jobs have stopped. ${database.ok ? 'Check the hub log, then restart the hub.' : 'They need the database, so fix that first.'}`,
      },
      checkTime(hub),
      {
        code: 'certificate_lifetime',
        ok: !observed.certificate.hasEnded,
        hint: 'The TLS certificate of the fleet listener has expired, and the hub cannot renew it. Hosts that pinned its key can still connect. Check the hub log for the `certificate` job.',
      },
      {
        code: 'certificate_renewal',
        ok: !observed.certificate.isLate,
        hint: 'The hub cannot renew the TLS certificate of the fleet listener. Check the hub log for the `certificate` job.',
        isWarning: true,
      },
      ...checkAuthority(hub),
      checkConnections(hub),
      checkSettings(hub),
      checkRevocationList(hub),
      ...(observed.outbound?.checks() ?? []),
    ];
  };
  return () => hub.reads.read(check, check);
}

function checkAuthority({ authorities: { issuing, trusted }, clock }: Caches): HubCheck[] {
  const ends = { rootMs: issuing.root.notAfterMs, intermediateMs: issuing.authority.certificate.notAfterMs };
  const hint = `The database was restored from a backup that was made before its certificate authority leaked. Rotate to a new root: \`${REQUEST_COMMAND}\`.`;
  return [...checkAuthorityEnds(ends, clock.now()), { code: 'authority_trusted', ok: trusted.length > 0, hint }];
}

/** Like `checkDatabase`, but returns `silentDatabase` if the write takes longer than `DATABASE_CHECK_MS`. */
async function checkDatabaseInTime(hub: Basics): Promise<HubCheck> {
  const answered = new AbortController();
  const late = hub.clock.sleep(DATABASE_CHECK_MS, answered.signal).then(() => silentDatabase);
  return Promise.race([checkDatabase(hub), late]).finally(() => answered.abort());
}

/** Tests a write, because reads still succeed on a full or read-only disk. */
async function checkDatabase(hub: Basics): Promise<HubCheck> {
  // Store the hub's time as the test write. Use a transaction, so that it cannot overwrite a later time.
  const write = transact(hub.db, (tx) => hub.clock.save(tx));
  const code = await write.then(
    () => null,
    (error: unknown) => (error as { code?: string }).code ?? 'unknown',
  );
  const hint =
    findDatabaseFailure(code) === 'full'
      ? 'The database disk is full. Free some space.'
      : `The hub cannot write to the database (${code}). Check the disk, owner and mode of its file, or the PostgreSQL server.`;
  return { code: 'database', ok: code === null, hint };
}

/**
 * Warns about low disk space. The write test is not enough, because SQLite reuses space in its files, so a write can
 * succeed on a full disk. The hub stays ready until writes fail.
 */
function checkDiskSpace(disk: DatabaseDisk | undefined): HubCheck {
  const freeBytes = disk?.freeBytes() ?? null;
  const mib = (bytes: number) => `${Math.floor(bytes / 1_048_576)} MiB`;
  const hint = `The disk of the database in ${disk?.dir} has ${mib(freeBytes ?? 0)} left, less than ${mib(limits.hubDiskFreeBytes)}. When it is full, joins, renewals and rotations fail. Free some space.`;
  return { code: 'disk_space', ok: freeBytes === null || freeBytes >= limits.hubDiskFreeBytes, hint, isWarning: true };
}

/**
 * Checks for damaged rows of hosts and of auth method rules. Anyone can request this check, so it reads only the
 * changes, and concurrent callers share one read (docs/design/identity.md#refusals).
 */
async function checkHosts(
  { clock, registry }: Caches,
  isSilent: boolean,
): Promise<readonly [hosts: HubCheck, authMethods: HubCheck]> {
  const damaged: string[] = [];
  const unreadableRules: string[] = [];
  const isRead = isSilent || (await succeeds(registry.catchUp()));
  await inSlices(clock, registry.cached(), (entry) => {
    if (isUnreadable(entry)) damaged.push(entry.id);
    if (isAnyUnreadable(entry.authMethods)) unreadableRules.push(entry.id);
  });
  if (isAnyUnreadable(registry.fleetAuthMethods)) unreadableRules.unshift('the fleet');
  const hint = isRead
    ? `The database rows for ${listNames(damaged)} are damaged. If someone changed them, follow docs/operations/backup.md#after-tampering. Otherwise, rejoin each host: \`rollcall host rejoin HOST\`.`
    : 'The hub cannot read its hosts and pinned keys. Check the disk, owner and mode of the database.';
  return [
    { code: 'pin_store', ok: isRead && damaged.length === 0, hint },
    {
      code: 'auth_method_policy',
      ok: unreadableRules.length === 0,
      hint: `The hub cannot read the auth method rules for ${listNames(unreadableRules)}, so it rejects the affected methods. Set the rules again: \`rollcall auth-method allow\` or \`rollcall auth-method deny\`.`,
    },
  ];
}

function isAnyUnreadable(policy: AuthMethodPolicy): boolean {
  return policy !== noPolicy && Object.values(policy).includes('unreadable');
}

/**
 * Checks the trust record, the file with which the hub detects a restored database. A problem that needs an operator's
 * decision fails the check, and takes precedence. Missing triggers and a failed write are only warnings.
 */
async function checkTrustRecord(
  { db, trust: { problem, writeFailure } }: Basics,
  isSilent: boolean,
): Promise<HubCheck> {
  const code = 'trust_record';
  const next =
    'The hub blocks all trust changes until an operator runs `rollcall hub accept-restore`. Unless you restored a backup, first read docs/operations/backup.md#before-you-accept.';
  if (problem !== null) return { code, ok: false, hint: `${trustProblems[problem]} ${next}` };
  // The `database` check reports a database that does not answer.
  const missing = isSilent ? [] : await listMissingTriggers(db).catch(() => []);
  if (missing.length > 0) {
    const hint = `The database is missing the triggers ${listNames(missing)}, so caches and trust records miss changes. Find out who changed the schema, and follow docs/operations/backup.md#after-tampering.`;
    return { code, ok: false, hint, isWarning: true };
  }
  const hint = `The hub cannot write the trust record (${writeFailure}). Check its disk, owner and mode. Until then, planned rotations wait, and restoring an older database would undo recent bans.`;
  return { code, ok: writeFailure === null, hint, isWarning: true };
}

const trustProblems: Readonly<Record<TrustProblem, string>> = {
  behind: 'The database is older than the trust record, because of a restore or a failover.',
  missing: 'The trust record is missing, so the hub cannot tell whether its database was restored from a copy.',
  unreadable:
    'The trust record cannot be read, so the hub cannot tell whether its database was restored from a copy. If you replaced the key-encryption key, do not accept the restore: stop the hub and repeat `rollcall hub rotate-kek`.',
};

function checkCheckpoint(failure: string | null): HubCheck {
  const hint = `The hub cannot write the checkpoint (${failure}), so a restore would lose recent joins and rotations. Check the hub log, and the disk of the trust record.`;
  return { code: 'checkpoint', ok: failure === null, hint, isWarning: true };
}

/**
 * Checks that all replicas use the same settings. This is only a warning, because settings differ for a moment whenever
 * an operator changes them.
 */
function checkSettings({ replicas, settings }: Using<'replicas'>): HubCheck {
  const own: Readonly<Record<string, unknown>> = { ...settings };
  const differences = replicas.others().flatMap(({ name, settings: theirs }) =>
    Object.entries(hubConfigTable)
      // A replica of another release may have other settings.
      .filter(([field]) => field in own && field in theirs && !isDeepStrictEqual(own[field], theirs[field]))
      .map(([, { key }]) => `${key} on ${name}`),
  );
  const hint = `These settings differ from this replica’s: ${listNames(differences)}. Each replica applies its own settings. Make the configuration files identical, then reload them.`;
  return { code: 'replica_settings', ok: differences.length === 0, hint, isWarning: true };
}

/** Warns if the open file limit is too low for the fleet. Each host keeps a connection open between its heartbeats. */
function checkConnections({ registry, connections }: Using<'listeners'>): HubCheck {
  const isLimitedByFiles = connections.hosts < limits.connections;
  const hint = `The hub can keep open only ${connections.hosts} connections, but ${registry.size} hosts are registered. Raise its open file limit (systemd: \`LimitNOFILE=65536\`), then restart the hub. One replica supports at most ${limits.connections} connections.`;
  return {
    code: 'connection_limit',
    ok: !isLimitedByFiles || registry.size < connections.hosts,
    hint,
    isWarning: true,
  };
}

/**
 * Checks that the wall clock agrees with the hub's own time. This is only a warning, because the hub must stay in
 * service so that hosts can confirm the wall clock.
 */
function checkTime({ clock }: Basics): HubCheck {
  const time = clock.read();
  if (isWallClockCorrected(time)) {
    const hint =
      'The wall clock was corrected. The hub adopts the corrected time as soon as it can write to its database.';
    return { code: 'hub_time', ok: false, hint, isWarning: true };
  }
  const { nowMs, aheadMs } = time;
  const offsetMs = aheadMs === 0 ? clock.wallTime().nowMs - nowMs : aheadMs;
  const [wall, own] = [nowMs + offsetMs, nowMs].map((ms) => new Date(ms).toISOString());
  const hint =
    aheadMs > 0
      ? `The wall clock says ${wall}, but the hub’s own time, which it counts from elapsed time, is ${own}. Deadlines follow elapsed time until the wall clock is confirmed. After a leak, the hub answers the old version with 503 once the wall clock is past its deadline, but hosts keep accepting it. If the wall clock is right, run \`rollcall hub accept-time\`, or wait for ${limits.confirmingHosts} hosts with matching clocks to confirm it. If it is wrong, correct it.`
      : `The wall clock says ${wall}, which is behind the hub’s time ${own}. If the wall clock is wrong, correct it. If it is right, run \`rollcall hub accept-time\`.`;
  // The hub's time follows a small forward jump of the wall clock, but not its later correction. Hosts with correct
  // clocks are then reported as unsynchronized.
  const isLeftAhead = -offsetMs > limits.unsynchronizedMs;
  return { code: 'hub_time', ok: aheadMs === 0 && !isLeftAhead, hint, isWarning: true };
}

async function checkSecrets(hub: Caches, isSilent: boolean): Promise<HubCheck> {
  const isRead = isSilent || (await succeeds(hub.secrets.catchUp()));
  const unreadable = hub.secrets.unreadable();
  const hint =
    unreadable.length === 0
      ? 'The hub cannot read its secrets. Check the disk and the file mode of the database.'
      : `Database rows of ${listNames(unreadable)} are corrupt or were not written by this hub, so these secrets are unusable. Check that the hub has the key-encryption key of this database. If the key is correct, follow docs/operations/backup.md#after-tampering.`;
  return { code: 'secret_store', ok: isRead && unreadable.length === 0, hint };
}

async function succeeds(check: Promise<unknown>): Promise<boolean> {
  try {
    await check;
    return true;
  } catch {
    return false;
  }
}
