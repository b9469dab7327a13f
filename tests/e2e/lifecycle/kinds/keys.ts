/** Secrets that nobody sends. A version works on a host whose programs get it in their variables. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PlanAnswer } from '@rollcall/protocol';
import { expect } from 'vitest';
import { startChild } from '../../harness/child.ts';
import type { Driver, Kind } from '../driver.ts';
import type { World } from '../world.ts';
import { adopt } from './common.ts';

const keysOn = (world: World, host: string, secret: string): string[] =>
  world.readFile(host, secret, 'env').trim().replace('KEYS=', '').split(',');

function declared(world: World, secret: string, declaration: object): Driver {
  return {
    secret,
    tokenFile: { secret, variable: 'KEYS' },
    create: () => world.fleet.ask('POST', '/v1/secrets', { name: secret, usedBy: ['all'], ...declaration }),
    read: (host) => world.readFile(host, secret, 'send'),
    works: async (value) =>
      world.hosts.map(
        (host) =>
          !world.readFile(host, secret, 'tokens.json').includes('withdrawn') &&
          keysOn(world, host, secret).includes(value),
      ),
    recover: () => adopt(world, secret),
  };
}

export const fixedValue: Kind = {
  name: 'fixed value',
  declaredAs: 'fixed',
  open: (world) => declared(world, 'pepper', { use: 'fixed' }),
};

export const signingKey: Kind = {
  name: 'signing key',
  declaredAs: 'signing_key',
  open: (world) => declared(world, 'session', { use: 'signs', lifetime: '1s', list: 'comma' }),
};

/** The data is the digest of the key that it needs. `npm run field` has real encryption. */
const DIGEST = `printf %s "$(echo "$KEYS" | cut -d, -f1)" | sha256sum`;
const WRITE = `${DIGEST} > "$DATA.new" && mv "$DATA.new" "$DATA"`;

export const encryptionKey: Kind = {
  name: 'encryption key',
  declaredAs: 'encryption_key',
  open(world) {
    const { fleet } = world;
    const plain = declared(world, 'data', { use: 'encrypts', list: 'comma' });
    const data = join(fleet.dir, 'encrypted');
    const readData = (): string => readFileSync(data, 'utf8').slice(0, 64);
    const isReadable = (host: string): boolean => {
      const needed = readData();
      return keysOn(world, host, 'data').some((key) => [needed, readData()].includes(hash('sha256', key)));
    };
    return {
      ...plain,
      async create() {
        await plain.create?.();
        await fleet.waitUntil('app-1 has the key', () => plain.read('app-1'));
        const args = [
          ...['run', '--state', fleet.stateOf('app-1'), '--config', join(fleet.dir, 'app-1.yaml')],
          ...['--secret', 'KEYS=data', '--name', 'notes', '--restart', '--start-timeout', '1s'],
          ...['--reencrypt', WRITE, '--verify', `${DIGEST} | cmp -s - "$DATA"`],
          ...['--', 'sh', '-c', `[ -e "$DATA" ] || { ${WRITE}; }; exec sleep 3000`],
        ];
        const daemon = startChild({ name: 'run', args, recorder: fleet.recorder, env: { DATA: data } });
        world.cleanups.push(() => daemon.kill('SIGTERM'));
        const canStart = async () => !(await fleet.ask<PlanAnswer>('GET', '/v1/secrets/data/plan')).refusal;
        await fleet.waitUntil('the hub knows the commands', canStart, { everyMs: 1_500, withinMs: 120_000 });
      },
      read(host) {
        expect(isReadable(host), `${host} can read the data`).toBe(true);
        return plain.read(host);
      },
    };
  },
};
