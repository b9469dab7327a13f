/**
 * Implements `hub init`, which creates a hub's data directory, database and keys:
 * - the key-encryption key, which encrypts the secrets in the database;
 * - the hub root, an offline key that certifies the hub key, with which the hub signs its messages;
 * - the certificate authority, whose root is also kept offline.
 */

import { resolve } from 'node:path';
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { encodeHubRootFile, SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Clock, Random } from '@rollcall/core/ports';
import { type HubRootFileJson, isWildcard, parseListenAddress, readHubConfig } from '@rollcall/protocol';
import { readFileInfo } from '@rollcall/protocol/adapters/file-info';
import { createLog } from '@rollcall/protocol/adapters/log';
import { encodeRootFile, type KeyPairPort } from '@rollcall/x509';
import { createFile, createPrivateDirectory, createTrustStorage, exists } from '../adapters/files.ts';
import { certificateRootPath, type HubPaths, hubPaths, recoveryKeyPath } from '../adapters/hub-paths.ts';
import { findGitWorkTree, prepareKeyDirectory } from '../adapters/key-location.ts';
import { encodeKeyFile, readKeyFile } from '../adapters/key-source.ts';
import { createTrustKeeper } from '../continuity/trust-record/trust-record.ts';
import { findKekFingerprint } from '../database/meta.ts';
import { migrate } from '../database/migrate.ts';
import { type DatabaseOptions, openDatabase } from '../database/open-database.ts';
import { createVault } from '../database/vault.ts';
import { toHubRootJson } from '../monitoring/health/hub-status.ts';
import { NO_KMS, type PreparedKeyFile, prepareKeyFile } from '../operations/rekey/prepare-key-file.ts';
import { createInitialData, storeInitialData } from './initial-data.ts';

export interface InitOptions extends DatabaseOptions {
  /** The data directory, created with mode 0700. */
  readonly dir: string;
  /** The address at which agents reach the hub. */
  readonly listen?: string | undefined;
  readonly trustDomain?: string | undefined;
  /** The path of the key-encryption key's file, which must be outside the data directory. */
  readonly kekFile?: string | undefined;
  /** The key-encryption key exists already, for example in a mounted Secret. */
  readonly hasKek?: boolean | undefined;
  /** With `hasKek`: the key, if its file is not mounted yet. */
  readonly kek?: SecretBytes<'kek'> | undefined;
  /** The URI of a KMS key that wraps a new key-encryption key. */
  readonly kms?: string | undefined;
  /** Where to write the private hub root. Next to the data directory by default. */
  readonly rootKeyFile?: string | undefined;
  /** The path of the trust record, in the data directory by default. */
  readonly trustRecord?: string | undefined;
}

export interface InitResult {
  readonly dir: string;
  readonly kekFile: string;
  /** The path of the public hub root. Hosts that existed before Rollcall must receive it over a trusted channel. */
  readonly hubRootFile: string;
  readonly hubRoot: HubRootFileJson;
  /** The private hub root. The operator must move it off this machine. */
  readonly offlineKeyFile: string;
  /** The key and certificate of the certificate root. This file must leave the machine too. */
  readonly certificateRootFile: string;
  /** The recovery key, which is created only with a KMS. This file must leave the machine too. */
  readonly recoveryKeyFile?: string;
  readonly operatorSocket: string;
  readonly listen: string;
}

export interface InitPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly generateKeyPair: KeyPairPort;
}

const NOT_REACHABLE =
  'Specify the address that hosts use to connect to the hub. To listen on all interfaces, run `rollcall hub start --listen 0.0.0.0:7443`.';

/**
 * Creates a new hub, and returns the paths of its files. Does not start the hub. `listen` defaults to `127.0.0.1:7443`,
 * and `trustDomain` to `rollcall.internal`.
 *
 * Throws `hub_exists` if one of the files or an initialized database already exists, `malformed_address` for a wildcard
 * address, `key_in_git_work_tree` if a key file would be inside a Git repository, `config_invalid` if two files have
 * the same path, and the errors of `assertStartable`.
 */
