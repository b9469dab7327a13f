/** Where the agent puts an assignment. Scheduling, backoff, reloads and reports are the same for every kind of store. */
import type { Assignment } from '@rollcall/core/seal';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { HeldIdentity } from '../identities/svid.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { Failure } from './reload-program.ts';

export interface Destination<Config = TokenFileConfig> {
  /** Called before each round of `put`. */
  refresh(): Promise<void>;
  /**
   * Stores what the host holds, or takes away what it has lost, and reads the result back. Failures and writes by others
   * are part of the result. `later`: a write is due, but `mayWrite` is false.
   */
  put(config: Config, holding: Holding): Promise<Stored | 'later'>;
  /** Calls the listener when someone may have changed what is stored. */
  onChange?(listener: () => void): void;
  /** Nothing is configured any more, until the next `put`. */
  rest?(): void;
  /** Called in place of `put` while the program is paused. It must change nothing that the program reads. */
  recordPause?(): Promise<void>;
  /** Takes revoked tokens out of places that are no longer configured. */
  revokeFormer?(assignments: Holding['assignments']): Promise<void>;
  /** The program is drained, and is about to reload or restart. */
  beforeReload?(config: Config): Promise<void>;
  /** The store's own name for what it holds now. */
  storedVersion(config: Config): string;
  /** Notes that the program has loaded the stored version. */
  markLoaded(config: Config): Promise<void>;
  /** A revoked token was taken out with no replacement, and the program still has it. */
  isEmptied(config: Config): boolean;
  checksTokens(config: Config): boolean;
  /** Rejects if the owner is unknown. */
  ownerOf(config: Config): Promise<number | undefined>;
}

export interface Holding {
  /** Includes all secrets, because a destination may still hold a token from an earlier configuration. */
  readonly assignments: ReadonlyMap<string, Assignment>;
  readonly identity?: HeldIdentity;
  /** The hub has confirmed the assignments. Until then, a newer version in the store stays. */
  readonly isConfirmed: boolean;
  /** The backoff after a failure has elapsed. */
  readonly mayWrite: boolean;
}

export interface Stored {
  readonly status: TokenFileState;
  readonly hasWritten: boolean;
  /** A problem of the whole store, shown if `status` has none. It causes no backoff. */
  readonly warning?: Failure | undefined;
  /** When to look again, while the destination waits for someone else. */
  readonly checkInMs?: number;
}
