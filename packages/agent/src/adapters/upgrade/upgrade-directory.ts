/**
 * Manages `upgrade/` in the agent's state directory, which the agent uses to upgrade itself. It contains the downloaded
 * executables, named `rollcall-VERSION`, and `state.json`, which says which one to run. A manifest states a release's
 * version, size and digests. A trial is the first run of a new release, which must succeed before it becomes current.
 */

import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { mkdir, readdir, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createZstdDecompress } from 'node:zlib';
import { utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import { parseManifest, type ReleaseManifest } from '@rollcall/core/release';
import { findUnsafePath } from '@rollcall/protocol/adapters/safe-paths';
import { systemWrites } from '@rollcall/protocol/internal/system-writes';
import { DIRECTORY_MODE, FILE_MODE, systemCode, unreadable, unwritable } from '../../state/files-on-disk.ts';
import { systemFiles } from '../system/system-files.ts';

/** The content of `state.json`. */
export interface UpgradeState {
  /** The last release that passed its trial. */
  readonly current?: ReleaseManifest | undefined;
  /** The id of a rollout whose trial has started and has not succeeded. */
  readonly tried?: string | undefined;
}

const upgradeState = decode.object({
  current: decode.optional(parseManifest),
  tried: decode.optional(decode.text(64)),
});

const MIN_RESERVE_BYTES = 4_194_304; // 4 MiB

/** The files in `upgrade/`. Writes are atomic, and reject with `disk_full` or `state_unwritable` if they fail. */
export class UpgradeDirectory {
  readonly #parent: string;
  readonly #path: string;
  readonly #stateFile: string;

  constructor(stateDirectory: string) {
    this.#parent = stateDirectory;
    this.#path = join(stateDirectory, 'upgrade');
    this.#stateFile = join(this.#path, 'state.json');
  }

  /** Resolves to the stored state, or to `{}` if there is none. Rejects if the file is unreadable or invalid. */
  async read(): Promise<UpgradeState> {
    try {
      return upgradeState(parseJson(await systemFiles.read(this.#stateFile, limits.stateFileMaxBytes)), 'state');
    } catch (error) {
      if (systemCode(error) === 'ENOENT') return {};
      throw unreadable(this.#stateFile, error);
    }
  }

  /** Replaces the stored state. */
  write(state: UpgradeState): Promise<void> {
    return this.#replace(this.#stateFile, JSON.stringify(state), FILE_MODE);
  }

  /**
   * Throws `disk_full` unless the disk has room for the executable and a reserve, which the agent needs to store new
   * credentials.
   */
  async assertRoom({ bytes }: ReleaseManifest): Promise<void> {
    const { bavail, bsize } = await statfs(this.#parent);
    // `state-a` is one of the two files in which the agent stores its credentials. It is unrelated to
    // `upgrade/state.json`.
    const { size } = await stat(join(this.#parent, 'state-a')).catch(() => ({ size: 0 }));
    // A rotation can double the size of that file.
    const reserve = Math.max(MIN_RESERVE_BYTES, 2 * size);
    if (bavail * bsize < bytes + reserve) throw new RollcallError('disk_full', { bytes });
  }

  /**
   * Decompresses a download, and stores it as the release's executable. Throws `release_invalid` if the digest of the
   * download does not match the manifest. Call `verify` before running the executable.
   */
  async unpack(manifest: ReleaseManifest, packed: readonly Uint8Array[]): Promise<void> {
    await assertDigest(packed, manifest.packedSha256);
    await pipeline(packed, createZstdDecompress(), (chunks: AsyncIterable<Uint8Array>) =>
      this.#replace(this.#executable(manifest), chunks, 0o700),
    );
  }

  /**
   * Resolves to the path of the release's executable. Throws `directory_unsafe` if another user could replace it, and
   * `release_invalid` if its digest does not match the manifest.
   */
  async verify(manifest: ReleaseManifest): Promise<string> {
    const file = this.#executable(manifest);
    const unsafe = await findUnsafePath(file);
    if (unsafe !== undefined) throw new RollcallError('directory_unsafe', { ...unsafe });
    await assertDigest(createReadStream(file), manifest.sha256);
    return file;
  }

  /**
   * Deletes all files in `upgrade/` except `state.json` and the executable of `manifest`, if one is given.
   * Subdirectories are left in place. A failure only wastes space, so it is ignored.
   */
  async keepOnly(manifest: ReleaseManifest | undefined): Promise<void> {
    const kept = [this.#stateFile, manifest && this.#executable(manifest)];
    const files = (await readdir(this.#path).catch(() => [])).map((name) => join(this.#path, name));
    await Promise.allSettled(files.filter((file) => !kept.includes(file)).map((file) => rm(file)));
  }

  #executable({ version }: ReleaseManifest): string {
    return join(this.#path, `rollcall-${version}`);
  }

  async #replace(file: string, content: string | AsyncIterable<Uint8Array>, mode: number): Promise<void> {
    try {
      await mkdir(this.#path, { recursive: true, mode: DIRECTORY_MODE });
      await systemWrites.syncDirectory(this.#parent);
      const bytes = typeof content === 'string' ? utf8(content) : content;
      await replaceAtomically(systemWrites, file, bytes, { temporary: join(this.#path, 'partial'), mode });
    } catch (error) {
      throw unwritable(file, error);
    }
  }
}

async function assertDigest(chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>, sha256: string): Promise<void> {
  const digest = createHash('sha256');
  for await (const chunk of chunks) digest.update(chunk);
  if (digest.digest('hex') !== sha256) throw new RollcallError('release_invalid', { field: 'sha256' });
}
