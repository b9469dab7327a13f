/**
 * Turns the facts that `doctor.ts` has collected about a hub into the *findings* that `rollcall doctor` prints. Each
 * finding says what is wrong, and gives a command that fixes or investigates it. These functions do no I/O. `kek` is
 * the key-encryption key, which protects the hub's database, and `hub-root.json` is the file from which hosts learn
 * which hub to trust.
 */

import { limits } from '@rollcall/core/limits';
import {
  type DecidedAuthMethod,
  evaluatePrivacy,
  evaluateSpace,
  type FileInfo,
  type Finding,
  type HubRootFileJson,
  type HubStatusAnswer,
  shellWord,
} from '@rollcall/protocol';
import { evaluatePlatforms, type PlatformCheck } from '@rollcall/protocol/internal/platform-checks';
import { certificateRootPath, recoveryKeyPath } from '../../adapters/hub-paths.ts';
import { listNames } from '../../http/list-names.ts';
import { type AuthorityEnds, checkAuthorityEnds, REQUEST_COMMAND } from '../../keys/authority/authority-ends.ts';

/** The facts about a hub that `doctor.ts` collects. */
export interface ObservedHub {
  readonly dir: string;
  readonly kekPath: string;
  readonly offlineKeyPath: string;
  /** The id of the user that the hub should run as, and that should own its files. */
  readonly uid: number;
  readonly directory: FileInfo;
  /** Why the directory is not writable: `EROFS`, `EACCES`; `null` if it is writable. */
  readonly directoryUnwritable: string | null;
  /** The URL of the PostgreSQL database; `null` if the hub uses SQLite. */
  readonly databaseUrl: string | null;
  /** The file of the SQLite database. */
  readonly database: FileInfo;
  readonly kek: FileInfo;
  readonly offlineKey: FileInfo;
  readonly certificateRoot: FileInfo;
  readonly recoveryKey: FileInfo;
  readonly socket: FileInfo;
  readonly hubRootFile: FileInfo;
  readonly socketPathBytes: number;
  readonly freeBytes: number | null;
  readonly nowMs: number;
  /** The fingerprint of the key in `kekPath`; `null` if the key cannot be read. */
  readonly kekFingerprint: string | null;
  /** Why the KMS did not unwrap the key. */
  readonly kekProblem?: string | undefined;
  /** Whether a KMS wraps the key, and neither the hub nor this command could try to unwrap it. */
  readonly isKekUnchecked?: boolean | undefined;
  /** The results of testing the hub's KMS keys. */
  readonly platforms?: readonly PlatformCheck[];
  /** The content of `hub-root.json`; `null` if it cannot be read. */
  readonly hubRoot: HubRootFileJson | null;
  /** Whether another process holds the lock of the data directory. */
  readonly isLocked: boolean;
  readonly stored:
    | StoredState
    | { readonly state: 'absent' }
    | { readonly state: 'unreadable'; readonly cause: string };
  /** The status of the running hub; `null` if no hub answers on the socket. */
  readonly running: HubStatusAnswer | null;
}

/** What could be read from the hub's database. */
export interface StoredState {
  readonly state: 'read';
  readonly schema: number;
  readonly knownSchema: number;
  /** The fingerprint of the key-encryption key that this database needs. */
  readonly kekFingerprint: string | null;
  /** The verified contents; `null` if the key is wrong or the schema version differs. */
  readonly contents: {
    readonly hubRoot: string;
    /** The latest time that the hub has stored. The hub's time never goes back before it. */
    readonly floorMs: number;
    /** The URI of the KMS key that signs certificates. */
    readonly signingKey?: string | undefined;
    readonly authorityEnds: AuthorityEnds;
    /** The number of damaged rows, by table. */
    readonly unreadable: Readonly<Record<string, number>>;
    /** The hosts that these rows belong to. */
    readonly unreadableHosts: readonly string[];
    readonly decidedAuthMethods: readonly DecidedAuthMethod[];
  } | null;
}

/**
 * Returns the findings in the order in which they should be fixed, or an empty list for a healthy hub. If the data
 * directory is missing, that is the only finding.
 */
