/** Finds out for `rollcall doctor` who can use the key file: the running hub, or else this command. */
import { RollcallError } from '@rollcall/core/errors';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import type { HubDiagnosis, PlatformCheck } from '@rollcall/protocol/internal/platform-checks';
import { readKeyFile, readWrappedKek } from '../../adapters/key-source.ts';
import { hasLimitedLogins, isKmsFailure } from '../../adapters/kms/open-kms-key.ts';
import { digestOfWrappedKek } from '../../adapters/wrapped-kek.ts';
import type { Db } from '../../database/schema.ts';
import { createVault } from '../../database/vault.ts';
import { findSigningKey, readContents } from './database-contents.ts';
import type { ObservedHub, StoredState } from './evaluate-hub.ts';

export interface KekHolder {
  readonly fingerprint: string;
  readContents(db: Db): Promise<StoredState['contents']>;
}

interface ExaminedKek extends Pick<ObservedHub, 'kekProblem' | 'isKekUnchecked'> {
  readonly holder?: KekHolder;
  readonly checks?: readonly PlatformCheck[];
}

/** Ignores the mode of the file, which is a separate finding. */
export async function examineKek(path: string, ofHub: HubDiagnosis['wrappedKek']): Promise<ExaminedKek> {
  try {
    const wrapped = readWrappedKek(path);
    if (wrapped === undefined) return { holder: await openHere(path) };
    if (ofHub?.fileDigest === digestOfWrappedKek(wrapped)) return { holder: heldByHub(ofHub) };
    const { kms: platform } = wrapped;
    if (hasLimitedLogins(platform))
      return unchecked(platform, 'a test login could use up or lock the hub’s credential');
    const reason = 'it works with the credentials of this shell, but the hub has not tried this key file';
    return { holder: await openHere(path), checks: [{ platform, action: 'decrypt', result: 'unchecked', reason }] };
  } catch (error) {
    if (!isKmsFailure(error)) return {};
    const reason = String(error.details['reason']);
    return { kekProblem: `${error.message} Cause, with the credentials of this shell: ${reason}. ${error.row.hint}` };
  }
}

async function openHere(path: string): Promise<KekHolder> {
  const vault = createVault((await readKeyFile(path, { ignoreMode: true })).kek, systemRandom);
  return {
    fingerprint: vault.fingerprint,
    readContents: async (db) => ({ ...(await readContents(db, vault)), signingKey: await findSigningKey(db, vault) }),
  };
}

function heldByHub({ fingerprint, contents, cause = 'unknown' }: NonNullable<HubDiagnosis['wrappedKek']>): KekHolder {
  return {
    fingerprint,
    readContents: async () => contents ?? Promise.reject(new RollcallError('database_unreadable', { reason: cause })),
  };
}

function unchecked(platform: string, reason: string): ExaminedKek {
  const actions = ['decrypt', 'verify the database and its keys'];
  return { isKekUnchecked: true, checks: actions.map((action) => ({ platform, action, result: 'unchecked', reason })) };
}
