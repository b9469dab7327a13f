/** The load generator for gRPC: unary calls that share one connection, as those of a channel do. */
import { type ClientHttp2Session, connect, type OutgoingHttpHeaders } from 'node:http2';
import { answerParent } from '../heartbeat/process.ts';

const CALLERS = 16;
const MESSAGE = Buffer.concat([Buffer.from([0, 0, 0, 0, 100]), Buffer.alloc(100, 'x')]);
const HEADERS = {
  ':method': 'POST',
  ':path': '/bench.Echo/Say',
  'content-type': 'application/grpc',
  te: 'trailers',
  'user-agent': 'bench/1',
};

interface Channel {
  readonly session: ClientHttp2Session;
  readonly headers: OutgoingHttpHeaders;
}

const channels = new Map<string, Channel>();

async function open({ name, port, token }: { name: string; port: number; token: string }): Promise<true> {
  channels.get(name)?.session.destroy();
  const session = connect(`http://127.0.0.1:${port}`).on('error', () => undefined);
  const channel = { session, headers: { ...HEADERS, 'x-node-token': token } };
  channels.set(name, channel);
  await call(channel);
  return true;
}

function call({ session, headers }: Channel): Promise<void> {
  return new Promise((resolve, reject) => {
    let bytes = 0;
    let status = 'none';
    session
      .request(headers)
      .on('data', (chunk: Buffer) => {
        bytes += chunk.length;
      })
      .on('trailers', (trailers) => {
        status = String(trailers['grpc-status']);
      })
      .on('error', reject)
      .on('close', () =>
        status === '0' && bytes === MESSAGE.length ? resolve() : reject(new Error(`status ${status}, ${bytes} bytes`)),
      )
      .end(MESSAGE);
  });
}

async function run({ name, ms }: { name: string; ms: number }): Promise<{ count: number }> {
  const untilMs = performance.now() + ms;
  let count = 0;
  const callers = Array.from({ length: CALLERS }, async () => {
    for (; performance.now() < untilMs; count += 1) await call(channels.get(name) as Channel);
  });
  await Promise.all(callers);
  return { count };
}

const answers = { open, run };
export type GrpcLoadAnswers = typeof answers;
answerParent(answers);