export function evaluateHub(observed: ObservedHub): Finding[] {
  if (observed.directory.state === 'absent') return [missingDirectory(observed)];
  return [
    ...evaluateDirectory(observed),
    ...evaluateKek(observed),
    ...evaluatePlatforms(observed.platforms ?? [], commandFor(observed)),
    ...evaluateOfflineKey(observed),
    ...evaluateRecoveryKey(observed),
    ...evaluateDatabase(observed),
    ...evaluateSocket(observed),
    ...evaluateHubRootFile(observed),
    ...evaluateRunning(observed),
    ...evaluateSpace(observed.dir, observed.freeBytes, limits.hubDiskFreeBytes),
  ];
}

/**
 * The remedy for missing data. It is never `hub init`, because a new hub has another root key, so every host of the
 * lost hub would reject it.
 */
const CHECK_WITH_CONFIG = 'rollcall doctor --config FILE  # the file that the hub starts with';
const RESTORE_ADVICE =
  'If the data is lost, restore a backup with `rollcall hub restore`. Run `rollcall hub init` only if this hub never existed, because existing hosts reject a new hub.';

function commandFor({ dir, kekPath, databaseUrl }: ObservedHub): string {
  if (databaseUrl !== null) return 'rollcall doctor --config FILE';
  return `rollcall doctor --dir ${shellWord(dir)} --kek-file ${shellWord(kekPath)}`;
}

function missingDirectory({ dir }: ObservedHub): Finding {
  const text = `The directory does not exist. If the hub uses another one, pass its configuration file with --config. ${RESTORE_ADVICE}`;
  return { code: 'data_dir_missing', about: dir, text, remedy: CHECK_WITH_CONFIG };
}

function evaluateDirectory({ dir, directory, directoryUnwritable, uid }: ObservedHub): Finding[] {
  const unwritable: Finding = {
    code: 'data_dir_not_writable',
    about: dir,
    text: `The hub cannot write to this directory (${directoryUnwritable}).`,
    remedy:
      directoryUnwritable === 'EROFS'
        ? `mount -o remount,rw "$(df --output=target ${shellWord(dir)} | tail -1)"`
        : `chown -R ${uid} ${shellWord(dir)}`,
  };
  return [
    ...evaluatePrivacy(directory, { path: dir, uid, loose: 'data_dir_loose_mode', foreign: 'data_dir_wrong_owner' }),
    ...(directoryUnwritable === null ? [] : [unwritable]),
  ];
}

function* evaluateKek(observed: ObservedHub): Iterable<Finding> {
  const { dir, kekPath, kek, kekFingerprint, kekProblem, isKekUnchecked, stored, uid } = observed;
  const about = kekPath;
  const word = shellWord(kekPath);
  if (kek.state === 'absent') {
    const text =
      'The key-encryption key is not at this path. If the hub uses another path, pass its configuration file with --config, or pass --kek-file. If the key is lost, restore your copy of it. No other key can decrypt the database or its backups.';
    yield { code: 'kek_missing', about, text, remedy: CHECK_WITH_CONFIG };
    return;
  }
  const expected = stored.state === 'read' ? stored.kekFingerprint : null;
  // Root may own the key, because systemd reads such a key and passes it to the hub as a credential.
  const owner =
    kek.state === 'exists' && kek.uid === 0 && (kekFingerprint ?? kekProblem ?? isKekUnchecked) !== undefined ? 0 : uid;
  const isInside = kekPath.startsWith(`${dir}/`);
  yield* evaluatePrivacy(kek, { path: kekPath, uid: owner, loose: 'kek_loose_mode', foreign: 'kek_wrong_owner' });
  if (isInside) {
    const text = 'The key is in the data directory, so every copy of the data includes the key that decrypts it.';
    yield { code: 'kek_in_data_dir', about, text, remedy: `mv ${word} ${shellWord(`${dir}.kek`)}` };
  }
  if (kekProblem !== undefined) {
    yield { code: 'kek_unreadable', about, text: kekProblem, remedy: `grep '"kms"' ${word}` };
  } else if (kekFingerprint === null && !isKekUnchecked) {
    const text = 'The file cannot be read, or does not contain 32 or 64 bytes in base64url.';
    yield { code: 'kek_unreadable', about, text, remedy: `ls -l ${word} && wc -c ${word}` };
  }
  if (kekFingerprint !== null && expected !== null && kekFingerprint !== expected) {
    const text = `The key ${kekFingerprint.slice(0, 16)}… belongs to another database. This database needs ${expected.slice(0, 16)}….`;
    const remedy = `rollcall doctor --dir ${shellWord(dir)} --kek-file FILE`;
    yield { code: 'kek_wrong', about, text, remedy };
  }
}

