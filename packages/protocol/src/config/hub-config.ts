/**
 * Defines the hub's configuration: a table with every key, its type and its description, and the function that reads
 * and validates it. Values come from a YAML file, environment variables and flags. `isLive` marks the keys that a
 * reload applies without a restart.
 */

import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { shortestDeadlineMs } from '@rollcall/core/rotation';
import { parseAddressRange } from '@rollcall/platforms/internal/proxy-choice';
import { type ConfigOf, type Given, readConfig } from './config-file.ts';
import {
  address,
  databaseUrl,
  directory,
  duration,
  durationOrZero,
  type FlagKind,
  hubAddresses,
  listItems,
  logLevels,
  oneOf,
  path,
} from './config-kinds.ts';
import { dashboardConfigTable, findDashboardProblems } from './dashboard-config.ts';
import { findHostKeyProblems, hostKeyConfigTable } from './host-key-config.ts';
import type { ConfigSource } from './plain-yaml.ts';
import { findWebhookProblems, webhookConfigTable } from './webhook-config.ts';

const addressRanges: FlagKind<readonly string[]> = {
  parse: (value) => {
    const all = listItems(value, /[,\s]/);
    return Array.isArray(all) && all.every((item) => typeof item === 'string' && parseAddressRange(item))
      ? all
      : undefined;
  },
  accepts: 'must be a list of IP addresses or ranges, such as 10.0.0.0/24',
  placeholder: 'ranges',
};

export const hubConfigTable = {
  dir: { key: 'dir', kind: directory, isLive: false, about: 'Data directory.', example: '/var/lib/rollcall' },
  kekFile: {
    key: 'kek_file',
    kind: path,
    isLive: false,
    about:
      'File with the key-encryption key, which encrypts the secrets in the database. It must be outside the data directory.',
    example: '/etc/rollcall/kek',
  },
  database: {
    key: 'database',
    kind: databaseUrl,
    isLive: false,
    about: 'PostgreSQL database, as a URL without a password. By default the hub uses SQLite in the data directory.',
    example: 'postgres://rollcall@db.example.org/rollcall?sslmode=verify-full',
  },
  databasePasswordFile: {
    key: 'database_password_file',
    kind: path,
    isLive: false,
    about: 'File with the password for the database, mode 0600. The hub reads it for each new connection.',
    example: '/etc/rollcall/database-password',
  },
  trustRecord: {
    key: 'trust_record',
    kind: path,
    isLive: false,
    about:
      'File in which the hub records trust changes, such as evictions, so that it can detect a database that was restored from a backup. Never restore an old copy of this file. Put it on a volume that survives the loss of the machine.',
    example: '/var/lib/rollcall-trust/trust-record.json',
  },
  listen: {
    key: 'listen',
    kind: address,
    isLive: false,
    about:
      'Address on which the hub listens for hosts. Join tokens contain this address. If it is 0.0.0.0 or [::], they contain the address from `hub init` instead.',
    example: '0.0.0.0:7443',
  },
  advertiseUrls: {
    key: 'advertise_urls',
    flag: 'advertise',
    kind: { ...hubAddresses, isAbsentIfEmpty: true },
    isLive: true,
    about:
      'URLs of all replicas or load balancers, separated by commas. Join tokens contain them, and running agents learn them.',
    example: 'https://hub-a.example.org:7443,https://hub-b.example.org:7443',
  },
  metrics: {
    key: 'metrics',
    kind: address,
    isLive: false,
    about:
      'Address on which the hub serves Prometheus metrics. The default is loopback, with the port of `listen` plus one.',
    example: '127.0.0.1:7444',
  },
  operators: {
    key: 'operators',
    kind: address,
    isLive: false,
    about:
      'Address on which the hub listens for operators who authenticate with a token. By default operators can only use the Unix socket in the data directory.',
    example: '0.0.0.0:7445',
  },
  chartFile: {
    key: 'chart_file',
    kind: path,
    isLive: false,
    about: 'File in which the Helm chart describes its release. Only the chart sets this.',
    example: '/etc/rollcall/chart.json',
  },
  tunnelListen: {
    key: 'tunnel_listen',
    kind: address,
    isLive: false,
    about:
      'Plain HTTP address for a load balancer that terminates TLS. Hosts connect to it with WebSockets, and tunnel their own TLS connection to the hub through them.',
    example: '10.0.0.5:7480',
  },
  trustedProxies: {
    key: 'trusted_proxies',
    kind: addressRanges,
    isLive: false,
    about:
      'Load balancers whose X-Forwarded-For header the hub trusts for the client address of a WebSocket. None by default.',
    example: '[10.0.0.0/24]',
  },
  ...dashboardConfigTable,
  ...webhookConfigTable,
  heartbeatMs: {
    key: 'heartbeat',
    kind: duration,
    isLive: true,
    about: 'How often hosts send a heartbeat.',
    example: '10s',
  },
  leaseTimeoutMs: {
    key: 'lease_timeout',
    kind: duration,
    isLive: true,
    about:
      'How long a host keeps its lease (its right to run work) without a heartbeat; 5m by default. If the value is shorter than three heartbeat intervals, the hub uses three intervals.',
    example: '5m',
  },
  gracePeriodMs: {
    key: 'grace_period',
    kind: duration,
    isLive: true,
    about: 'How long the old master key is accepted after a rotation starts; 7d by default.',
    example: '7d',
  },
  quietWindowMs: {
    key: 'quiet_window',
    kind: duration,
    isLive: true,
    about:
      'How long the old version of a shared token must be unused before it can be disabled; 50h by default, which is two runs of a daily job. Set it longer than the longest pause of any program that sends the token.',
    example: '50h',
  },
  unverified: {
    key: 'unverified',
    kind: oneOf('stop', 'warn'),
    isLive: true,
    about:
      'What happens when a rotation depends on something that Rollcall cannot observe (an unverified item): `stop` waits for an operator to confirm it, and `warn` only warns. The default is `stop`, except for the certificate authority, and for secrets that already existed when the hub was upgraded from 0.2.0 or earlier.',
    example: 'stop',
  },
  podCallers: {
    key: 'pod_callers',
    kind: oneOf('workload', 'address'),
    isLive: true,
    about:
      'How the hub identifies callers in Kubernetes pods: by `workload`, such as their Deployment, or by `address`. The default is `workload`, but `address` for a hub that was created before 0.4.0.',
    example: 'workload',
  },
  certificateLifetimeMs: {
    key: 'certificate_lifetime',
    kind: duration,
    isLive: true,
    about: 'How long new certificates of hosts are valid, from 1h to 7d; 24h by default.',
    example: '24h',
  },
  ...hostKeyConfigTable,
  firstUseMinAgeMs: {
    key: 'first_use.min_age',
    kind: durationOrZero,
    isLive: true,
    about: 'Minimum age of a host key that is accepted on first use; 24h by default.',
    example: '24h',
  },
  recovery: {
    key: 'recovery',
    kind: oneOf('automatic', 'operator'),
    isLive: true,
    about:
      'How a host with expired credentials obtains new ones: automatic (the default), or operator, which requires an operator to approve the recovery.',
    example: 'automatic',
  },
  logLevel: {
    key: 'log_level',
    kind: oneOf(...logLevels),
    isLive: true,
    about: 'Log level; info by default.',
    example: 'info',
  },
} as const;

