/**
 * Defines `RunPlan`, the configuration that the `rollcall run` command line passes to the wrapper (the process that
 * starts the program and gives it its secrets). The only secret values in a plan are those in `ListedKeys`.
 *
 * Also defines the ports of the "front" (the proxy that receives the program's connections), and the files that the
 * agent writes for the wrapper. A "token file" contains the versions of one secret. A "managed file" is one of the
 * program's own files, in which the agent replaces the secret.
 */
import type { Server, Socket, SocketConstructorOpts } from 'node:net';
import type { Escapes, Value } from '@rollcall/core/internal/managed-files';
import type { KeyList } from '@rollcall/core/internal/uses';

export interface RunPlan {
  readonly command: readonly [string, ...string[]];
  /** The secrets that the program receives. With `proxy`, requests are checked against the first one. */
  readonly secrets: readonly RunSecret[];
  /** Whether the program is a daemon that restarts when a secret changes. If false, it is a job that runs once. */
  readonly restarts: boolean;
  /** Programs with the same service name coordinate their restarts. */
  readonly service: string;
  /** How many of the service's programs may be unavailable at the same time. */
  readonly budget: string;
  /** From --listen: a front that checks tokens and holds requests. At most one of `proxy` and `hold` is set. */
  readonly proxy?: ProxyPlan | undefined;
  /** From --hold: a front that holds requests during a restart, but does not check tokens. */
  readonly hold?: PortPlan | undefined;
  /** The shell commands from --reencrypt and --verify. */
  readonly keyCommands?: { readonly reencrypt: string; readonly verify: string } | undefined;
  /** The path from --template. The template is filled in with the first secret. */
  readonly template?: string | undefined;
  /** The paths of the managed files from --file. */
  readonly files?: readonly string[] | undefined;
  /** For each secret of --file: the placeholder that replaces it in the wrapper's own environment variables. */
  readonly standIns?: readonly StandIn[] | undefined;
  readonly drainTimeoutMs: number;
  readonly startTimeoutMs: number;
  /** True without --start-timeout. A restart may then take twice as long as the first start, if that is longer. */
  readonly adaptsStartTimeout: boolean;
  /** True without --drain-timeout. The program then has as long to stop as its systemd unit allows. */
  readonly adaptsStopTimeout?: boolean | undefined;
  readonly isQuiet: boolean;
}

/** A placeholder for a secret in the wrapper's environment. See `credentials/inherited.ts`. */
export interface StandIn extends Value {
  /** How each replaced copy of the secret was escaped, in order of appearance. */
  readonly escapes: readonly Escapes[];
}

export interface RunSecret {
  readonly secret: string;
  /** The path of the token file. */
  readonly path: string;
  /** The path of the token file as the agent sees it, which can differ in a container. */
  readonly agentPath: string;
  /** The environment variable in which the program receives the secret. */
  readonly variable: string | undefined;
  /** Variables that Rollcall does not set, because the program reads its login from a managed file. */
  readonly omits?: readonly string[] | undefined;
  /** The managed files from --file, which may set the variable that contains a list of keys. */
  readonly files?: readonly string[] | undefined;
  readonly listed?: ListedKeys | undefined;
  /** The accepted version that a job has requested instead of the current one. */
  readonly pinned?: number | undefined;
  /**
   * The path of the list of accepted tokens in a mounted Kubernetes Secret. If this is set, `path` is a plain file in
   * that Secret, and no agent runs on this host.
   */
  readonly acceptPath?: string | undefined;
}

/**
 * The keys that a variable with a list of keys would contain without Rollcall. They are not versions of the secret, so
 * no rotation removes them.
 */
export interface ListedKeys {
  readonly variable: string;
  readonly keys: readonly string[];
}

/** An address at which the program listens, and to which the front forwards connections. */
export interface Address {
  readonly host: string;
  readonly port: number;
  /** The address as it appears in messages and in the `Host` header. */
  readonly text: string;
  /** The path of a Unix socket, which is used instead of `host` and `port`. */
  readonly path?: string;
  /**
   * Creates a socket that reaches the program at a diverted port (see `Port.diversion`). The kernel would send an
   * ordinary connection back to the front.
   */
  readonly relay?: <Kind extends Socket>(create: (options: SocketConstructorOpts) => Kind) => Kind;
  /** Set if requests reach the program over TLS. `connect` authenticates it, and `name` is the server name. */
  readonly tls?: { readonly name: string | undefined; connect(protocol: string): Socket };
}

/** Returns the value of the `Host` header for the wrapper's own requests to the program. */
export function hostOf({ path, text, port, tls }: Address): string {
  if (tls?.name !== undefined) return `${tls.name}:${port}`;
  return path === undefined ? text : 'localhost';
}

/** Returns the scheme and host of the program's URLs. */
export function originOf(to: Address): string {
  return to.tls === undefined ? `http://${hostOf(to)}` : `https://${hostOf(to)}`;
}

