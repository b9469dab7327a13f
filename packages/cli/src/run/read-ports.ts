/**
 * Parses and validates the flags of `rollcall run` that put a proxy in front of the program. The proxy listens on the
 * `--listen` or `--hold` address, forwards to the `--to` address, and holds requests while the program restarts. With
 * `--listen`, it also checks each request's token, and further flags say where in a request the token is.
 */
import { resolve } from 'node:path';
import { parseReadyRequest } from '@rollcall/core/internal/run';
import type { Address, Places, Port, PortPlan, ProxyPlan } from '@rollcall/run/internal/launch';
import { usageError } from '../usage-error.ts';
import { check, DEFAULTS, type RunOptions, readAddress, readListen, readTimeout } from './read-options.ts';

const TO_HINT = 'Make the program listen on a loopback address, and pass that address: --to 127.0.0.1:8081.';
const SOCKET_PATH_BYTES = 107;

/**
 * Returns the plan for a proxy that checks tokens, or `undefined` without `--listen`. `args` are the program's
 * arguments. Throws `usage` for invalid flags.
 */
export function readProxy(options: RunOptions, args: readonly string[] = []): ProxyPlan | undefined {
  const { tlsCert, tlsKey, exemptPath: exemptPaths = [], trustedProxy: trustedProxies = [] } = options;
  if (options.listen === undefined) return undefined;
  const ports = readPorts('--listen', options.listen, options, args);
  check('trusted_proxies', '--trusted-proxy', trustedProxies);
  for (const path of exemptPaths) checkPath(path);
  const isPairIncomplete = (tlsCert === undefined) !== (tlsKey === undefined);
  const hasTwoTlsSources = tlsCert !== undefined && options.tlsIdentity !== undefined;
  if (isPairIncomplete || hasTwoTlsSources)
    throw usageError('specify either --tls-cert with --tls-key, or --tls-identity');
  return {
    ...ports,
    places: readPlaces(options),
    sharesPort: options.sharePort,
    exemptPaths,
    trustedProxies,
    tls: tlsCert === undefined ? undefined : { cert: resolve(tlsCert), key: resolve(tlsKey ?? '') },
  };
}

/**
 * Returns the plan for a proxy that only holds requests, or `undefined` without `--hold`. Throws `usage` for invalid
 * flags.
 */
export function readHold(options: RunOptions, args: readonly string[] = []): PortPlan | undefined {
  return options.hold === undefined ? undefined : readPorts('--hold', options.hold, options, args);
}

/**
 * Returns where in a request the proxy looks for the token. If no flag specifies that, it is the `X-Node-Token` header,
 * or `Authorization` with `--jwt`.
 */
function readPlaces({ header, basicUser, queryParameter, cookie, bodyField, hmacHeader, jwt }: RunOptions): Places {
  const rules = [
    ['header', '--header', header],
    ['header', '--hmac-header', hmacHeader],
    ['basic_user', '--basic-user', basicUser],
    ['query_parameter', '--query-parameter', queryParameter],
    ['query_parameter', '--cookie', cookie],
  ] as const;
  for (const [key, flag, values = []] of rules) for (const value of values) check(key, flag, value);
  if (bodyField?.some((path) => !path.split('.').every((step) => /^(?:\*|[\w@:-]+(?:\[[a-z_]\w*\])*)$/i.test(step))))
    throw usageError(
      '--body-field must be a name, or a path with dots',
      'Write token, auth.key or params.0. A * matches any one segment of the path.',
    );
  if (bodyField !== undefined && hmacHeader !== undefined)
    throw usageError(
      'specify either --body-field or --hmac-header',
      'Rollcall signs only a body that it has not changed.',
    );
  const hasOtherLocation =
    (basicUser ?? queryParameter ?? cookie ?? bodyField ?? (jwt ? undefined : hmacHeader)) !== undefined;
  const defaultHeaders = hasOtherLocation ? [] : [jwt ? 'Authorization' : 'X-Node-Token'];
  return { header: header ?? defaultHeaders, basicUser, queryParameter, cookie, bodyField, hmacHeader, jwt };
}

/**
 * Pairs each listening address with its `--to` and `--ready-path`, and reads the limits for held requests. If an
 * address is repeated, its last occurrence counts.
 */
function readPorts(flag: string, addresses: readonly string[], options: RunOptions, args: readonly string[]): PortPlan {
  const { holdLimit = DEFAULTS.holdLimit } = options;
  const listens = addresses.map((address) => readListen(flag, address));
  if (options.to === undefined && !args.some((text) => text.includes('{port}')))
    throw usageError(
      `${flag} requires --to, or {port} in the arguments of the program`,
      `${TO_HINT} If two instances of the program can run at the same time, make it listen at 127.0.0.1:{port} instead.`,
    );
  const forEachPort = (name: string, values: readonly string[] = []): readonly (string | undefined)[] => {
    if (values.length <= 1 || listens.length === 1) return listens.map(() => values.at(-1));
    if (values.length === listens.length) return values;
    throw usageError(
      `specify ${name} once, or once for each ${flag}`,
      'Repeated flags are paired in the order in which you specify them.',
    );
  };
  const tos = forEachPort('--to', options.to).map((text) => (text === undefined ? undefined : readTo(text)));
  const readyPaths = forEachPort('--ready-path', options.readyPath);
  if (
    listens.some(({ host, port }) =>
      tos.some((to) => port === to?.port && [undefined, '0.0.0.0', '::', 'localhost', to.host].includes(host)),
    )
  )
    throw usageError(
      `${flag} and --to are the same address`,
      'Move the program to another port, and pass that port in --to.',
    );
  for (const path of readyPaths) if (path !== undefined) checkPath(parseReadyRequest(path).path.replace('?', ''));
  if (!/^\d{1,6}$/.test(holdLimit)) throw usageError('--hold-limit must be a whole number below a million');
  const byAddress = new Map(
    listens.map((listen, at) => [`${listen.host} ${listen.port}`, { listen, to: tos[at], readyPath: readyPaths[at] }]),
  );
  const ports: Port[] = [...byAddress.values()];
  const holdTimeoutMs = readTimeout('--hold-timeout', options.holdTimeout ?? DEFAULTS.holdTimeout);
  return { ports: ports as [Port, ...Port[]], holdLimit: Number(holdLimit), holdTimeoutMs };
}

/** Parses a `--to` value, which must be a loopback address or the path of a Unix socket. */
function readTo(text: string): Address {
  if (/^(?:unix:.|\/)/.test(text)) {
    const path = resolve(text.replace(/^unix:/, ''));
    if (Buffer.byteLength(path) <= SOCKET_PATH_BYTES) return { host: 'localhost', port: 0, text: path, path };
    throw usageError(`the path of a socket can have at most ${SOCKET_PATH_BYTES} bytes`, 'Put it below /run.');
  }
  const to = readAddress('--to', text.replace(/^http:\/\/(.*?)\/?$/, '$1').replace(/^localhost:/, ':'));
  if (!/^(?:127\.[\d.]+|::1)$/.test(to.host))
    throw usageError('--to must be a loopback address, or unix:PATH', TO_HINT);
  return to;
}

function checkPath(path: string): void {
  if (!/^\/[!-~]*$/.test(path) || /[?#*]/.test(path))
    throw usageError(
      'a path must start with /, and have no query, space or wildcard',
      'Write it as callers send it: /healthz.',
    );
}
