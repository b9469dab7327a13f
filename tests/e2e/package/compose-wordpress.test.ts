/** WordPress with MariaDB and Redis in one Compose project. Neither server publishes a port, and `.env` has only passwords. */
import { hash } from 'node:crypto';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { prepareImage } from '../../field/harness/image.ts';
import { type Answers, typeOnTerminal } from '../../field/harness/terminal.ts';
import { findTool } from '../harness/tool.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, canBootMachines, type Machine } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

const DISK = {
  packages: ['docker.io', 'iptables', 'mariadb-server', 'redis-server', 'wordpress', 'php-cli', 'php-redis'],
  condaPackages: ['docker-compose=5.5.1'],
};
const first = (name: string): string => hash('sha256', name).slice(0, 40);
const YES: Answers = [[/\[y\/N\] $/, 'y']];
const BACKUP = `exec -T db sh -c 'mariadb-dump -u"$MARIADB_USER" -p"$MARIADB_PASSWORD" wordpress wp_options'`;

/** A Redis that saves its users, and a client that keeps its connection. */
const QUEUE = {
  services: {
    redis: {
      ...{ image: 'redis', pull_policy: 'never', command: '--aclfile /data/users.acl' },
      volumes: ['/usr:/usr:ro', './data:/data'],
    },
    worker: {
      ...{
        image: 'redis',
        pull_policy: 'never',
        stop_grace_period: '1s',
        restart: 'unless-stopped',
        volumes: ['/usr:/usr:ro'],
      },
      environment: { URL: '$REDIS_URL' },
      command: ['sh', '-c', 'exec stdbuf -oL redis-cli --no-auth-warning -u "$$URL" -r -1 -i 0.5 acl whoami'],
    },
  },
};

