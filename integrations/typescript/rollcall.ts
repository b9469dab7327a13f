/**
 * Checks the shared token of requests, and reports to the Rollcall agent on this host who uses which version of it.
 *
 * Copy this file into your service. It needs Node 22 and no packages. Plain JavaScript can import it from Node 22.18 on.
 *
 *     const rollcall = new Rollcall('/etc/api/token');
 *     app.use(rollcall.middleware);
 *
 * The agent replaces the tokens during a rotation. `Rollcall` reads them again by itself, within a second. A response
 * or WebSocket that stays open counts as a use every second, and is closed when its version is no longer accepted.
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

export interface Caller {
  /** Address of the connection. */
  readonly address?: string | undefined;
  /** The header `X-Forwarded-For`. It counts only if the connection comes from a trusted proxy. */
  readonly forwardedFor?: string | undefined;
  readonly userAgent?: string | undefined;
}

interface Tokens {
  readonly text: string;
  /** `undefined` after the agent has withdrawn the token. Then no token is accepted. */
  readonly toSend: string | undefined;
  readonly accepted: readonly { readonly version: number; readonly length: number; readonly padded: Uint16Array }[];
  /** Disabled versions by the hex SHA-256 of their token. Their callers are refused, and reported to the agent. */
  readonly disabled: ReadonlyMap<string, number>;
  readonly header: string;
  /** Whether the header has the form `Bearer TOKEN`. */
  readonly isBearer: boolean;
  /** If set, the token is the Basic password of this user. */
  readonly basicUser: string | undefined;
  /** If set, the token is in this query parameter, and not in a header. */
  readonly queryParameter: string | undefined;
  /** The agent's socket. Without it, nothing is reported. */
  readonly socket: string | undefined;
  readonly trustedProxies: BlockList;
}

interface AcceptedToken {
  readonly version: number;
  readonly token: string;
}

interface Use {
  readonly version: number;
  readonly source: string;
  readonly userAgent: string;
  count: number;
  firstUs: number;
  lastUs: number;
}

interface Stream {
  readonly version: number;
  readonly caller: Caller;
  readonly end: () => void;
  /** A response that waits behind another one gets no event when this connection closes. */
  readonly socket: Duplex | undefined;
  /** Whether it was open at the previous sweep. Until then, it may be an ordinary request. */
  isLasting: boolean;
}

const REFUSAL = '{"error":"node token invalid"}';
/** Some clients send their Basic password only after this challenge. */
const CHALLENGE = 'Basic realm="service"';
const READ_EVERY_MS = 200;
const REPORT_EVERY_MS = 1_000;
/** The largest report that the agent accepts. */
const USES_PER_REPORT = 500;
/** Bounds the memory for unreported callers while the agent is down. Further callers are counted without a name. */
const MAX_WAITING_USES = 10_000;
const USER_AGENT_CHARACTERS = 128;
/** The longest token that the hub accepts. */
const TOKEN_CHARACTERS = 4_096;

/** Uses have times on this clock, so that a late report does not change their order. */
const CLOCK_ID = randomUUID();
const nowUs = (): number => Math.floor(performance.now() * 1_000);

export class Rollcall {
  readonly #path: string;
  #tokens: Tokens;
  #isFresh = false;
  #readAtMs = 0;
  #canRead = true;
  /** Not yet reported, by version and caller. */
  readonly #uses = new Map<string, Use>();
  /** The entry of `#uses` that was counted last. Saves the lookup for consecutive requests of one caller. */
  #lastUse: Use | undefined;
  #isReporting = false;
  readonly #streams = new Set<Stream>();
  #sweeper: NodeJS.Timeout | undefined;

  /** `directory` is the `path` of the token file in the agent's configuration. Throws if it is missing or invalid. */
  constructor(directory: string) {
    this.#path = `${directory}/tokens.json`;
    this.#tokens = parseTokens(readFileSync(this.#path, 'utf8'), this.#path);
  }

  /** For `node:http`, Express and Connect. Answers 401 unless the request has an accepted token. */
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

