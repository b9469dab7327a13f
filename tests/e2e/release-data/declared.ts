/** What `record-declared.ts` and its test both know about the archive of a fleet that a fleet file has set up. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { type PostgresServer, startPostgresServer } from '../harness/postgres-server.ts';
import { archiveOf } from './archive.ts';

/** `facts.json`. */
export interface DeclaredFacts {
  readonly stoppedAtMs: number;
  /** The files name these, so a test replaces them with its own. */
  readonly place: { readonly dir: string; readonly owner: string; readonly log: string };
  /** What the release said about its data, by the path of the request. */
  readonly answers: Readonly<Record<string, object>>;
  /** The adopted Secret, without what the API server assigns. */
  readonly secret: { readonly metadata: object; readonly data: Readonly<Record<string, string>> };
}

export const SECRETS = '/api/v1/namespaces/shop/secrets';

/** The hub has stored this address in the encrypted login, so it cannot change. */
const HOST = '127.0.54.32';
const PORT = 15_432;

export function urlOf(login: string): string {
  return `postgresql://${login}@${HOST}:${PORT}/postgres`;
}

export const FIRST_LOGIN: string = urlOf('app:the-first-password-of-the-shop');

export function declaredArchiveOf(commit: string): string {
  return archiveOf(commit).replace(/\.tar\.gz$/, '.declared.tar.gz');
}

/** Starts an empty server, and forwards the address of `urlOf` to it. */
export async function startDatabase(): Promise<PostgresServer> {
  const server = await startPostgresServer(15);
  const forwarder = createServer((front: Socket) => {
    const back = connect(server.port, '127.0.0.1').on('error', () => front.destroy());
    front.on('error', () => back.destroy());
    front.pipe(back).pipe(front);
  });
  await once(forwarder.listen(PORT, HOST), 'listening');
  const stop = (): Promise<void> => {
    forwarder.close();
    return server.stop();
  };
  return { ...server, stop };
}
