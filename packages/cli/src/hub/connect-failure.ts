/** Turns a system error from a hub connection into a reason and a hint. */
import { RollcallError } from '@rollcall/core/errors';
import type { HubAddress } from '../ports.ts';

interface ConnectFailure {
  readonly reason: string;
  readonly hint: string;
}

/** Errors that occur before the request is sent. */
const socketFailures: Readonly<Record<string, ConnectFailure>> = {
  ENOENT: {
    reason: 'the socket does not exist',
    hint: 'Start the hub (`rollcall hub start --dir DIR`), or set its address with --hub unix:DIR/operator.sock or ROLLCALL_HUB.',
  },
  ECONNREFUSED: {
    reason: 'connection refused',
    hint: 'The socket exists, but the hub has stopped. Check its log, then run `rollcall hub start --dir DIR`.',
  },
  EACCES: {
    reason: 'permission denied',
    hint: 'Run the command as the user that runs the hub: `sudo -u USER rollcall …`.',
  },
  EPERM: { reason: 'permission denied', hint: 'Run the command as the user that runs the hub.' },
  ENOTSOCK: {
    reason: 'the path is not a socket',
    hint: 'Pass the path of the socket: --hub unix:DIR/operator.sock.',
  },
  ENOTDIR: { reason: 'a path component is not a directory', hint: 'Check the path: --hub unix:DIR/operator.sock.' },
  EAGAIN: { reason: 'too many connections', hint: 'Wait a moment and try again.' },
};

const tcpFailures: Readonly<Record<string, ConnectFailure>> = {
  ECONNREFUSED: {
    reason: 'connection refused',
    hint: 'Check that the hub is running with --operators HOST:PORT. Operators and hosts use different addresses; the hub logs both.',
  },
  ENOTFOUND: { reason: 'unknown hostname', hint: 'Check the name in --hub https://HOST:PORT.' },
  EAI_AGAIN: { reason: 'DNS lookup failed', hint: 'Check this machine’s DNS configuration.' },
  EHOSTUNREACH: { reason: 'no route to host', hint: 'Check routing and firewalls.' },
  ENETUNREACH: { reason: 'network unreachable', hint: 'Check this machine’s network connection.' },
  ETIMEDOUT: { reason: 'connection timed out', hint: 'Check the address and firewalls.' },
  ECONNRESET: {
    reason: 'the connection closed during the TLS handshake',
    hint: 'Check that this is the hub’s --operators address.',
  },
  EPROTO: { reason: 'the server does not support TLS 1.3', hint: 'Check that this is the hub’s --operators address.' },
};

/** The error to throw; `changes` says whether the request could have changed anything. */
export function describeConnectFailure(error: unknown, to: HubAddress, changes: boolean): RollcallError {
  if (error instanceof RollcallError) return error;
  // The reason of an aborted signal has a number as its code.
  const code = String((error as NodeJS.ErrnoException | undefined)?.code ?? '');
  const where = addressDetails(to);
  const failure = failureOf(error, to, code);
  if (failure !== undefined) {
    return new RollcallError(
      'hub_unreachable',
      { ...where, reason: failure.reason, system: code, hint: failure.hint },
      { cause: error },
    );
  }
  if (code === 'EFBIG') return new RollcallError('hub_answer_unusable', { reason: 'too large' }, { cause: error });
  const details = { ...where, reason: reasonOf(error, code) };
  const harmless = { ...details, hint: 'Nothing was changed. Check the hub’s log and try again.' };
  return new RollcallError('hub_no_answer', changes ? details : harmless, { cause: error });
}

/** Returns `undefined` if the hub may have received the request, such as on a reset after the handshake. */
function failureOf(error: unknown, to: HubAddress, code: string): ConnectFailure | undefined {
  if (to.kind === 'socket') return Object.hasOwn(socketFailures, code) ? socketFailures[code] : undefined;
  if (code === 'ECONNRESET' && !(error instanceof HandshakeAborted)) return undefined;
  const known = code.startsWith('ERR_SSL_') ? 'EPROTO' : code;
  return Object.hasOwn(tcpFailures, known) ? tcpFailures[known] : undefined;
}

/** The peer hung up during the handshake. */
export class HandshakeAborted extends Error {
  readonly code = 'ECONNRESET';
}

function addressDetails(to: HubAddress): { readonly socket: string } | { readonly address: string } {
  if (to.kind === 'socket') return { socket: to.path };
  return { address: to.host.includes(':') ? `[${to.host}]:${to.port}` : `${to.host}:${to.port}` };
}

function reasonOf(error: unknown, code: string): string {
  if (error instanceof Error && ['AbortError', 'TimeoutError'].includes(error.name)) return 'timed out';
  return code === '' ? 'connection lost' : `connection lost (${code})`;
}
