/**
 * The interface between the agent and a store, such as a secret manager or a Kubernetes Secret, to which the agent
 * writes a secret for other programs to read. The implementations are in `stores/`. This file also defines
 * `PlatformError`, with which every method of a store reports its failures.
 */
import type { ErrorCode } from '@rollcall/core/errors';

/** The values in a stored secret, by key. A store that has a single value without keys uses the key `WHOLE_VALUE`. */
export type Entries = ReadonlyMap<string, Uint8Array>;

export const WHOLE_VALUE = '';

/**
 * Returns whether a stored value is a marker: a placeholder, `rollcall-` and at least 32 hex digits, with which an
 * operator allows the agent to overwrite what someone else has stored. The marker must be random, because a verifier
 * that reads the store accepts it as a token until the agent has replaced it.
 */
export function isHandOver(value = ''): boolean {
  return /^rollcall-[\da-f]{32,}$/i.test(value);
}

export interface StoredSecret {
  /** The store's own name for this version. In a store with `setState`, numeric versions must increase by one. */
  readonly version: string;
  /** All values, including keys that others have written. Empty if the version is disabled or destroyed. */
  readonly entries: Entries;
  /** If the store records its writers: the keys that an agent wrote last, and the time of the latest such write. */
  readonly byAgents?: { readonly keys: readonly string[]; readonly atMs: number };
  /**
   * For each key that something other than an agent has written: the name under which that writer identified itself.
   */
  readonly otherWriters?: ReadonlyMap<string, string>;
}

export type VersionState = 'enabled' | 'disabled' | 'destroyed';

export interface SecretStore {
  /** Returns the version that consumers currently receive, or the given version. Returns `undefined` if none exists. */
  read(signal: AbortSignal, version?: string): Promise<StoredSecret | undefined>;
  /**
   * Sets the keys in `changes`, removes those whose value is `null`, and keeps all others. Returns the new version.
   * `over` must be the same object that `read` returned. If the store has changed since that read, the write fails with
   * `conflict`, provided that the store's API supports conditional writes.
   */
  write(
    changes: ReadonlyMap<string, Uint8Array | null>,
    over: StoredSecret | undefined,
    signal: AbortSignal,
  ): Promise<string>;
  /**
   * Enables, disables or destroys a version, in a store that keeps earlier versions. It is safe to repeat, even for a
   * version that no longer exists.
   */
  setState?(version: string, state: VersionState, signal: AbortSignal): Promise<void>;
  /**
   * Returns a text that distinguishes this store from one with the same name on another server, cluster or account.
   * Call it after a read.
   */
  site?(): string | undefined;
}

export type PlatformFailure =
  | 'misconfigured'
  | 'unreachable'
  | 'throttled'
  | 'denied'
  | 'not_found'
  | 'conflict'
  | 'refused';

/**
 * A failed call to a platform such as Vault, Kubernetes or a cloud API. The message is one line without secrets, so it
 * can be logged and sent to the hub.
 */
export class PlatformError extends Error {
  override readonly name = 'PlatformError';
  readonly kind: PlatformFailure;
  /** The API's own name for the error, such as `DisabledException` or `FAILED_PRECONDITION`. */
  readonly type: string | undefined;
  /** For a denied request: the permission to grant, in the platform's terms, such as `kms:Decrypt`. */
  readonly permission?: string | undefined;

  constructor(kind: PlatformFailure, message: string, type?: string, permission?: string) {
    super(message);
    this.kind = kind;
    this.type = type;
    this.permission = permission;
  }
}

/** Returns whether `error` is a `PlatformError`, and of the given `kind` if one is specified. */
export function isPlatformError(error: unknown, kind?: PlatformFailure): error is PlatformError {
  return error instanceof PlatformError && (kind === undefined || error.kind === kind);
}

/** A handler for `catch` that returns `undefined` for a `not_found` error, and rethrows any other. */
export function ignoreNotFound(error: unknown): undefined {
  if (!isPlatformError(error, 'not_found')) throw error;
}

/** Returns the `store_*` error code that the agent reports for this failure. */
export function errorCodeOf({ kind }: PlatformError): ErrorCode {
  if (kind === 'throttled') return 'store_unreachable';
  return kind === 'not_found' || kind === 'conflict' ? 'store_refused' : `store_${kind}`;
}