/** Reports the offline root keys (the hub root and the CA root) if they are still on this machine. */
function evaluateOfflineKey({ offlineKey, certificateRoot, offlineKeyPath }: ObservedHub): Finding[] {
  const paths = [
    ...(offlineKey.state === 'absent' ? [] : [offlineKeyPath]),
    ...(certificateRoot.state === 'absent' ? [] : [certificateRootPath(offlineKeyPath)]),
  ];
  const [about] = paths;
  if (about === undefined) return [];
  const word = paths.map(shellWord).join(' ');
  const text =
    'The offline root key is still on this machine. Anyone who has it can create a hub that every host trusts. Store two offline copies before you delete it: you cannot replace this key.';
  const remedy = `shred -u ${word}  # after you have stored two copies elsewhere`;
  return [{ code: 'offline_key_present', about, text, remedy }];
}

function evaluateRecoveryKey({ recoveryKey, offlineKeyPath }: ObservedHub): Finding[] {
  if (recoveryKey.state === 'absent') return [];
  const about = recoveryKeyPath(offlineKeyPath);
  const text =
    'The recovery key is still on this machine. It can decrypt the database and all backups without the KMS.';
  const remedy = `shred -u ${shellWord(about)}  # after you have stored two copies elsewhere`;
  return [{ code: 'offline_key_present', about, text, remedy }];
}

function evaluateDatabase(observed: ObservedHub): Finding[] {
  const { dir, databaseUrl, database, stored, uid } = observed;
  const about = databaseUrl ?? `${dir}/hub.db`;
  if (stored.state === 'absent') {
    const text = `No hub database was found. If the hub uses another database, such as PostgreSQL, pass its configuration file with --config. ${RESTORE_ADVICE}`;
    return [{ code: 'database_missing', about, text, remedy: CHECK_WITH_CONFIG }];
  }
  const privacy = evaluatePrivacy(database, {
    path: about,
    uid,
    loose: 'database_loose_mode',
    foreign: 'database_wrong_owner',
  });
  if (stored.state === 'unreadable') {
    const text = `The file cannot be read as a hub database (${stored.cause}).`;
    const remedy =
      databaseUrl === null
        ? `ls -l ${shellWord(about)} && head -c 15 ${shellWord(about)}`
        : `psql ${shellWord(about)} -c 'select version from schema_version'`;
    return [...privacy, { code: 'database_unreadable', about, text, remedy }];
  }
  return [...privacy, ...evaluateSchema(observed, about, stored), ...evaluateContents(observed, about, stored)];
}

function evaluateSchema({ dir }: ObservedHub, about: string, { schema, knownSchema }: StoredState): Finding[] {
  if (schema > knownSchema) {
    const text = `A newer version of Rollcall wrote this database: it has schema ${schema}, and this version supports ${knownSchema}.`;
    const remedy = 'rollcall --version  # then install a newer package: docs/operations/upgrade.md';
    return [{ code: 'schema_newer', about, text, remedy }];
  }
  if (schema === knownSchema) return [];
  const text = `The next start upgrades this database from schema ${schema} to ${knownSchema}. It first writes a backup to the data directory, so make sure that there is enough free space.`;
  return [{ code: 'schema_older', about, text, remedy: `df -h ${shellWord(dir)}` }];
}

