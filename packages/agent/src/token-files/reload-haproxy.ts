/**
 * Replaces the map in a running HAProxy through its stats socket. Unlike a reload, this also applies to open connections, and no
 * request is refused. The file has the same map for the next start of HAProxy.
 */
import { decodeUtf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { systemCode } from '../state/files-on-disk.ts';
import type { Processes, TokenFileStorage } from './ports.ts';

interface HaproxyPorts {
  readonly files: Pick<TokenFileStorage, 'read'>;
  readonly processes: Pick<Processes, 'ask'>;
}

/**
 * The owner of the token file can edit the map, and must not gain the agent's access to the socket. An empty line would
 * end the payload, and HAProxy would run the next line as a command.
 */
const ENTRIES = /^(?:[0-9A-F]{64} (?:disabled-)?\d{1,16}\n)*$/;

/** `path` is the token file's path. HAProxy's configuration must refer to the map by the same path. */
export async function reloadHaproxy(
  { files, processes }: HaproxyPorts,
  path: string,
  socket: string,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<void> {
  const map = `${path}/haproxy.map`;
  const entries = await readEntries(files, map);
  if (entries === undefined || !ENTRIES.test(entries))
    throw new RollcallError('token_file_haproxy_failed', { cause: `another program has changed ${map}` });
  const ask = async (command: string) => {
    try {
      return (await processes.ask(socket, `${command}\n`, options)).trim();
    } catch (error) {
      throw new RollcallError('token_file_haproxy_failed', { cause: systemCode(error) ?? 'unknown' }, { cause: error });
    }
  };
  const prepared = await ask(`prepare map ${map}`);
  const version = /^New version created: (\d+)$/.exec(prepared)?.[1];
  // Keep the response out of the error, because it may quote the map.
  if (version === undefined)
    throw new RollcallError('token_file_haproxy_failed', { cause: `HAProxy has no map ${map}` });
  const added = entries === '' ? '' : await ask(`add map @${version} ${map} <<\n${entries}`);
  const committed = added === '' ? await ask(`commit map @${version} ${map}`) : added;
  if (committed !== '') throw new RollcallError('token_file_haproxy_failed', { cause: 'HAProxy refused the map' });
}

/** Returns an empty map if the host no longer has the token, so that HAProxy rejects all tokens. */
async function readEntries(files: HaproxyPorts['files'], map: string): Promise<string | undefined> {
  try {
    return decodeUtf8(await files.read(map, limits.tokenFileMaxBytes));
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return '';
    throw new RollcallError('token_file_haproxy_failed', { cause: systemCode(error) ?? 'unknown' }, { cause: error });
  }
}
