/**
 * Defines the keys in the hub's configuration for its web dashboard, and for signing in to it with OpenID Connect.
 * `hub-config.ts` includes this table in its own, and calls `findDashboardProblems` to validate their combination.
 */
import { isLoopbackName } from '@rollcall/core/sign-in';
import { type OperatorRole, operatorRoles } from '../access/operators.ts';
import type { ConfigOf } from './config-file.ts';
import { address, type FlagKind, path } from './config-kinds.ts';
import { networks } from './service-config.ts';

const httpsOrigin: FlagKind<string> = {
  parse: (value) => {
    const url = parseUrl(value);
    return url?.protocol === 'https:' && url.pathname === '/' ? url.origin : undefined;
  },
  accepts: 'must be https://HOST or https://HOST:PORT, without a path',
  placeholder: 'url',
};

const issuer: FlagKind<string> = {
  parse: (value) => {
    const url = parseUrl(value);
    return url?.protocol === 'https:' || (url?.protocol === 'http:' && isLoopbackName(url.hostname))
      ? url.href
      : undefined;
  },
  accepts: 'must be an https:// URL, or an http:// URL on loopback',
  placeholder: 'url',
};

const text: FlagKind<string> = {
  parse: (value) => (typeof value === 'string' && /^[\x20-\x7e]{1,300}$/.test(value) ? value : undefined),
  accepts: 'must be text of up to 300 ASCII characters; put a number in quotes',
  placeholder: 'text',
};

/**
 * The trusted proxies: a list in the file, or comma-separated in a flag or variable. `/0` is rejected, because any
 * client could then forge its address.
 */
const proxies: FlagKind<readonly string[]> = {
  parse: (value) => {
    const all = networks.parse(typeof value === 'string' ? value.split(/, */) : value);
    return all?.some((network) => /\/0+$/.test(network)) ? undefined : all;
  },
  accepts: `${networks.accepts}, and none with /0`,
  placeholder: 'list',
};

type RoleGrant = readonly [value: string, role: OperatorRole];

/**
 * `VALUE=ROLE` pairs: a list in the file, or comma-separated in a flag or variable. VALUE may itself contain `=`, as
 * LDAP names do.
 */
const roleGrants: FlagKind<readonly RoleGrant[]> = {
  parse: (value) => {
    const all: unknown = typeof value === 'string' ? value.split(/, */) : value;
    const grants = Array.isArray(all) ? all.map(parseRoleGrant) : [];
    return grants.length > 0 && grants.every((grant) => grant !== undefined) ? grants : undefined;
  },
  accepts: `must be a list of VALUE=ROLE, with the roles ${operatorRoles.join(', ')}`,
  placeholder: 'value=role',
  isAbsentIfEmpty: true,
};

