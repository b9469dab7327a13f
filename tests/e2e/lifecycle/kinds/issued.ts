/** Credentials that another system checks. */
import { once } from 'node:events';
import { mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { hasMysql } from '../../harness/mysql-server.ts';
import { succeed } from '../../harness/operations.ts';
import { findPostgres } from '../../harness/postgres-server.ts';
import { findRedis } from '../../harness/redis-server.ts';
import { sweepsAll } from '../../harness/sweep.ts';
import { type DatabaseLogin, startMysqlLogin, startPostgresLogin, startRedisLogin } from '../../issuers/databases.ts';
import type { Driver, Kind } from '../driver.ts';
import type { World } from '../world.ts';
import { adopt, newKey } from './common.ts';

function issued(world: World, secret: string, value: string): Omit<Driver, 'works'> {
  return {
    secret,
    tokenFile: { secret },
    create: () =>
      world.fleet.ask('POST', `/v1/secrets/${secret}/issuer`, { host: world.keeper, value, usedBy: ['all'] }),
    read: (host) => world.readFile(host, secret, 'send'),
    recover: () => adopt(world, secret),
  };
}

export const issuedByCommand: Kind = {
  name: 'key from a command',
  declaredAs: 'issued',
  open(world) {
    const dir = join(world.fleet.dir, 'vendor');
    const first = newKey();
    mkdirSync(dir);
    writeFileSync(join(dir, first), '1\n');
    const isEnabled = (key: string) => Boolean(statSync(join(dir, key), { throwIfNoEntry: false })?.size);
    return {
      ...issued(world, 'storage', first),
      issuer: { command: ['/bin/sh', join(import.meta.dirname, 'vendor.sh'), dir] },
      works: async (key) => [isEnabled(key)],
      remaining: async () => readdirSync(dir).filter(isEnabled).length,
    };
  },
};

function databaseLogin(name: string, isAvailable: unknown, start: () => Promise<DatabaseLogin>): Kind {
  const secret = name.toLowerCase().replace(' ', '-');
  return {
    name: `${name} login`,
    declaredAs: 'issued',
    isAvailable: Boolean(isAvailable),
    async open(world) {
      const { fleet } = world;
      const { url: first, issuer, accepts, remaining, stop } = await start();
      world.cleanups.push(stop);
      const flags = ['--file', fleet.write(`${secret}.url`, first), '--issuer', world.keeper, '--used-by', 'all'];
      return {
        ...issued(world, secret, first),
        // The cases follow one leg.
        issuer: { ...issuer, alternate: true },
        create: () => succeed(fleet, 'secret', 'import', secret, ...flags),
        read: (host) => world.readFile(host, secret, 'url'),
        secretPart: (url) => decodeURIComponent(new URL(url).password),
        works: async (url) => [await accepts(url)],
        remaining,
      };
    },
  };
}

/** The sample has one server. The other issuers also rotate in `issuers/connection-pools.test.ts`. */
export const databaseLogins: readonly Kind[] = [
  databaseLogin('PostgreSQL 15', findPostgres(15), () => startPostgresLogin(15, false)),
  ...(sweepsAll
    ? [
        databaseLogin('PostgreSQL 18', findPostgres(18), () => startPostgresLogin(18, false)),
        databaseLogin('MariaDB', hasMysql('mariadb'), () => startMysqlLogin('mariadb')),
        databaseLogin('Redis', findRedis('redis'), () => startRedisLogin('redis')),
        databaseLogin('MySQL', hasMysql('mysql'), () => startMysqlLogin('mysql')),
        databaseLogin('Valkey', findRedis('valkey'), () => startRedisLogin('valkey')),
      ]
    : []),
];

export const issuedByHand: Kind = {
  name: 'key by hand',
  declaredAs: 'issued_by_hand',
  async open(world) {
    const first = newKey();
    const valid = new Set([first]);
    const byVersion = new Map([[1, first]]);
    const vendor = createServer(({ headers }, response) => {
      response.writeHead(valid.has(String(headers['x-api-key'])) ? 200 : 401).end();
    });
    await once(vendor.listen(0, '127.0.0.1'), 'listening');
    world.cleanups.push(() => vendor.close());
    return {
      ...issued(world, 'mail', first),
      issuer: { header: 'X-Api-Key', test_url: `http://127.0.0.1:${(vendor.address() as AddressInfo).port}/` },
      works: async (key) => [valid.has(key)],
      remaining: async () => valid.size,
      async start(terms) {
        const value = newKey();
        valid.add(value);
        const { rotation } = await world.fleet.ask<RotationStatus>('POST', '/v1/secrets/mail/versions', {
          ...terms,
          value,
        });
        byVersion.set(rotation.to, value);
      },
      revoke: (version) => void valid.delete(byVersion.get(version) ?? ''),
    };
  },
};
