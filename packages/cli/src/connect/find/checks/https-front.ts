/** Works out the flags of a front for a server that checks a token at a TLS port. */

import { READY_METHODS } from '@rollcall/core/internal/run';
import type { Flags } from '../target.ts';
import { type Checks, flagsOf, type Server, searchChecks, type WorkingCommand } from './choose-front.ts';
import { readExample } from './read-example.ts';
import type { ServerPort } from './server-ports.ts';

export interface HttpsFront {
  /** Its first port with TLS. */
  readonly port: Pick<ServerPort, 'host' | 'port'>;
  /** They lack `--tls-key`. */
  readonly flags: Flags;
}

/** The ports at which the server is known to check the token, and the command of a check that stays beside the front. */
export interface KnownChecks {
  readonly checks: Checks;
  readonly command?: string | undefined;
}

const HTTPS_PORT = 443;

/**
 * Reads where an operator's example has the secret. Returns no checks unless it is a curl command for one TLS port.
 * `working` is that example as a command, which has succeeded only with the right value.
 */
export function readHttpsExample(
  example: string,
  working: Pick<WorkingCommand, 'command' | 'secret'>,
  ports: readonly ServerPort[],
): KnownChecks {
  const read = readExample(example.replace(/\bhttps:\/\//i, 'http://'));
  if (typeof read === 'string' || Object.keys(read.places).length === 0) return { checks: [] };
  const wanted = read.port ?? (/\bhttps:\/\//i.test(example) ? HTTPS_PORT : undefined);
  const [port, ...others] = ports.filter((one) => one.port === (wanted ?? one.port));
  if (port?.protocol !== 'tls' || others.length > 0) return { checks: [] };
  const hasOtherMethod = read.isProvable && READY_METHODS.includes(read.method);
  const path = hasOtherMethod ? `${read.method} ${read.path}` : read.path;
  // As for plain HTTP, the request stays as a check if the front's own probe cannot repeat it.
  const isProbed = read.isProvable && read.method === 'GET';
  return {
    checks: [{ secret: working.secret, path, places: read.places, listen: port.listen }],
    command: isProbed ? undefined : working.command,
  };
}

/**
 * Tries the known request at the server's other ports, because one site often has both HTTP and HTTPS. Resolves to a
 * front for every port that checks the token, or to `undefined` if none of them has TLS. `all` are the program's secrets.
 */
export async function findHttpsFront(
  server: Server,
  ports: readonly ServerPort[],
  { checks, command }: KnownChecks,
  all: readonly string[],
): Promise<HttpsFront | undefined> {
  const [first] = checks;
  if (first === undefined || ports.every(({ protocol }) => protocol !== 'tls')) return undefined;
  const isAmong = (found: Checks, port: ServerPort): boolean => found.some(({ listen }) => listen === port.listen);
  const rest = {
    ...server,
    ports: ports.filter((port) => port.protocol !== 'other' && !isAmong(checks, port)),
    secrets: server.secrets.filter(({ secret }) => secret === first.secret),
  };
  const isRepeatable = command === undefined && first.places.jwt === undefined;
  const found = [...checks, ...(isRepeatable ? await searchChecks(rest, [first.path], first.places) : [])];
  const port = ports.find((one) => one.protocol === 'tls' && isAmong(found, one));
  return port && { port, flags: { ...flagsOf(found, all), ...(command !== undefined && { check: command }) } };
}
