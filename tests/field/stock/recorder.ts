/** Stands for the other side of each program: it notes the credentials that arrive over HTTP, SMTP and MQTT. */
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer, type Server, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { waitUntil } from '../../e2e/harness/wait-until.ts';

export interface Recorder {
  forget(name: string): void;
  /** The last credential under that name. Waits for one. */
  next(name: string): Promise<string>;
}

type Note = (name: string, value: string) => void;

export const HTTP_PORT = 8000;
export const SMTP_PORT = 587;
export const MQTT_PORT = 1883;

/** The name is the path of a request, or the user of a login. */
export async function startRecorder(address: string, cleanup: AsyncDisposableStack): Promise<Recorder> {
  const last = new Map<string, string>();
  const sessions = new Map<string, Socket>();
  const note: Note = (name, value) => void last.set(name, value);
  const http = createHttpServer((request, response) => {
    note(request.url?.slice(1) ?? '', request.headers.authorization?.replace('Bearer ', '') ?? '');
    request.resume().on('end', () => response.end());
  });
  const mqtt = createServer((socket) =>
    answerMqtt(socket, (name, value) => {
      sessions.set(name, socket);
      note(name, value);
    }),
  );
  const servers: readonly (readonly [Server, number])[] = [
    [http, HTTP_PORT],
    [createServer((socket) => answerSmtp(socket, note)), SMTP_PORT],
    [mqtt, MQTT_PORT],
  ];
  for (const [server, port] of servers) {
    server.on('connection', (socket) => socket.on('error', () => undefined));
    await once(server.listen(port, address), 'listening');
    cleanup.defer(() => void server.close());
  }
  return {
    forget(name) {
      last.delete(name);
      // A bridge logs in only when it connects.
      sessions.get(name)?.destroy();
    },
    next: (name) => waitUntil(`${name} calls the recorder`, () => last.get(name), { withinMs: 20_000 }),
  };
}

function answerSmtp(socket: Socket, note: Note): void {
  let isInMessage = false;
  const replyTo = (line: string): string | undefined => {
    if (isInMessage && line !== '.') return undefined;
    isInMessage = line === 'DATA';
    if (isInMessage) return '354 go on';
    if (line.startsWith('EHLO')) return '250-recorder\r\n250 AUTH PLAIN';
    if (!line.startsWith('AUTH PLAIN ')) return line === 'QUIT' ? '221 bye' : '250 ok';
    const [, user = '', password = ''] = atob(line.slice('AUTH PLAIN '.length)).split('\0');
    note(user, password);
    return '235 ok';
  };
  socket.write('220 recorder\r\n');
  createInterface(socket)
    .on('error', () => undefined)
    .on('line', (line) => {
      const reply = replyTo(line);
      if (reply !== undefined) socket.write(`${reply}\r\n`);
    });
}

/** Reads a CONNECT of MQTT 3.1.1 without a will and below 128 bytes: twelve of headers, then id, user and password. */
function answerMqtt(socket: Socket, note: Note): void {
  socket.once('data', (packet: Buffer) => {
    const fields: string[] = [];
    for (let at = 12; at + 2 <= packet.length; at += 2 + packet.readUInt16BE(at))
      fields.push(packet.toString('utf8', at + 2, at + 2 + packet.readUInt16BE(at)));
    note(fields[1] ?? '', fields[2] ?? '');
    socket.write(Buffer.from([0x20, 2, 0, 0]));
  });
}
