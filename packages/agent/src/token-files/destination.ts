/**
 * The interface to a place where the agent writes a secret for programs: token directories, a store such as a secret
 * manager, or a managed file (an operator's own file). `run-token-files.ts` drives every destination with the same
 * scheduling, backoff, reloads and reports.
 *
 * What is written comes from an assignment, the hub's list of the versions of a secret to accept and send.
 */
import type { Assignment } from '@rollcall/core/seal';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { HeldIdentity } from '../identities/svid.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { Failure } from './reload-program.ts';

export interface Destination<Config = TokenFileConfig> {
  /** Loads or refreshes the destination's own records. Called before each round of `put`. */
  refresh(): Promise<void>;
  /**
   * Writes the host's current assignment or certificate, or removes one that the host has lost, and reads the result
   * back. Failures and changes by other writers are part of the result. Returns `later` if the work must wait because
   * `holding.mayWrite` is false.
   */
  put(config: Config, holding: Holding): Promise<Stored | 'later'>;
  /** Registers a listener that is called when someone may have changed what is stored. */
  onChange?(listener: () => void): void;
  /** Called when no token file uses this destination. It can stop its background work until the next `put`. */
  rest?(): void;
  /** Called in place of `put` while the program is paused. It must change nothing that the program reads. */
  recordPause?(): Promise<void>;
  /** Removes revoked tokens from paths that are no longer configured. */
  revokeFormer?(assignments: Holding['assignments']): Promise<void>;
  /** Called after the program is drained, and before it is reloaded or restarted. */
  beforeReload?(config: Config): Promise<void>;
  /** Returns an opaque id of the content that the program should load. It is not a version number of the secret. */
  storedVersion(config: Config): string;
  /** Records that the program has loaded the stored version. */
  markLoaded(config: Config): Promise<void>;
  /** Whether a revoked token was removed without a replacement, and the program has not been reloaded since. */
  isEmptied(config: Config): boolean;
  /** Whether the program checks incoming tokens, as opposed to only sending one. */
  checksTokens(config: Config): boolean;
  /** Returns the user id of the configured owner, or `undefined` if there is none. Rejects if the owner is unknown. */
  ownerOf(config: Config): Promise<number | undefined>;
}

/** The input of `put`: the secrets that the host currently has, and whether it may write them. */
export interface Holding {
  /** The assignments of all secrets, because a destination may still contain a token from an earlier configuration. */
  readonly assignments: ReadonlyMap<string, Assignment>;
  /** The certificate, if the token file is for a service identity. */
  readonly identity?: HeldIdentity;
  /** Whether the hub has confirmed the assignments. Until then, a newer version in the destination is not replaced. */
  readonly isConfirmed: boolean;
  /** False while the backoff after a failure is still running. */
  readonly mayWrite: boolean;
}

/** The result of `put`. */
export interface Stored {
  readonly status: TokenFileState;
  readonly hasWritten: boolean;
  /** A problem of the whole store, shown if `status` has none. It causes no backoff. */
  readonly warning?: Failure | undefined;
  /** The delay until the next `put`, in place of the usual interval, for example while waiting for another writer. */
  readonly checkInMs?: number;
}
