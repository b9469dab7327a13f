/**
 * The HTTPS transport of the client library, which calls the operator API of the hub (the Rollcall server). It pools
 * connections and fails over between the hub's replicas.
 * The hub is identified by the TLS keys in the hub-root file, and the operator token is sent only after the server's
 * key has matched. If the key does not match, the client asks the hub for newer keys, verifies them against the hub
 * root (the hub's offline root key), and tries once more.
 */
import { createHash, randomBytes, randomInt } from 'node:crypto';
import { Agent, type RequestOptions, request } from 'node:https';
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { type Call, hubCalls } from '../calls.ts';
import { ClientError, failure } from '../client-error.ts';
import { type HubTrust, parseHubRoot, type UnverifiedStatement, verifyNewerKeys } from '../hub-keys.ts';
import { readJson } from '../read-body.ts';
import { receive, send } from './exchange.ts';
import { load } from './load-file.ts';

export interface HubClientOptions {
  /** The address of the hub's operator API, as `https://HOST:PORT`, or one address for each replica. */
  readonly url: string | readonly string[];
  /** The file with the operator token. It is read for each request, so you can replace it at any time. */
  readonly tokenFile: string;
  /** The path of a copy of hub-root.json. It is also read for each request. */
  readonly hubRootFile: string;
}

/**
 * How long a connection may be silent before it times out. The hub writes to an idle event stream every 5 seconds, and
 * waits longer than this before it closes other idle connections.
 */
const SILENCE_MS = 20_000;

/** Pinned keys and signatures identify the hub, so certificate authorities play no part. */
const TLS = { minVersion: 'TLSv1.3', rejectUnauthorized: false } as const;

/** A pool of verified connections to the replicas of one hub. */
export class HubConnection {
  readonly #options: HubClientOptions;
  // Session resumption is off, because a resumed session would have no certificate to check.
  readonly #pool = new Pool({ ...TLS, maxCachedSessions: 0, keepAlive: true, maxSockets: 32, timeout: SILENCE_MS });
  readonly #urls: readonly string[];
  /** The index of the replica to try first for the next call. */
  #current: number;
  /** The hub's keys as fetched after a mismatch. They are kept only in memory. */
  #learned: HubTrust | undefined;

