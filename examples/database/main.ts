/**
 * The example that `npm run database` runs. It rotates a PostgreSQL password three times while programs run queries,
 * and fails if any of their queries fails:
 * 1. The first rotation locks out a forgotten job, and `secret enable` temporarily restores the job's old password.
 * 2. The second rotation is rolled back after all programs have switched to the new password.
 * 3. The third rotation completes normally.
 *
 * It starts a hub (the Rollcall server) and two agents (the daemons on hosts) on this machine. The agent of `db-1` is
 * the issuer, which changes the passwords in PostgreSQL. The agent of `web-1` writes the current credential to a token
 * file, a directory that the programs read. The example needs PostgreSQL and `psql`, and also uses PgBouncer if it is
 * installed.
 */
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RotationStatus, SecretRow } from '@rollcall/protocol';
import { freePort } from '../quickstart/free-port.ts';
import { Terminal } from '../quickstart/terminal.ts';
import { startClients } from './clients.ts';
import { queryOnce, startDatabase } from './servers.ts';

const database = await startDatabase().catch((error: unknown) => {
  process.stderr.write(`${(error as Error).message}\n`);
  process.exit(1);
});
const dir = realpathSync(mkdtempSync(join(tmpdir(), 'rollcall-')));
const tokenFile = join(dir, 'app-db');
const terminal = new Terminal(dir);
const { ask, say, type, until } = terminal;
let stopClients: ReturnType<typeof startClients> | undefined;

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => terminal.interrupt());

try {
  const oldUrl = await setUp();
  await rotateWithForgottenJob(() => queryOnce(oldUrl, 'select count(*) from orders', 'monthly-invoices'));
  say('The second rotation is rolled back after all programs have switched.');
  await switchPrograms();
  await type('rotation', 'rollback', 'app-db', '--reason', 'example', '--yes');
  await finish('rolled_back');
  say('The third one runs to its end.');
  await switchPrograms();
  await finish('done');
  await type('secret', 'versions', 'app-db');

  const { queries = 0, failures = [] } = (await stopClients?.()) ?? {};
  if (failures.length > 0) throw new Error(`${failures.length} queries failed: ${failures[0]}`);
  const rows = await database.query<{ line: string }>(
    `select format('  %s as %s: %s', program, login, count(*)) as line from orders group by program, login order by 1`,
  );
  say(`Done. The programs ran ${queries} queries, and none failed.`, ...rows.map(({ line }) => line));
} catch (error) {
  if (!terminal.isInterrupted) {
    say(
      `FAILED: ${(error as Error).message}`,
      `The logs are in ${dir}/logs.`,
      (await terminal.run('rotation', 'status', 'app-db')).text,
    );
    process.exitCode = 1;
  }
} finally {
  await stopClients?.();
  await terminal.stop();
  database.stop();
  if (process.exitCode !== 1) rmSync(dir, { recursive: true });
}

/**
 * Creates the database login, starts the hub and the agents, imports the login as the secret `app-db`, and starts the
 * programs. Returns the database URL with the original password.
 */
async function setUp(): Promise<string> {
  const pooler = await database.startPgBouncer().catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return undefined;
  });
  say(
    'A connection pool and short psql runs use one PostgreSQL login,',
    pooler === undefined ? 'directly, because PgBouncer is not installed.' : 'both directly and through PgBouncer.',
  );
  const url = await database.addLogin('app_owner', 'app', pooler);
  await queryOnce(url, 'create table orders (login text, program text)', 'web');
  writeFileSync(join(dir, 'app.env'), `DATABASE_URL=${url}\n`, { mode: 0o600 });
  await terminal.run('hub', 'init', '--dir', 'hub', '--listen', `127.0.0.1:${await freePort()}`);
  // Shorter than the defaults, so that the example ends within about a minute.
  const times = ['--heartbeat', '300ms', '--quiet-window', '2s'];
  terminal.startRollcall(
    'hub',
    'hub',
    'start',
    '--dir',
    'hub',
    ...times,
    '--metrics',
    '127.0.0.1:0',
    '--dashboard',
    '127.0.0.1:0',
  );
  await terminal.untilHubAnswers();
  await type('host', 'join-token', '--hosts', 'db-1,web-1', '>', 'join-token');

  mkdirSync(join(dir, 'jobs'));
  writeFileSync(join(dir, 'jobs/vacuum.sh'), 'psql -c vacuum\n');
  const agents = {
    'db-1': {
      issuers: [
        {
          secret: 'app-db',
          ...database.settings,
          ...(pooler !== undefined && database.poolerSettings(pooler)),
          owner: 'app_owner',
          logins: ['app', 'app_b'],
        },
      ],
    },
    'web-1': { token_files: [{ name: 'app-db', secret: 'app-db', path: tokenFile, send_only: true }] },
  };
  for (const [host, settings] of Object.entries(agents)) {
    const config = { host, state: join(dir, host), scan_paths: [join(dir, 'jobs')], ...settings };
    writeFileSync(join(dir, `${host}.yaml`), JSON.stringify(config));
    terminal.startRollcall(host, 'agent', 'start', '--config', `${host}.yaml`, '--join', 'join-token');
  }
  await type(...'secret import app-db --env-file app.env --variable DATABASE_URL --issuer db-1'.split(' '));
  await until(
    'the agents are ready',
    async () => existsSync(tokenFile) && (await secret()).issuer?.problem === undefined,
  );
  stopClients = startClients(tokenFile, pooler === undefined ? [database.port] : [database.port, pooler]);
  return url;
}

/**
 * Runs a rotation while `runJob` keeps using the original password. It shows that Rollcall reports the job, that the
 * job fails once the rotation is done, and that `secret enable` makes it work again.
 */
async function rotateWithForgottenJob(runJob: () => Promise<unknown>): Promise<void> {
  const jobSucceeds = () => runJob().then(Boolean, () => false);
  await switchPrograms();
  say('The programs have switched. But a job on a machine without an agent', 'still has the old password:');
  await until('the job is named', async () => {
    await runJob();
    return (await status()).blockers.some(({ userAgent }) => userAgent === 'monthly-invoices');
  });
  await type('rotation', 'status', 'app-db');
  say('Suppose that you overlook it, and continue after the quiet window.');
  await finish('done');
  if (await jobSucceeds()) throw new Error('the old password still works');
  say('The next run of the job is refused. One command brings it back:');
  await type('secret', 'enable', 'app-db', '--version', '1', '--for', '1h');
  await until('the job works again', jobSucceeds);
  say('The job works again. Once it reads a token file, end the exception:');
  await type('secret', 'disable', 'app-db', '--version', '1', '--yes');
}

/** Starts a rotation, and waits for the observe phase, in which all known programs use the new credential. */
async function switchPrograms(): Promise<void> {
  await type('rotation', 'start', 'app-db', '--auto');
  await until('the programs have switched', async () => (await status()).rotation.phase === 'observe');
}

/**
 * Waits until the rotation reaches the phase `end`. Advances it whenever it has no blockers and is waiting for an
 * operator.
 */
async function finish(end: string): Promise<void> {
  await until(`the rotation is ${end}`, async () => {
    const {
      rotation: { phase },
      blockers,
      advancesAutomatically,
    } = await status();
    if (phase === end) return true;
    if (blockers.length === 0 && !advancesAutomatically)
      await type('rotation', 'advance', 'app-db', '--from', phase, '--yes');
    return false;
  });
}

function status(): Promise<RotationStatus> {
  return ask('rotations/app-db');
}

function secret(): Promise<SecretRow> {
  return ask('secrets/app-db');
}
