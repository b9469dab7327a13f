/** What the work on a token file leaves for heartbeats and for the agent's status. */
import type { ErrorCode } from '@rollcall/core/errors';
import type { Copy, Earlier, SharedFile } from '@rollcall/core/internal/managed-files';
import type { SecretBytes } from '@rollcall/core/keys';
import type { CoverageGap, TokenFileReport } from '@rollcall/protocol';

/** The error that explains each gap in the agent's log and status. */
export const gapErrors = {
  path_mounted: 'token_file_mounted',
  mounts_hidden: 'token_file_mounts_hidden',
  path_shared: 'token_file_shared',
  file_reverted: 'managed_file_reverted',
  file_copy_undecided: 'managed_file_copy_undecided',
  front_bypassed: 'run_front_bypassed',
  backend_exposed: 'run_backend_exposed',
  backend_unknown: 'run_backend_unknown',
  backend_tls: 'run_backend_tls',
  backend_not_http: 'run_backend_not_http',
  token_misplaced: 'run_token_misplaced',
  callers_dropped: 'run_callers_dropped',
  token_kept: 'run_token_kept',
  requests_unread: 'run_requests_unread',
  token_too_long: 'token_file_token_too_long',
} as const satisfies Record<string, ErrorCode>;

export type TokenFileGap = CoverageGap & { readonly code: keyof typeof gapErrors };

/** What a managed file has of its secret. It stays on the host. Without a place for a list, a holding is a version. */
export interface InFile {
  /** Digests of the values that it has had. */
  readonly earlier?: readonly Earlier[];
  readonly holding: number;
  readonly wanted: number;
  /** How often the agent has written the secret there. */
  readonly writes: number;
  readonly hasList: boolean;
  /** The agent has repaired the file more than three times in the last hour. Only callers of 0.6.0 read this. */
  readonly isFought: boolean;
  /** The content that the agent has last read, and the secret at its places there. */
  readonly found: { readonly content: Buffer; readonly copies: readonly Copy[] };
  /** The file as it would be with only this version. */
  readonly contentWith: (version: number) => Uint8Array | undefined;
}

/** The state of a token file, for heartbeats and for `rollcall agent status`. */
export interface TokenFileState
  extends Pick<
    TokenFileReport,
    | 'name'
    | 'secret'
    | 'version'
    | 'revision'
    | 'state'
    | 'checksTokens'
    | 'hasList'
    | 'hasSecondary'
    | 'onlySigns'
    | 'reads'
    | 'restartsAtSwitch'
    | 'programs'
    | 'skipsTurns'
  > {
  /** A directory, a managed file, or the URI of a store. */
  readonly path: string;
  /** The store's own name for the version that the agent has read back. */
  readonly storeVersion?: string;
  readonly site?: string;
  /** When the agent last began to restore a value that the store had lost. */
  readonly repairedAtMs?: number;
  readonly otherWriter?: string | undefined;
  /** The agent cannot read the store back. */
  readonly isWriteOnly?: true;
  /** The store has only the token to send. */
  readonly sendOnly?: true;
  /** `rollcall run` starts its programs. */
  readonly isRun?: true;
  readonly inPlace?: true;
  /** Callers of 0.5.0 may pass it. Nothing reads it. */
  readonly earlier?: readonly Earlier[];
  /** For wrappers that read this managed file. It stays on the host. */
  readonly shared?: SharedFile;
  readonly inFile?: InFile;
  /** The connected units that read this managed file. */
  readonly units?: string[];
  /** The agent cannot give this managed file another version now. */
  readonly isStuck?: boolean;
  /** A front reads this token file, and the server behind it does not run. Only the agent's status shows that. */
  readonly isServerBehindFrontDown?: true;
  /** The name under which an operator has paused its program. */
  readonly pausedAs?: string;
  readonly gaps?: TokenFileGap[];
  readonly problem?: ErrorCode;
  /** The underlying error, such as a system error code. */
  readonly cause?: string;
  /** For an identity: the stamp of the SVID that this state is about. It says nothing about later SVIDs. */
  readonly stamp?: string;
  /** The token that programs currently read from `send`, or `null` if there is none. */
  readonly live: SecretBytes<'token'> | null;
}