  /**
   * Starts at a random replica, without connecting yet. Throws `invalid_url` unless there is at least one URL and each
   * is a plain HTTPS origin.
   */
  constructor(options: HubClientOptions) {
    this.#urls = [options.url].flat();
    if (this.#urls.length === 0 || !this.#urls.every(isOrigin)) throw failure('invalid_url', 'Invalid hub URL.');
    this.#current = randomInt(this.#urls.length);
    this.#options = options;
  }

  /**
   * Sends the request and yields the text of the response in pieces. If a replica is unreachable, is untrusted or
   * returns a 5xx status, tries the next one, each at most once. Throws the last replica's error if all fail, and any
   * other error immediately. A response that breaks off is not retried, because its first part has already been
   * yielded.
   */
  async *call(call: Call): AsyncGenerator<string> {
    const { length } = this.#urls;
    for (let at = this.#current, tried = 1; ; at = (at + 1) % length, tried += 1) {
      let hasBegun = false;
      try {
        for await (const text of this.#callReplica(this.#urls[at] as string, call)) {
          hasBegun = true;
          yield text;
        }
        return;
      } catch (error) {
        if (call.signal?.aborted || !isReplicaFailure(error)) throw error;
        // A concurrent call may already have moved to another replica.
        if (this.#current === at) this.#current = (at + 1) % length;
        if (hasBegun || tried === length) throw error;
      }
    }
  }

  /** Calls one replica. If its TLS key is unknown, fetches the hub's newer keys and tries once more. */
  async *#callReplica(url: string, call: Call): AsyncGenerator<string> {
    const token = await load(this.#options.tokenFile, 'operator token', parseToken);
    const trust = this.#newest(await load(this.#options.hubRootFile, 'hub-root', parseHubRoot));
    try {
      yield* this.#request(url, call, token, trust);
    } catch (error) {
      if (!(error instanceof ClientError && error.code === 'hub_untrusted')) throw error;
      const answers = trust.hubs.map((hub) => fetchNewerKeys(hub, trust));
      const newer = await Promise.any(answers).catch(() => undefined);
      if (newer === undefined) throw error;
      this.#learned = this.#newest(newer);
      yield* this.#request(url, call, token, this.#learned);
    }
  }

  /** Closes all connections, including those of running calls. */
  close(): void {
    this.#pool.destroy();
  }

  /**
   * Returns the fetched keys if they have the same hub root as `trust` and a higher serial. Otherwise returns `trust`.
   */
  #newest(trust: HubTrust): HubTrust {
    return this.#learned?.root === trust.root && this.#learned.serial > trust.serial ? this.#learned : trust;
  }

  /**
   * Makes one request. Nothing is sent before the server's key is known to be in `spki`. Otherwise it fails with
   * `hub_untrusted`.
   */
  #request(url: string, { body, ...call }: Call, token: string, { spki }: HubTrust): AsyncGenerator<string> {
    const unsent = request(url, { ...call, agent: this.#pool, timeout: SILENCE_MS });
    // `timeout` does not cover the wait for a free connection, so calls to a hung hub would pile up.
    const deadline = setTimeout(() => unsent.destroy(new Error('timed out')), SILENCE_MS).unref();
    for (const event of ['response', 'close']) unsent.once(event, () => clearTimeout(deadline));
    unsent.once('socket', (socket) => {
      void this.#pool.peerKeys.get(socket)?.then((key) => {
        if (key !== undefined && spki.includes(key)) send(unsent.setHeader('authorization', `Bearer ${token}`), body);
        else unsent.destroy(failure('hub_untrusted', `The server at ${url} does not have the hub’s TLS key.`));
      });
    });
    return receive(unsent, url);
  }
}

function isOrigin(text: string): boolean {
  const url = URL.parse(text);
  return url?.protocol === 'https:' && url.href === `${url.origin}/`;
}

/** Returns whether the error is specific to one replica, so that another might answer the same call. */
function isReplicaFailure(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false;
  return error.code === 'unreachable' || error.code === 'hub_untrusted' || (error.status ?? 0) >= 500;
}

class Pool extends Agent {
  /** The hash of each connection's server key, once the handshake is complete. */
  readonly peerKeys = new WeakMap<Duplex, Promise<string | undefined>>();

  override createConnection(options: RequestOptions): Duplex {
    const socket = super.createConnection(options) as TLSSocket;
    this.peerKeys.set(socket, new Promise((resolve) => socket.once('secureConnect', () => resolve(hashKey(socket)))));
    return socket;
  }
}

function hashKey(socket: TLSSocket): string | undefined {
  const key = socket.getPeerX509Certificate()?.publicKey.export({ format: 'der', type: 'spki' });
  return key && createHash('sha256').update(key).digest('base64url');
}

/**
 * Fetches the hub's current keys and verifies them against the hub root. `url` is an address that the hub serves to
 * hosts, because the operator API has no routes without authentication.
 */
async function fetchNewerKeys(url: string, trust: HubTrust): Promise<HubTrust> {
  const unsent = request(url, { ...hubCalls.time, ...TLS, agent: false, signal: AbortSignal.timeout(SILENCE_MS) });
  const sent = send(unsent, { nonce: randomBytes(16).toString('base64url') });
  const { statements } = await readJson<{ statements: UnverifiedStatement[] }>(receive(sent, url));
  return verifyNewerKeys(trust, statements);
}

function parseToken(text: string): string {
  if (!/^rco_[\w-]+$/.test(text.trim())) throw new Error('not an operator token');
  return text.trim();
}
