/**
 * A private JSON file in the agent's state directory, for progress that must survive a crash. Issuers (which create
 * database logins and API keys) and set commands (which change a server's credential) store their journals in such
 * files.
 */
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { keepCounters, readKeptCounters } from './kept-counters.ts';
import type { StateDirectory } from './load.ts';

export interface JournalFile {
  /** Resolves to `undefined` if the file does not exist. Rejects if it is unreadable. */
  read(): Promise<JsonValue | undefined>;
  /** Resolves once the journal is durable, and rejects if the write fails. Skips the write if nothing has changed. */
  save(journal: object): Promise<void>;
}

/**
 * Returns the journal `name` in the state directory, without accessing the disk yet. `takeLock` is awaited before each
 * write, and must make sure that this process has the lock on the directory.
 */
export function openJournalFile(place: StateDirectory, takeLock: () => Promise<void>, name: string): JournalFile {
  let stored = '';
  return {
    read: () => readKeptCounters(place, name),
    async save(journal) {
      const text = JSON.stringify(journal);
      if (text === stored) return;
      // Forget the stored text first, because a write that fails may still have replaced the file.
      stored = '';
      await takeLock();
      await keepCounters(place, journal as JsonObject, name);
      stored = text;
    },
  };
}
