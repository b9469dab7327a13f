/** The open connections of a local service. */
import { readTcpSockets } from '@rollcall/protocol/internal/tcp-sockets';
import type { ListConnections } from '../../services/open-connections.ts';
import { withoutForeign } from './foreign-sockets.ts';

export const listConnections: ListConnections = async (port, remotePorts) => {
  const sockets = await readTcpSockets(port, remotePorts);
  const listeners = sockets.filter(({ isListening }) => isListening);
  const connections = sockets.filter(({ isListening, inode }) => !isListening && inode !== '0');
  return { isListening: listeners.length > 0, connections: await withoutForeign(listeners, connections) };
};
