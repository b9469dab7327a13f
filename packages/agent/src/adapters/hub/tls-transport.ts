/**
 * Implements the `Transport` port over HTTPS. OpenSSL's verification is off because its date errors mask key errors.
 * Instead, packages/x509 verifies the peer after the handshake. The HTTP client gets the connection only after that, so
 * an impostor never receives any part of a request.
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
/** The same after a 5xx response. Not 0, or each check call during an outage would cost the hub a handshake. */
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
  readonly onWakeup?: (() => void) | undefined;
}

export function createTlsTransport(
  { clock, log, onWakeup, environment }: TransportPorts,
  timeouts: TransportTimeouts = limits,
): TlsTransport {
  let kept: { readonly trust: string; readonly sinceMs: number; readonly agent: VerifyingAgent } | undefined;
  /** After a 5xx response, only a new connection lets a load balancer choose another replica. */
  let hasFailed = false;

  /** A connection is verified only once, so reconnect when trust or client certificate change, and after an hour. */
  const agentFor = ({ judge, certificate }: TransportRequest): VerifyingAgent => {
    const trust = `${trustKey(judge)} ${hash('sha256', certificate?.chain[0] ?? '', 'hex')}`;
    const nowMs = clock.monotonic();
    const maxAgeMs = hasFailed ? FAILED_CONNECTION_MAX_AGE_MS : CONNECTION_MAX_AGE_MS;
    if (kept === undefined || kept.trust !== trust || nowMs - kept.sinceMs > maxAgeMs) {
      kept?.agent.retire();
      hasFailed = false;
      const verify = judge.kind === 'anyone' ? 'anyone' : (socket: TLSSocket) => verifyPeer(socket, judge, clock, log);
      kept = {
        trust,
        sinceMs: nowMs,
        agent: new VerifyingAgent({ verify, environment }, clock, timeouts, certificate),
      };
      kept.agent.onWakeup = onWakeup;
    }
    return kept.agent;
  };

  return {
    request: async (request, signal) => {
      const send = async () => {
        const answer = await sendOnce(request, agentFor(request), clock, timeouts, signal);
        hasFailed ||= answer.status >= 500;
        return answer;
      };
      const answer = await send();
      // The second attempt has a body, because an error response ends the confirmation of the digest.
      return request.report !== undefined && answer.status === errorTable.report_required.status ? send() : answer;
    },
    close: () => kept?.agent.destroy(),
  };
}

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
    const single = Object.entries(answer.headers).filter(
      (entry): entry is [string, string] => typeof entry[1] === 'string',
    );
    return { ...answer, headers: Object.fromEntries(single) };
  } catch (error) {
    throw translate(error);
  } finally {
    cancel();
  }
}

/** An https.Agent that verifies each connection. It never resumes sessions, because those have no certificate. */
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

/** Throws `hub_untrusted`. */
function verifyPeer(socket: TLSSocket, judge: Exclude<PeerTrust, { kind: 'anyone' }>, clock: Clock, log: Log): void {
  const chain = presentedChain(socket);
  if (judge.kind === 'spki') {
    judgeHubSpki({ leaf: chain[0] ?? new Uint8Array(), spki: judge.spki });
    return;
  }
  const { trustDomain, roots, knownSpki } = judge;
  const judged = judgeHubCertificate({ chain, bundle: roots, trustDomain, knownSpki, nowMs: clock.now() });
  // The certificate of a replaced key stays valid for a while, so a valid chain is not enough.
  judgeHubSpki({ leaf: chain[0] ?? new Uint8Array(), spki: knownSpki });
  if (!judged.datesTrusted) {
    log.warn(
      'the hub’s certificate is expired or not yet valid; the agent accepts it because ' +
        'it knows the hub’s key; check the clocks of this host and the hub',
      {
        code: 'hub_certificate_dates',
      },
    );
  }
}

function trustKey(judge: PeerTrust): string {
  const digests = (list: readonly Uint8Array[]) => list.map((bytes) => hash('sha256', bytes, 'hex'));
  if (judge.kind === 'anyone') return judge.kind;
  if (judge.kind === 'spki') return JSON.stringify(['spki', digests(judge.spki)]);
  return JSON.stringify([judge.trustDomain, digests(judge.roots), digests(judge.knownSpki)]);
}

function unbracketed(host: string): string {
  return host.startsWith('[') && host.endsWith(']') ? host.slice(1, -1) : host;
}

function translate(error: unknown): RollcallError {
  if (isRollcallError(error)) return error;
  if (error instanceof HopError) return describeHopFailure(error);
  const code = (error as { readonly code?: unknown }).code;
  const cause = typeof code === 'string' ? code : 'unknown';
  if (cause === 'EFBIG') return new RollcallError('hub_answer_unusable', { reason: 'too large' });
  // llhttp reports these codes for invalid HTTP and oversized headers.
  if (cause.startsWith('HPE_')) return new RollcallError('hub_answer_unusable', { reason: cause }, { cause: error });
  return new RollcallError('hub_unreachable', { cause }, { cause: error });
}

/** The digest that the hub confirmed on each connection. A hub without the cache confirms none. */
const confirmed = new WeakMap<Socket, unknown>();

/** Sends the body of a request, or only its digest if the hub has cached that report for the connection. */
function sendBody(sent: ClientRequest, { body, report }: TransportRequest): void {
  if (report === undefined) {
    sent.end(body);
    return;
  }
  const { digest, seq, sentAt } = report;
  sent.once('socket', (socket) => {
    const isUnchanged = confirmed.get(socket) === digest;
    sent.once('response', ({ statusCode, headers }) => {
      if (statusCode !== 200) confirmed.delete(socket);
      else if (!isUnchanged) confirmed.set(socket, headers[REPORT_HEADER]);
    });
    if (isUnchanged) sent.setHeader(REPORT_HEADER, `${digest} ${seq} ${sentAt}`).setHeader('content-length', 0).end();
    else sent.setHeader(REPORT_HEADER, digest).end(body);
  });
}
