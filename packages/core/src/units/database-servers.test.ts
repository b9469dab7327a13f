import { expect, it } from 'vitest';
import type { Container } from './containers.ts';
import { requirepassOf, serverKindOf } from './database-servers.ts';

function containerOf(Cmd: readonly string[], Env: readonly string[] = [], Image = 'registry.example/cache'): Container {
  const Config = { Cmd, Env, Image, Entrypoint: ['docker-entrypoint.sh'] };
  return { Config, HostConfig: { LogConfig: {} } } as unknown as Container;
}

it.each<[string | undefined, string[], string[], string?]>([
  ['mysql', ['/usr/sbin/mariadbd'], []],
  ['mysql', ['--max-connections=50'], ['MYSQL_MAJOR=8.4']],
  ['postgres', ['-c', 'fsync=off'], [], 'postgres:17'],
  ['redis', ['sh', '-c', 'exec valkey-server --save 60 1'], []],
  [undefined, ['mariadb-dump'], ['MARIADB_VERSION=11'], 'mariadb'],
  [undefined, ['sh', '-c', 'redis-cli monitor'], ['REDIS_VERSION=7'], 'redis'],
  [undefined, ['--verbose'], []],
])('finds the kind of server %s in %j with %j', (kind, command, variables, image) => {
  expect(serverKindOf(containerOf(command, variables, image))).toBe(kind);
});

it.each<[string[], string | undefined]>([
  [['redis-server', '--requirepass', '$literal'], '$literal'],
  [['sh', '-c', 'redis-server --requirepass "$PASSWORD" --port 7000'], 'from variable'],
  [['/bin/bash', '-ec', 'exec redis-server --requirepass $\u007bPASSWORD:?missing}'], 'from variable'],
  [['sh', '-c', "redis-server --requirepass 'a$PASSWORD'"], 'a$PASSWORD'],
  [['sh', '-c', 'redis-server --requirepass "$UNSET"'], undefined],
  [['redis-server', '--requirepass', 'unused', '--aclfile', '/data/users.acl'], undefined],
  [['redis-server', '/etc/redis.conf'], undefined],
  [['proxy', '--requirepass', 'other'], undefined],
])('reads the password of %j as %s', (command, password) => {
  expect(requirepassOf(containerOf(command, ['PASSWORD=from variable']))).toBe(password);
});
