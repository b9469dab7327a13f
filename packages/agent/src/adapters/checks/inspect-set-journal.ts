/** Reads the agent's state for the commands that add or remove a set command. It needs no running agent. */
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import { listStoredValues, parseSetJournal, setJournalNameOf } from '../../checks/set-command/set-journal.ts';
import { readKeptCounters } from '../../state/kept-counters.ts';
import { loadState, type StateDirectory } from '../../state/load.ts';
import { resolveDirectory, systemFiles } from '../system/system-files.ts';

export interface StoredValues {
  readonly path: string;
  /** The values that the server may accept. Absent if the file is unreadable. */
  readonly values: readonly string[] | undefined;
}

/** Resolves to what the agent has stored for the set command of this check. A missing file contains no value. */
export async function readStoredValues(stateDir: string, check: CheckConfig): Promise<StoredValues> {
  const place = await placeOf(stateDir);
  const name = setJournalNameOf(check);
  const values = await readKeptCounters(place, name)
    .then((stored) => listStoredValues(parseSetJournal(stored)).map(({ value }) => value))
    .catch(() => undefined);
  return { path: `${place.directory}/${name}`, values };
}

/** Resolves to the names of this host's secrets that have an issuer. */
export async function listIssuedSecrets(stateDir: string): Promise<readonly string[]> {
  return (await loadState(await placeOf(stateDir)))?.state.issued ?? [];
}

async function placeOf(stateDir: string): Promise<StateDirectory> {
  return { files: systemFiles, directory: await resolveDirectory(stateDir), uid: process.getuid?.() ?? 0 };
}
