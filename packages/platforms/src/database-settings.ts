/** The settings that the issuers of databases have in common. */
import { parseComposeUnit } from '@rollcall/core/internal/units';
import { absolutePath, type ConfigKind, text } from './settings.ts';

const MOST_REPLICAS = 16;

export interface ServerAddress {
  /** An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
}

/** Reads `HOST:PORT`. */
export function parseServerAddress(address: string): ServerAddress | undefined {
  const [, ipv6, name, digits] = /^(?:\[([\da-f:.]{2,45})\]|([\w.-]{1,253})):([1-9]\d{0,4})$/i.exec(address) ?? [];
  const host = ipv6 ?? name;
  const port = Number(digits);
  return host === undefined || port > 65_535 ? undefined : { host, port };
}

export function formatServerAddress({ host, port }: ServerAddress): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

function distinct(
  accepts: string,
  least: number,
  most: number,
  isValid: (item: string) => boolean,
): ConfigKind<readonly string[]> {
  const { parse } = text(accepts, isValid);
  return {
    accepts,
    isAbsentIfEmpty: true,
    parse: (value) =>
      Array.isArray(value) &&
      value.length >= least &&
      value.length <= most &&
      new Set(value).size === value.length &&
      value.every(parse)
        ? value
        : undefined,
  };
}

export const container = {
  key: 'container',
  kind: text('must be compose:PROJECT/SERVICE', (unit) => parseComposeUnit(unit) !== undefined),
  about:
    'The Compose service on this host that the host in `postgres`, `mysql` or `redis` stands for. Docker gives its address.',
  example: 'compose:shop/db',
  isAlternative: true,
} as const;

export const passwordFile = {
  key: 'password_file',
  kind: absolutePath,
  about: 'File with the password of the user in the URL of the server.',
  example: '/etc/rollcall/postgres-password',
} as const;

export const logins = {
  key: 'logins',
  // PostgreSQL would cut a longer name without an error.
  kind: distinct(
    'must be a list of two or three different role names, each of at most 63 bytes; mysql also takes one',
    1,
    3,
    (name) => /^\P{Cc}+$/u.test(name) && Buffer.byteLength(name) <= 63,
  ),
  about:
    'The logins that take turns, including the one that programs use today. The issuer changes no other login. With `mysql`, a single login gets two passwords in turn.',
  example: '[app, app_a, app_b]',
} as const;

export const replicas = {
  key: 'replicas',
  kind: distinct(
    `must be a list of at most ${MOST_REPLICAS} different addresses, each as HOST:PORT`,
    0,
    MOST_REPLICAS,
    (address) => parseServerAddress(address) !== undefined,
  ),
  about:
    'The replicas or standbys of the server. The issuer logs in there with the same user, password and TLS settings.',
  example: '["db-2.example.com:5432"]',
} as const;
