/** An application goes from its own configuration file to a finished rotation, by answers on a terminal. */
import { randomBytes } from 'node:crypto';
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { SecretRow } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { queryOnce } from '../../../examples/database/servers.ts';
import { createFleet } from '../harness/fleet.ts';
import { findPostgres, startPostgresServer } from '../harness/postgres-server.ts';
import { type Dialog, runOnTerminal } from '../harness/terminal.ts';
import { HOST, hubFlags, IssuedSecret } from './issued-secret.ts';

const [PASSWORD, KEY, TOKEN] = [16, 32, 20].map((bytes) => randomBytes(bytes).toString('hex'));

// Runs only where PostgreSQL is installed.
it.runIf(findPostgres(15))(
  'imports all secrets of an INI file, and sets up the issuer',
  { timeout: 400_000 },
  async () => {
    const { port, dir, query, stop } = await startPostgresServer(15);
    onTestFinished(stop);
    // Root opens the socket as the user postgres.
    chmodSync(dir, 0o711);
    await query(`create role app login password '${PASSWORD}'`);
    const fleet = await createFleet({ hubFlags, master: null });
    onTestFinished(fleet.close);
    fleet.write('searched/notes', 'nothing');
    const config = `${fleet.stateOf(HOST)}.yaml`;
    const token = fleet.write('token', await fleet.addHost(HOST));
    await fleet.addHost('web-1');
    writeFileSync(config, '{}');
    fleet.startAgent(HOST, '--config', config, '--join', token);
    await fleet.waitUntil('the agent runs', () => fleet.agentStatus(HOST).catch(() => false), { withinMs: 90_000 });

    const env = {
      HOME: fleet.dir,
      PGHOST: dir,
      ROLLCALL_HUB: `unix:${join(fleet.dir, 'hub/operator.sock')}`,
      ROLLCALL_STATE: fleet.stateOf(HOST),
    };
    const type = async (args: readonly string[], dialog: Dialog): Promise<string> => {
      const { code, output } = await runOnTerminal(args, env, dialog);
      expect(code, output).toBe(0);
      expect(output).not.toMatch(/[\da-f]{32}/);
      return output;
    };
    const file = fleet.write(
      'shop.ini',
      `[database]\nDB_TYPE = postgres\nHOST = 127.0.0.1:${port}\nNAME = postgres\nUSER = app\nPASSWD = ${PASSWORD}\n[security]\nSECRET_KEY = ${KEY}\n[metrics]\nTOKEN = ${TOKEN}\n`,
    );
    const importAll = ['secret', 'import', '--env-file', file, '--used-by', HOST, '--ask'];

    const imported = await type(importAll, [
      [/Which host manages the login in DATABASE_PASSWD/, HOST],
      [/What is SECURITY_SECRET_KEY for/, 'fixed'],
      [/What is METRICS_TOKEN for/, '1'],
      [/Import 3 secrets\?/, 'y'],
      [/Set up the issuer of shop-database-passwd now/, 'n'],
    ]);
    expect(imported.match(/^ +rollcall .*/gm)).toEqual([
      '  rollcall agent issuer-setup shop-database-passwd  # on db-1',
      '  rollcall secret scan',
    ]);
    const { secrets } = await fleet.ask<{ secrets: SecretRow[] }>('GET', '/v1/secrets');
    expect(secrets.flatMap(({ name, use }) => (use ? `${name} ${use}` : [])).sort()).toEqual([
      'shop-metrics-token sent',
      'shop-security-secret-key fixed',
    ]);

    const repeated = await type(importAll, [
      [/Set up the issuer of shop-database-passwd now/, 'y'],
      [/CREATE ROLE.*Continue\?/, 'y'],
    ]);
    expect(repeated.match(/^ +rollcall .*/gm)).toEqual(['  rollcall secret scan']);

    const login = new IssuedSecret(fleet, 'shop-database-passwd');
    await login.until('the issuer reports', async () => (await login.show()).issuer?.kind);
    await type(
      ['rotation', 'start', 'shop-database-passwd', 'shop-metrics-token', '--auto', 'all', '--ask'],
      [
        [/Trust the reports of agents/, 'n'],
        [/shop-database-passwd would stop for logins_unlogged.*Accept this risk/, 'y'],
      ],
    );
    await login.reach('done');
    const url = `postgresql://app:${PASSWORD}@127.0.0.1:${port}/postgres`;
    await expect(queryOnce(url, 'select 1')).rejects.toThrow('password authentication failed');
  },
);