// Skipped without root, mmdebstrap, systemd-nspawn and micromamba.
describe.skipIf(!canBootMachines || !findTool('micromamba'))('WordPress in Compose', { timeout: 900_000 }, () => {
  let dir: string;
  let machine: Machine;
  const shows = (command: string, text: string): Promise<string> => {
    const script = `s=$({ ${command}; } 2>&1 | tr -s ' \\n' ' '); echo "$s"; echo "$s" | grep -q -- '${text}'`;
    return waitUntil(script, () => machine.run(script), {
      refusals: ['exited with'],
      withinMs: 300_000,
      everyMs: 2_000,
    });
  };
  const compose = (words: string, project = 'blog'): Promise<string> =>
    machine.run(`cd /srv/${project}; /usr/local/bin/docker-compose ${words} 2>&1`);
  /** Resolves to the output of a command that succeeds on a terminal. */
  const type = async (command: string, answers: Answers = YES): Promise<string> => {
    const read = (path: string): string => readFileSync(join(dir, 'web', path), 'utf8');
    const { status, output } = await typeOnTerminal(
      { until: (what, find, withinMs = 0) => waitUntil(what, find, { withinMs, everyMs: 300 }) },
      { ...machine, name: 'web', read },
      command,
      answers,
    );
    expect(status, output).toBe(0);
    return output;
  };
  const printedIn = (output: string, start: string): string =>
    new RegExp(`^ +(${start}.*)$`, 'm').exec(output)?.[1] ?? expect.unreachable(output);
  const flat = (text: string): string => text.replaceAll(/\s+/g, ' ');
  /** The headers and the text of the feed, which needs no theme. */
  const visit = (): Promise<string> =>
    machine.run(`php -r '$page = file_get_contents("http://127.0.0.1:8080/?feed=rss2") or exit(1);
      echo implode("\\n", $http_response_header), $page;'`);
  const countVisits = async (): Promise<number> => Number(/X-Visits: (\d+)/.exec(await visit())?.[1]);
  /** How many containers each service has got since the last call. */
  const takeCreated = async (): Promise<Record<string, number>> => {
    const lines = (await machine.run('cat created; : > created')).split('\n').filter(Boolean);
    return Object.fromEntries([...Map.groupBy(lines, String)].map(([service, { length }]) => [service, length]));
  };
  const logIn = (password: string): Promise<string> =>
    compose(`exec -T wordpress mariadb -h db -u wordpress -p${password} -Ne 'select 1'`);
  const ping = (password: string): Promise<string> =>
    compose(`exec -T wordpress redis-cli -h redis --no-auth-warning -a ${password} ping`);
  const passwordOf = (name: string): Promise<string> => machine.run(`sed -n 's/^${name}=//p' /srv/blog/.env`);

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await prepareImage(DISK), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    cpSync(join(import.meta.dirname, 'compose/wordpress'), join(dir, 'web/root/files'), { recursive: true });
    await machine.run(`dpkg -i rollcall_*.deb; systemctl start docker; sh files/build-images.sh
      printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/srv]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent
      mkdir /srv/blog; cp files/compose.yaml /srv/blog`);
    const passwords = ['DB_ROOT', 'DB', 'REDIS'].map((name) => `${name}_PASSWORD=${first(name)}\n`);
    machine.write('/srv/blog/.env', passwords.join(''));
    machine.write(
      '/root/watch.sh',
      `docker events -f type=container -f event=create --format '{{index .Actor.Attributes "com.docker.compose.service"}}' >> /root/created`,
    );
    await compose('up --detach --wait');
    await machine.run(`touch created; systemd-run sh /root/watch.sh
      php -r 'file_get_contents("http://127.0.0.1:8080/wp-admin/install.php?step=2", false, stream_context_create(["http" => [
        "method" => "POST", "header" => "Content-Type: application/x-www-form-urlencoded", "timeout" => 200,
        "content" => "weblog_title=Field+notes&user_name=editor&admin_email=editor@example.com"]]));'`);
    expect(await visit()).toMatch(/X-Login: wordpress@.*Field notes/s);
  }, 1_200_000);

  afterAll(async () => {
    await machine?.stop();
    rmSync(dir, { recursive: true });
  });

  it('imports both passwords and sets up the issuer, without a question about the project', async () => {
    const output = await type('rollcall secret import --env-file /srv/blog/.env --ask');
    expect(flat(output)).toContain('the login wordpress at compose:blog/db');
    expect(flat(output)).toContain('REDIS_PASSWORD: the --requirepass of compose:blog/redis');
    expect(flat(output)).toContain('DB_ROOT_PASSWORD: left out');
    expect(output).toContain('The issuer of blog-db works');
    for (const name of ['DB_ROOT', 'DB', 'REDIS']) expect(output).not.toContain(first(name));
  });

  it('connects WordPress and Redis, and explains why it leaves the database out', async () => {
    const scan = await shows('rollcall secret scan', 'compose:blog/wordpress.*rollcall service connect');
    expect(scan).not.toContain('compose:blog/db');
    const output = await type('rollcall service connect', [[/(?:Request|Command): $/, ''], ...YES]);
    expect(flat(output)).toContain('compose:blog/db reads MARIADB_PASSWORD only at its first start');
    expect(printedIn(output, 'rollcall service connect')).toBe('rollcall service connect compose:blog/db');
    await machine.run(printedIn(output, 'rollcall secret policy'));
    expect(await takeCreated()).toEqual({});
  });

  it('rotates the login with two new containers of WordPress and none of the database', async () => {
    expect(await logIn(first('DB'))).toBe('1');
    await compose(BACKUP);
    await shows('rollcall rotation plan blog-db --json', '"blockers":\\[\\]');
    await type('rollcall rotation start blog-db --auto all --ask');
    await shows('rollcall rotation status blog-db', '3: done');
    expect(await takeCreated()).toEqual({ wordpress: 2 });
    expect(await visit()).toMatch(/X-Login: wordpress@.*Field notes/s);
    await expect(logIn(first('DB'))).rejects.toThrow('Access denied');
    expect(await logIn(await passwordOf('DB_PASSWORD'))).toBe('1');
    expect(await machine.run('cmp files/compose.yaml /srv/blog/compose.yaml')).toBe('');
  });

  it('rotates the password of Redis with one new container of each, and keeps its data', async () => {
    const visits = await countVisits();
    expect(await ping(first('REDIS'))).toBe('PONG');
    await type('rollcall rotation start blog-redis --auto all --ask');
    await shows('rollcall rotation status blog-redis', '2: done');
    const { verification } = JSON.parse(await machine.run('rollcall rotation status blog-redis --json'));
    expect(verification).toMatchObject({ verified: true });
    expect(await takeCreated()).toEqual({ wordpress: 1, redis: 1 });
    expect(await countVisits()).toBeGreaterThan(visits);
    expect(await ping(first('REDIS'))).toContain('WRONGPASS');
    expect(await ping(await passwordOf('REDIS_PASSWORD'))).toBe('PONG');
  });

  it('reports the stale variable until the printed command has updated it', async () => {
    await expect(compose(BACKUP)).rejects.toThrow('Access denied');
    const status = await shows('rollcall rotation status blog-db', 'stale copy MARIADB_PASSWORD in compose:blog/db');
    await compose(/`docker compose (up [^`]+)`/.exec(status)?.[1] ?? expect.unreachable(status));
    await compose('up --detach --wait');
    await compose(BACKUP);
    await shows('rollcall rotation status blog-db | grep -c "stale copy"', '^0');
    expect(await takeCreated()).toMatchObject({ db: 1 });
  });

  it('ends a leaked password after that restart, and reports the copy of the destroyed version', async () => {
    const leaked = await passwordOf('DB_PASSWORD');
    await machine.run('rollcall rotation start blog-db --reason leak --deadline 2h --auto all');
    await shows('rollcall rotation status blog-db', '5: done.*stale copy MARIADB_PASSWORD');
    await expect(logIn(leaked)).rejects.toThrow('Access denied');
    expect(await visit()).toMatch(/X-Login: wordpress@.*Field notes/s);
    expect(await takeCreated()).toEqual({ wordpress: 2 });
  });

  it('keeps the variable current once the database is connected too', async () => {
    await compose('up --detach --wait');
    expect(flat(await type('rollcall service connect compose:blog/db'))).toContain('restarts the database up to twice');
    await takeCreated();
    await type('rollcall rotation start blog-db --auto all --ask');
    expect(await shows('rollcall rotation status blog-db', '7: done')).not.toContain('stale copy');
    await compose(BACKUP);
    expect(await takeCreated()).toEqual({ wordpress: 2, db: 2 });
  });

  it('gives an issuer to a Redis that saves its users, and none to one with --requirepass', async () => {
    const password = await passwordOf('REDIS_PASSWORD');
    await expect(
      machine.run(`echo redis://:${password}@redis | rollcall agent issuer-setup cache --file - --yes`),
    ).rejects.toThrow(/issuer_setup_failed.*cutover/s);

    await machine.run('mkdir -p /srv/queue/data');
    const users = [`default on >${first('admin')}`, `jobs on >${first('jobs')}`];
    machine.write('/srv/queue/data/users.acl', users.map((user) => `user ${user} ~* &* +@all\n`).join(''));
    machine.write('/srv/queue/.env', `REDIS_URL=redis://jobs:${first('jobs')}@redis\n`);
    machine.write('/srv/queue/compose.yaml', JSON.stringify(QUEUE));
    await compose('up --detach --wait', 'queue');
    const source = '--env-file /srv/queue/.env --variable REDIS_URL';
    const output = await machine.run(`rollcall secret import jobs ${source} --issuer web --used-by web
      echo ${first('admin')} | rollcall agent issuer-setup jobs ${source} --admin-password-file - --yes 2>&1`);
    expect(output).toContain('container: "compose:queue/redis"');
    await shows('rollcall service connect compose:queue/worker --start-timeout 3s --yes && echo joined', 'joined');
    await shows('rollcall rotation plan jobs', 'compose:queue/worker');
    await machine.run('rollcall rotation start jobs --auto all');
    await shows('rollcall rotation status jobs', '2: done');
    await shows('docker logs --tail 1 queue-worker-1', '^jobs_b');
    const old = `exec -T worker redis-cli --no-auth-warning -u redis://jobs:${first('jobs')}@redis ping`;
    expect(await compose(old, 'queue')).toContain('WRONGPASS');
  });

  it('imports a bare password from a script, and finds the server of a login in a mounted file', async () => {
    const common = { image: 'mariadb', pull_policy: 'never' };
    const login = { MARIADB_USER: 'app', MARIADB_PASSWORD: '$DB_PASSWORD', MARIADB_DATABASE: 'app' };
    const db = {
      ...common,
      volumes: ['/usr:/usr:ro'],
      environment: { ...login, MARIADB_ROOT_PASSWORD: first('root') },
      healthcheck: { test: 'mariadb-admin ping --protocol=tcp --user=healthcheck', interval: '2s', start_period: '3m' },
    };
    const exporter = { ...common, entrypoint: ['sleep', '900'], volumes: ['/usr:/usr:ro', './exporter:/exporter'] };
    await machine.run('mkdir -p /srv/mail/exporter');
    machine.write('/srv/mail/.env', `DB_PASSWORD=${first('mail')}\n`);
    machine.write(
      '/srv/mail/exporter/my.cnf',
      `[client]\nhost = db\ndatabase = app\nuser = stats\npassword = ${first('stats')}\n`,
    );
    machine.write('/srv/mail/compose.yaml', JSON.stringify({ services: { db, exporter } }));
    await compose('up --detach --wait', 'mail');
    const addUser = `CREATE USER stats IDENTIFIED BY '${first('stats')}'; GRANT SELECT ON app.* TO stats`;
    await compose(`exec -T db mariadb -p${first('root')} -e "${addUser}"`, 'mail');

    for (const [name, source] of [
      ['mail', '--env-file /srv/mail/.env --variable DB_PASSWORD --database mysql'],
      [
        'stats',
        '--env-file /srv/mail/exporter/my.cnf --variable CLIENT_USER,CLIENT_PASSWORD,CLIENT_HOST,CLIENT_DATABASE --database mysql',
      ],
    ]) {
      const output = await machine.run(`rollcall secret import ${name} ${source} --issuer web
        rollcall agent issuer-setup ${name} ${source} --yes 2>&1`);
      expect(flat(output)).toMatch(new RegExp(`container: "compose:mail/db".*The issuer of ${name} works`));
    }
  });

  it('does not propose a database for a password that only a script of its first start reads', async () => {
    const variables = { MARIADB_ROOT_PASSWORD: 'unused', MARIADB_PASSWORD: 'unused', JOB_PASSWORD: '$JOB_PASSWORD' };
    const serverWith = (...volumes: string[]): object => ({
      ...{ image: 'mariadb', pull_policy: 'never', volumes: ['/usr:/usr:ro', ...volumes] },
      environment: { ...variables, MARIADB_USER: 'app', MARIADB_DATABASE: 'app' },
    });
    const services = { scripted: serverWith('./job.sh:/docker-entrypoint-initdb.d/job.sh'), plain: serverWith() };
    await machine.run('mkdir /srv/flows');
    machine.write('/srv/flows/job.sh', `mariadb -punused -e "CREATE USER job IDENTIFIED BY '$JOB_PASSWORD'"\n`);
    machine.write('/srv/flows/.env', `JOB_PASSWORD=${first('job')}\n`);
    machine.write('/srv/flows/compose.yaml', JSON.stringify({ services }));
    await compose('up --detach', 'flows');
    await machine.run(
      'rollcall secret import job --env-file /srv/flows/.env --variable JOB_PASSWORD --format keep --used-by web',
    );
    expect(await shows('rollcall secret scan job', 'compose:flows/plain')).not.toContain('compose:flows/scripted');
  });
});
