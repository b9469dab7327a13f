/** The setting `mysql`. Its parameters have the names of the options of the `mysql` client. */
import type { ServerAddress } from '../../database-settings.ts';

const TLS_MODES = ['DISABLED', 'PREFERRED', 'REQUIRED', 'VERIFY_CA', 'VERIFY_IDENTITY'] as const;

export interface ServerUrl extends ServerAddress {
  readonly user: string;
  /** Only the set-up statements use it. */
  readonly database: string;
  readonly socket: string | undefined;
  readonly tlsMode: (typeof TLS_MODES)[number];
  readonly caFile: string | undefined;
  /** The Compose service that `host` stands for. It is not part of the URL. */
  readonly container?: string | undefined;
}

export function parseServerUrl(text: string): ServerUrl | undefined {
  const url = /^(?:mysql|mariadb):\/\//.test(text) ? URL.parse(text) : null;
  if (url === null || url.password !== '' || url.hash !== '') return undefined;
  const { socket, 'ssl-ca': caFile, 'ssl-mode': mode, ...unknown } = Object.fromEntries(url.searchParams);
  const wanted = mode?.toUpperCase() ?? (caFile === undefined ? 'PREFERRED' : 'VERIFY_CA');
  const tlsMode = TLS_MODES.find((one) => one === wanted);
  const [user, database] = [url.username, url.pathname.slice(1)].map(decodeName);
  if (!user || database === undefined || tlsMode === undefined || Object.keys(unknown).length > 0) return undefined;
  if ([socket, caFile].some((path) => path?.startsWith('/') === false)) return undefined;
  // Without a CA of its own, any public certificate would pass.
  if (caFile === undefined ? tlsMode === 'VERIFY_CA' : !tlsMode.startsWith('VERIFY')) return undefined;
  const host = url.hostname.replaceAll(/[[\]]/g, '');
  const port = Number(url.port || 3306);
  return port === 0 ? undefined : { host, port, user, database, socket, tlsMode, caFile };
}

function decodeName(text: string): string | undefined {
  try {
    return /^\P{Cc}*$/u.exec(decodeURIComponent(text))?.[0];
  } catch {
    return undefined;
  }
}