  /** Like `middleware`, for the `upgrade` event of a server: WebSockets. */
  readonly upgrade = (request: IncomingMessage, socket: Duplex, next: () => void): void => {
    const caller = callerOf(request);
    const version = this.check(credentialOf(request, this.#current()), caller);
    if (version === undefined) {
      const challenge = this.#tokens.basicUser === undefined ? '' : `WWW-Authenticate: ${CHALLENGE}\r\n`;
      const headers = `${challenge}Connection: close\r\nContent-Type: application/json\r\nContent-Length: ${REFUSAL.length}`;
      // Node has removed its own handler, so a reset by the caller would end the process.
      socket.on('error', () => undefined);
      socket.end(`HTTP/1.1 401 Unauthorized\r\n${headers}\r\n\r\n${REFUSAL}`, () => socket.destroy());
      return;
    }
    request.tokenVersion = version;
    this.#watch(version, caller, () => socket.destroy(), socket);
    next();
  };

  /**
   * Returns the version of an accepted token, or `undefined`. For servers that cannot use `middleware`. `value` is the
   * value of the header with the token, or the decoded value of the query parameter.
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
   * For a stream that `check` has accepted, as in gRPC. Reports it as a use, and calls `end` when its version is no longer
   * accepted. Call the returned function when the stream has ended.
   */
  watch(version: number, caller: Caller, end: () => void): () => void {
    return this.#watch(version, caller, end, undefined);
  }

  /**
   * The token for requests to others. Call this for each request, because a rotation changes the token. Throws if this
   * host no longer has the token.
   */
  tokenToSend(): string {
    const { toSend } = this.#current();
    if (toSend === undefined) throw new Error('rollcall: this host no longer has the token');
    return toSend;
  }

  /** Reads the file at most five times a second. If that fails, the last tokens remain valid. */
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

  /** For a token that would be refused. A long synchronous handler can have delayed the timer of `#current`. */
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
          // An exception in a timer would end the service.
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

  /** Runs until everything is reported. The first use is sent at once, those that follow once a second. */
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

/** A repeated parameter is refused, because a proxy might have checked the other value. */
function credentialOf(
  { rawHeaders, url = '' }: IncomingMessage,
  { header, queryParameter }: Tokens,
): string | undefined {
  if (queryParameter === undefined) return headerOf(rawHeaders, header);
  const values = new URLSearchParams(url.replace(/^[^?]*/, '')).getAll(queryParameter);
  return values.length === 1 ? values[0] : undefined;
}

function tokenIn(value: string, { isBearer, basicUser, queryParameter }: Tokens): string | undefined {
  // A token has no spaces, so each was a + that the caller did not escape.
  if (queryParameter !== undefined) return value.replaceAll(' ', '+');
  if (basicUser === undefined) return isBearer ? /^bearer +(.+)$/i.exec(value)?.[1] : value;
  const encoded = /^basic +(.+)$/i.exec(value)?.[1] ?? '';
  const password = Buffer.from(encoded, 'base64')
    .toString()
    .slice(basicUser.length + 1);
  return Buffer.from(`${basicUser}:${password}`).toString('base64') === encoded ? password : undefined;
}

/**
 * Compares every character that the caller sent with every accepted token. Those are padded, so the duration reveals neither
 * their length nor which one matched. `timingSafeEqual` would need a new buffer for each request.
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
    // The original error could contain a part of a token.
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
 * All values of a header. `request.headers` takes longer, and has only the first of two Authorization headers, while a
 * proxy might have checked the second.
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

/** Every proxy appends the address of its client. So the caller is the last address that is not a trusted proxy. */
function sourceOf({ address, forwardedFor }: Caller, trustedProxies: BlockList): string {
  // A connection through a Unix socket has no address.
  let source = address || '127.0.0.1';
  for (const entry of forwardedFor?.split(',').reverse() ?? []) {
    // Some proxies add the port: `192.0.2.7:40112` or `[2001:db8::7]:40112`.
    const other = entry.trim().replace(/^\[(.+)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2');
    if (isIP(other) === 0 || !trustedProxies.check(source, familyOf(source))) break;
    source = other;
  }
  // Node writes IPv4 addresses like this if the server also listens on IPv6.
  return source.startsWith('::ffff:') ? source.slice('::ffff:'.length) : source;
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4';
}

/** Returns whether the agent has answered. If not, the uses must be sent again. */
async function post(socketPath: string, uses: readonly Use[]): Promise<boolean> {
  const clock = { id: CLOCK_ID, unixMs: Date.now(), nowUs: nowUs() };
  const status = (await sendReport(socketPath, JSON.stringify({ uses, clock, rereadMs: READ_EVERY_MS }))) ?? 500;
  // The agent would refuse the same report again, and all later uses would wait behind it.
  const isRefused = status >= 400 && status < 500 && status !== 429;
  if (isRefused) console.error(`rollcall: the agent refused a report of usage with status ${status}`);
  return status < 300 || isRefused;
}

/** Returns the status, if one arrives. Node's HTTP client shares code with its server, and using it slows the server down. */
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
