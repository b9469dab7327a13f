/**
 * Interfaces to the outside: clock, randomness, files, log and network. Programs create the real ones in `main.ts`;
 * tests and the simulator pass their own.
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

/** Files. Errors carry the system's `code` (`ENOENT`, `EACCES`, `ENOSPC`, …). */
export interface Files {
  /** At most `maxBytes`; a larger file is an error with code `EFBIG`. */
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

/** Fields must never contain a secret. */
export interface Log {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
}

export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined | readonly string[]>>;

/** How the server is authenticated before anything is sent. Digests are SHA-256 of a SubjectPublicKeyInfo. */
export type PeerTrust =
  /** Only for a request without a credential, whose response is signed. */
  | { readonly kind: 'anyone' }
  /** First contact: the server must have one of the TLS keys that the operator gave to the host. */
  | { readonly kind: 'spki'; readonly spki: readonly Uint8Array[] }
  /** Afterward: the key, the SAN and the chain must match. The dates do not matter. */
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
  /** Replaces the body of a heartbeat on a connection where the hub has confirmed this digest. */
  readonly report?: { readonly digest: string; readonly seq: number; readonly sentAt: string };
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
 * Requests to the hub. Rejects with `hub_unreachable`, `hub_timeout`, `hub_untrusted` or `hub_answer_unusable`, but not
 * for an HTTP status. Never follows redirects.
 */
export interface Transport {
  request(request: TransportRequest, signal?: AbortSignal): Promise<TransportAnswer>;
}
