/** Services that answer with the request that they got, in each protocol that a proxy can speak to them. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net';

export interface EchoBackends {
  /** By the placeholder that sites use. */
  readonly addresses: Readonly<Record<string, string>>;
  readonly close: () => void;
}

const echo: RequestListener = (request, response) => {
  const { method, url, headers } = request;
  if (url === '/missing') response.writeHead(404);
  if (url?.startsWith('/login'))
    response.writeHead(headers.cookie === 'session=1' ? 200 : 403, { 'X-User': 'ops' }).end();
  else
    void request
      .toArray()
      .then((body) => response.end(JSON.stringify({ method, url, body: body.join(''), ...headers })));
};

function uwsgi(packet: Buffer): string {
  const items: string[] = [];
  for (let at = 4; at < 4 + packet.readUInt16LE(1); at += 2 + packet.readUInt16LE(at))
    items.push(packet.toString('latin1', at + 2, at + 2 + packet.readUInt16LE(at)));
  const pairs = items.flatMap((item, at) => (at % 2 === 0 ? [[item, items[at + 1]]] : []));
  return `HTTP/1.0 200 OK\r\n\r\n${JSON.stringify(Object.fromEntries(pairs))}`;
}

/** Reads one record of parameters, each shorter than 128 bytes. */
function fastCgi(packet: Buffer): Buffer {
  const parameters: Record<string, string> = {};
  for (let at = 24; at < 24 + packet.readUInt16BE(20); ) {
    const value = at + 2 + packet.readUInt8(at);
    const end = value + packet.readUInt8(at + 1);
    parameters[packet.toString('latin1', at + 2, value)] = packet.toString('latin1', value, end);
    at = end;
  }
  const record = (type: number, text: string): Buffer =>
    Buffer.concat([Buffer.of(1, type, 0, 1, text.length >> 8, text.length & 255, 0, 0), Buffer.from(text)]);
  return Buffer.concat([record(6, `Status: 200\r\n\r\n${JSON.stringify(parameters)}`), record(3, '\0'.repeat(8))]);
}

export async function startEchoBackends(pem: string): Promise<EchoBackends> {
  const answering = (answer: (packet: Buffer) => Buffer | string): Server =>
    createTcpServer((socket) =>
      socket.on('error', () => undefined).once('data', (packet: Buffer) => socket.end(answer(packet))),
    );
  const servers: Record<string, Server> = {
    APP: createServer(echo),
    TLS: createHttpsServer({ key: pem, cert: pem }, echo),
    GRPC: createHttp2Server(({ headers }, response) => response.end(JSON.stringify(headers))),
    UWSGI: answering(uwsgi),
    FASTCGI: answering(fastCgi),
  };
  const addresses: Record<string, string> = {};
  for (const [name, server] of Object.entries(servers)) {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    addresses[name] = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  }
  const close = (): void => {
    for (const server of Object.values(servers)) server.close();
  };
  return { addresses, close };
}
