/** A private file in the state directory, in which an issuer or a set command stores what it must remember across a crash. */
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { keepCounters, readKeptCounters } from './kept-counters.ts';
import type { StateDirectory } from './load.ts';

export interface JournalFile {
  /** Resolves to `undefined` if the file does not exist. Rejects if it is unreadable. */
  read(): Promise<JsonValue | undefined>;
  /** Resolves once the journal is durable, and rejects if the write fails. An unchanged journal is not written again. */
  save(journal: object): Promise<void>;
}

export function openJournalFile(place: StateDirectory, takeLock: () => Promise<void>, name: string): JournalFile {
  let stored = '';
  return {
    read: () => readKeptCounters(place, name),
    async save(journal) {
      const text = JSON.stringify(journal);
      if (text === stored) return;
      // A write that fails may still have replaced the file.
      stored = '';
      await takeLock();
      await keepCounters(place, journal as JsonObject, name);
      stored = text;
    },
  };
}
