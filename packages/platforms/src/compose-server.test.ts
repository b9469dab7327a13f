import { type Container, composeUnitOf } from '@rollcall/core/internal/units';
import { describe, expect, it } from 'vitest';
import {
  addressOfContainer,
  chooseServer,
  mysqlVariableOf,
  nameCallers,
  nameUses,
  splitLog,
  type WantedServer,
} from './compose-server.ts';

interface Traits {
  readonly variables?: readonly string[];
  readonly command?: readonly string[];
  readonly address?: string;
  readonly aliases?: readonly string[];
  readonly mounts?: readonly string[];
  readonly isOneOff?: boolean;
  readonly isStopped?: boolean;
}

function containerOf(
  name: string,
  { variables, command = ['sh'], address = '', aliases, mounts = [], isOneOff, isStopped }: Traits = {},
) {
  const [project, service] = name.split('/');
  const labels = { project, service, oneoff: isOneOff ? 'True' : 'False', 'project.working_dir': `/srv/${project}` };
  const Labels = Object.fromEntries(Object.entries(labels).map(([key, text]) => [`com.docker.compose.${key}`, text]));
  return {
    Name: `/${project}-${service}-1`,
    Labels,
    State: { Status: isStopped ? 'exited' : 'running' },
    Config: { Labels, Env: variables, Cmd: command, Image: 'postgres:17', Entrypoint: ['docker-entrypoint.sh'] },
    Mounts: mounts.map((Source) => ({ Source })),
    HostConfig: { NetworkMode: `${project}_default`, LogConfig: {} },
    NetworkSettings: { Networks: { default: { IPAddress: address, Aliases: aliases } } },
  } as unknown as Container & { Labels: Record<string, string> };
}

describe('the container of a server', () => {
  const all = [
    containerOf('shop/db', { command: ['-c', 'fsync=off'], aliases: ['primary'] }),
    containerOf('shop/web', { variables: ['URL=postgres://shop:a%2Fb@db/shop'] }),
    containerOf('blog/db', { variables: ['POSTGRES_PASSWORD=other'], command: ['postgres'] }),
    containerOf('blog/web', { variables: ['POSTGRES_PASSWORD=other'] }),
  ];
  const choose = (wanted: Partial<WantedServer>, among: readonly Container[] = all): string | undefined => {
    const found = chooseServer(among, { host: 'db', password: 'a/b', file: undefined, kind: 'postgres', ...wanted });
    return found && composeUnitOf(found);
  };

  it.each([
    [{ file: '/srv/blog/.env' }, 'compose:blog/db'],
    [{ file: '/root/copy.env' }, 'compose:shop/db'],
    [{ password: 'other' }, 'compose:blog/db'],
    [{ host: 'primary' }, 'compose:shop/db'],
    [{ host: 'shop-db-1' }, 'compose:shop/db'],
    [{ host: '', password: 'other' }, 'compose:blog/db'],
    [{ host: '' }, 'compose:shop/db'],
    [{ host: '', kind: 'mysql' as const }, undefined],
    [{ password: 'a' }, undefined],
    [{ host: 'db.example.com', file: '/srv/shop/.env' }, undefined],
  ])('for %o is %s', (wanted, unit) => expect(choose(wanted)).toBe(unit));

  it('belongs to the project that mounts the file from its own folder', () => {
    const among = [...all, containerOf('blog/exporter', { mounts: ['/srv/blog/exporter', '/srv'] })];
    const chooseFor = (file: string) => choose({ password: 'in no variable', file }, among);
    expect(chooseFor('/srv/blog/exporter/my.cnf')).toBe('compose:blog/db');
    expect(chooseFor('/srv/blog/exporter-old/my.cnf')).toBeUndefined();
    expect(chooseFor('/srv/other/my.cnf')).toBeUndefined();
  });

  it('is not guessed if two projects have the password', () => {
    const twins = [...all, containerOf('staging/db', { variables: ['POSTGRES_PASSWORD=other'] })];
    expect(() => choose({ password: 'other' }, twins)).toThrow(
      'matches several servers, compose:blog/db and compose:staging/db',
    );
    expect(choose({ password: 'other', file: '/srv/staging/.env' }, twins)).toBe('compose:staging/db');
  });

  it('may be stopped, but is never one of `compose run`', () => {
    const file = '/srv/shop/.env';
    expect(choose({ file }, [containerOf('shop/db', { isStopped: true })])).toBe('compose:shop/db');
    expect(choose({ file }, [containerOf('shop/db', { isOneOff: true })])).toBeUndefined();
  });

  it('has the address of its network, or that of the host', () => {
    const db = containerOf('shop/db', { address: '172.18.0.2' });
    expect(addressOfContainer(db)).toBe('172.18.0.2');
    expect(addressOfContainer({ ...db, HostConfig: { NetworkMode: 'host' } })).toBe('127.0.0.1');
    expect(addressOfContainer(containerOf('shop/db'))).toBeUndefined();
  });
});

