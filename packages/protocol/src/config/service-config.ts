/**
 * Defines the settings of a token file that declare a service: a program that verifies the shared token in incoming
 * requests. A token file is a directory or store to which the agent writes a secret for a program. These settings tell
 * the agent how to send probes, which are test requests that show which versions of the token the service accepts, and
 * how to learn who calls the service.
 */
import { isIP } from 'node:net';
import { isHostId } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { absolutePath, accountKind, type ConfigKind, listItems, oneOf, socketPath } from './config-kinds.ts';
import { probeEndpointsRow } from './kubernetes-config.ts';
import { command } from './reload-config.ts';

/** How the agent finds out which tokens a service accepts, and who calls it. */
export interface ServiceConfig {
  /**
   * The URL for probes. With `probeCommand`, it is `exec:PROGRAM`, without the arguments because they may be secret.
   */
  readonly probeUrl: string;
  readonly probeCommand?: readonly string[];
  /** The Kubernetes Service whose pods receive the probes. */
  readonly probeEndpoints?: string;
  /** Set if an application team chose that Service. Probes then go only to the addresses of pods in its namespace. */
  readonly isConfined?: true;
  readonly probeMethod?: string;
  /** The HTTP or exit statuses that mean that the token was accepted, instead of the default ones. */
  readonly probeAccepted?: readonly number[];
  /** The HTTP or exit statuses that mean that the token was rejected, instead of the default ones. */
  readonly probeRejected?: readonly number[];
  /** Name or id of the user that listens at a plain HTTP `probeUrl`. */
  readonly probeUser?: string;
  /** The path of the token file that contains the certificate that the service presents. */
  readonly probeIdentityPath?: string;
  /** The request header that carries the token. In `Authorization`, the token follows `Bearer`. */
  readonly header: string;
  /** If set, the token is this user's password in Basic authentication, and `header` is `Authorization`. */
  readonly basicUser?: string;
  /** If set, the token is in this query parameter instead of `header`. */
  readonly queryParameter?: string;
  readonly accessLog?: string;
  readonly proxyDirectory?: string;
  readonly innerTokenFile?: string;
  /** Addresses and networks whose `X-Forwarded-For` is trusted. */
  readonly trustedProxies: readonly string[];
  /** The hosts whose own host token the agent accepts when the service asks it to verify a token. `*` is every host. */
  readonly allowedHosts?: readonly string[];
  /** The Unix socket on which the service reports its callers, or asks the agent to verify a token. */
  readonly socket: string;
  /** A loopback address on which the service can also ask the agent to verify a token. */
  readonly listen?: string;
}

const probeUrl: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' && isProbeUrl(value) ? value : undefined),
  accepts: 'must be a URL with http or https, without a user, password or fragment: http://127.0.0.1:8080/nodes',
};

const header: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' && /^[A-Za-z][A-Za-z0-9-]{0,63}$/.test(value) ? value : undefined),
  accepts: 'must be the name of a request header, for example X-Node-Token',
};

const basicUser: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' && /^[ -9;-~]{0,128}$/.test(value) ? value : undefined),
  accepts: 'must be a user name of at most 128 ASCII characters, without a colon; put a number in quotes',
};

const queryParameter: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' && /^[\w.-]{1,64}$/.test(value) ? value : undefined),
  accepts: 'must be 1 to 64 characters of A-Z a-z 0-9 _ . -, for example access_token',
};

const methods = oneOf('GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS');
const method: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' ? methods.parse(value.toUpperCase()) : undefined),
  accepts: methods.accepts,
};

const statuses: ConfigKind<readonly number[]> = {
  parse: (value) => {
    const all = [listItems(value)].flat();
    return all.length > 0 && all.every((one) => /^\d{1,3}$/.test(String(one))) ? all.map(Number) : undefined;
  },
  accepts: 'must be a list of statuses, for example [200, 404]',
  isAbsentIfEmpty: true,
};

export const networks: ConfigKind<readonly string[]> = {
  parse: (value) => {
    const all = listItems(value);
    return Array.isArray(all) && all.length <= limits.trustedProxies && all.every(isNetwork) ? all : undefined;
  },
  accepts: `must be a list of at most ${limits.trustedProxies} addresses and networks, for example [10.0.0.5, 10.1.0.0/16]`,
};

const hostIds: ConfigKind<readonly string[]> = {
  parse: (value) => {
    const all = listItems(value);
    return Array.isArray(all) && all.every((id) => id === '*' || isHostId(id)) ? all : undefined;
  },
  accepts: 'must be a list of host ids, or ["*"] for every host',
};

const loopback: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' && isLoopbackAddress(value) ? value : undefined),
  accepts: 'must be a loopback address with a port, for example 127.0.0.1:748',
};