export const dashboardConfigTable = {
  dashboard: {
    key: 'dashboard',
    kind: address,
    isLive: false,
    about: 'Address for the dashboard; off by default. Any address other than loopback needs dashboard_url.',
    example: '127.0.0.1:7446',
  },
  dashboardUrl: {
    key: 'dashboard_url',
    kind: httpsOrigin,
    isLive: false,
    about: 'URL at which browsers open the dashboard, through your TLS proxy or with dashboard_cert_file.',
    example: 'https://rollcall.example.org',
  },
  dashboardCertFile: {
    key: 'dashboard_cert_file',
    kind: path,
    isLive: false,
    about:
      'PEM file with the certificate chain of the dashboard, which browsers must trust. The hub reads the file again when it reloads.',
    example: '/etc/rollcall/dashboard.crt',
  },
  dashboardKeyFile: {
    key: 'dashboard_key_file',
    kind: path,
    isLive: false,
    about: 'PEM file with the private key for dashboard_cert_file, mode 0600.',
    example: '/etc/rollcall/dashboard.key',
  },
  dashboardTrustedProxies: {
    key: 'dashboard_trusted_proxies',
    kind: proxies,
    isLive: false,
    about:
      'Proxies whose X-Forwarded-For header the hub trusts for the address of the browser, separated by commas. Each browser then has its own rate limit.',
    example: '127.0.0.1,10.1.0.0/16',
  },
  oidcIssuer: {
    key: 'oidc_issuer',
    kind: issuer,
    isLive: false,
    about:
      'Issuer URL of the OpenID provider for the dashboard. Without a provider, users can sign in only with sign-in links.',
    example: 'https://login.example.org',
  },
  oidcClientId: {
    key: 'oidc_client_id',
    kind: text,
    isLive: false,
    about: 'Client id of the dashboard at the provider.',
    example: 'rollcall',
  },
  oidcClientSecretFile: {
    key: 'oidc_client_secret_file',
    kind: path,
    isLive: false,
    about: 'File with the client secret, mode 0600.',
    example: '/etc/rollcall/oidc-client-secret',
  },
  oidcScopes: {
    key: 'oidc_scopes',
    kind: text,
    isLive: false,
    about: 'Scopes to request besides openid, separated by spaces; email and profile by default.',
    example: 'email profile',
  },
  oidcNameClaim: {
    key: 'oidc_name_claim',
    kind: text,
    isLive: false,
    about: 'Claim that identifies the user in the audit log; email by default.',
    example: 'email',
  },
  oidcRoleClaim: {
    key: 'oidc_role_claim',
    kind: text,
    isLive: false,
    about:
      'Claim that determines the role of the user, as a name or as a path such as realm_access.roles; groups by default.',
    example: 'groups',
  },
  oidcRoles: {
    key: 'oidc_roles',
    kind: roleGrants,
    isLive: false,
    about:
      'Maps values of the role claim to roles, as VALUE=ROLE pairs separated by commas. A user whose claim has none of these values cannot sign in.',
    example: 'sre=operator,developers=viewer',
  },
} as const;

export type DashboardConfig = ConfigOf<typeof dashboardConfigTable>;

/** For each key, the other keys that must be set with it. */
const needs: Readonly<Partial<Record<keyof DashboardConfig, readonly (keyof DashboardConfig)[]>>> = {
  dashboardUrl: ['dashboard'],
  dashboardCertFile: ['dashboardKeyFile', 'dashboardUrl'],
  dashboardKeyFile: ['dashboardCertFile'],
  dashboardTrustedProxies: ['dashboardUrl'],
  oidcIssuer: ['dashboard', 'oidcClientId', 'oidcClientSecretFile', 'oidcRoles'],
  oidcRoles: ['oidcIssuer'],
};

/**
 * Returns a message for each key that lacks another key that it requires, and one if the dashboard listens on an
 * address other than loopback without `dashboard_url`.
 */
export function findDashboardProblems(config: DashboardConfig): readonly string[] {
  const names = Object.keys(dashboardConfigTable) as (keyof DashboardConfig)[];
  const missing = names
    .filter((name) => config[name] !== undefined)
    .flatMap((name) =>
      (needs[name] ?? [])
        .filter((needed) => config[needed] === undefined)
        .map((needed) => `${dashboardConfigTable[name].key}: needs ${dashboardConfigTable[needed].key}`),
    );
  const { dashboard, dashboardUrl } = config;
  const isExposed = dashboard !== undefined && !isLoopbackName(dashboard.replace(/:\d+$/, ''));
  return isExposed && dashboardUrl === undefined
    ? [...missing, 'dashboard: must be a loopback address unless dashboard_url is set, because sessions need TLS']
    : missing;
}

/** Parses a URL. Returns `undefined` if it is invalid, or contains credentials, a query or a fragment. */
function parseUrl(value: unknown): URL | undefined {
  return (typeof value === 'string' && /^[^@?#\s]{1,300}$/.test(value) && URL.parse(value)) || undefined;
}

function parseRoleGrant(item: unknown): RoleGrant | undefined {
  const [, value, name] = (typeof item === 'string' && /^(.+)=([a-z-]+)$/.exec(item)) || [];
  const role = operatorRoles.find((each) => each === name);
  return value === undefined || role === undefined ? undefined : [value, role];
}
