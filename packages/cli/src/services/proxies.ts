/**
 * The reverse proxies that `rollcall service add --proxy` can configure to check a token on behalf of a service, with a
 * table of how they differ. The "inner token" is a fixed token that the proxy sends to the service in place of the
 * caller's token.
 */

import {
  configureCaddy,
  configureHaproxy,
  configureNginx,
  innerValue,
  type ProxiedService,
  type ProxyConfiguration,
} from '@rollcall/protocol';
import {
  type Directive,
  type FitSite,
  fitCaddy,
  fitHaproxy,
  fitNginx,
  type ReadFiles,
  readCaddy,
  readHaproxy,
  readNginx,
} from '@rollcall/protocol/internal/proxies';
import { usageError } from '../usage-error.ts';

export const proxyNames = ['nginx', 'haproxy', 'caddy'] as const;
export type ProxyName = (typeof proxyNames)[number];

interface ProxyRow {
  /** Generates the files and lines that make the proxy check the token. */
  readonly configure: (service: ProxiedService) => ProxyConfiguration;
  /** Parses the proxy's existing configuration. */
  readonly read: (paths: readonly string[], read: ReadFiles, sharedDirectory: string) => Promise<Directive>;
  readonly fitSite: FitSite;
  /** The flags that specify the configuration file on the proxy's command line. */
  readonly configFlags: readonly string[];
  readonly logName: (service: string) => string;
  /** An example of the flag that tells the agent how to reload this proxy if systemd does not run it. */
  readonly reloadFlag: string;
  /** Defaults for the distribution's package. The packages of nginx and Caddy rotate the logs in these directories. */
  readonly packaged: {
    readonly config: string;
    readonly logDirectory: string;
    readonly reload: Readonly<Record<string, string>>;
    readonly group?: string;
  };
  /** Returns the instructions for activating the changed configuration. */
  readonly activate: (accessLog: string, hasSystemd: boolean) => string;
  /** Characters that the proxy's syntax cannot quote. */
  readonly unquotable?: { readonly inPath?: RegExp; readonly inToken?: RegExp };
}

export const proxies: Readonly<Record<ProxyName, ProxyRow>> = {
  nginx: {
    configure: configureNginx,
    read: readNginx,
    fitSite: fitNginx,
    configFlags: ['-c'],
    logName: (service) => `rollcall-${service}.log`,
    reloadFlag: '--reload-pid-file /run/nginx.pid',
    packaged: {
      config: '/etc/nginx/nginx.conf',
      logDirectory: '/var/log/nginx',
      reload: { reload_unit: 'nginx.service' },
    },
    activate: (_log, hasSystemd) => `Then reload nginx${hasSystemd ? ': `systemctl reload nginx`' : ''}.`,
  },
  haproxy: {
    configure: configureHaproxy,
    read: readHaproxy,
    fitSite: fitHaproxy,
    configFlags: ['-f'],
    logName: () => 'haproxy.log',
    reloadFlag: '--reload-haproxy-socket /run/haproxy/admin.sock',
    packaged: {
      config: '/etc/haproxy/haproxy.cfg',
      logDirectory: '/var/log/rollcall',
      reload: { reload_haproxy_socket: '/run/haproxy/admin.sock' },
    },
    activate: (log, hasSystemd) =>
      hasSystemd
        ? `HAProxy cannot write a log file. Run \`systemctl edit haproxy\`, add \`StandardOutput=append:${log}\` and \`ExecStartPre=-/bin/${setAside(log)}\` under [Service], and run \`systemctl restart haproxy\` once, which closes open connections. After that, a reload is enough.`
        : `HAProxy logs to its standard output. Before each start, run \`${setAside(log)}\`. Then let a new process take over, while the old one finishes its requests: \`haproxy -W -db -f CONFIG -sf OLD_PID >> ${log} &\``,
    unquotable: { inPath: / / },
  },
  caddy: {
    configure: configureCaddy,
    read: readCaddy,
    fitSite: fitCaddy,
    configFlags: ['--config', '-c'],
    logName: (service) => `rollcall-${service}.log`,
    reloadFlag: "--reload-command '/usr/bin/caddy reload --force --config /etc/caddy/Caddyfile'",
    packaged: {
      config: '/etc/caddy/Caddyfile',
      logDirectory: '/var/log/caddy',
      reload: { reload_unit: 'caddy.service' },
      group: 'caddy',
    },
    activate: () =>
      'Then reload Caddy. The line in the global options moves Caddy’s admin endpoint to a socket, so for the first reload, specify the previous address: `caddy reload --config CADDYFILE --address localhost:2019`.',
    unquotable: { inToken: /[{}`]/ },
  },
};

/**
 * Returns the command that moves the log aside before HAProxy starts. HAProxy clears the append flag of its standard
 * output, and would otherwise overwrite the log from the beginning.
 */
function setAside(log: string): string {
  return `mv --backup=numbered ${log} ${log}.1`;
}

/**
 * Matches characters that are unsafe in a path. At least one proxy reads each as a glob, variable or separator, even in
 * quotes.
 */
const SPECIAL_IN_PATH = /[^\p{L}\p{M}\p{N} _./@+=~-]/u;
/** nginx refuses a parameter above 4,096 bytes, and escaping can double the length. */
const INNER_VALUE_CHARACTERS = 2_000;

/**
 * Returns the proxy's generated configuration for the service. Throws `usage` if a path or the inner token contains
 * characters that the proxy would interpret, or if the inner token is too long.
 */
export function configureProxy(name: ProxyName, service: ProxiedService): ProxyConfiguration {
  const { configure, unquotable } = proxies[name];
  for (const path of [service.tokenFile, service.accessLog, service.directory]) {
    const [special] = SPECIAL_IN_PATH.exec(path) ?? unquotable?.inPath?.exec(path) ?? [];
    if (special !== undefined)
      throw usageError(
        `a path for ${name} cannot contain ${JSON.stringify(special)}: ${path}`,
        'Choose another directory.',
      );
  }
  const inner = innerValue(service) ?? '';
  const hint = 'Give the service another token, such as one from `openssl rand -hex 32`.';
  if (inner.length > INNER_VALUE_CHARACTERS)
    throw usageError(`the encoded inner token has more than ${INNER_VALUE_CHARACTERS} characters`, hint);
  if (unquotable?.inToken?.test(inner) === true)
    throw usageError(`${name} would interpret the braces or backticks in the inner token`, hint);
  return configure(service);
}
