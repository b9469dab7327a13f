/** Unchanged programs with granted names, CRLs and JWT-SVIDs. The tests share one fleet, and run in order. */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { get } from 'node:https';
import { dirname, join } from 'node:path';
import type { RevocationsAnswer, RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Child, root, startChild } from './harness/child.ts';
import { findHaproxy, findNginx } from './harness/debian-tools.ts';
import { freePort } from './harness/fleet.ts';
import { startPostgres } from './harness/postgres.ts';
import { skipJwtWait } from './harness/skip-jwt-wait.ts';
import { findTool, runTool } from './harness/tool.ts';
import { useFleet } from './harness/use-fleet.ts';
import { hasVault, startVault, type Vault } from './harness/vault.ts';
import { sleep } from './harness/wait-until.ts';
import { whileCalling } from './harness/while-calling.ts';

const nginx = await findNginx();
const haproxy = await findHaproxy();
const absent = ['psql', 'redis-server', 'curl', 'openssl'].find((name) => findTool(name) === undefined);
const postgres = (nginx.missing ?? haproxy.missing ?? absent) === undefined ? await startPostgres() : undefined;
if (postgres === undefined) console.warn('skipped: needs nginx, HAProxy, PostgreSQL, Redis, curl and openssl');
const protos = join(process.env['ROLLCALL_VECTORS'] ?? join(root, '../shared/vectors'), 'spiffe/proto');

const IDENTITY = '/service/control-plane';
const ID = `spiffe://rollcall.internal${IDENTITY}`;
const NAME = 'db-1.example.test';
/** Only the name that clients expect. They connect to 127.0.0.1, which is the hub's address. */
const ADDRESS = '127.0.0.2';

