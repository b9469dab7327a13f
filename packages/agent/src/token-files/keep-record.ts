/** A file in the state directory with what the agent remembers about one store or managed file. */

import { hash } from 'node:crypto';
import { utf8 } from '@rollcall/core/bytes';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { limits } from '@rollcall/core/limits';
import { causeOf, systemCode } from '../state/files-on-disk.ts';
import type { Failure } from './reload-program.ts';
import type { RecordPorts } from './token-file-record.ts';

/** No method rejects, because a failing disk must not keep a leaked token in a store. */
export interface KeptRecord<Kept> {
  /** Reads the file until that has succeeded once, and repeats a failed write. */
  refresh(): Promise<void>;
  get(): Kept;
  update(changes: Partial<Kept>): Promise<void>;
  failure(): Failure | undefined;
}

/** `merge` is for a record that has changed before the file could be read. */
export function keepRecord<Kept>(
  { files, directory, takeLock }: RecordPorts,
  name: string,
  empty: Kept,
  merge: (stored: Kept, changed: Kept) => Kept,
): KeptRecord<Kept> {
  const path = `${directory}/${name}`;
  let record = empty;
  /** `undefined` until the file has been read. An unreadable file is not replaced. */
  let saved: string | undefined;
  let cause: string | undefined;

  async function load(): Promise<void> {
    try {
      const stored = JSON.parse(Buffer.from(await files.read(path, limits.stateFileMaxBytes)).toString());
      if (hash('sha256', JSON.stringify(stored.record)) !== stored.sha256) throw new Error('damaged');
      record = record === empty ? stored.record : merge(stored.record, record);
      saved = JSON.stringify(stored.record);
    } catch (error) {
      if (systemCode(error) === 'ENOENT') saved = JSON.stringify(empty);
      else cause = systemCode(error) ?? 'damaged';
    }
  }

  async function save(): Promise<void> {
    if (saved === undefined) return;
    const text = JSON.stringify(record);
    cause = undefined;
    if (text === saved) return;
    try {
      await takeLock?.();
      const json = JSON.stringify({ record, sha256: hash('sha256', text) });
      await replaceAtomically(files, path, utf8(`${json}\n`), { keepsLeftover: true });
      saved = text;
    } catch (error) {
      cause = causeOf(error);
    }
  }

  return {
    async refresh() {
      if (saved === undefined) await load();
      await save();
    },
    get: () => record,
    update(changes) {
      record = { ...record, ...changes };
      return save();
    },
    failure: () => (cause === undefined ? undefined : { problem: 'store_record_unusable', cause: `${path}: ${cause}` }),
  };
}
