/** Checks the flags of `rollcall run`, before anything is registered or started. */
import { resolve } from 'node:path';
import { parseListenAddress, tokenFileList } from '@rollcall/protocol';
import type { ProxyPlan } from '@rollcall/run/internal/launch';
import type { AgentChoice } from '../services/local-agent.ts';
import { durationOption } from '../time-option.ts';
import { usageError } from '../usage-error.ts';

const proxyTexts = [
  'to',
  'name',
  'acceptFile',
  'header',
  'basicUser',
  'queryParameter',
  'readyPath',
  'tlsCert',
  'tlsKey',
  'tlsIdentity',
  'holdLimit',
  'holdTimeout',
] as const;

export interface RunOptions extends AgentChoice, Partial<Readonly<Record<(typeof proxyTexts)[number], string>>> {
  readonly secret?: readonly string[];
  readonly install?: string;
  readonly restart?: boolean;
  readonly listen?: string;
  readonly grant?: string;
  readonly startTimeout?: string;
  readonly drainTimeout?: string;
  readonly exemptPath?: readonly string[];
  readonly trustedProxy?: readonly string[];
}

export interface WantedSecret {
  readonly secret: string;
  readonly variable: string | undefined;
  /** Set if `secret` is the path of a file in a mounted Secret. */
  readonly acceptPath?: string;
  /** Set for the secret that the proxy checks. */
  readonly service?: { readonly name: string; readonly identity: string | undefined };
}

export interface Grant {
  readonly owner?: string;
  readonly group?: string;
}

export const DEFAULTS = { timeout: '30s', holdTimeout: '90s', holdLimit: '1000' } as const;
const MAX_TIMEOUT_MS = 86_400_000;

export function readSecrets(options: RunOptions): WantedSecret[] {
  const { listen, tlsIdentity: identity } = options;
  if (options.secret === undefined)
    throw usageError('--secret is missing', 'Name one: `rollcall run --secret NAME -- PROGRAM`.');
  const stray = ([...proxyTexts, 'exemptPath', 'trustedProxy'] as const).find((key) => options[key] !== undefined);
  if (listen === undefined && stray !== undefined)
    throw usageError(`--${stray.replaceAll(/[A-Z]/g, '-$&').toLowerCase()} requires --listen`);
  if (listen === undefined && options.restart !== true && options.startTimeout !== undefined)
    throw usageError('--start-timeout requires --restart or --listen');
  check('identity', '--tls-identity', identity);
  check('name', '--name', options.name);
  return options.secret.map((text, at) => {
    const [, variable, secret = ''] = /^(?:([^=]*)=)?(.*)$/s.exec(text) ?? [];
    const hint = 'Write --secret NAME or --secret VARIABLE=NAME.';
    check('variable', 'the text before =', variable, hint);
    if (secret.startsWith('/') || options.acceptFile !== undefined)
      return { secret, variable, acceptPath: readAcceptFile(options, secret) };
    check('secret', 'the name of a secret', secret, hint);
    if (secret === 'master')
      throw usageError('programs cannot get the master key', 'Name a shared token or an issued secret.');
    if (at > 0 || listen === undefined) return { secret, variable };
    return { secret, variable, service: { name: options.name ?? `port-${readListen(listen).port}`, identity } };
  });
}

function readAcceptFile({ acceptFile, secret, grant, name, tlsIdentity }: RunOptions, path: string): string {
  if (!acceptFile || !path.startsWith('/') || secret?.length !== 1)
    throw usageError(
      'a mounted Secret needs --listen, --accept-file and exactly one --secret with a full path',
      'Write --secret API_TOKEN=/secret/API_TOKEN --accept-file /secret/accept.',
    );
  if ((grant ?? name ?? tlsIdentity) !== undefined)
    throw usageError(
      '--grant, --name and --tls-identity need an agent on this host',
      'Leave them out for a mounted Secret.',
    );
  return resolve(acceptFile);
}

export function readGrant(text: string): Grant {
  const grant = text.startsWith(':') ? { group: text.slice(1) } : { owner: text };
  check('owner', '--grant', grant.owner ?? grant.group);
  return grant;
}

