/**
 * The interfaces through which Rollcall's code reaches the outside world: clock, randomness, files, log and network.
 * Each program creates the real implementations in its `main.ts`. Tests and the simulator pass their own.
 */

/** All times and durations are in milliseconds. */
export interface Clock {
  /** Wall clock, Unix milliseconds. May jump in either direction. */
  now(): number;
  /** Monotonic time from an arbitrary origin. It includes suspended time if the system supports that. */
  monotonic(): number;
  /** Milliseconds since the machine started. Unlike `monotonic`, it continues in the next process. */
  uptime?(): number;
  /** Resolves after `ms`, or as soon as `signal` aborts. Never rejects. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Runs `task` once after `ms`; the returned function cancels it. */
  after(ms: number, task: () => void): () => void;
}

/** Returns `n` cryptographically secure random bytes. */
export type Random = (n: number) => Uint8Array;

/** The properties that decide whether a file can be trusted. */
export interface FileStat {
  readonly kind: 'file' | 'directory' | 'socket' | 'other';
  /** Permission bits, for example 0o600. */
  readonly mode: number;
  readonly uid: number;
  readonly size: number;
}

/** An open file that is being written. Every method rejects with the system's error, `code` included. */
export interface WritableFile {
  /** Returns how many bytes were written. That may be fewer than given. */
  write(bytes: Uint8Array): Promise<number>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

/** Access to the file system. Errors carry the system's `code`, such as `ENOENT`, `EACCES` or `ENOSPC`. */
export interface Files {
  /** Reads a whole file. Rejects with the code `EFBIG` if the file is larger than `maxBytes`. */
  read(path: string, maxBytes: number): Promise<Uint8Array>;
  stat(path: string): Promise<FileStat>;
  list(path: string): Promise<readonly string[]>;
  /** Creates a new file with exactly `mode`, regardless of the umask. An existing file is an error (`EEXIST`). */
  create(path: string, mode: number): Promise<WritableFile>;
  makeDirectory(path: string, mode: number): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
}

/** A structured log. The fields must never contain a secret. */
export interface Log {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
}

export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined | readonly string[]>>;

/** How the server is authenticated before anything is sent. Digests are SHA-256 of a SubjectPublicKeyInfo. */
export type PeerTrust =
  /** Any server is accepted. This is only for a request that carries no credential, and whose response is signed. */
  | { readonly kind: 'anyone' }
  /** First contact: the server must have one of the TLS keys that the operator gave to the host. */
  | { readonly kind: 'spki'; readonly spki: readonly Uint8Array[] }
  /** After first contact: the key, the subject alternative name and the chain must match. Dates are ignored. */
  | {
      readonly kind: 'chain';
      readonly trustDomain: string;
      /** Roots in DER. */
      readonly roots: readonly Uint8Array[];
      readonly knownSpki: readonly Uint8Array[];
    };

export interface TransportRequest {
  /** `https://host[:port]`, without a path. */
  readonly url: string;
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Shared tokens, each sent in a separate `X-Node-Token` header. */
  readonly tokens?: readonly string[];
  readonly body?: Uint8Array;
  /** Sent instead of a heartbeat's body if the hub has already confirmed this digest on the same connection. */
  readonly report?: { readonly digest: string; readonly seq: number; readonly sentAt: string };
  /** How to authenticate the server. */
  readonly judge: PeerTrust;
  /** The client certificate to present in the TLS handshake. */
  readonly certificate?: TlsIdentity | undefined;
}

export interface TlsIdentity {
  /** PKCS #8 DER. */
  readonly privateKey: { reveal(): Uint8Array };
  /** DER, leaf first. */
  readonly chain: readonly Uint8Array[];
}

export interface TransportAnswer {
  readonly status: number;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

/**
 * Sends requests to the hub. A request rejects with `hub_unreachable`, `hub_timeout`, `hub_untrusted` or
 * `hub_answer_unusable`. It resolves for any HTTP status, and never follows redirects.
 */
export interface Transport {
  request(request: TransportRequest, signal?: AbortSignal): Promise<TransportAnswer>;
}
