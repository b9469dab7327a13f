/** Where the settings say that a server's log is. */
import { readServerLog } from '../../adapters/compose-server.ts';
import { readCommand, withoutOwnSettings } from '../../command.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { createFetchedLog, type FetchLines } from './fetched-log.ts';
import { createFileLog } from './file-log.ts';
import type { LogSource } from './log-source.ts';
import type { Server } from './servers.ts';
import type { PostgresSettings } from './settings.ts';

const MOST_BYTES = 32 * 1_024 * 1_024;
const MOST_ROWS = 200_000;

type Ports = IssuerContext & { readonly application: string };

/** The file in `log` belongs to the first server, also after a failover. */
export function chooseLog(
  ports: Ports,
  { log, logQuery, logCommand, container }: PostgresSettings,
  server: Server,
  isFirst: boolean,
): LogSource {
  if (log !== undefined && isFirst) return createFileLog(ports, log);
  if (logQuery !== undefined) return createFetchedLog(server.name, 'log_query', byQuery(ports, server, logQuery));
  if (logCommand !== undefined)
    return createFetchedLog(server.name, 'log_command', byCommand(ports, server, logCommand));
  if (container !== undefined && isFirst)
    return createFetchedLog(server.name, `the log of ${container}`, (since) => readServerLog(container, since));
  const cause = `the issuer has no ${isFirst ? 'log setting' : 'log_query or log_command'}`;
  return { read: async () => ({ delayMs: 0, cause }) };
}

function byQuery({ application }: Ports, server: Server, select: string): FetchLines {
  // The first line gives $1 its type, and makes it optional.
  const text = `with since as (select $1::timestamptz)
    select line::text from (${select.trim().replace(/;$/, '')}\n) as log (line) limit ${MOST_ROWS + 1}`;
  return async (since) => {
    const rows = await server.connect({ application }, (query) => query<{ line: string | null }>(text, [since]));
    if (rows.length > MOST_ROWS) throw new Error(`it returned more than ${MOST_ROWS} rows`);
    return rows.flatMap(({ line }) => line?.split('\n') ?? []);
  };
}

function byCommand(
  { run, environment, timeoutMs, signal }: Ports,
  server: Server,
  command: readonly string[],
): FetchLines {
  return async (since) => {
    const asked = { LOG_HOST: server.host, LOG_PORT: String(server.port), LOG_SINCE: since.toISOString() };
    const options = {
      environment: { ...withoutOwnSettings(environment), ...asked },
      timeoutMs,
      signal,
      maxBytes: MOST_BYTES,
    };
    const { output, failure } = await readCommand(run, command, options);
    if (failure !== undefined) throw new Error(`it ${failure}`);
    return output.toString().split('\n');
  };
}
