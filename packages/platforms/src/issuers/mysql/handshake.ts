/** Opens a connection whose errors cannot end the process. */
import { once } from 'node:events';
import { type ConnectionOptions, createConnection } from 'mysql2';
import type { Connection } from 'mysql2/promise';

export async function shakeHands(options: ConnectionOptions): Promise<Connection> {
  const connection = createConnection(options);
  // A broken TLS handshake emits two errors, and `mysql2/promise` listens only for the first. Later, the pending call gets them too.
  connection.on('error', () => undefined);
  await once(connection, 'connect');
  return connection.promise();
}
