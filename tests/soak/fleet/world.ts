/** Sets the fleet up. Besides one `apply`, an operator only creates join tokens. */
import { join } from 'node:path';
import type { PoolTokenAnswer } from '@rollcall/protocol';
import { queryOnce } from '../../../examples/database/servers.ts';
import { Agent } from './agent.ts';
import { type AppHost, startAppHost } from './app-host.ts';
import { type EdgeHost, startEdgeHost } from './edge-host.ts';
import type { Secret, Site } from './site.ts';
import { startWebHost, type WebHost } from './web-host.ts';

export interface World extends Site {
  readonly edge: EdgeHost;
  /** The first one also has the job. */
  readonly apps: readonly [AppHost, ...AppHost[]];
  readonly issuer: Agent;
  /** The oldest host first. */
  readonly pool: WebHost[];
  readonly firstValues: Readonly<Record<Secret, string>>;
  readonly scaleOut: () => Promise<void>;
  readonly agents: () => readonly Agent[];
}

export async function startWorld(site: Site): Promise<World> {
  const { fleet, database } = site;
  const login = await database.addLogin('app_owner', 'app');
  await queryOnce(login, 'create table orders (id int)');
  await succeed(
    site,
    'apply',
    '-f',
    join(import.meta.dirname, '../fleet.yaml'),
    '--import',
    `app-db=${fleet.write('login', login)}`,
  );
  const joinToken = await succeed(site, 'host', 'join-token', '--hosts', 'edge-1,app-[1-3],db-1');
  const issuer = new Agent(site, 'db-1', joinToken, {
    issuers: [{ secret: 'app-db', ...database.settings, owner: 'app_owner', logins: ['app', 'app_b'] }],
  });
  const { token } = await fleet.ask<PoolTokenAnswer>('POST', '/v1/pools/web/token', {});

  const edge = await startEdgeHost(site, joinToken);
  const firstValues = { 'api-token': await site.storedToken(), 'app-db': login };
  const startApp = (number: number): Promise<AppHost> => startAppHost(site, joinToken, edge, number);
  const apps = [await startApp(1), await startApp(2), await startApp(3)] as const;
  const pool: WebHost[] = [];
  let machines = 0;
  const scaleOut = async (): Promise<void> => {
    machines += 1;
    pool.push(await startWebHost(site, token, edge, machines));
  };
  await scaleOut();
  await scaleOut();
  // Until now, the hub could rightly have called about hosts that had not joined.
  await site.restartHub('SIGTERM');
  const agents = (): Agent[] => [issuer, ...[edge, ...apps, ...pool].map(({ agent }) => agent)];
  return { ...site, edge, apps, issuer, pool, firstValues, scaleOut, agents };
}

export async function succeed({ fleet }: Site, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await fleet.rollcall(...args);
  if (code !== 0) throw new Error(`rollcall ${args.join(' ')} exited with ${code}:\n${stdout}${stderr}`);
  return stdout;
}
