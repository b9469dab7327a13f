/** For steady traffic. Connections stay open, because a handshake for each request would need more processor time than the fleet. */
import { Agent, get, type RequestOptions } from 'node:https';

const agent = new Agent({ keepAlive: true, timeout: 1_000, rejectUnauthorized: false });

/** Resolves with the status of a GET on loopback. Rejects if there is no response. */
export function askStatus(options: RequestOptions, timeoutMs = 15_000): Promise<number> {
  return new Promise((resolve, reject) => {
    const request = get({ ...options, host: '127.0.0.1', agent, signal: AbortSignal.timeout(timeoutMs) }, (response) =>
      resolve(response.resume().statusCode ?? 0),
    );
    request.on('error', (error: NodeJS.ErrnoException) => {
      // The server has closed the idle connection, or has been restarted.
      if (request.reusedSocket && ['ECONNRESET', 'EPIPE'].includes(error.code ?? ''))
        askStatus(options, timeoutMs).then(resolve, reject);
      else reject(error);
    });
  });
}
