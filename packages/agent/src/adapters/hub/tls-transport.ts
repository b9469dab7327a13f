/**
 * Sends the agent's requests to the hub over one keep-alive HTTPS connection. It implements the `Transport` port. The
 * `judge` field of each request says how to authenticate the hub.
 *
 * OpenSSL's verification is off because its date errors mask key errors. Instead, packages/x509 verifies the peer after
 * the handshake. The HTTP client receives the connection only after that, so an impostor never receives any part of a
 * request.
 */
import { hash } from 'node:crypto';
import type { ClientRequest } from 'node:http';
import { Agent, type AgentOptions, request as httpsRequest } from 'node:https';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { errorTable, isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type {
  Clock,
  Log,
  PeerTrust,
  TlsIdentity,
  Transport,
  TransportAnswer,
  TransportRequest,
} from '@rollcall/core/ports';
import { exchange, readAnswer } from '@rollcall/platforms/internal/exchange';
import { describeHopFailure, REPORT_HEADER } from '@rollcall/protocol';
import { dialHub, HopError, type HubDialOptions } from '@rollcall/protocol/adapters/dial-hub';
import { judgeHubCertificate, judgeHubSpki, presentedChain } from '@rollcall/x509';
import { toPemPair } from './certificate-key.ts';
import { WakeableSocket } from './wakeable-socket.ts';

/** Connections are replaced after this time, because certificates are only checked when a connection opens. */
const CONNECTION_MAX_AGE_MS = 3_600_000; // 1 h
/**
 * The maximum age of a connection after a 5xx response. If it were 0, the hub would have to perform a handshake for
 * every token check that the agent forwards during an outage.
 */
const FAILED_CONNECTION_MAX_AGE_MS = 1_000;

export interface TlsTransport extends Transport {
  /** Closes all keep-alive connections. */
  close(): void;
}

export interface TransportTimeouts {
  readonly connectTimeoutMs: number;
  readonly answerTimeoutMs: number;
}

interface TransportPorts extends Pick<HubDialOptions, 'environment'> {
  readonly clock: Clock;
  readonly log: Log;
  /** Called when the hub sends a wake-up, which asks for an immediate heartbeat. */
  readonly onWakeup?: (() => void) | undefined;
}

/**
 * Creates the transport. Its `request` resolves to the hub's response, whatever the status. It rejects with a
 * `RollcallError`, such as `hub_untrusted`, `hub_unreachable`, `hub_timeout` or `hub_answer_unusable`. It retries a
 * request only if the hub asks for the full heartbeat report (see `sendBody`), and only once.
 */
export function createTlsTransport(
  { clock, log, onWakeup, environment }: TransportPorts,
  timeouts: TransportTimeouts = limits,
): TlsTransport {
  let current: { readonly trust: string; readonly sinceMs: number; readonly agent: VerifyingAgent } | undefined;
  /** After a 5xx response, only a new connection lets a load balancer choose another replica. */
  let hasFailed = false;

  /**
   * Returns the HTTPS agent for a request. A connection is verified only once, so the agent is replaced when the trust
   * settings or the client certificate change, and when it reaches its maximum age.
   */
  const agentFor = ({ judge, certificate }: TransportRequest): VerifyingAgent => {
    const trust = `${trustKey(judge)} ${hash('sha256', certificate?.chain[0] ?? '', 'hex')}`;
    const nowMs = clock.monotonic();
    const maxAgeMs = hasFailed ? FAILED_CONNECTION_MAX_AGE_MS : CONNECTION_MAX_AGE_MS;
    if (current === undefined || current.trust !== trust || nowMs - current.sinceMs > maxAgeMs) {
      current?.agent.retire();
      hasFailed = false;
      const verify = judge.kind === 'anyone' ? 'anyone' : (socket: TLSSocket) => verifyPeer(socket, judge, clock, log);
      current = {
        trust,
        sinceMs: nowMs,
        agent: new VerifyingAgent({ verify, environment }, clock, timeouts, certificate),
      };
      current.agent.onWakeup = onWakeup;
    }
    return current.agent;
  };

  return {
    request: async (request, signal) => {
      const send = async () => {
        const answer = await sendOnce(request, agentFor(request), clock, timeouts, signal);
        hasFailed ||= answer.status >= 500;
        return answer;
      };
      const answer = await send();
      // The second attempt sends the full body, because any error response clears the confirmed digest.
      return request.report !== undefined && answer.status === errorTable.report_required.status ? send() : answer;
    },
    close: () => current?.agent.destroy(),
  };
}

/** Sends one request and reads the response. The time for connecting is allowed only on a new connection. */
async function sendOnce(
  request: TransportRequest,
  agent: Agent,
  clock: Clock,
  { connectTimeoutMs, answerTimeoutMs }: TransportTimeouts,
  signal: AbortSignal | undefined,
): Promise<TransportAnswer> {
  const { url, method, path, headers, tokens = [], body } = request;
  const sent = httpsRequest(`${url.replace(/\/+$/, '')}${path}`, {
    agent,
    method,
    headers: {
      ...headers,
      ...(tokens.length === 0 ? {} : { 'x-node-token': [...tokens] }),
      ...(body === undefined ? {} : { 'content-length': body.length }),
    },
    maxHeaderSize: limits.headerBytes,
    ...(signal === undefined ? {} : { signal }),
  });
  const deadline = new AbortController();
  const deadlineMs = (sent.reusedSocket ? 0 : connectTimeoutMs) + answerTimeoutMs;
  const cancel = clock.after(deadlineMs, () => deadline.abort(new RollcallError('hub_timeout')));
  try {
    const answer = await exchange(sent, {
      signal: deadline.signal,
      send: () => sendBody(sent, request),
      read: (response) => readAnswer(response, limits.responseMaxBytes),
    });
    const singleValued = Object.entries(answer.headers).filter(
      (entry): entry is [string, string] => typeof entry[1] === 'string',
    );
    return { ...answer, headers: Object.fromEntries(singleValued) };
  } catch (error) {
    throw toRollcallError(error);
  } finally {
    cancel();
  }
}

/** An https.Agent that verifies each connection. It never resumes a TLS session, which would have no certificate. */
class VerifyingAgent extends Agent {
  onWakeup: (() => void) | undefined;
  readonly #dialing: Pick<HubDialOptions, 'verify' | 'environment'>;
  readonly #clock: Clock;
  readonly #certificate: TlsIdentity | undefined;
  readonly #connectTimeoutMs: number;

  constructor(
    dialing: Pick<HubDialOptions, 'verify' | 'environment'>,
    clock: Clock,
    timeouts: TransportTimeouts,
    certificate?: TlsIdentity,
  ) {
    super({ keepAlive: true, maxSockets: 1, maxCachedSessions: 0 });
    this.#dialing = dialing;
    this.#clock = clock;
    // The hub finds the leaf in its records. Parsing the rest of the chain would only slow down its handshakes.
    this.#certificate = certificate && { ...certificate, chain: certificate.chain.slice(0, 1) };
    this.#connectTimeoutMs = timeouts.connectTimeoutMs;
  }

  /** Closes the connection once it is idle, so that requests in flight do not fail. */
  retire(): void {
    this.maxFreeSockets = 0;
    for (const socket of Object.values(this.freeSockets).flat()) socket?.destroy();
  }

  /** Connects to the hub and verifies it, and then passes the socket or the error to `created`. */
  override createConnection(
    options: AgentOptions & { readonly host?: string; readonly port?: number | string },
    created?: (error: Error | null, socket: Duplex) => void,
  ): undefined {
    const target = { host: unbracketed(options.host ?? ''), port: Number(options.port ?? 443) };
    const identity = this.#certificate && toPemPair(this.#certificate);
    const timeout = new AbortController();
    const cancel = this.#clock.after(this.#connectTimeoutMs, () => timeout.abort());
    dialHub(target, { ...this.#dialing, identity, signal: timeout.signal })
      .finally(cancel)
      .then(
        (socket) => created?.(null, this.onWakeup ? new WakeableSocket(socket, this.onWakeup) : socket),
        (thrown: unknown) => {
          const error = thrown as NodeJS.ErrnoException;
          const isTimeout = error.code === 'ETIMEDOUT' && !(error instanceof HopError);
          created?.(isTimeout ? new RollcallError('hub_timeout', { phase: 'connect' }) : error, undefined as never);
        },
      );
    return undefined;
  }
}

/**
 * Verifies the hub's key and, after the first contact, its certificate chain. Throws `hub_untrusted` if either is
 * wrong. A certificate that is expired or not yet valid only causes a warning.
 */
function verifyPeer(
  socket: TLSSocket,
  peerTrust: Exclude<PeerTrust, { kind: 'anyone' }>,
  clock: Clock,
  log: Log,
): void {
  const chain = presentedChain(socket);
  if (peerTrust.kind === 'spki') {
    judgeHubSpki({ leaf: chain[0] ?? new Uint8Array(), spki: peerTrust.spki });
    return;
  }
  const { trustDomain, roots, knownSpki } = peerTrust;
  const verification = judgeHubCertificate({ chain, bundle: roots, trustDomain, knownSpki, nowMs: clock.now() });
  // The certificate of a replaced key stays valid for a while, so a valid chain is not enough.
  judgeHubSpki({ leaf: chain[0] ?? new Uint8Array(), spki: knownSpki });
  if (!verification.datesTrusted) {
    log.warn(
      'the hub’s certificate is expired or not yet valid; the agent accepts it because ' +
        'it knows the hub’s key; check the clocks of this host and the hub',
      {
        code: 'hub_certificate_dates',
      },
    );
  }
}

/** Returns a text that changes whenever the trust settings do. */
function trustKey(peerTrust: PeerTrust): string {
  const digests = (list: readonly Uint8Array[]) => list.map((bytes) => hash('sha256', bytes, 'hex'));
  if (peerTrust.kind === 'anyone') return peerTrust.kind;
  if (peerTrust.kind === 'spki') return JSON.stringify(['spki', digests(peerTrust.spki)]);
  return JSON.stringify([peerTrust.trustDomain, digests(peerTrust.roots), digests(peerTrust.knownSpki)]);
}

function unbracketed(host: string): string {
  return host.startsWith('[') && host.endsWith(']') ? host.slice(1, -1) : host;
}

function toRollcallError(error: unknown): RollcallError {
  if (isRollcallError(error)) return error;
  if (error instanceof HopError) return describeHopFailure(error);
  const code = (error as { readonly code?: unknown }).code;
  const cause = typeof code === 'string' ? code : 'unknown';
  if (cause === 'EFBIG') return new RollcallError('hub_answer_unusable', { reason: 'too large' });
  // llhttp reports these codes for invalid HTTP and oversized headers.
  if (cause.startsWith('HPE_')) return new RollcallError('hub_answer_unusable', { reason: cause }, { cause: error });
  return new RollcallError('hub_unreachable', { cause }, { cause: error });
}

/** The digest of the heartbeat report that the hub has cached for each connection, if the hub supports that cache. */
const confirmedDigests = new WeakMap<Socket, unknown>();

/** Sends the body of a request, or only its digest if the hub has cached that report for the connection. */
function sendBody(sent: ClientRequest, { body, report }: TransportRequest): void {
  if (report === undefined) {
    sent.end(body);
    return;
  }
  const { digest, seq, sentAt } = report;
  sent.once('socket', (socket) => {
    const isUnchanged = confirmedDigests.get(socket) === digest;
    sent.once('response', ({ statusCode, headers }) => {
      if (statusCode !== 200) confirmedDigests.delete(socket);
      else if (!isUnchanged) confirmedDigests.set(socket, headers[REPORT_HEADER]);
    });
    if (isUnchanged) sent.setHeader(REPORT_HEADER, `${digest} ${seq} ${sentAt}`).setHeader('content-length', 0).end();
    else sent.setHeader(REPORT_HEADER, digest).end(body);
  });
}
