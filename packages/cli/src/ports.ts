/**
 * The interfaces through which CLI commands reach the outside world: streams, files, the connection to the hub, time,
 * and optional packages. "Port" here means such an interface, not a network port. Every command receives them as one
 * `Io` object, so that tests can substitute fakes.
 */
import type { Clock, FileStat, Random } from '@rollcall/core/ports';
import type { AgentProbeAnswer, AgentStatusAnswer } from '@rollcall/protocol';
import type { ConfigFiles } from './config/config-files.ts';
import type { Machine } from './setup/machine.ts';

export interface OutputStream {
  write(text: string): void;
  readonly isTerminal: boolean;
  /** `undefined` unless the stream is a terminal. */
  readonly columns: number | undefined;
  readonly rows: number | undefined;
}

export interface InputStream {
  readonly isTerminal: boolean;
  /** Reads to the end. Throws `EFBIG` if the input exceeds `maxBytes`. */
  read(maxBytes: number): Promise<Uint8Array>;
  /**
   * Writes the question to standard error, and reads one line from the terminal. Throws `not_confirmed` at Ctrl-C or
   * Ctrl-D.
   */
  ask(question: string, options?: { readonly isHidden: boolean }): Promise<string>;
}

/** A newly created, empty file with mode 0600. Calling either method closes it. */
export interface NewFile {
  /** Writes the content and syncs it to disk. */
  write(content: string | Uint8Array | AsyncIterable<string>): Promise<void>;
  remove(): Promise<void>;
}

export interface LocalFiles {
  /** Creates an empty file. Fails with `EEXIST` if the path exists. */
  create(path: string): Promise<NewFile>;
  read(path: string, maxBytes: number): Promise<Uint8Array>;
  stream(path: string): AsyncIterable<Uint8Array>;
  stat(path: string): Promise<FileStat>;
  /** Calls `visit` with the content of each file below a directory, in overlapping pieces. */
  search(directory: string, visit: (path: string, piece: Buffer) => void): Promise<SearchedDirectory>;
  /** Like `search`, but visits the contents of the directory's git history. */
  searchHistory(directory: string, visit: (place: HistoryPlace, piece: Buffer) => void): Promise<SearchedHistory>;
}

export interface SearchedDirectory extends Omitted {
  readonly files: number;
  /** The directories that have a git history, including submodules. */
  readonly repositories: readonly string[];
}

export interface SearchedHistory extends Omitted {
  readonly commits: number;
}

/** What a search of a repository left out. */
export interface Omitted {
  readonly skipped: readonly SkippedPath[];
  readonly gaps: readonly RepositoryGap[];
}

/** A location in a git history. */
export interface HistoryPlace {
  readonly commit: string;
  /** The path from the top of the repository, or `null` for the message of the commit or tag. */
  readonly path: string | null;
}

/** A reason why a search of a repository is incomplete, and the location that it applies to. */
export interface RepositoryGap {
  readonly code: 'nothing_searched' | 'file_too_large' | 'history_unreadable' | 'history_partial';
  readonly place: string;
  readonly isGitMissing?: true;
}

export interface SkippedPath {
  readonly path: string;
  readonly reason: 'unreadable' | 'too_large';
}

/** The hub's operator address. Over TLS, the keys in the hub-root file identify the hub. */
export type HubAddress =
  | { readonly kind: 'socket'; readonly path: string }
  | {
      readonly kind: 'tls';
      readonly host: string;
      readonly port: number;
      /**
       * The SHA-256 of each trusted SubjectPublicKeyInfo. `anyone` trusts every key, and is only for requests that
       * carry no credential.
       */
      readonly spki: readonly Uint8Array[] | 'anyone';
    };

/** One HTTP request to the hub, over a Unix socket or TLS. */
export interface SocketRequest {
  readonly to: HubAddress;
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | undefined;
  readonly maxBytes: number;
  /** Aborted when the deadline passes. */
  readonly signal: AbortSignal;
}

export interface SocketAnswer {
  readonly status: number;
  readonly contentType: string;
  readonly body: Uint8Array;
}

/**
 * Sends one request to the hub and resolves to the response. Rejects with the system error, or `EFBIG` if the response
 * exceeds `maxBytes`. If the peer is not the hub, rejects with `hub_untrusted` before sending anything.
 */
export type SendRequest = (request: SocketRequest) => Promise<SocketAnswer>;

/** The functions of the hub package that commands call. */
export type HubPackage = Pick<
  typeof import('@rollcall/hub'),
  | 'initHub'
  | 'runHub'
  | 'examineHub'
  | 'backUpHub'
  | 'restoreHub'
  | 'migrateHubDatabase'
  | 'addHubReplica'
  | 'prepareHub'
  | 'exportHubFile'
  | 'rotateHubKek'
  | 'recoverHubKek'
  | 'signAuthority'
>;

/** The functions of the agent package that commands call. */
export type AgentPackage = Pick<
  typeof import('@rollcall/agent'),
  'runAgentProcess' | 'reloadAgent' | 'examineAgent' | 'resetHostKey' | 'prepareJoin'
> & {
  readonly readAgentStatus: (stateDir: string) => Promise<AgentStatusAnswer>;
  readonly leaveFleet?: (stateDir: string) => Promise<{ readonly host: string }>;
  readonly probeAgent: (stateDir: string, service?: string) => Promise<AgentProbeAnswer>;
};

/**
 * Loaders for the optional packages. They load on demand, because a host does not install the hub, and a laptop does
 * not install the agent.
 */
export interface Parts {
  readonly '@rollcall/hub': () => Promise<HubPackage>;
  readonly '@rollcall/agent': () => Promise<AgentPackage>;
}

/** Everything that a command can read or change outside its own process. */
export interface Io {
  readonly stdout: OutputStream;
  readonly stderr: OutputStream;
  /** Whether standard output and standard error go to the same file or pipe, as with `2>&1`. */
  readonly isOutputCombined: boolean;
  readonly stdin: InputStream;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The OS user name. The hub cannot verify it. */
  readonly user: string;
  readonly version: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly files: LocalFiles;
  readonly configFiles: ConfigFiles;
  readonly machine: Machine;
  readonly send: SendRequest;
  readonly parts: Parts;
}