/** Whether `--grant` takes this name. A user may have none, or one such as `ada@example.com`. */
export function isAccount(name: string): boolean {
  return tokenFileList.items['owner']?.kind.parse(name) !== undefined;
}

export function readProxy(options: RunOptions): ProxyPlan | undefined {
  const {
    header,
    basicUser,
    queryParameter,
    tlsCert,
    tlsKey,
    readyPath = '/',
    holdLimit = DEFAULTS.holdLimit,
  } = options;
  const { exemptPath: exemptPaths = [], trustedProxy: trustedProxies = [] } = options;
  if (options.listen === undefined) return undefined;
  const [listen, to] = [readListen(options.listen), readTo(options.to)];
  if (listen.port === to.port && [undefined, '0.0.0.0', '::', 'localhost', to.host].includes(listen.host))
    throw usageError(
      '--listen and --to are the same address',
      'Move the program to another port, and name that in --to.',
    );
  if ([header, basicUser, queryParameter].filter((one) => one !== undefined).length > 1)
    throw usageError('specify only one of --header, --basic-user and --query-parameter');
  check('header', '--header', header);
  check('basic_user', '--basic-user', basicUser);
  check('query_parameter', '--query-parameter', queryParameter);
  check('trusted_proxies', '--trusted-proxy', trustedProxies);
  if (![...exemptPaths, readyPath].every((path) => /^\/[!-~]*$/.test(path) && !/[?#*]/.test(path)))
    throw usageError(
      'a path must start with /, and have no query, space or wildcard',
      'Write it as callers send it: /healthz.',
    );
  if (
    (tlsCert === undefined) !== (tlsKey === undefined) ||
    (tlsCert !== undefined && options.tlsIdentity !== undefined)
  )
    throw usageError('specify either --tls-cert with --tls-key, or --tls-identity');
  if (!/^\d{1,6}$/.test(holdLimit)) throw usageError('--hold-limit must be a whole number below a million');
  return {
    listen,
    to,
    basicUser,
    queryParameter,
    exemptPaths,
    readyPath,
    trustedProxies,
    header: header ?? (basicUser === undefined ? 'X-Node-Token' : 'Authorization'),
    tls: tlsCert === undefined ? undefined : { cert: resolve(tlsCert), key: resolve(tlsKey ?? '') },
    holdLimit: Number(holdLimit),
    holdTimeoutMs: readTimeout('--hold-timeout', options.holdTimeout ?? DEFAULTS.holdTimeout),
  };
}

export function readTimeout(flag: string, text: string = DEFAULTS.timeout): number {
  const ms = durationOption(flag, text);
  if (ms > MAX_TIMEOUT_MS) throw usageError(`${flag} must be at most 24h`);
  return ms;
}

function readListen(text: string): ProxyPlan['listen'] {
  const { host, port } = readAddress('--listen', text);
  return /^:?\d+$/.test(text) ? { port } : { host, port };
}

function readTo(text: string | undefined): ProxyPlan['to'] {
  const hint = 'Let the program listen on loopback, and name that address: --to 127.0.0.1:8081.';
  if (text === undefined) throw usageError('--listen requires --to', hint);
  const to = readAddress('--to', text.replace(/^http:\/\/(.*?)\/?$/, '$1').replace(/^localhost:/, ':'));
  if (!/^(?:127\.[\d.]+|::1)$/.test(to.host)) throw usageError('--to must be a loopback address', hint);
  return to;
}

function readAddress(flag: string, text: string): ProxyPlan['to'] {
  try {
    const address = parseListenAddress(text.replace(/^:?(?=\d+$)/, '127.0.0.1:'));
    if (address.port > 0) return address;
  } catch {
    // The error below names the flag.
  }
  throw usageError(`${flag} must be HOST:PORT or :PORT`);
}

/** Applies the rule of a token file's setting. */
function check(key: string, what: string, value: unknown, hint?: string): void {
  const kind = Object.values(tokenFileList.items).find((row) => row.key === key)?.kind;
  if (value !== undefined && kind?.parse(value) === undefined) throw usageError(`${what} ${kind?.accepts}`, hint);
}
