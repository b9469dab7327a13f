/** Reads the whole state of a MySQL or MariaDB server with its own tools. */
import type { Account } from '@rollcall/core/internal/credentials';
import type { MysqlFlavor, Running } from '../../e2e/harness/mysql-server.ts';
import { findServer, findTool, runTool } from '../../e2e/harness/tool.ts';

const clients = {
  mysql: { dump: findServer('mysql-client', 'mysqldump'), shell: findServer('mysql-client', 'mysql') },
  mariadb: { dump: findTool('mariadb-dump'), shell: findTool('mariadb') },
};
const DUMP = ['--routines', '--events', '--triggers', '--no-tablespaces', '--skip-comments'];
const SYSTEM = `('mysql', 'sys', 'information_schema', 'performance_schema')`;

export function hasClients(flavor: MysqlFlavor): boolean {
  return Object.values(clients[flavor]).every(Boolean);
}

/** Leaves out `app_b`, the password and lock of `app`, and the positions of replication. */
export async function snapshotOf(flavor: MysqlFlavor, { query, socket }: Running): Promise<unknown> {
  // MariaDB installs an account for the machine's name, and does not load it under skip-name-resolve.
  const isCompared = `user <> 'app_b' and (host = 'localhost' or binary lower(host) <> binary lower(@@hostname))`;
  const column = async (text: string): Promise<string[]> =>
    (await query<object>(text)).map((row) => Object.values(row).join('='));
  const names = await column(
    `select concat(quote(user), if(host = '', '', concat('@', quote(host)))) from mysql.user where ${isCompared} order by 1`,
  );
  const accounts: string[] = [];
  for (const name of names) {
    const lines = [
      ...(name.includes('@') ? await column(`show create user ${name}`) : []),
      ...(await column(`show grants for ${name}`)),
    ];
    const hide = (line: string): string =>
      line.replace(/(AS|PASSWORD) '(?:[^'\\]|\\.)*'/s, '$1').replace(/ ACCOUNT (?:UN)?LOCK/, '');
    accounts.push(...(name.startsWith(`'app'@`) ? lines.map(hide) : lines).sort());
  }
  const databases = await column(
    `select schema_name from information_schema.schemata where schema_name not in ${SYSTEM} order by 1`,
  );
  return {
    accounts,
    secondPasswords:
      flavor === 'mysql' && (await column(`select user from mysql.user where user_attributes like '%additional%'`)),
    variables: await column(`show global variables where variable_name not rlike '^gtid_.*(pos|state)$'`),
    data: await run(clients[flavor].dump, [`--socket=${socket}`, '--user=root', ...DUMP, '--databases', ...databases]),
  };
}

/** Restores in place, and returns a dump of the result. */
export async function dumpAndRestore(
  flavor: MysqlFlavor,
  port: number,
  database: string,
  { user, password }: Account,
): Promise<string> {
  const target = ['--host=127.0.0.1', `--port=${port}`, `--user=${user}`, database];
  const dump = (): Promise<string> => run(clients[flavor].dump, [...DUMP, ...target], password);
  await run(clients[flavor].shell, target, password, await dump());
  return dump();
}

async function run(program: string | undefined, args: readonly string[], password = '', input = ''): Promise<string> {
  const ran = await runTool(program ?? '', ['--no-defaults', ...args], {
    env: { MYSQL_PWD: password },
    input,
    withinMs: 120_000,
  });
  if (ran.code !== 0) throw new Error(ran.stderr);
  return ran.stdout.toString();
}
