/** Works out the flags of a front from an operator's example of a request over HTTPS. */

import { READY_METHODS } from '@rollcall/core/internal/run';
import type { Flags } from '../target.ts';
import { flagsOf } from './choose-front.ts';
import { readExample } from './read-example.ts';
import type { ServerPort } from './server-ports.ts';

type Port = Pick<ServerPort, 'host' | 'port' | 'listen' | 'protocol'>;

export interface HttpsFront {
  readonly port: Port;
  /** They lack `--tls-key`. */
  readonly flags: Flags;
}

const HTTPS_PORT = 443;

/**
 * Returns `undefined` unless the example is a curl command for one TLS port of the server. `check` is that example as a
 * command, which has succeeded only with the right value of `secret`. `all` are the secrets of the program.
 */
export function toHttpsFront(
  example: string,
  check: { readonly command: string; readonly secret: string },
  ports: readonly Port[],
  all: readonly string[],
): HttpsFront | undefined {
  const hasScheme = /\bhttps:\/\//i.test(example);
  const read = readExample(example.replace(/\bhttps:\/\//i, 'http://'));
  if (typeof read === 'string' || Object.keys(read.places).length === 0) return undefined;
  const wanted = read.port ?? (hasScheme ? HTTPS_PORT : undefined);
  const [port, ...others] = ports.filter((one) => one.port === (wanted ?? one.port));
  if (port?.protocol !== 'tls' || others.length > 0) return undefined;
  const hasOtherMethod = read.isProvable && READY_METHODS.includes(read.method);
  const path = hasOtherMethod ? `${read.method} ${read.path}` : read.path;
  const flags = flagsOf([{ secret: check.secret, path, places: read.places, listen: port.listen }], all);
  // As for plain HTTP, the request stays as a check if the front's own probe cannot repeat it.
  const isProbed = read.isProvable && read.method === 'GET';
  return { port, flags: { ...flags, ...(!isProbed && { check: check.command }) } };
}
