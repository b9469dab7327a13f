/** The load generator: persistent TLS connections with one heartbeat in flight each. Raw sockets keep it cheap. */
import { connect, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import { FIRST_SEQ } from './first-seq.ts';
import { answerParent } from './process.ts';

export interface Heartbeats {
  readonly port: number;
  /** One raw HTTP request for each connection. */
  readonly requests: readonly string[];
  /** The client certificate of each connection, in PEM. */
  readonly identities?: readonly { readonly key: string; readonly cert: string }[];
}

export interface Handshakes {
  readonly name: string;
  readonly port: number;
  readonly ms: number;
  readonly request: 'heartbeat' | 'whoami';
}

export interface RoundResult {
  readonly heartbeats: number;
  readonly ms: number;
  /** Length of the body of the last answer. */
  readonly answerBytes: number;
}

export interface LoadAnswers {
  /** Opens a connection for each request, and keeps it under a name. */
  open(target: { readonly name: string } & Heartbeats): Promise<void>;
  run(round: { readonly name: string; readonly ms: number; readonly asDigest?: boolean }): Promise<RoundResult>;
  /** Opens new connections with the client certificates from `open`, for one request each. Returns how many. */
  handshakes(round: Handshakes): Promise<number>;
  [other: string]: (argument: never) => unknown;
}

interface Connection {
  readonly socket: TLSSocket;
  readonly secureContext: SecureContext | undefined;
  readonly request: Buffer;
  readonly seqAt: number;
  seq: number;
  /** The request without a body, up to its sequence number. Set once the digest is announced. */
  unchanged?: string;
  received: number;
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

/** Sends a first heartbeat, because the hub closes silent connections. */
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

/** If the clocks of the hosts stood still, the hub would store a new skew for each of them in every round. */
function setClocks(held: readonly Connection[]): void {
  sentAt = new Date().toISOString();
  for (const { request } of held) {
    const at = request.indexOf(SENT_AT);
    if (at >= 0) request.write(sentAt, at + SENT_AT.length, 'latin1');
  }
}

/** Like an agent: sends the body once, and then only its digest. */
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
function run(held: readonly Connection[], ms: number, sendOne: typeof send): Promise<RoundResult> {
  return new Promise((resolve, reject) => {
    let heartbeats = 0;
    let onTheWay = held.length;
    let endedAt: number | undefined;
    setClocks(held);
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
      onTheWay -= 1;
      if (onTheWay === 0) resolve({ heartbeats, ms: endedAt - startedAt, answerBytes: lastAnswerBytes });
    };
    for (const connection of held) {
      connection.onAnswer = onAnswer;
      sendOne(connection);
    }
  });
}

/** Names no host, so the hub must read the certificate's record from its database. */
const WHO_AM_I = 'GET /v1/whoami HTTP/1.1\r\nhost: hub\r\n\r\n';

/** Each connection sends one request, because the hub judges the certificate only then. */
async function handshakes({ name, port, ms, request }: Handshakes): Promise<number> {
  const held = connections.get(name) ?? [];
  const endsAt = performance.now() + ms;
  let count = 0;
  const repeat = async () => {
    while (performance.now() < endsAt) {
      count += 1;
      const host = held[count % held.length] as Connection;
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
    const own = identities.map((identity) => createSecureContext(identity));
    const opened: Connection[] = [];
    for (let at = 0; at < requests.length; at += OPEN_AT_ONCE) {
      const some = requests.slice(at, at + OPEN_AT_ONCE);
      opened.push(...(await Promise.all(some.map((request, index) => openOne(port, request, own[at + index])))));
    }
    connections.set(name, opened);
  },
  run: ({ name, ms, asDigest }) => run(connections.get(name) ?? [], ms, asDigest ? sendDigest : send),
};

answerParent(answers);