/** One port on which the front receives connections for the program. */
export interface Port {
  /** Where the front listens. Without `host`, it listens on all addresses. `fd` is a socket that systemd has opened. */
  readonly listen: { readonly host?: string; readonly port: number; readonly fd?: number | undefined };
  /**
   * The program's fixed address. If it is `undefined`, each process receives a port of its own in place of `{port}`,
   * and starts before the old process stops.
   */
  readonly to: Address | undefined;
  readonly readyPath: string | undefined;
  /** Set if the program still listens on this port itself, and the kernel diverts its connections to `listen.fd`. */
  readonly diversion?: Diversion | undefined;
  /** Set if the program terminates TLS itself at this port. */
  readonly serverTls?: ServerTls | undefined;
}

export type DivertedPort = Port & { readonly to: Address; readonly diversion: Diversion };
export type CallerSocket = Pick<Socket, 'localAddress' | 'remoteAddress' | 'remotePort'>;

/** Handles the connections at a port where the program terminates TLS itself. */
export interface ServerTls {
  /** Why the front cannot serve some callers as the program would, or `undefined` if there is no such problem. */
  readonly problem: string | undefined;
  /** Accepts a new connection, and passes it to `reception` once its requests can be read. */
  accept(caller: Socket, reception: Reception): void;
  /** Returns the address to which this connection's requests are forwarded. They use TLS if the caller does. */
  targetOf(caller: CallerSocket): Address;
  /** Tests the program, and updates `problem`. Call it several times a second. */
  poll(): void;
}

/** The part of the front that reads requests from the connections that `ServerTls` has accepted. */
export interface Reception {
  readonly serve: (socket: Socket) => void;
  /** Returns whether the front is currently holding requests until the program is ready. */
  readonly isHolding: () => boolean;
}

export interface Diversion {
  /**
   * Makes `server` record each diverted connection, and drop the front's own test connections. Call it before the
   * server listens.
   */
  screen(server: Server): void;
  /** Returns the connection's original destination. Connections to it show the program the caller's own address. */
  targetOf(caller: CallerSocket): Address;
}

export interface PortPlan {
  readonly ports: readonly [Port, ...Port[]];
  readonly holdLimit: number;
  readonly holdTimeoutMs: number;
}

/** The locations in a request that can contain the secret. Each field corresponds to a command-line flag. */
export interface Places {
  readonly header?: readonly string[] | undefined;
  readonly basicUser?: readonly string[] | undefined;
  readonly queryParameter?: readonly string[] | undefined;
  readonly cookie?: readonly string[] | undefined;
  readonly bodyField?: readonly string[] | undefined;
  readonly jwt?: boolean | undefined;
  readonly hmacHeader?: readonly string[] | undefined;
}

export interface ProxyPlan extends PortPlan {
  readonly places: Places;
  /** Whether requests that do not contain the secret are forwarded too. */
  readonly sharesPort?: boolean | undefined;
  readonly exemptPaths: readonly string[];
  readonly trustedProxies: readonly string[];
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
}

export const PORT_PLACEHOLDER = '{port}';
export const TEMPLATE_PLACEHOLDER = '{template}';

/**
 * The content of a "run file", which the agent writes beside a token file. Processes lock parts of it (their "claims")
 * to report which versions they use.
 */
export interface RunFile {
  readonly secret: string;
  readonly agentPath: string;
  readonly hasProxy: boolean;
  /** The variable that the secret was imported from, or `null` for none. Absent until the hub has answered. */
  readonly variable?: string | null | undefined;
}

export const RUN_FILE_SUFFIX = '.run';
/**
 * The suffix of the file beside a token file that describes the secret's managed files, including digests of the
 * versions that they have contained.
 */
export const EARLIER_SUFFIX = '.earlier';

/** One version of a secret, with its value. */
export interface Token {
  readonly version: number;
  readonly token: string;
  /** For a process with a list of keys: the second version, which it uses only to verify or decrypt. */
  readonly other?: Token;
}

/**
 * Identifies a disabled version without its value. The token file of a grant (a Unix user's permission to use `rollcall
 * run` with the secret) has `salt`, and also `tag` if the value cannot be guessed. Other token files, and those from
 * agents up to 0.5.0, have `sha256`.
 */
export interface DisabledVersion {
  readonly version: number;
  readonly sha256?: string;
  readonly salt?: string;
  readonly tag?: string;
}

/** The content of `tokens.json`. */
export interface Tokens {
  readonly secret?: string;
  /** The version that programs should send. Absent after the secret has been withdrawn from this host. */
  readonly send?: number;
  /** The versions that verifiers should accept. */
  readonly accept: readonly Token[];
  readonly disabled: readonly DisabledVersion[];
  /** Whether stored data may be encrypted with this secret. */
  readonly mayEncrypt?: boolean;
  /** Set if the program takes the secret as a list of keys, and describes that list. */
  readonly list?: KeyList;
  /** The path of the agent's socket for the service that uses this token file. */
  readonly socket?: string;
}
