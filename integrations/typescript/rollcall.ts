/**
 * Authenticates requests that carry a shared token, and reports to the Rollcall agent which callers use which version
 * of the token.
 *
 * A shared token is a secret that many hosts send to authenticate, and its successive values are numbered versions. The
 * agent is the Rollcall daemon on this host. It writes the accepted versions to tokens.json in a directory that its
 * configuration calls a token file. The usage reports tell Rollcall which callers still send an old version.
 *
 * Copy this file into your service. It needs Node 22 and no packages. Plain JavaScript can import it on Node 22.18 or
 * later.
 *
 *     const rollcall = new Rollcall('/etc/api/token');
 *     app.use(rollcall.middleware);
 *
 * The agent replaces the tokens during a rotation, and `Rollcall` picks up the change within a second, without a
 * reload. A stream, which is a response or WebSocket that stays open, is reported as a use every second. It is closed
 * when the version that its caller sent is no longer accepted.
 */
import { hash, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { BlockList, connect, isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';

declare module 'node:http' {
  interface IncomingMessage {
    /** The version of the token that the caller sent. Set by `Rollcall.middleware`. */
    tokenVersion?: number;
  }
}

/** The sender of a request, as it is reported to the agent. */
export interface Caller {
  /** The remote IP address of the connection, without the port. */
  readonly address?: string | undefined;
  /** The X-Forwarded-For header. It is used only if the connection comes from a trusted proxy. */
  readonly forwardedFor?: string | undefined;
  readonly userAgent?: string | undefined;
}

/** The parsed content of `tokens.json`. */
interface Tokens {
  readonly text: string;
  /** The token for outgoing requests. `undefined` if the agent has withdrawn the token, and then none is accepted. */
  readonly toSend: string | undefined;
  readonly accepted: readonly { readonly version: number; readonly length: number; readonly padded: Uint16Array }[];
  /**
   * Maps the hex SHA-256 digest of each disabled token to its version. A request with such a token is rejected, but is
   * still reported to the agent.
   */
  readonly disabled: ReadonlyMap<string, number>;
  readonly header: string;
  /** Whether the header has the form `Bearer TOKEN`. */
  readonly isBearer: boolean;
  /** If set, the token is the Basic password of this user. */
  readonly basicUser: string | undefined;
  /** If set, the token is in this query parameter, and not in a header. */
  readonly queryParameter: string | undefined;
  /** The path of the agent's Unix socket, which receives the usage reports. Without it, nothing is reported. */
  readonly socket: string | undefined;
  readonly trustedProxies: BlockList;
}

interface AcceptedToken {
  readonly version: number;
  readonly token: string;
}

/** One entry of a usage report: how often one caller sent one version, and the times of the first and last request. */
interface Use {
  readonly version: number;
  readonly source: string;
  readonly userAgent: string;
  count: number;
  firstUs: number;
  lastUs: number;
}

/** An open response or connection that must be closed when its version is no longer accepted. */
interface Stream {
  readonly version: number;
  readonly caller: Caller;
  readonly end: () => void;
  /**
   * The stream's connection. Sweeps check whether it is destroyed, because a pipelined response that is queued behind
   * another response receives no event when the connection closes.
   */
  readonly socket: Duplex | undefined;
  /**
   * Whether the stream was already open at the previous sweep. Sweeps skip it until then, because it may be an ordinary
   * short request.
   */
  isLasting: boolean;
}

const REFUSAL = '{"error":"node token invalid"}';
/** Some clients send their Basic password only after they receive this challenge. */
const CHALLENGE = 'Basic realm="service"';
const READ_EVERY_MS = 200;
const REPORT_EVERY_MS = 1_000;
/** The maximum number of entries that the agent accepts in one usage report. */
const USES_PER_REPORT = 500;
/**
 * The limit on unreported entries, which bounds memory while the agent is down. Beyond it, requests from new callers
 * are counted by version only, without their address and user agent.
 */
const MAX_WAITING_USES = 10_000;
const USER_AGENT_CHARACTERS = 128;
/** The length of the longest token that the hub (the Rollcall server) accepts. Accepted tokens are padded to it. */
const TOKEN_CHARACTERS = 4_096;

/**
 * Identifies this process's monotonic clock, `nowUs`, to the agent. Uses are timed on that clock, so that a delayed
 * report does not change their order.
 */
const CLOCK_ID = randomUUID();
const nowUs = (): number => Math.floor(performance.now() * 1_000);

/** Checks requests against the tokens of one token file, and reports their use to the agent. */
export class Rollcall {
  readonly #path: string;
  #tokens: Tokens;
  #isFresh = false;
  #readAtMs = 0;
  #canRead = true;
  /** The requests that are not yet reported, by version and caller. */
  readonly #uses = new Map<string, Use>();
  /** The entry of `#uses` that was counted last. Saves the lookup for consecutive requests of one caller. */
  #lastUse: Use | undefined;
  #isReporting = false;
  readonly #streams = new Set<Stream>();
  #sweeper: NodeJS.Timeout | undefined;

  /**
   * Reads `tokens.json` in `directory`, which is the `path` of the token file in the agent's configuration. Throws if
   * the file is missing or invalid.
   */
  constructor(directory: string) {
    this.#path = `${directory}/tokens.json`;
    this.#tokens = parseTokens(readFileSync(this.#path, 'utf8'), this.#path);
  }

  /**
   * Middleware for `node:http`, Express and Connect. If the request has an accepted token, it sets
   * `request.tokenVersion` and calls `next`. Otherwise it answers 401. A response that stays open is destroyed when its
   * version is no longer accepted.
   */
  readonly middleware = (request: IncomingMessage, response: ServerResponse, next: () => void): void => {
    const caller = callerOf(request);
    const version = this.check(credentialOf(request, this.#current()), caller);
    if (version === undefined) {
      if (this.#tokens.basicUser !== undefined) response.setHeader('WWW-Authenticate', CHALLENGE);
      response.writeHead(401, { 'Content-Type': 'application/json', 'Content-Length': REFUSAL.length }).end(REFUSAL);
      return;
    }
    request.tokenVersion = version;
    const { socket } = request;
    next();
    // WebSocket plugins pass upgrades through the middleware, with a response that they do not use.
    const isUpgrade = 'upgrade' in request && request.upgrade === true;
    if (!isUpgrade && (response.writableEnded || response.destroyed)) return;
    const stream = isUpgrade ? socket : response;
    stream.on(
      'close',
      this.#watch(version, caller, () => stream.destroy(), socket),
    );
  };

  /** Like `middleware`, but for a server's `upgrade` event, which starts a WebSocket connection. */
  readonly upgrade = (request: IncomingMessage, socket: Duplex, next: () => void): void => {
    const caller = callerOf(request);
    const version = this.check(credentialOf(request, this.#current()), caller);
    if (version === undefined) {
      const challenge = this.#tokens.basicUser === undefined ? '' : `WWW-Authenticate: ${CHALLENGE}\r\n`;
      const headers = `${challenge}Connection: close\r\nContent-Type: application/json\r\nContent-Length: ${REFUSAL.length}`;
      // Node has removed its own error handler, so a connection reset by the caller would crash the process.
      socket.on('error', () => undefined);
      socket.end(`HTTP/1.1 401 Unauthorized\r\n${headers}\r\n\r\n${REFUSAL}`, () => socket.destroy());
      return;
    }
    request.tokenVersion = version;
    this.#watch(version, caller, () => socket.destroy(), socket);
    next();
  };

  /**
   * Returns the version of the token in `value` if the token is accepted, and otherwise `undefined`. It is for servers
   * that cannot use `middleware`. Pass the whole value of the header that carries the token, or the decoded value of
   * the query parameter.
   *
   * Accepted and disabled tokens are reported to the agent as a use. Unknown tokens are not reported.
   */
  check(value: string | null | undefined, caller: Caller): number | undefined {
    const tokens = this.#current();
    const token = tokenIn(value ?? '', tokens);
    if (!token) return undefined;
    const accepted = findAccepted(tokens, token) ?? this.#findInNewer(token);
    const version = accepted ?? this.#tokens.disabled.get(hash('sha256', token, 'hex'));
    if (version === undefined) return undefined;
    this.#countCaller(version, caller);
    return accepted;
  }

  /**
   * Tracks a long-lived stream, such as a gRPC stream, whose token `check` has accepted. While the stream is open, it
   * is reported as a use every second. When its version is no longer accepted, `end` is called, and must close the
   * stream. Call the returned function when the stream has finished.
   */
  watch(version: number, caller: Caller, end: () => void): () => void {
    return this.#watch(version, caller, end, undefined);
  }

  /**
   * Returns the token to send in outgoing requests. Call this for each request, because a rotation changes the token.
   * Throws if the agent has withdrawn the token from this host.
   */
  tokenToSend(): string {
    const { toSend } = this.#current();
    if (toSend === undefined) throw new Error('rollcall: this host no longer has the token');
    return toSend;
  }

  /**
   * Returns the current tokens, and rereads the file if the last read was at least 200 ms ago. If the file is
   * unreadable or invalid, the previous tokens remain valid, and the error is logged once until a read succeeds.
   */
  #current(): Tokens {
    if (this.#isFresh) return this.#tokens;
    // A timer is cheaper than reading the clock for each request.
    this.#isFresh = true;
    this.#readAtMs = performance.now();
    setTimeout(() => {
      this.#isFresh = false;
    }, READ_EVERY_MS).unref();
    try {
      const text = readFileSync(this.#path, 'utf8');
      if (text !== this.#tokens.text) this.#tokens = parseTokens(text, this.#path);
      this.#canRead = true;
    } catch (error) {
      if (this.#canRead) console.error(`rollcall: the last tokens remain valid: ${(error as Error).message}`);
      this.#canRead = false;
    }
    return this.#tokens;
  }

  /**
   * Gives a token that is about to be rejected a second chance: rereads the file if a read is due, and returns the
   * token's version if it is now accepted. A long synchronous handler may have delayed the timer of `#current`.
   */
  #findInNewer(token: string): number | undefined {
    const before = this.#tokens;
    if (performance.now() - this.#readAtMs >= READ_EVERY_MS) this.#isFresh = false;
    return this.#current() === before ? undefined : findAccepted(this.#tokens, token);
  }

  #watch(version: number, caller: Caller, end: () => void, socket: Duplex | undefined): () => void {
    const stream = { version, caller, end, socket, isLasting: false };
    this.#streams.add(stream);
    this.#sweeper ??= setInterval(() => this.#sweep(), REPORT_EVERY_MS).unref();
    return () => void this.#streams.delete(stream);
  }

  /**
   * Runs once a second while streams are open. Counts each long-lived stream as a use, and closes the streams whose
   * version is no longer accepted.
   */
  #sweep(): void {
    this.#isFresh = false;
    const { accepted } = this.#current();
    for (const stream of this.#streams) {
      if (stream.socket?.destroyed === true) this.#streams.delete(stream);
      else if (!stream.isLasting) stream.isLasting = true;
      else {
        this.#countCaller(stream.version, stream.caller);
        if (accepted.some(({ version }) => version === stream.version)) continue;
        this.#streams.delete(stream);
        try {
          stream.end();
        } catch (error) {
          // An uncaught exception in a timer would crash the service.
          process.emitWarning(`rollcall: cannot end a stream: ${String(error)}`);
        }
      }
    }
    if (this.#streams.size > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  #countCaller(version: number, caller: Caller): void {
    const userAgent = caller.userAgent?.slice(0, USER_AGENT_CHARACTERS) ?? '';
    const source = sourceOf(caller, this.#tokens.trustedProxies);
    const atUs = nowUs();
    this.#count({ version, source, userAgent, count: 1, firstUs: atUs, lastUs: atUs });
  }

  /** Merges requests into the unreported uses, and starts reporting if it is not running. */
  #count({ version, source, userAgent, count, firstUs, lastUs }: Use): void {
    let use = this.#lastUse;
    if (use?.version !== version || use.source !== source || use.userAgent !== userAgent) {
      use = this.#useOf(version, source, userAgent);
      this.#lastUse = use;
    }
    use.count += count;
    use.firstUs = Math.min(use.firstUs, firstUs);
    use.lastUs = Math.max(use.lastUs, lastUs);
    if (!this.#isReporting) void this.#report();
  }

  /** Returns the entry of `#uses` for a caller, and creates it if necessary, subject to `MAX_WAITING_USES`. */
  #useOf(version: number, source: string, userAgent: string): Use {
    const key = `${version} ${source} ${userAgent}`;
    const known = this.#uses.get(key);
    if (known !== undefined) return known;
    if (this.#uses.size >= MAX_WAITING_USES && key !== `${version} unknown `)
      return this.#useOf(version, 'unknown', '');
    const use = { version, source, userAgent, count: 0, firstUs: Infinity, lastUs: 0 };
    this.#uses.set(key, use);
    return use;
  }

  /**
   * Sends usage reports to the agent until no unreported uses remain. The first report is sent immediately, and later
   * ones once a second, or without a pause after a full report. A report that fails is retried.
   */
  async #report(): Promise<void> {
    this.#isReporting = true;
    while (this.#uses.size > 0) {
      const batch = [...this.#uses].slice(0, USES_PER_REPORT);
      for (const [key] of batch) this.#uses.delete(key);
      this.#lastUse = undefined;
      const uses = batch.map(([, use]) => use);
      const { socket } = this.#tokens;
      const isDone = socket === undefined || (await post(socket, uses));
      if (!isDone) for (const use of uses) this.#count(use);
      if (!isDone || uses.length < USES_PER_REPORT) await sleep(REPORT_EVERY_MS, undefined, { ref: false });
    }
    this.#isReporting = false;
  }
}

/**
 * Returns the value of the header or query parameter that carries the token, or `undefined` if it is missing. A
 * repeated parameter also yields `undefined`, because a proxy might have checked a different value.
 */
function credentialOf(
  { rawHeaders, url = '' }: IncomingMessage,
  { header, queryParameter }: Tokens,
): string | undefined {
  if (queryParameter === undefined) return headerOf(rawHeaders, header);
  const values = new URLSearchParams(url.replace(/^[^?]*/, '')).getAll(queryParameter);
  return values.length === 1 ? values[0] : undefined;
}

/**
 * Extracts the token from the value of the header or query parameter. It returns `undefined` if an Authorization header
 * has the wrong scheme or the wrong Basic user.
 */
function tokenIn(value: string, { isBearer, basicUser, queryParameter }: Tokens): string | undefined {
  // Tokens contain no spaces, so each space is a + that the caller did not escape and URL decoding replaced.
  if (queryParameter !== undefined) return value.replaceAll(' ', '+');
  if (basicUser === undefined) return isBearer ? /^bearer +(.+)$/i.exec(value)?.[1] : value;
  const encoded = /^basic +(.+)$/i.exec(value)?.[1] ?? '';
  const password = Buffer.from(encoded, 'base64')
    .toString()
    .slice(basicUser.length + 1);
  return Buffer.from(`${basicUser}:${password}`).toString('base64') === encoded ? password : undefined;
}

/**
 * Returns the version of an accepted token, or `undefined` for any other token.
 *
 * Every character that the caller sent is compared with every accepted token. The accepted tokens are padded to a fixed
 * length, so the time taken reveals neither their length nor which one matched. `timingSafeEqual` is not used, because
 * it would need a new buffer for each request.
 */
function findAccepted({ accepted }: Tokens, token: string): number | undefined {
  let found: number | undefined;
  for (const { version, length, padded } of accepted) {
    if (token.length > padded.length) continue;
    let difference = token.length ^ length;
    for (let at = 0; at < token.length; at += 1) difference |= (padded[at] as number) ^ token.charCodeAt(at);
    found = difference === 0 ? version : found;
  }
  return found;
}

function parseTokens(text: string, path: string): Tokens {
  try {
    const file = JSON.parse(text);
    const { send, accept, disabled = [], header = 'X-Node-Token', socket, trustedProxies = [] } = file;
    const accepted: AcceptedToken[] = accept;
    if (accepted.some(({ token }) => typeof token !== 'string')) throw new TypeError('a token is missing');
    return {
      text,
      toSend: file.withdrawn ? undefined : accept.find(({ version }: AcceptedToken) => version === send).token,
      accepted: accepted.map(({ version, token }) => ({
        version,
        length: token.length,
        padded: Uint16Array.from(token.padEnd(TOKEN_CHARACTERS, '~').split(''), (unit) => unit.charCodeAt(0)),
      })),
      disabled: new Map(disabled.map((one: { sha256: string; version: number }) => [one.sha256, one.version])),
      header,
      isBearer: header.toLowerCase() === 'authorization',
      basicUser: file.basicUser,
      queryParameter: file.queryParameter,
      socket,
      trustedProxies: parseNetworks(trustedProxies),
    };
  } catch {
    // The original error is dropped, because its message could contain part of a token.
    throw new Error(`${path} has no valid tokens`);
  }
}

function parseNetworks(networks: readonly string[]): BlockList {
  const list = new BlockList();
  for (const network of networks) {
    const [address = '', bits] = network.split('/');
    if (bits === undefined) list.addAddress(address, familyOf(address));
    else list.addSubnet(address, Number(bits), familyOf(address));
  }
  return list;
}

function callerOf({ rawHeaders, socket }: IncomingMessage): Caller {
  return {
    address: socket.remoteAddress,
    forwardedFor: headerOf(rawHeaders, 'X-Forwarded-For'),
    userAgent: headerOf(rawHeaders, 'User-Agent'),
  };
}

/**
 * Returns all values of a header, joined with commas, or `undefined` if it is missing. `request.headers` is slower, and
 * keeps only the first of two Authorization headers, although a proxy might have checked the second.
 */
function headerOf(rawHeaders: readonly string[], name: string): string | undefined {
  let all: string | undefined;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const found = rawHeaders[at] as string;
    if (found.length !== name.length || (found !== name && found.toLowerCase() !== name.toLowerCase())) continue;
    all = all === undefined ? rawHeaders[at + 1] : `${all},${rawHeaders[at + 1]}`;
  }
  return all;
}

/**
 * Returns the IP address of the caller. Each proxy appends its client's address to X-Forwarded-For, so the search
 * starts at the connection's address and moves backward through that header. It stops at the first address that is not
 * a trusted proxy, or before an entry that is not a valid address.
 */
function sourceOf({ address, forwardedFor }: Caller, trustedProxies: BlockList): string {
  // A connection through a Unix socket has no IP address, so it is reported as local.
  let source = address || '127.0.0.1';
  for (const entry of forwardedFor?.split(',').reverse() ?? []) {
    // Some proxies add the port: `192.0.2.7:40112` or `[2001:db8::7]:40112`.
    const other = entry.trim().replace(/^\[(.+)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2');
    if (isIP(other) === 0 || !trustedProxies.check(source, familyOf(source))) break;
    source = other;
  }
  // Node adds this prefix to IPv4 addresses if the server also listens on IPv6.
  return source.startsWith('::ffff:') ? source.slice('::ffff:'.length) : source;
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4';
}

/**
 * Sends one usage report to the agent. It returns true if the agent accepted the report, or rejected it permanently
 * with a 4xx status other than 429. It returns false if the uses must be sent again.
 */
async function post(socketPath: string, uses: readonly Use[]): Promise<boolean> {
  const clock = { id: CLOCK_ID, unixMs: Date.now(), nowUs: nowUs() };
  const status = (await sendReport(socketPath, JSON.stringify({ uses, clock, rereadMs: READ_EVERY_MS }))) ?? 500;
  // A rejected report is dropped. The agent would reject it again, and all later reports would wait behind it.
  const isRefused = status >= 400 && status < 500 && status !== 429;
  if (isRefused) console.error(`rollcall: the agent refused a report of usage with status ${status}`);
  return status < 300 || isRefused;
}

/**
 * Posts a report to the agent's socket, and returns the HTTP status, or `undefined` if none arrives. It writes the
 * request by hand, because Node's HTTP client shares code with the HTTP server, and using the client slows the server.
 */
function sendReport(socketPath: string, body: string): Promise<number | undefined> {
  return new Promise((resolve) => {
    let response = '';
    const socket = connect(socketPath);
    socket.setTimeout(5_000, () => socket.destroy());
    socket.on('error', () => undefined).on('close', () => resolve(undefined));
    socket.on('data', (chunk) => {
      response += chunk;
      if (response.length < 'HTTP/1.1 204'.length) return;
      const status = /^HTTP\/1\.[01] (\d{3})/.exec(response)?.[1];
      if (status !== undefined) resolve(Number(status));
      socket.destroy();
    });
    const headers = `Host: localhost\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}`;
    socket.write(`POST /v1/usage HTTP/1.1\r\n${headers}\r\n\r\n${body}`);
  });
}
