/** The settings of an issuer for Redis or Valkey. */

import {
  container,
  logins,
  parseServerAddress,
  passwordFile,
  replicas,
  type ServerAddress,
} from '../../database-settings.ts';
import { ignoreReplicas } from '../../ignore-replicas.ts';
import { absolutePath, type ItemOf, text } from '../../settings.ts';

export const DEFAULT_USER = 'default';
export const PAGE = 'docs/reference/redis.md';

/** Of the issuer's own user. */
export const RIGHTS =
  '+acl|setuser +acl|list +acl|log +acl|dryrun +acl|save +config|get +config|rewrite +client|list +client|kill +cluster|nodes +info +multi +exec';

/** Named like the options of redis-cli. */
const TLS_FILES = ['cacert', 'cert', 'key'];

const serverUrl = text(
  'must be redis://USER@HOST:PORT or rediss://USER@HOST:PORT?cacert=PATH&cert=PATH&key=PATH, with the password in password_file',
  (value) => {
    const url = /^rediss?:\/\/[\w.-]+@[^\s/?#@]+(?:\/\d*)?(?:\?[^#]*)?$/.test(value) ? URL.parse(value) : null;
    if (url === null || parseServerAddress(addressOf(value)) === undefined) return false;
    return [...url.searchParams].every(
      ([name, path]) => url.protocol === 'rediss:' && TLS_FILES.includes(name) && absolutePath.parse(path),
    );
  },
);

export const settings = {
  redis: {
    key: 'redis',
    kind: serverUrl,
    about:
      'URL of a Redis or Valkey server, including the issuer’s own user. If `logins` is not set, a rotation changes only the password of the user `default`.',
    example: 'redis://rollcall@127.0.0.1:6379',
    isAlternative: true,
  },
  container,
  passwordFile,
  logins,
  replicas,
  ignoreReplicas,
} as const;

export type RedisSettings = ItemOf<typeof settings>;

export function usersOf(given: RedisSettings): readonly string[] {
  return given.logins ?? [DEFAULT_USER];
}

export function issuerUserOf({ redis = '' }: RedisSettings): string {
  return new URL(redis).username;
}

/** Each as `HOST:PORT`. */
export function serversOf(given: RedisSettings): string[] {
  return [...new Set([addressOf(given.redis ?? ''), ...(given.replicas ?? [])])];
}

/** Returns the servers to which the issuer connects. The first has the Compose service that its host stands for, if any. */
export function targetsOf(given: RedisSettings): (ServerAddress & { readonly container: string | undefined })[] {
  return serversOf(given).flatMap((one, at) => {
    const address = parseServerAddress(one);
    return address ? { ...address, container: at === 0 ? given.container : undefined } : [];
  });
}

function addressOf(url: string): string {
  const { hostname, port } = new URL(url);
  return `${hostname}:${port || 6379}`;
}
