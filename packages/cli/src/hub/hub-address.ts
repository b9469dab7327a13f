/** Resolves the hub's address from an option, the environment or the default socket path. */

import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Io } from '../ports.ts';
import { usageError } from '../usage-error.ts';

const DEFAULT_OPERATOR_SOCKET = '/run/rollcall/operator.sock';

export interface HubAddressOptions {
  readonly hub?: string | undefined;
  /** The hub's data directory, which contains its socket. */
  readonly dir?: string | undefined;
}

export type GivenAddress =
  | { readonly kind: 'socket'; readonly path: string }
  | { readonly kind: 'tls'; readonly host: string; readonly port: number };

/** Throws `usage` and `hub_address_unsupported`. */
export function resolveHubAddress(
  options: HubAddressOptions,
  env: Readonly<Record<string, string | undefined>>,
): GivenAddress {
  if (options.dir !== undefined) {
    if (options.hub !== undefined) throw usageError('--dir and --hub cannot be combined', 'Remove one of them.');
    return { kind: 'socket', path: checkedLength(`${options.dir.replace(/(?<=.)\/+$/, '')}/operator.sock`) };
  }
  const address = options.hub ?? (env['ROLLCALL_HUB'] || `unix:${DEFAULT_OPERATOR_SOCKET}`);
  return /^https?:/i.test(address)
    ? parseUrl(address)
    : { kind: 'socket', path: checkedLength(parseUnixAddress(address)) };
}

/** Only the package creates the default socket, as a link. Without it, this looks where `hub init` puts a hub. Throws `hub_unreachable` on a host with only an agent. */
export async function findLocalHub(io: Io, address: GivenAddress): Promise<GivenAddress> {
  if (address.kind !== 'socket' || address.path !== DEFAULT_OPERATOR_SOCKET) return address;
  const isMissing = (path: string): Promise<boolean> =>
    io.files.stat(path).then(
      () => false,
      (error: unknown) => (error as NodeJS.ErrnoException).code === 'ENOENT',
    );
  if (!(await isMissing(address.path))) return address;
  const { DEFAULT_HUB_DIR, namedHubDir } = await import('../setup/hub-config.ts');
  const dir = namedHubDir(io, {}) ?? DEFAULT_HUB_DIR;
  if (!(await isMissing(dir))) return resolveHubAddress({ dir }, {});
  const parts = await (await import('../doctor/installed-parts.ts')).findInstalledParts(io);
  const hasOnlyAgent = parts.length > 0 && parts.every((part) => 'state' in part);
  if (!hasOnlyAgent) return address;
  throw new RollcallError('hub_unreachable', {
    socket: address.path,
    reason: 'this host has an agent, but no hub',
    system: 'ENOENT',
    hint: 'Run this command on the hub’s host. To run it from here, add --hub https://HOST:PORT, --operator-token-file and --hub-root-file.',
  });
}

/** Accepts only `https://HOST:PORT`. A path or user name would otherwise be silently ignored. */
function parseUrl(address: string): GivenAddress {
  if (/^http:/i.test(address)) throw new RollcallError('hub_address_unsupported');
  const url = URL.canParse(address) ? new URL(address) : undefined;
  const isPlain = url !== undefined && url.username === '' && url.password === '' && url.pathname === '/';
  if (!isPlain || /[?#\s]/.test(address)) throw invalidAddress();
  return { kind: 'tls', host: url.hostname.replace(/^\[|\]$/g, ''), port: url.port === '' ? 443 : Number(url.port) };
}

function parseUnixAddress(address: string): string {
  const path = address.startsWith('unix:') ? address.slice('unix:'.length) : '';
  // Also accept the common form `unix:///run/x`.
  const plain = path.replace(/^\/\/(?=\/)/, '');
  if (plain === '' || plain.includes('\0')) throw invalidAddress();
  return plain;
}

function invalidAddress(): RollcallError {
  return usageError(
    'invalid hub address',
    `Use --hub unix:PATH, for example unix:${DEFAULT_OPERATOR_SOCKET}, or --hub https://HOST:PORT.`,
  );
}

/** The OS truncates a longer path, or rejects it with an unhelpful error. See unix(7). */
function checkedLength(path: string): string {
  if (Buffer.byteLength(path) > limits.unixSocketPathBytes) {
    throw usageError(
      `the socket path is longer than ${limits.unixSocketPathBytes} bytes`,
      'Use a shorter or relative path.',
    );
  }
  return path;
}