const DEFAULT_HEADER = 'X-Node-Token';
const SOCKET_DIRECTORY = '/run/rollcall/verifiers';

export const serviceTable = {
  probeUrl: {
    key: 'probe_url',
    kind: probeUrl,
    about:
      'For a program that verifies the token: a URL without side effects. The agent sends test requests (probes) to it to learn which tokens the program accepts. With `identity`: the URL at which the program serves the certificate.',
    example: 'http://127.0.0.1:8080/nodes',
  },
  probeCommand: {
    key: 'probe_command',
    kind: command,
    about:
      'Instead of probe_url: a command that reads a token from standard input and tests it against the program. It exits with 0 if the program accepts the token, and with 1 if the program rejects it. With `identity`: the command prints the certificate that the program serves, as PEM.',
    example: '[/usr/local/bin/try-token]',
    isAlternative: true,
  },
  probeEndpoints: probeEndpointsRow,
  probeMethod: {
    key: 'probe_method',
    kind: method,
    about: 'Method for probe_url; GET by default. The request has no body.',
    example: 'POST',
    isAlternative: true,
  },
  probeAccepted: {
    key: 'probe_accepted',
    kind: statuses,
    about: 'Statuses that mean that the token is accepted; by default 2xx, or 0 for probe_command.',
    example: '[200, 404]',
    isAlternative: true,
  },
  probeRejected: {
    key: 'probe_rejected',
    kind: statuses,
    about: 'Statuses that mean that the token is rejected; by default 401 and 403, or 1 for probe_command.',
    example: '[302]',
    isAlternative: true,
  },
  probeUser: {
    key: 'probe_user',
    kind: accountKind,
    about:
      'Name or id of the user whose process listens at probe_url. Recommended if probe_url uses plain HTTP on this host. The agent always trusts a listener that runs as root or as its own user. Without this setting, it also trusts every system account.',
    example: 'www-data',
  },
  probeIdentityPath: {
    key: 'probe_identity_path',
    kind: absolutePath,
    about:
      'If probe_url is served with a certificate from Rollcall: the path of the token file that contains the certificate. The agent then checks the SPIFFE id instead of the host name.',
    example: '/etc/rollcall/tls',
    isAlternative: true,
  },
  header: {
    key: 'header',
    kind: header,
    about:
      'Request header that carries the token; X-Node-Token by default. If the header is Authorization, its value is Bearer TOKEN.',
    example: DEFAULT_HEADER,
  },
  basicUser: {
    key: 'basic_user',
    kind: basicUser,
    about: 'Instead of header: callers send the token as the Basic password of this user.',
    example: 'prometheus',
    isAlternative: true,
  },
  queryParameter: {
    key: 'query_parameter',
    kind: queryParameter,
    about: 'Instead of header: callers send the token in this query parameter.',
    example: 'access_token',
    isAlternative: true,
  },
  accessLog: {
    key: 'access_log',
    kind: absolutePath,
    about: 'Access log of the proxy in front of the program. The agent reads it to identify callers.',
    example: '/var/log/nginx/rollcall-web.log',
  },
  proxyDirectory: {
    key: 'proxy_directory',
    kind: absolutePath,
    about:
      'Directory that contains only the proxy’s files for this service. The agent treats a token in these files as the inner token: the fixed token that the proxy sends to the program in place of the shared token.',
    example: '/etc/rollcall/proxy/web',
    isAlternative: true,
  },
  innerTokenFile: {
    key: 'inner_token_file',
    kind: absolutePath,
    about:
      'File from which the program reads its inner token, the fixed token that it receives from the proxy. The scan does not report the token in this file as a stray copy.',
    example: '/etc/daemon.env',
    isAlternative: true,
  },
  trustedProxies: {
    key: 'trusted_proxies',
    kind: networks,
    about:
      'Addresses and networks of proxies whose X-Forwarded-For header the agent trusts for the address of the caller.',
    example: '[127.0.0.1, 10.1.0.0/16]',
  },
  allowedHosts: {
    key: 'allowed_hosts',
    kind: hostIds,
    about:
      'Hosts whose own host token the agent accepts in place of the shared token, when the program asks it to verify a token (the check call); none by default. "*" allows every host.',
    example: '[web-1, web-2]',
    isAlternative: true,
  },
  socket: {
    key: 'socket',
    kind: socketPath,
    about: 'Unix socket where the program reports its callers or asks the agent to verify a token.',
    example: `${SOCKET_DIRECTORY}/web.sock`,
  },
  listen: {
    key: 'listen',
    kind: loopback,
    about:
      'Check port: a loopback address on which the agent only verifies tokens. Prefer `socket`. Use a port below 1024, because any local user can bind a higher port while the agent is stopped.',
    example: '127.0.0.1:748',
  },
} as const;