describe('the service names of callers', () => {
  const web = containerOf('shop/web', { address: '172.18.0.3' });

  it('are remembered for two more calls after a container has exited', () => {
    const memory = { passes: [], clients: [] };
    const seen = [[web], [], [], []].map((running) => nameCallers(memory, running)('172.18.0.3'));
    expect(seen).toEqual(['compose:shop/web', 'compose:shop/web', 'compose:shop/web', '172.18.0.3']);
  });

  it('stay with a client whose address another container has just taken', () => {
    const memory = { passes: [], clients: [] };
    const db = containerOf('shop/db', { address: '172.18.0.3' });
    const seen = [web, db, db, db].map((one) => nameCallers(memory, [one])('172.18.0.3'));
    expect(seen).toEqual(['compose:shop/web', 'compose:shop/web', 'compose:shop/web', 'compose:shop/db']);
  });

  it('otherwise follow an address to its next container, also to one without a service', () => {
    const after = (next: typeof web): string => {
      const memory = { passes: [], clients: [] };
      nameCallers(memory, [web]);
      return nameCallers(memory, [next])('172.18.0.3');
    };
    expect(after(containerOf('shop/job', { address: '172.18.0.3', isOneOff: true }))).toBe('compose:shop/job');
    expect(after({ ...web, Labels: {} })).toBe('172.18.0.3');
  });
});

it('adds up the open connections of the containers of one service', () => {
  const uses = [
    { version: 1, address: '172.18.0.3', userAgent: '', open: 2 },
    { version: 1, address: '172.18.0.4', userAgent: '', open: 1 },
    { version: 2, address: '172.18.0.4', userAgent: '', open: 5 },
  ];
  expect(nameUses(uses, () => 'compose:shop/web').slice(1)).toEqual([
    { version: 1, address: 'compose:shop/web', userAgent: '', open: 3 },
    { version: 2, address: 'compose:shop/web', userAgent: '', open: 5 },
  ]);
});

it('prefers the variables of MariaDB to those of MySQL, as its image does', () => {
  const variables = new Map(Object.entries({ MYSQL_USER: 'a', MARIADB_USER: 'b', MYSQL_ROOT_PASSWORD_FILE: 'c' }));
  const names = ['USER', 'ROOT_PASSWORD', 'PASSWORD'];
  expect(names.map((name) => mysqlVariableOf(variables, name))).toEqual(['b', 'c', undefined]);
});

it('reads a log with and without the headers of the engine', () => {
  const frame = (text: string): Buffer => Buffer.from([2, 0, 0, 0, 0, 0, 0, text.length, ...Buffer.from(text)]);
  expect(splitLog(Buffer.concat(['one\n', 'tw', 'o\n'].map(frame)))).toEqual(['one', 'two']);
  expect(splitLog(Buffer.from('a terminal\r\ntwo\r\n'))).toEqual(['a terminal', 'two']);
  expect(splitLog(Buffer.alloc(0))).toEqual([]);
});