export type HubConfig = ConfigOf<typeof hubConfigTable>;

/**
 * Returns the values that are set, without applying defaults. Flags override environment variables, which override the
 * file `source`. Throws `config_invalid` for invalid or conflicting values.
 */
export function readHubConfig(source: ConfigSource | undefined, environment: Given, flags: Given = {}): HubConfig {
  const config = readConfig(hubConfigTable, source, environment, flags);
  assertHubConfig(config);
  return config;
}

/** Throws `config_invalid` for values that conflict with each other or with a default. */
function assertHubConfig(config: HubConfig): void {
  const { dir, kekFile, listen, metrics, operators, dashboard } = config;
  const { heartbeatMs = limits.heartbeatMs, gracePeriodMs = limits.gracePeriodMs } = config;
  const { certificateLifetimeMs: lifetimeMs = limits.hostCertificateLifetimeMs } = config;
  const shortestMs = shortestDeadlineMs(heartbeatMs);
  const addresses = [listen, metrics, operators, dashboard].filter(
    (given) => given !== undefined && !given.endsWith(':0'),
  );
  const problems = [
    gracePeriodMs < shortestMs
      ? `grace_period: must be at least ${shortestMs / 1_000}s with a heartbeat every ${heartbeatMs / 1_000}s, or rotations would cut off hosts`
      : undefined,
    lifetimeMs < limits.hostCertificateMinLifetimeMs || lifetimeMs > limits.hostCertificateMaxLifetimeMs
      ? 'certificate_lifetime: must be between 1h and 7d'
      : undefined,
    new Set(addresses).size === addresses.length
      ? undefined
      : 'listen, metrics, operators, dashboard: must be different addresses',
    dir !== undefined && kekFile !== undefined && isBelow(kekFile, dir)
      ? 'kek_file: must be outside dir, or every copy of the data would include its key'
      : undefined,
    ...findHostKeyProblems(config),
    ...findDashboardProblems(config),
    ...findWebhookProblems(config),
  ].filter((problem) => problem !== undefined);
  if (problems.length > 0) throw new RollcallError('config_invalid', { problems });
}

function isBelow(file: string, dir: string): boolean {
  const base = dir.endsWith('/') ? dir : `${dir}/`;
  return file.startsWith(base);
}
