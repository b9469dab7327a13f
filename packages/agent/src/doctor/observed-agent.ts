/** The read-only observations from which `rollcall doctor` diagnoses an agent. */

import type { AgentStatusAnswer, FileInfo, UnsafeDirectory } from '@rollcall/protocol';
import type { PlatformCheck } from '@rollcall/protocol/internal/platform-checks';

export interface ObservedAgent {
  readonly platforms?: readonly PlatformCheck[];
  /** Configured sockets of token files that another user could replace. */
  readonly unsafeSockets?: readonly (UnsafeDirectory & { readonly socket: string })[];
  readonly directory: string;
  readonly uid: number;
  readonly directoryInfo: FileInfo;
  /** Why the directory is not writable, or `null` if it is. */
  readonly directoryUnwritable: string | null;
  readonly slots: readonly ObservedSlot[];
  readonly socketPathBytes: number;
  readonly freeBytes: number | null;
  readonly nowMs: number;
  /** `null` if no slot could be read. */
  readonly identity: AgentIdentity | null;
  /** The result of an unauthenticated request to each hub address. */
  readonly hubs: readonly ProbedHub[];
  /** Input files from the configuration. */
  readonly given: readonly GivenFile[];
  /** Token files from the configuration. */
  readonly tokenFiles?: readonly GivenTokenFile[];
  /** Check ports of token files that any local user can bind. */
  readonly unprivilegedPorts?: readonly { readonly name: string; readonly listen: string }[];
  /** The status from the agent's socket, or `null` if no agent responds. */
  readonly running: AgentStatusAnswer | null;
}

export interface ObservedSlot {
  readonly path: string;
  readonly info: FileInfo;
  /** `unread`: the file could not be opened. `newer`: a newer agent version wrote it. */
  readonly content: 'absent' | 'whole' | 'torn' | 'unread' | 'newer';
}

export interface AgentIdentity {
  readonly host: string;
  /** Base64url, as in the hub-root file. */
  readonly hubRoot: string;
  /** Whether the host has a credential or a pending join. */
  readonly hasCredential: boolean;
}

export interface ProbedHub {
  readonly url: string;
  /** `null` if the hub responded and passed verification. */
  readonly failure: {
    readonly code: 'hub_unreachable' | 'hub_timeout' | 'hub_untrusted';
    readonly reason: string;
    /** Set if a hop before the hub failed. */
    readonly hop?: { readonly name: string; readonly hint: string };
  } | null;
  /** The response's `Date` header, which has a resolution of one second. */
  readonly dateMs: number | null;
  /** Local time when the response arrived. */
  readonly localMs: number;
}

export interface GivenFile {
  readonly key: 'join' | 'master_file' | 'hub_root_file';
  readonly path: string;
  readonly info: FileInfo;
  /** The root in a hub-root file, in base64url, or `null` if the file is invalid. */
  readonly root?: string | null;
}

export interface GivenTokenFile {
  /** It is a managed file. */
  readonly inPlace?: boolean;
  readonly name: string;
  readonly path: string;
  /** `foreign`: the path exists but is not a symlink. */
  readonly kind: 'absent' | 'link' | 'foreign' | 'unknown';
  /** Whether the parent directory exists. */
  readonly hasParent: boolean;
  /** A directory in the path that other users can modify, if any. */
  readonly unsafe: UnsafeDirectory | null;
}