// Skipped without one of the programs.
describe.skipIf(postgres === undefined)('ordinary programs', () => {
  const fleet = useFleet({ hubFlags: ['--heartbeat', '500ms', '--quiet-window', '1s'] });
  const agents = new Map<string, Child>();
  const servers: ChildProcess[] = [];
  const ports = { nginx: 0, haproxy: 0, jwt: 0, redis: 0, check: 0 };
  const pgDir = dirname(postgres?.passwordFile ?? '');
  let vault: Vault | undefined;

  const at = (name: string) => join(fleet().dir, name);
  const read = (name: string) => readFileSync(at(name), 'utf8');
  const file = (name: string, identity: string, more = {}) => ({ name, path: at(name), identity, ...more });
  const until = (what: string, probe: () => unknown) => fleet().waitUntil(what, probe, { withinMs: 120_000 });
  const lacking = async () => (await fleet().ask<RevocationsAnswer>('GET', '/v1/revocations')).lacking;
  const settled = () => until('every host has the list', async () => (await lacking()).length === 0);

  async function rollcall(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await fleet().rollcall(...args);
    expect(code, stderr).toBe(0);
    return stdout;
  }

  async function run(program: string, args: readonly string[], input = ''): Promise<string> {
    const { code, stdout, stderr } = await runTool(program, args, {
      input,
      env: { PGPASSWORD: postgres?.password ?? '' },
    });
    return code === 0 ? stdout.toString().trim() : `${program}: ${stderr}`;
  }

  function startAgent(name: string): void {
    const nodeArgs = ['--import', join(import.meta.dirname, 'harness/skip-hours.mjs')];
    const args = ['agent', 'start', '--config', at(`${name}.yaml`)];
    agents.set(name, startChild({ name, args, recorder: fleet().recorder, nodeArgs }));
  }

  async function addAgent(name: string, settings: object): Promise<void> {
    const token = fleet().write(`${name}.token`, await fleet().addHost(name));
    fleet().write(`${name}.yaml`, JSON.stringify({ state: fleet().stateOf(name), join: token, ...settings }));
    startAgent(name);
  }

  const psql = (name: string) => {
    const tls = `sslmode=verify-full sslrootcert=${at('api-1/bundle.pem')}`;
    return run('psql', [
      '-XAtc',
      "select 'ok'",
      `host=${name} hostaddr=127.0.0.1 port=${postgres?.port} user=postgres ${tls}`,
    ]);
  };
  /** curl opens the file twice, so it gets a copy. Calls overlap, so each has its own. */
  const curl = (name: string, port: number) => {
    const copy = fleet().write(`${randomUUID()}.pem`, read('api-1/combined.pem'));
    const tls = ['--cacert', at('api-1/bundle.pem'), '--cert', copy];
    return run('curl', ['-sS', ...tls, '--connect-to', `::127.0.0.1:${port}`, `https://${name}/`]);
  };
  const redis = () =>
    run(
      'redis-cli',
      `-h 127.0.0.1 -p ${ports.redis} --tls --sni ${NAME} --cacert ${at('api-1/bundle.pem')} echo ok`.split(' '),
    );
  const sendJwt = (port: number, name: string) =>
    fetch(`http://127.0.0.1:${port}/v1/check`, {
      headers: { authorization: `Bearer ${read(`${name}/jwt`)}`, connection: 'close' },
    });
  const jwtStatuses = (name: string) =>
    Promise.all([ports.jwt, ports.check].map(async (port) => (await sendJwt(port, name)).status));
  const callAll = async () =>
    (
      await Promise.all([
        psql(NAME),
        redis(),
        curl(NAME, ports.nginx),
        curl(ADDRESS, ports.haproxy),
        jwtStatuses('api-1-billing'),
      ])
    ).join();
  const ALL_FINE = 'ok,ok,ok,ok,200,200';

  function proxiesAccept(pair: string, ca = read('nginx/bundle.pem')): Promise<boolean[]> {
    const options = { cert: pair, key: pair, ca, servername: NAME, agent: false };
    const ask = (port: number) =>
      new Promise<boolean>((resolve) => {
        const request = get(`https://127.0.0.1:${port}`, options, (answer) =>
          resolve(answer.resume().statusCode === 200),
        );
        request.on('error', () => resolve(false));
      });
    return Promise.all([ask(ports.nginx), ask(ports.haproxy)]);
  }

  const example = (page: string, language: string) =>
    (readFileSync(join(root, 'docs', page), 'utf8').split(`\`\`\`${language}\n`)[1] ?? '')
      .replace(/```.*/s, '')
      .replaceAll('/etc/rollcall/tls', at(language));

  function startServers(): void {
    const start = (program = '', args = '') => servers.push(spawn(program, args.split(' '), { stdio: 'ignore' }));
    const temp = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${at('temp')};`);
    const nginxConfig = `daemon off; pid ${at('nginx.pid')}; events {} http { access_log off; ${temp.join(' ')}
      server { listen 127.0.0.1:${ports.nginx} ssl; ${example('concepts/service-identities.md', 'nginx')} return 200 ok; } }`;
    start(nginx.program, `-p ${fleet().dir} -e stderr -c ${fleet().write('nginx.conf', nginxConfig)}`);
    const haproxyConfig = [
      example('concepts/service-identities.md', 'haproxy').replace(':8443', `127.0.0.1:${ports.haproxy}`),
      `frontend jwt\nmode http\nbind 127.0.0.1:${ports.jwt}\n${example('guides/jwt-svids.md', 'haproxy')}default_backend daemon`,
      'backend daemon\nmode http\nhttp-request return status 200 content-type text/plain string ok\n',
    ];
    start(
      haproxy.program,
      `-W -n 100 -p ${at('haproxy.pid')} -f ${fleet().write('haproxy.cfg', haproxyConfig.join('\n'))}`,
    );
    const tls = `--tls-cert-file ${at('redis/combined.pem')} --tls-key-file ${at('redis/combined.pem')} --tls-auth-clients no`;
    start(
      'redis-server',
      `--bind 127.0.0.1 --port 0 --tls-port ${ports.redis} --unixsocket ${at('redis.sock')} --dir ${fleet().dir} ${tls}`,
    );
  }

  beforeAll(async () => {
    for (const name of Object.keys(ports)) ports[name as keyof typeof ports] = await freePort();
    // The server may run as another user, who cannot enter the fleet's directory.
    const reloadPostgres = `cd ${pgDir} && install -m 600 -o $(stat -c %u .) ${at('postgres/combined.pem')} new.pem && mv new.pem tls.pem && kill -HUP $(head -1 data/postmaster.pid)`;
    const reloadRedis = `${findTool('redis-cli')} -s ${at('redis.sock')} config set tls-cert-file ${at('redis/combined.pem')}`;
    const probeAt = (port: number) => ({ probe_url: `https://127.0.0.1:${port}` });
    const probePostgres = `${findTool('openssl')} s_client -starttls postgres -connect 127.0.0.1:${postgres?.port}`;
    const check = {
      socket: at('check.sock'),
      listen: `127.0.0.1:${ports.check}`,
      probe_url: `http://127.0.0.1:${ports.check}/v1/check`,
    };
    await addAgent('db-1', {
      token_files: [
        file('nginx', 'listener', { reload_pid_file: at('nginx.pid'), ...probeAt(ports.nginx) }),
        file('haproxy', 'listener', {
          reload_pid_file: at('haproxy.pid'),
          reload_signal: 'USR2',
          ...probeAt(ports.haproxy),
        }),
        file('redis', 'listener', { reload_command: reloadRedis.split(' '), ...probeAt(ports.redis) }),
        file('postgres', 'listener', {
          reload_command: ['/bin/sh', '-c', reloadPostgres],
          probe_command: probePostgres.split(' '),
        }),
        {
          name: 'check',
          path: at('check'),
          secret: 'fleet',
          ...check,
          audience: 'billing',
          allowed_identities: [IDENTITY],
        },
      ],
    });
    const hosts = ['api-1', 'api-2'];
    for (const host of hosts) {
      const jwts = ['billing', 'vault'].map((audience) => file(`${host}-${audience}`, IDENTITY, { audience }));
      await addAgent(host, {
        token_files: [file(host, IDENTITY), ...jwts, file(`${host}-other`, '/service/other', { audience: 'billing' })],
        workload_api: [{ socket: at(`${host}.sock`), identity: IDENTITY }],
      });
    }
    await fleet().ask('POST', '/v1/identities/assign', { identity: IDENTITY, hosts });
    const paths = ['nginx/crl.pem', 'haproxy/crl.pem', 'redis', 'api-1-vault', 'api-2-vault'].map(at);
    await until('the files are written', () => [...paths, `${pgDir}/tls.pem`].every((path) => existsSync(path)));
    startServers();
    for (const setting of [`ssl_cert_file = '${pgDir}/tls.pem'`, `ssl_key_file = '${pgDir}/tls.pem'`, 'ssl = on'])
      await postgres?.query(`alter system set ${setting}`);
    await postgres?.query('select pg_reload_conf()');
    await settled();
  }, 180_000);

  afterAll(async () => {
    vault?.stop();
    await Promise.all([...agents.values()].map((agent) => agent.kill()));
    for (const server of [...servers, postgres?.process]) server?.kill();
  });

  it('psql and curl accept a name and an address only after an admin has granted them', async () => {
    expect(await psql(NAME)).toContain('does not match host name');
    expect(await curl(ADDRESS, ports.nginx)).toContain('(60)');
    await rollcall('identity', 'add-name', 'db-1', '{host}.example.test', ADDRESS);
    await until('the certificate has the name', () => new X509Certificate(read('postgres/cert.pem')).checkHost(NAME));
    await expect.poll(callAll, { timeout: 60_000, interval: 500 }).toBe(ALL_FINE);
    expect(await psql(ADDRESS)).toBe('ok');
    expect(await psql('db-2.example.test')).toContain('does not match host name');
  });

  it('HAProxy and the check call accept a JWT only for their audience and identities', async () => {
    const accepted = await sendJwt(ports.check, 'api-1-billing');
    expect(await accepted.json()).toMatchObject({ host: 'api-1', identity: IDENTITY });
    expect(await jwtStatuses('api-1-vault')).toEqual([403, 401]);
    const other = { identity: '/service/other', hosts: ['api-1'] };
    await fleet().ask('POST', '/v1/identities/assign', other);
    await until('the JWT is written', () => existsSync(at('api-1-other')));
    expect(await jwtStatuses('api-1-other')).toEqual([403, 401]);
    await fleet().ask('POST', '/v1/identities/unassign', other);
    await until('the JWT is removed and revoked', () => !existsSync(at('api-1-other')) && read('api-1/revoked') !== '');
    expect(existsSync(at('api-1-billing/key.pem'))).toBe(false);
  });

  const logIn = (name: string) => vault?.call('POST', 'auth/jwt/login', { role: 'api', jwt: read(`${name}/jwt`) });

  // Skipped without Vault.
  it.skipIf(!hasVault)('Vault finds the keys by OIDC discovery, and refuses another audience', async () => {
    vault = await startVault();
    await vault.call('POST', 'sys/auth/jwt', { type: 'jwt' });
    const hub = `https://127.0.0.1:${fleet().port}`;
    await vault.call('POST', 'auth/jwt/config', {
      oidc_discovery_url: hub,
      oidc_discovery_ca_pem: read('api-1/bundle.pem'),
    });
    await vault.call('POST', 'auth/jwt/role/api', {
      role_type: 'jwt',
      user_claim: 'sub',
      bound_audiences: 'vault',
      bound_subject: ID,
    });
    expect(await logIn('api-1-vault')).toMatchObject({ auth: { metadata: { role: 'api' } } });
    await expect(logIn('api-1-billing')).rejects.toThrow(/audience/);
  });

  // Skipped without grpcurl or SPIFFE's published proto file.
  it.skipIf(!findTool('grpcurl') || !existsSync(protos))(
    'grpcurl speaks the JWT profile, and gets the CRL',
    async () => {
      const flags = `-plaintext -import-path ${protos} -proto workloadapi.proto -H workload.spiffe.io:true`.split(' ');
      const target = (method: string) => [`unix://${at('api-1.sock')}`, `SpiffeWorkloadAPI/${method}`];
      const call = (method: string, body: object) =>
        run('grpcurl', [...flags, '-d', '@', ...target(method)], JSON.stringify(body));
      async function firstOf(method: string) {
        const child = spawn('grpcurl', [...flags, ...target(method)]);
        let text = '';
        for await (const chunk of child.stdout) {
          text += chunk;
          if (text.includes('\n}')) break;
        }
        child.kill();
        return JSON.parse(text);
      }
      const [{ svid, spiffeId }] = JSON.parse(await call('FetchJWTSVID', { audience: ['queue'] })).svids;
      expect(spiffeId).toBe(ID);
      const validated = JSON.parse(await call('ValidateJWTSVID', { audience: 'queue', svid }));
      expect(validated).toMatchObject({ spiffeId, claims: { aud: 'queue', exp: validated.claims.iat + 900 } });
      expect(await call('ValidateJWTSVID', { audience: 'billing', svid })).toContain('InvalidArgument');
      expect(await call('FetchJWTSVID', { audience: ['queue', 'billing'] })).toContain('InvalidArgument');
      expect(await call('FetchJWTSVID', { audience: ['a'.repeat(9_000)] })).toContain('ResourceExhausted');
      expect(await call('FetchJWTSVID', { audience: ['queue'], spiffeId: `${ID}-2` })).toContain('PermissionDenied');
      const { keys } = JSON.parse(atob((await firstOf('FetchJWTBundles')).bundles['spiffe://rollcall.internal']));
      expect(keys).toEqual([{ ...JSON.parse(read('api-1/jwks.json')).keys[0], use: 'jwt-svid' }]);
      for (const method of ['FetchX509SVID', 'FetchX509Bundles'])
        expect((await firstOf(method)).crl).toEqual([read('api-1/crl.pem').replaceAll(/-----.*|\n/g, '')]);
    },
  );

  async function rotateAuthority(...signing: string[]): Promise<void> {
    const keys = read('haproxy/jwt-key-1.pem');
    const { request } = await fleet().ask<{ request: string }>('POST', '/v1/authority/request');
    const chain = await rollcall('authority', 'sign', fleet().write('request.pem', request), ...signing);
    await rollcall('authority', 'rotate', fleet().write('chain.pem', chain), '--auto', 'all');
    await skipJwtWait(fleet());
    const status = () => fleet().ask<RotationStatus>('GET', '/v1/rotations/authority');
    await until('the rotation is done', async () => (await status()).rotation.phase === 'done');
    const unprobed = (await status()).unverified?.map(({ who }) => who);
    expect(unprobed?.sort()).toEqual(['api-1/api-1', 'api-1/workload-api', 'api-2/api-2', 'api-2/workload-api']);
    await settled();
    expect(read('haproxy/jwt-key-1.pem')).not.toBe(keys);
  }

  it('no call fails during a renewal, or a rotation to a new intermediate or a new root', async () => {
    const results = new Set<string>();
    const stop = new AbortController();
    const calling = (async () => {
      for (; !stop.signal.aborted; await sleep(400)) results.add(await callAll().catch(String));
    })();
    try {
      const before = ['postgres/cert.pem', 'api-1-billing/jwt'].map((name) => [name, read(name)] as const);
      for (const { pid } of agents.values()) process.kill(pid, 'SIGUSR2');
      await until('all are renewed', () => before.every(([name, text]) => read(name) !== text));
      await rotateAuthority('--root', `${fleet().files.offlineKey}.ca.pem`);
      if (vault !== undefined) expect(await logIn('api-1-vault')).toHaveProperty('auth.client_token');
      await rotateAuthority('--new-root', at('root-2.pem'), '--trust-domain', 'rollcall.internal');
      results.add(await callAll());
    } finally {
      stop.abort();
      await calling;
    }
    expect([...results]).toEqual([ALL_FINE]);
  }, 240_000);

  it('proxies and the check call refuse a suspended host until it is resumed', async () => {
    const accepts = async () => [
      ...(await proxiesAccept(read('api-2/combined.pem'))),
      (await sendJwt(ports.check, 'api-2-billing')).ok,
    ];
    await fleet().ask('POST', '/v1/hosts/api-2/suspend');
    await settled();
    expect(await accepts()).toEqual([false, false, false]);
    expect(await callAll()).toBe(ALL_FINE);
    await fleet().ask('POST', '/v1/hosts/api-2/resume');
    await expect.poll(accepts, { timeout: 60_000, interval: 300 }).toEqual([true, true, true]);
  });

  it('a removal names the host that lacks the list, which then keeps it without the hub', async () => {
    const stolen = read('api-2/combined.pem');
    await agents.get('db-1')?.kill();
    expect(await rollcall('host', 'remove', 'api-2', '--yes')).toContain('  db-1: ');
    expect((await fleet().rollcall('identity', 'revocations')).code).toBe(1);
    expect(await proxiesAccept(stolen)).toEqual([true, true]);
    startAgent('db-1');
    await settled();
    expect(await rollcall('identity', 'revocations')).toContain('has reached 2 of 2 hosts');

    await Promise.all([fleet().hub().kill(), agents.get('db-1')?.kill()]);
    startAgent('db-1');
    await until('the check call answers', async () => (await sendJwt(ports.check, 'api-1-billing')).ok);
    expect(await callAll()).toBe(ALL_FINE);
    expect(await proxiesAccept(stolen)).toEqual([false, false]);
    expect((await sendJwt(ports.check, 'api-2-billing')).status).toBe(401);
    const nextUpdate = await run('openssl', ['crl', '-noout', '-nextupdate', '-in', at('nginx/crl.pem')]);
    expect(nextUpdate).toBe(`nextUpdate=${new X509Certificate(read('nginx/crl-issuers.pem')).validTo}`);
  });

  it('no call fails while the proxies move to another CA, as docs/guides/leave-rollcall.md says', async () => {
    await Promise.all([...agents.values()].map((agent) => agent.kill()));
    const issue = async (name: string, flags: string) => {
      const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`;
      const ran = await runTool('openssl', `req -x509 ${key} -out ${name}.crt ${flags}`.split(' '), {
        cwd: fleet().dir,
      });
      expect(ran.code, ran.stderr).toBe(0);
      return read(`${name}.crt`) + read(`${name}.key`);
    };
    await issue('ca', '-subj /CN=other');
    const leaf = '-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE';
    const server = await issue('server', `${leaf} -subj /CN=${NAME} -addext subjectAltName=DNS:${NAME}`);
    const client = await issue('client', `${leaf} -subj /CN=${IDENTITY.replaceAll('/', '\\/')}`);
    const ca = read('ca.crt');
    const old = read('api-1/combined.pem');
    const both = read('nginx/crl-issuers.pem') + ca;
    const edit = (from: RegExp, to: string) => {
      for (const name of ['nginx.conf', 'haproxy.cfg']) fleet().write(name, read(name).replaceAll(from, to));
    };
    const workers = () =>
      servers
        .slice(0, 2)
        .flatMap(({ pid }) => readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []);
    const reload = async () => {
      const before = workers();
      servers[0]?.kill('SIGHUP');
      servers[1]?.kill('SIGUSR2');
      await until('the old workers have ended', () => workers().every((pid) => !before.includes(pid)));
    };
    let sent = old;
    let lastCall: Promise<string> | undefined;
    const call = () => {
      lastCall = proxiesAccept(sent, both).then(String);
      return lastCall;
    };
    const results = await whileCalling(call, async () => {
      edit(/\S+\/crl-issuers\.pem/g, fleet().write('trusted.pem', both));
      edit(/\S+\/(?:cert|key|combined)\.pem/g, fleet().write('server.pem', server));
      await reload();
      expect(await proxiesAccept(old, ca)).toEqual([true, true]);
      expect(await proxiesAccept(client, ca)).toEqual([false, false]);
      edit(/(?:ssl_crl|crl-file) \S+/g, '');
      await reload();
      sent = client;
      await lastCall;
      fleet().write('trusted.pem', ca);
      await reload();
    });
    expect(results).toEqual(['true,true']);
    expect(await proxiesAccept(old, ca)).toEqual([false, false]);
  });
});
