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
    'The Compose service on this host that runs the server in the `postgres`, `mysql` or `redis` URL. The issuer asks Docker for the address of its container, instead of resolving the host name in the URL.',
  example: 'compose:shop/db',
  isAlternative: true,
} as const;

export const passwordFile = {
  key: 'password_file',
  kind: absolutePath,
  about: 'File that contains the password of the issuer’s own user, which is the user in the server’s URL.',
  example: '/etc/rollcall/postgres-password',
} as const;

export const logins = {
  key: 'logins',
  // PostgreSQL would cut a longer name without an error.
  kind: distinct(
    'must be a list of two or three different role names, each of at most 63 bytes; mysql also accepts a single name',
    1,
    3,
    (name) => /^\P{Cc}+$/u.test(name) && Buffer.byteLength(name) <= 63,
  ),
  about:
    'The database logins between which rotations move programs, including the login that programs use now. The issuer changes no other login. With `mysql`, you can list a single login, which then has two passwords during a rotation.',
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
    'The replicas or standbys of the server. The issuer logs in to each of them with the same user, password and TLS settings as for the server itself.',
  example: '["db-2.example.com:5432"]',
} as const;
