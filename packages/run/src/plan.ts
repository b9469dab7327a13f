/** What the command line hands to the wrapper of `rollcall run`. Its only secrets are those of `ListedKeys`. */
import type { Server, Socket, SocketConstructorOpts } from 'node:net';
import type { Escapes, Value } from '@rollcall/core/internal/managed-files';
import type { KeyList } from '@rollcall/core/internal/uses';

export interface RunPlan {
  readonly command: readonly [string, ...string[]];
  /** The proxy checks the first one. */
  readonly secrets: readonly RunSecret[];
  readonly restarts: boolean;
  /** Programs with the same service name take turns, and `budget` of them may be unavailable. */
  readonly service: string;
  readonly budget: string;
  /** From --listen or --hold. At most one is set. */
  readonly proxy?: ProxyPlan | undefined;
  readonly hold?: PortPlan | undefined;
  /** From --reencrypt and --verify. Each is a line for the shell. */
  readonly keyCommands?: { readonly reencrypt: string; readonly verify: string } | undefined;
  /** The file of --template, for the first secret. */
  readonly template?: string | undefined;
  /** The managed files of --file. */
  readonly files?: readonly string[] | undefined;
  /** With those, for each secret: what has its place in the wrapper's own variables. */
  readonly standIns?: readonly StandIn[] | undefined;
  readonly drainTimeoutMs: number;
  readonly startTimeoutMs: number;
  /** Without --start-timeout, a restart may also take twice as long as the first start. */
  readonly adaptsStartTimeout: boolean;
  /** Without --drain-timeout, the program has as long to stop as its systemd unit allows. */
  readonly adaptsStopTimeout?: boolean | undefined;
  readonly isQuiet: boolean;
}

export interface StandIn extends Value {
  readonly escapes: readonly Escapes[];
}

export interface RunSecret {
  readonly secret: string;
  /** The token file. */
  readonly path: string;
  /** The same, as the agent sees it. */
  readonly agentPath: string;
  readonly variable: string | undefined;
  /** Variables that Rollcall does not set, because the program gets its login from a managed file. */
  readonly omits?: readonly string[] | undefined;
  /** The managed files of --file, which may set the variable of a list. */
  readonly files?: readonly string[] | undefined;
  readonly listed?: ListedKeys | undefined;
  /** A job wants this accepted version instead of the current one. */
  readonly pinned?: number | undefined;
  /** The list of accepted tokens in a mounted Secret. `path` is then a plain file there, and no agent is on this host. */
  readonly acceptPath?: string | undefined;
}

/** The keys that the variable of a list has without Rollcall. They are no versions, so no rotation ends them. */
export interface ListedKeys {
  readonly variable: string;
  readonly keys: readonly string[];
}

export interface Address {
  readonly host: string;
  readonly port: number;
  readonly text: string;
  /** A Unix socket, in place of host and port. */
  readonly path?: string;
  /** At a diverted port, only this reaches the program. An ordinary connection would return to the front. */
  readonly relay?: <Kind extends Socket>(create: (options: SocketConstructorOpts) => Kind) => Kind;
  /** Set if requests reach the program over TLS. `connect` authenticates it, and `name` is the server name. */
  readonly tls?: { readonly name: string | undefined; connect(protocol: string): Socket };
}

/** For the header `Host` of the wrapper's own requests. */
export function hostOf({ path, text, port, tls }: Address): string {
  if (tls?.name !== undefined) return `${tls.name}:${port}`;
  return path === undefined ? text : 'localhost';
}

/** Returns the scheme and host of the program's URLs. */
export function originOf(to: Address): string {
  return to.tls === undefined ? `http://${hostOf(to)}` : `https://${hostOf(to)}`;
}

export interface Port {
  /** Without a host, all addresses. `fd` is the socket that systemd has opened there. */
  readonly listen: { readonly host?: string; readonly port: number; readonly fd?: number | undefined };
  /** Without it, each process gets a port of its own in place of `{port}`, and starts before the old one stops. */
  readonly to: Address | undefined;
  readonly readyPath: string | undefined;
  /** Set if the program has kept this port, and the kernel diverts its connections to `listen.fd`. */
  readonly diversion?: Diversion | undefined;
  /** Set if the program terminates TLS itself at this port. */
  readonly serverTls?: ServerTls | undefined;
}

export type DivertedPort = Port & { readonly to: Address; readonly diversion: Diversion };
export type CallerSocket = Pick<Socket, 'localAddress' | 'remoteAddress' | 'remotePort'>;

export interface ServerTls {
  /** Why some callers cannot be served like the program would serve them. */
  readonly problem: string | undefined;
  /** Takes a new connection, and gives it to `reception` once its requests can be read. */
  accept(caller: Socket, reception: Reception): void;
  /** Returns where the requests of such a connection go. They have TLS if the caller has. */
  targetOf(caller: CallerSocket): Address;
  /** Call this several times a second. It tests the program, and updates `problem`. */
  poll(): void;
}

export interface Reception {
  readonly serve: (socket: Socket) => void;
  /** Whether requests wait for the program now. */
  readonly isHolding: () => boolean;
}

export interface Diversion {
  /** Call before the server listens. */
  screen(server: Server): void;
  /** Where this connection was going. The program sees the caller's own address there. */
  targetOf(caller: CallerSocket): Address;
}

export interface PortPlan {
  readonly ports: readonly [Port, ...Port[]];
  readonly holdLimit: number;
  readonly holdTimeoutMs: number;
}

/** Where requests have the secret. Each field is a flag of the command line. */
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
  /** A request without the secret passes too. */
  readonly sharesPort?: boolean | undefined;
  readonly exemptPaths: readonly string[];
  readonly trustedProxies: readonly string[];
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
}

export const PORT_PLACEHOLDER = '{port}';
export const TEMPLATE_PLACEHOLDER = '{template}';

/** The content of the file beside a token file on which processes place their claims. */
export interface RunFile {
  readonly secret: string;
  readonly agentPath: string;
  readonly hasProxy: boolean;
  /** The variable that the secret was imported from, or `null` for none. Absent until the hub has answered. */
  readonly variable?: string | null | undefined;
}

export const RUN_FILE_SUFFIX = '.run';
/** This file has the digests of the versions that the managed files of the secret have had. */
export const EARLIER_SUFFIX = '.earlier';

export interface Token {
  readonly version: number;
  readonly token: string;
  /** For a process with a list of keys: the version with which it only verifies or decrypts. */
  readonly other?: Token;
}

/** A grant has `salt`, and `tag` only for a value that cannot be guessed. Other token files, and agents up to 0.5.0, have `sha256`. */
export interface DisabledVersion {
  readonly version: number;
  readonly sha256?: string;
  readonly salt?: string;
  readonly tag?: string;
}

/** The content of `tokens.json`. */
export interface Tokens {
  readonly secret?: string;
  /** Absent after a withdrawal. */
  readonly send?: number;
  readonly accept: readonly Token[];
  readonly disabled: readonly DisabledVersion[];
  /** Stored data may need this secret. */
  readonly mayEncrypt?: boolean;
  readonly list?: KeyList;
  readonly socket?: string;
}
