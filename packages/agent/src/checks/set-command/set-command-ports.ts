/** What a set command needs from its host. */
import type { JournalFile } from '../../state/journal-file.ts';
import type { RunOutcome } from '../../token-files/ports.ts';

/** One run of a set command. */
export interface SetCommandRun {
  /** Random and hexadecimal. It identifies the run after a crash of the agent. */
  readonly id: string;
  /** A line for the shell. */
  readonly command: string;
  /** The program that the check belongs to. */
  readonly unit: string | undefined;
  readonly value: string;
  /** The value that the server accepts now. */
  readonly oldValue: string;
}

export interface SetCommandPorts {
  /** Runs the command within `SET_COMMAND_TIMEOUT_MS`. Never rejects. */
  readonly run: (run: SetCommandRun) => Promise<RunOutcome>;
  /** Resolves to `true` only if no process of that run remains. An earlier agent may have started it. Never rejects. */
  readonly hasExited: (id: string) => Promise<boolean>;
  readonly openJournal: (name: string) => JournalFile;
  /** Returns whether the agent has applied a response of the hub since it started. */
  readonly hasHeardFromHub: () => boolean;
}

export const SET_COMMAND_TIMEOUT_MS = 30_000;