function* evaluateContents(
  { nowMs, hubRoot, running }: ObservedHub,
  about: string,
  { contents }: StoredState,
): Iterable<Finding> {
  if (contents === null) return;
  const behindMs = contents.floorMs - nowMs;
  const rows = Object.entries(contents.unreadable).filter(([, count]) => count > 0);
  if (behindMs > limits.clockSkewMs) {
    const text = `The clock is ${Math.round(behindMs / 1_000)} s behind the last time that this hub has seen. The hub never moves its own time backward.`;
    yield { code: 'clock_behind', about: 'the system clock', text, remedy: 'timedatectl set-ntp true' };
  }
  // A running hub reports these checks itself.
  yield* checkAuthorityEnds(contents.authorityEnds, nowMs)
    .filter(({ ok }) => !ok && running === null)
    .map(({ code, hint }) => ({ code, about, text: hint, remedy: `${REQUEST_COMMAND}  # after you start the hub` }));
  if (rows.length > 0) {
    const text = `Damaged rows in the database: ${rows.map(([table, count]) => `${count} in ${table}`).join(', ')}${contents.unreadableHosts.length === 0 ? '' : ` (${listNames(contents.unreadableHosts)})`}. If someone changed them, skip the fix below and follow docs/operations/backup.md#after-tampering.`;
    const remedy = `rollcall host rejoin ${shellWord(contents.unreadableHosts[0] ?? 'HOST')}  # repeat for each affected host, or remove the host`;
    yield { code: 'rows_unreadable', about, text, remedy };
  }
  if (hubRoot !== null && hubRoot.root !== contents.hubRoot) yield otherRoot('the database has a different root');
}

function evaluateSocket({ dir, socket, socketPathBytes, uid, isLocked, running }: ObservedHub): Finding[] {
  const about = `${dir}/operator.sock`;
  const tooLong: Finding = {
    code: 'socket_path_too_long',
    about,
    text: `The path is ${socketPathBytes} bytes long, but the system allows only ${limits.unixSocketPathBytes}.`,
    remedy: `mv ${shellWord(dir)} /var/lib/rollcall`,
  };
  const silent: Finding = {
    code: 'hub_unanswering',
    about,
    text: 'A process has locked the data directory, but nothing responds on the socket. The hub may be hung, or a second hub may be running.',
    remedy: `fuser -v ${shellWord(`${dir}/hub.db.lock`)}`,
  };
  return [
    ...evaluatePrivacy(socket, { path: about, uid, loose: 'socket_loose_mode', foreign: 'socket_wrong_owner' }),
    ...(socketPathBytes > limits.unixSocketPathBytes ? [tooLong] : []),
    ...(isLocked && running === null ? [silent] : []),
  ];
}

function evaluateHubRootFile({ dir, hubRootFile, hubRoot, running }: ObservedHub): Finding[] {
  if (hubRootFile.state === 'absent' || hubRoot === null) {
    const about = `${dir}/hub-root.json`;
    const text = hubRootFile.state === 'absent' ? 'The hub-root file is missing.' : 'The file is not a hub-root file.';
    return [{ code: 'hub_root_unreadable', about, text, remedy: printRoot }];
  }
  if (running === null) return [];
  if (running.hubRoot.root !== hubRoot.root) return [otherRoot('the running hub has a different root')];
  const hasSameKeys = running.hubRoot.spki.join() === hubRoot.spki.join();
  if (hasSameKeys && running.hubRoot.suite === hubRoot.suite) return [];
  const text = hasSameKeys
    ? 'The file is from version 0.1.0. Hosts that start with it generate a key that is not post-quantum.'
    : 'The hub’s keys have changed. Operators who use this file still trust the old keys.';
  return [{ code: 'hub_root_mismatch', about: 'hub-root.json', text, remedy: printRoot }];
}

const printRoot = 'rollcall hub status --json | jq .hubRoot > hub-root.json';

function otherRoot(what: string): Finding {
  const text = `The file does not match this hub: ${what}. Hosts that start with this file reject the hub.`;
  return { code: 'hub_root_mismatch', about: 'hub-root.json', text, remedy: printRoot };
}

/** Returns a finding for each failed check of the running hub. */
function evaluateRunning({ dir, running }: ObservedHub): Finding[] {
  return (running?.checks ?? [])
    .filter(({ ok }) => !ok)
    .map(({ name, detail }) => ({
      code: `hub_check_${name}`,
      about: 'the running hub',
      text: detail,
      remedy: `rollcall hub status --dir ${shellWord(dir)}`,
    }));
}