export async function initHub(options: InitOptions, ports: InitPorts): Promise<InitResult> {
  const { clock, random } = ports;
  const paths = hubPaths(options.dir, options.kekFile, options.trustRecord);
  const listen = parseListenAddress(options.listen ?? '127.0.0.1:7443');
  // Join tokens contain this address. A host that connects to 0.0.0.0 would reach itself.
  if (isWildcard(listen)) throw new RollcallError('malformed_address', { hint: NOT_REACHABLE });
  const trustDomain = options.trustDomain ?? 'rollcall.internal';
  assertStartable(paths);
  const offlineKeyFile = resolve(options.rootKeyFile ?? paths.offlineKey);
  const certificateRootFile = certificateRootPath(offlineKeyFile);
  const { kms = NO_KMS } = options;
  const recovery: Pick<InitResult, 'recoveryKeyFile'> =
    kms === NO_KMS || options.hasKek ? {} : { recoveryKeyFile: recoveryKeyPath(offlineKeyFile) };
  const keyFiles = [
    ...(options.hasKek ? [] : [paths.kek]),
    offlineKeyFile,
    certificateRootFile,
    ...Object.values(recovery),
  ];
  const created = [...keyFiles, paths.hubRoot, paths.trustRecord];
  for (const [at, path] of created.entries()) {
    if ([paths.dir, paths.database, paths.checkpoint, ...created.slice(0, at)].includes(path))
      throw new RollcallError('config_invalid', { problems: [`${path}: each file of the hub needs its own path`] });
    if (exists(path)) throw new RollcallError('hub_exists', { path });
  }
  for (const file of keyFiles) {
    const repository = findGitWorkTree(file);
    if (repository !== undefined) throw new RollcallError('key_in_git_work_tree', { file, repository });
  }

  const keyFile: PreparedKeyFile = options.hasKek
    ? ((options.kek && { kek: options.kek }) ?? (await readKeyFile(paths.kek)))
    : await prepareKeyFile(new SecretBytes('kek', random(32)), { kms, ...recovery }, random);
  const { generateKeyPair } = ports;
  const nowMs = clock.now();
  const initialData = createInitialData({ trustDomain, listen: listen.text, random, generateKeyPair, nowMs });
  const { root, trust } = initialData;
  for (const file of created) prepareKeyDirectory(file);
  createPrivateDirectory(options.dir);

  const vault = createVault(keyFile.kek, random);
  const { db, close } = await openDatabase(paths.database, { ...options, create: true });
  try {
    if ((await findKekFingerprint(db)) !== undefined)
      throw new RollcallError('hub_exists', { path: options.database ?? paths.database });
    await migrate(db);
    // Write the key to disk before the database contains anything that needs it.
    await keyFile.writeRecoveryKey?.();
    if (!options.hasKek) await createFile(paths.kek, encodeKeyFile(keyFile), 0o600);
    await createFile(offlineKeyFile, utf8(`${encodeBase64url(root.private.reveal())}\n`), 0o600);
    await createFile(certificateRootFile, utf8(encodeRootFile(initialData.authority.root)), 0o600);
    if (offlineKeyFile !== paths.offlineKey)
      await createFile(paths.offlineKeyLocation, utf8(`${offlineKeyFile}\n`), 0o600);
    await storeInitialData(db, vault, initialData);
    await createTrustKeeper({
      clock,
      random,
      db,
      vault,
      log: createLog('silent'),
      storage: createTrustStorage(paths.trustRecord),
    });
  } finally {
    await close();
  }
  // Written last, so its presence shows that `hub init` completed.
  await createFile(paths.hubRoot, utf8(encodeHubRootFile(trust)), 0o644);
  return {
    dir: options.dir,
    kekFile: paths.kek,
    hubRootFile: paths.hubRoot,
    hubRoot: toHubRootJson(trust),
    offlineKeyFile,
    certificateRootFile,
    ...recovery,
    operatorSocket: paths.operatorSocket,
    listen: listen.text,
  };
}

/**
 * Runs the checks of `hub start` before anything is created. Throws if the paths are not a valid configuration, if the
 * data directory is not a directory (`file_unwritable`), or if the socket's path is too long (`socket_path_too_long`).
 */
function assertStartable({ dir, kek, trustRecord, operatorSocket: path }: HubPaths): void {
  readHubConfig(undefined, {}, { dir, 'kek-file': kek, 'trust-record': trustRecord });
  const found = readFileInfo(dir);
  if (found.state === 'exists' && found.kind !== 'directory')
    throw new RollcallError('file_unwritable', { file: dir, reason: 'ENOTDIR' });
  if (Buffer.byteLength(path) > limits.unixSocketPathBytes) throw new RollcallError('socket_path_too_long', { path });
}