type ServiceRow = keyof typeof serviceTable;

interface ServiceProblem {
  readonly name: ServiceRow;
  readonly problem: string;
}

const serviceRows = Object.keys(serviceTable) as readonly ServiceRow[];

/** Returns the conflicts among a token file's service settings. All of them require `probe_url` or `probe_command`. */
export function problemsOfService(item: Partial<ServiceConfig>): readonly ServiceProblem[] {
  const { probeUrl, probeCommand, queryParameter } = item;
  const refuse = (names: readonly ServiceRow[], problem: string): ServiceProblem[] =>
    names.filter((name) => item[name] !== undefined).map((name) => ({ name, problem }));
  if (probeUrl === undefined && probeCommand === undefined)
    return refuse(serviceRows, 'requires probe_url or probe_command');
  const url = probeUrl === undefined ? undefined : new URL(probeUrl);
  const isInUrl = queryParameter !== undefined && url?.searchParams.has(queryParameter) === true;
  return [
    ...(url === undefined
      ? refuse(['probeMethod', 'probeEndpoints'], 'requires probe_url')
      : refuse(['probeCommand'], 'cannot be combined with probe_url')),
    ...(url?.protocol === 'https:' ? [] : refuse(['probeIdentityPath'], 'requires a probe_url with https')),
    ...(url?.protocol === 'http:' ? [] : refuse(['probeUser'], 'requires a probe_url with http')),
    ...refuse(
      ['header', 'basicUser', 'queryParameter'],
      'must be the only one of header, basic_user, query_parameter',
    ).slice(1),
    ...(isInUrl
      ? refuse(['probeUrl'], 'must not contain the parameter from query_parameter, because the agent adds it')
      : []),
    ...problemsOfStatuses(item),
  ];
}

function problemsOfStatuses(item: Partial<ServiceConfig>): readonly ServiceProblem[] {
  if (item.probeRejected?.some((status) => item.probeAccepted?.includes(status)))
    return [{ name: 'probeRejected', problem: 'must not repeat a status of probe_accepted' }];
  const [kind, min, max] =
    item.probeCommand === undefined ? (['HTTP', 200, 599] as const) : (['exit', 0, 255] as const);
  return (['probeAccepted', 'probeRejected'] as const)
    .filter((name) => item[name]?.some((status) => status < min || status > max))
    .map((name) => ({ name, problem: `must list ${kind} statuses, from ${min} to ${max}` }));
}

/**
 * Returns the service that the token file `name` declares, with defaults applied, or `undefined` if it has neither a
 * probe URL nor a probe command.
 */
export function serviceOf(name: string, item: Partial<ServiceConfig>): ServiceConfig | undefined {
  const probeUrl = item.probeUrl ?? (item.probeCommand && `exec:${item.probeCommand[0]}`);
  if (probeUrl === undefined) return undefined;
  return {
    probeUrl,
    header: item.basicUser === undefined ? DEFAULT_HEADER : 'Authorization',
    trustedProxies: [],
    socket: `${SOCKET_DIRECTORY}/${name}.sock`,
    ...Object.fromEntries(serviceRows.filter((row) => item[row] !== undefined).map((row) => [row, item[row]])),
  };
}

/**
 * Returns whether `text` is an HTTP or HTTPS URL without a fragment or credentials. The agent prints this URL in its
 * status, so it must not contain a password.
 */
function isProbeUrl(text: string): boolean {
  if (text.length > limits.probeUrlCharacters || !URL.canParse(text) || text.includes('#')) return false;
  const { protocol, username, password } = new URL(text);
  return (protocol === 'http:' || protocol === 'https:') && username === '' && password === '';
}

function isNetwork(value: unknown): value is string {
  if (typeof value !== 'string') return false;
  const [address = '', prefix, ...rest] = value.split('/');
  const bits = { 0: -1, 4: 32, 6: 128 }[isIP(address)] ?? -1;
  return (
    rest.length === 0 && bits > 0 && (prefix === undefined || (/^\d{1,3}$/.test(prefix) && Number(prefix) <= bits))
  );
}

function isLoopbackAddress(text: string): boolean {
  const [, v6, v4, port] = /^(?:\[([^\]]+)\]|([^:]+)):([0-9]{1,5})$/.exec(text) ?? [];
  const isPort = Number(port) >= 1 && Number(port) <= 65_535;
  return isPort && (v6 === '::1' || (v4 !== undefined && isIP(v4) === 4 && v4.startsWith('127.')));
}
