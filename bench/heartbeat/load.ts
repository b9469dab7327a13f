/**
 * The load generator for the heartbeat benchmarks. It runs as a child process, and its parent calls the methods of
 * `LoadAnswers`. Each simulated host is a persistent TLS connection with one heartbeat in flight at a time. Requests
 * are written to raw sockets, so that generating the load costs little processor time.
 */
import { connect, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import { FIRST_SEQ } from './first-seq.ts';
import { answerParent } from './process.ts';

/** The server's port and the hosts to simulate, with one connection for each host. */
export interface Heartbeats {
  readonly port: number;
  /** One raw HTTP request for each connection. */
  readonly requests: readonly string[];
  /** The client certificate of each connection, in PEM. */
  readonly identities?: readonly { readonly key: string; readonly cert: string }[];
}

/** A round of `ms` milliseconds in which each request opens a new connection to `port`. */
export interface Handshakes {
  readonly name: string;
  readonly port: number;
  readonly ms: number;
  readonly request: 'heartbeat' | 'whoami';
}

/** The number of heartbeats that were answered in one round, and the round's duration. */
export interface RoundResult {
  readonly heartbeats: number;
  readonly ms: number;
  /** The length of the last response's body. */
  readonly answerBytes: number;
}

/** The methods that the parent process can call. */
export interface LoadAnswers {
  /** Opens one connection for each request, and stores the set of connections under `name`. */
  open(target: { readonly name: string } & Heartbeats): Promise<void>;
  /**
   * Sends heartbeats on the connections stored under `name` for `ms` milliseconds. With `asDigest`, each connection
   * sends its body only once, and then a digest in its place.
   */
  run(round: { readonly name: string; readonly ms: number; readonly asDigest?: boolean }): Promise<RoundResult>;
  /**
   * Repeatedly opens a new connection with one of the client certificates from `open`, and sends one request on it.
   * Returns the number of connections.
   */
  handshakes(round: Handshakes): Promise<number>;
  [other: string]: (argument: never) => unknown;
}

interface Connection {
  readonly socket: TLSSocket;
  readonly secureContext: SecureContext | undefined;
  readonly request: Buffer;
  /** The offset of the heartbeat's sequence number in `request`. The number is overwritten in place. */
  readonly seqAt: number;
  seq: number;
  /** The request without a body, up to its sequence number. It is set when the body is first sent with its digest. */
  unchanged?: string;
  /** The bytes of the current response that have arrived. */
  received: number;
  /** The total length of the current response, or 0 until its header arrives. */
  expected: number;
  /** Called for each complete response. */
  onAnswer: (connection: Connection) => void;
}

/** With more concurrent handshakes, some would time out on a slow server. */
const OPEN_AT_ONCE = 20;

const connections = new Map<string, readonly Connection[]>();
let lastAnswerBytes = 0;
let onFailure: (error: Error) => void = (error) => {
  throw error;
};

/** Opens a connection, and returns it once its first heartbeat is answered. The hub would close a silent connection. */
async function openOne(port: number, text: string, secureContext?: SecureContext): Promise<Connection> {
  const socket = connect({ host: '127.0.0.1', port, secureContext, rejectUnauthorized: false });
  socket.setNoDelay(true);
  await new Promise<void>((resolve, reject) => socket.once('secureConnect', resolve).once('error', reject));
  return new Promise((onAnswer) => {
    const seqAt = text.indexOf(String(FIRST_SEQ));
    const connection = {
      socket,
      secureContext,
      request: Buffer.from(text),
      seqAt,
      seq: FIRST_SEQ,
      received: 0,
      expected: 0,
      onAnswer,
    };
    socket.on('data', (chunk: Buffer) => receive(connection, chunk));
    socket.on('close', () => onFailure(new Error('a server closed a kept connection')));
    send(connection);
  });
}

const HEADER_END = Buffer.from('\r\n\r\n');

function receive(connection: Connection, chunk: Buffer): void {
  if (connection.expected === 0) {
    const headerEnd = chunk.indexOf(HEADER_END);
    const header = chunk.toString('latin1', 0, headerEnd);
    const length = /\r\ncontent-length: (\d+)/i.exec(header)?.[1];
    if (headerEnd < 0 || length === undefined || !header.startsWith('HTTP/1.1 200 ')) {
      onFailure(new Error(`not the answer to a heartbeat: ${chunk.toString('latin1').slice(0, 400)}`));
      return;
    }
    lastAnswerBytes = Number(length);
    connection.expected = headerEnd + HEADER_END.length + Number(length);
  }
  connection.received += chunk.length;
  if (connection.received < connection.expected) return;
  connection.received = 0;
  connection.expected = 0;
  connection.onAnswer(connection);
}

function send(connection: Connection): void {
  connection.socket.write(nextHeartbeat(connection));
}

const REPORT = `x-rollcall-report: ${'a'.repeat(43)}`;
const SENT_AT = '"sentAt":"';
let sentAt = '';

/**
 * Writes the current time into the `sentAt` field of each request. If the hosts' clocks stood still, the hub would
 * store a new clock skew for every host in every round.
 */
function setClocks(pool: readonly Connection[]): void {
  sentAt = new Date().toISOString();
  for (const { request } of pool) {
    const at = request.indexOf(SENT_AT);
    if (at >= 0) request.write(sentAt, at + SENT_AT.length, 'latin1');
  }
}

/** Sends a heartbeat as an agent does when nothing changes: with its body the first time, and then only a digest. */
function sendDigest(connection: Connection): void {
  if (connection.unchanged === undefined) {
    const text = nextHeartbeat(connection).toString();
    connection.unchanged = text.replace(/content-length:.*/s, `content-length: 0\r\n${REPORT}`);
    connection.socket.write(text.replace('\r\n', `\r\n${REPORT}\r\n`));
  } else {
    connection.seq += 1;
    connection.socket.write(`${connection.unchanged} ${connection.seq} ${sentAt}\r\n\r\n`, 'latin1');
  }
}

function nextHeartbeat(connection: Connection): Buffer {
  connection.seq += 1;
  connection.request.write(String(connection.seq), connection.seqAt, 'latin1');
  return connection.request;
}

/** Sends on all connections for `ms`, then waits for the last response, so that the next round starts idle. */
function run(pool: readonly Connection[], ms: number, sendOne: typeof send): Promise<RoundResult> {
  return new Promise((resolve, reject) => {
    let heartbeats = 0;
    let inFlight = pool.length;
    let endedAt: number | undefined;
    setClocks(pool);
    const startedAt = performance.now();
    onFailure = reject;
    const onAnswer = (connection: Connection) => {
      if (endedAt === undefined) {
        heartbeats += 1;
        const now = performance.now();
        if (now - startedAt < ms) {
          sendOne(connection);
          return;
        }
        endedAt = now;
      }
      inFlight -= 1;
      if (inFlight === 0) resolve({ heartbeats, ms: endedAt - startedAt, answerBytes: lastAnswerBytes });
    };
    for (const connection of pool) {
      connection.onAnswer = onAnswer;
      sendOne(connection);
    }
  });
}

/** A request that specifies no host, so the hub must read the certificate's record from its database. */
const WHO_AM_I = 'GET /v1/whoami HTTP/1.1\r\nhost: hub\r\n\r\n';

/**
 * Implements `LoadAnswers.handshakes`. Each connection sends a request, because the hub validates the client's
 * certificate only when a request arrives.
 */
async function handshakes({ name, port, ms, request }: Handshakes): Promise<number> {
  const pool = connections.get(name) ?? [];
  const endsAt = performance.now() + ms;
  let count = 0;
  const repeat = async () => {
    while (performance.now() < endsAt) {
      count += 1;
      const host = pool[count % pool.length] as Connection;
      const text = request === 'whoami' ? WHO_AM_I : nextHeartbeat(host).toString();
      const socket = connect({ host: '127.0.0.1', port, secureContext: host.secureContext, rejectUnauthorized: false });
      socket.setNoDelay(true).write(text.replace('\r\n', '\r\nconnection: close\r\n'));
      const answer = (await socket.toArray()).join('');
      if (!answer.startsWith('HTTP/1.1 200 ')) throw new Error(`a certificate was refused: ${answer}`);
    }
  };
  // The kept connections are idle from now on, so the server may close them.
  onFailure = () => undefined;
  await Promise.all(Array.from({ length: OPEN_AT_ONCE }, repeat));
  return count;
}

const answers: LoadAnswers = {
  handshakes,
  open: async ({ name, port, requests, identities = [] }) => {
    const secureContexts = identities.map((identity) => createSecureContext(identity));
    const opened: Connection[] = [];
    for (let at = 0; at < requests.length; at += OPEN_AT_ONCE) {
      const batch = requests.slice(at, at + OPEN_AT_ONCE);
      opened.push(
        ...(await Promise.all(batch.map((request, index) => openOne(port, request, secureContexts[at + index])))),
      );
    }
    connections.set(name, opened);
  },
  run: ({ name, ms, asDigest }) => run(connections.get(name) ?? [], ms, asDigest ? sendDigest : send),
};

answerParent(answers);
