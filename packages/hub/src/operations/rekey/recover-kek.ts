/** `hub recover-kek`: writes a new key file without the KMS. The key stays the same, so no data changes. */
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Random } from '@rollcall/core/ports';
import { exists } from '../../adapters/files.ts';
import { findGitWorkTree } from '../../adapters/key-location.ts';
import { encodeKeyFile } from '../../adapters/key-source.ts';
import { readRange, replaceFile } from '../../adapters/large-files.ts';
import { openRecoveryCopy, readRecoveryKey } from '../../adapters/recovery-key.ts';
import { decodeWrappedKek } from '../../adapters/wrapped-kek.ts';
import { findRecoveryCopy } from '../../continuity/backup-file/backup-file.ts';
import { type KmsOptions, prepareKeyFile } from './prepare-key-file.ts';

export interface RecoverOptions extends KmsOptions {
  readonly recoveryKeyFile: string;
  readonly newKekFile: string;
}

export interface RecoveredKek {
  readonly newKekFile: string;
  /** `null`: the file contains the key itself. */
  readonly kms: string | null;
}

/** `source`: a backup, a checkpoint, or a key file that a KMS has wrapped. */
export async function recoverKek(source: string, options: RecoverOptions, random: Random): Promise<RecoveredKek> {
  const { newKekFile: file } = options;
  const hint = 'Pass --new-kek-file with a path that does not exist, outside the data directory.';
  if (exists(file)) throw new RollcallError('file_unwritable', { file, reason: 'it already exists', hint });
  const repository = findGitWorkTree(file);
  if (repository !== undefined) throw new RollcallError('key_in_git_work_tree', { file, repository, hint });
  const start = await readRange(source, 0, limits.secretFileMaxBytes);
  const copy = findRecoveryCopy(start) ?? decodeWrappedKek(start)?.recoveryCopy;
  if (copy === undefined)
    throw new RollcallError('recovery_key_wrong', {
      file: source,
      reason: 'not a backup or key file of a hub that uses a KMS',
    });
  const next = await prepareKeyFile(openRecoveryCopy(copy, readRecoveryKey(options.recoveryKeyFile)), options, random);
  await replaceFile(file, encodeKeyFile(next));
  return { newKekFile: file, kms: next.wrapped?.kms ?? null };
}
