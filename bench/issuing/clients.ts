/** The same load generator for the hub and for Vault: kept TLS connections with one request in flight each. */
import { connect, type TLSSocket } from 'node:tls';
import { median } from '../measure.ts';
import type { Workspace } from '../workspace.ts';

/** Returns the raw body. Rejects unless the status is 200. */
export type Post = (path: string, body: object) => Promise<string>;

/** Does `count` operations, and returns their rate per second. */
export type Round = (count: number) => Promise<number>;

/** As many hosts as a hub wakes at once. */
export const CLIENTS = 256;
const PER_ROUND = 1_000;
const WARM_UP_ROUNDS = 4;
const ROUNDS = 7;

/** Each client has its own loopback address, because the hub limits the rate of each address. */
export function createClients({ atEnd }: Workspace, port: number, token?: string): Post[] {
  const headers = `host: 127.0.0.1\r\ncontent-type: application/json\r\n${token ? `x-vault-token: ${token}\r\n` : ''}`;
  return Array.from({ length: CLIENTS }, (_, index): Post => {
    const target = { host: '127.0.0.1', port, localAddress: `127.1.${index}.1`, rejectUnauthorized: false };
    let socket: TLSSocket | undefined;
    atEnd(() => socket?.destroy());
    return (path, body) => {
      if (socket?.writable !== true)
        socket = connect(target)
          .setNoDelay(true)
          .setEncoding('latin1')
          .on('error', () => undefined);
      const json = JSON.stringify(body);
      return exchange(socket, `POST ${path} HTTP/1.1\r\n${headers}content-length: ${json.length}\r\n\r\n${json}`);
    };
  });
}

function exchange(socket: TLSSocket, request: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let response = '';
    const fail = (): void => reject(new Error('The server closed a connection.'));
    const receive = (chunk: string): void => {
      response += chunk;
      const body = response.slice(response.indexOf('\r\n\r\n') + 4);
      const length = /\r\ncontent-length: (\d+)/i.exec(response)?.[1];
      if (length === undefined ? !body.endsWith('\r\n0\r\n\r\n') : body.length < Number(length)) return;
      socket.off('data', receive).off('close', fail);
      if (response.startsWith('HTTP/1.1 200 ')) resolve(body);
      else reject(new Error(`The server refused a request: ${response}`));
    };
    socket.on('data', receive).on('close', fail).write(request, 'latin1');
  });
}

/** `prepare` runs before the clock starts. */
export function toRound<Input>(
  clients: readonly Post[],
  prepare: () => Input,
  run: (post: Post, input: Input) => Promise<unknown>,
): Round {
  return async (count) => {
    const inputs = Array.from({ length: count }, prepare).values();
    const startedAt = performance.now();
    await Promise.all(
      clients.map(async (post) => {
        for (const input of inputs) await run(post, input);
      }),
    );
    return (count / (performance.now() - startedAt)) * 1_000;
  };
}

/** The two alternate, so that noise affects both equally. */
export async function compare(
  measured: Round,
  baseline: Round,
  { perRound = PER_ROUND, warmUpRounds = WARM_UP_ROUNDS } = {},
): Promise<Record<'rate' | 'baseline' | 'ratio', number>> {
  const rounds: [number, number][] = [];
  for (let round = 0; round < warmUpRounds + ROUNDS; round += 1)
    rounds.push([await measured(perRound), await baseline(perRound)]);
  const of = (read: (round: [number, number]) => number): number => median(rounds.slice(warmUpRounds).map(read));
  return { rate: of(([rate]) => rate), baseline: of(([, rate]) => rate), ratio: of(([rate, other]) => rate / other) };
}
