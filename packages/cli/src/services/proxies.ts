/** The proxies that `service add` configures, and how they differ. */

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
  readonly configure: (service: ProxiedService) => ProxyConfiguration;
  readonly read: (paths: readonly string[], read: ReadFiles, sharedDirectory: string) => Promise<Directive>;
  readonly fitSite: FitSite;
  /** How the proxy's command line names its configuration. */
  readonly configFlags: readonly string[];
  readonly logName: (service: string) => string;
  /** The flag that says how to reload a proxy that systemd does not run. */
  readonly reloadFlag: string;
  /** Defaults for the distribution's package. The packages of nginx and Caddy rotate the logs in these directories. */
  readonly packaged: {
    readonly config: string;
    readonly logDirectory: string;
    readonly reload: Readonly<Record<string, string>>;
    readonly group?: string;
  };
  /** What the user does after the additions. */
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

/** HAProxy clears the append flag of its standard output, and would overwrite the log from its start. */
function setAside(log: string): string {
  return `mv --backup=numbered ${log} ${log}.1`;
}

/** Everything else is a glob, a variable or a separator for one of the proxies, even in quotes. */
const SPECIAL_IN_PATH = /[^\p{L}\p{M}\p{N} _./@+=~-]/u;
/** nginx refuses a parameter above 4,096 bytes, and escaping can double the length. */
const INNER_VALUE_CHARACTERS = 2_000;

/** Throws `usage` for text that the proxy would interpret. */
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
