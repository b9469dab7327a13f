/** File and disk metadata for `rollcall doctor`, and for daemons that watch their own files. */
import { accessSync, constants, statfsSync, statSync } from 'node:fs';
import { access } from 'node:fs/promises';
import { createServer, type Server, type ServerOpts, type Socket } from 'node:net';
import { codeOf } from '@rollcall/platforms/internal/error-text';
import { type OwnedEntry, withoutPodAccess } from '../files/pod-volumes.ts';
import type { FileInfo } from '../monitoring/doctor.ts';

export { codeOf };

/** The owner and mode that checks judge. The setting is a variable, so that it also holds for commands in `kubectl exec`. */
export function effectiveAccess(entry: OwnedEntry): Pick<OwnedEntry, 'mode' | 'uid'> {
  const isInPod = /^(?:true|1)$/i.test(process.env['ROLLCALL_POD_VOLUMES'] ?? '');
  const user = isInPod ? { uid: process.getuid?.() ?? 0, groups: process.getgroups?.() ?? [] } : undefined;
  const { mode, uid } = withoutPodAccess(entry, user);
  return { mode: mode & 0o777, uid };
}

export function readFileInfo(path: string): FileInfo {
  try {
    const stat = statSync(path);
    const kind = stat.isFile() ? 'file' : stat.isDirectory() ? 'directory' : stat.isSocket() ? 'socket' : 'other';
    return { state: 'exists', kind, ...effectiveAccess(stat) };
  } catch (error) {
    const cause = codeOf(error);
    return cause === 'ENOENT' || cause === 'ENOTDIR' ? { state: 'absent' } : { state: 'unknown', cause };
  }
}

/** Returns the errno code, or `null` if the directory is writable. */
export function whyUnwritable(directory: string): string | null {
  try {
    accessSync(directory, constants.W_OK);
    return null;
  } catch (error) {
    return codeOf(error);
  }
}

export function freeBytes(directory: string): number | null {
  try {
    const { bavail, bsize } = statfsSync(directory);
    return bavail * bsize;
  } catch {
    return null;
  }
}

/** An unreadable path is not missing. */
export function isMissing(path: string): Promise<boolean> {
  return access(path).then(
    () => false,
    (error: unknown) => codeOf(error) === 'ENOENT',
  );
}

const SOCKET_CHECK_MS = 2_000;

/**
 * Nobody can connect to a Unix socket whose file was deleted. Whenever the file is missing, `bind` gets a new listener
 * that hands its connections to `server`. Open connections stay, and a failed attempt is repeated.
 */
export function keepSocketFile(server: Server, path: string, bind: (listener: Server) => Promise<unknown>): void {
  let listener: Server | undefined;
  const handOver = (socket: Socket) => (server.listening ? server.emit('connection', socket) : socket.destroy());
  const check = async () => {
    if ((await isMissing(path)) && server.listening) {
      listener?.close();
      listener = createServer({ allowHalfOpen: (server as ServerOpts).allowHalfOpen }, handOver).unref();
      listener.maxConnections = server.maxConnections;
      await bind(listener.on('error', () => undefined)).catch(() => undefined);
    }
    if (server.listening) timer.refresh();
    else listener?.close();
  };
  const timer = setTimeout(() => void check(), SOCKET_CHECK_MS).unref();
  server.once('close', () => listener?.close());
}
