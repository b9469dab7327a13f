/** What a new container of a Compose service must keep, and what must not block it, on a real Docker engine. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { app, CONNECT, checkedApp, first, Host } from './compose/host.ts';
import { canBootMachines } from './machines.ts';

const TOKEN = ['$', '{TOKEN}'].join('');
const NGINX = `daemon off; master_process off; user root; pid /pid; error_log stderr; events {}
  http { access_log off; server { listen 80; location / { proxy_pass http://web:8000; proxy_connect_timeout 1s; } } }`;

/** A hook that appends a line to /log/hooks. */
const logs = (line: string): object[] => [{ command: ['/busybox', 'sh', '-c', `echo ${line} >> /log/hooks`] }];

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a recreated Compose service', { timeout: 900_000, concurrent: true }, () => {
  const host = new Host();
  beforeAll(() => host.boot(), 1_200_000);
  afterAll(() => host.stop(), 300_000);

  /** Deploys `web` above two free addresses in a shared network, and nginx beside it. Returns a request through nginx. */
  async function deployBehindProxy(name: string, web: object): Promise<string> {
    await host.run(`docker network create ${name}
      for n in 1 2; do docker run -d --name ${name}-early-$n --network ${name} app /busybox sleep 900; done`);
    const project = { services: { web: { ...web, networks: [name] } }, networks: { [name]: { external: true } } };
    await host.deploy(name, project, { 'nginx.conf': NGINX });
    await host.run(`docker run -d --name ${name}-proxy --network ${name} -v /usr:/usr:ro -v /etc/passwd:/etc/passwd:ro \\
        -v /etc/group:/etc/group:ro --tmpfs /var/lib/nginx -v /srv/${name}/nginx.conf:/nginx.conf app /usr/sbin/nginx -c /nginx.conf`);
    const request = `docker exec ${name}-proxy /busybox wget -qO- 127.0.0.1/has`;
    await host.shows(request, first(name));
    await host.run(`docker rm -f ${name}-early-1 ${name}-early-2; ${CONNECT} compose:${name}/web`);
    return request;
  }

  const listPlaceholders = (name: string) =>
    host.run(`docker ps -aq -f label=rollcall.placeholder=compose:${name}/web`);

  it('keeps its address for a proxy outside its project, and blocks while it would lose a network', async () => {
    const request = await deployBehindProxy('kept', app({ environment: { TOKEN } }));
    const proxy = await host.runOf('kept-proxy');
    await host.run('docker network create added; docker network connect added kept-web-1');
    await host.start('kept');
    await host.shows('rollcall rotation status kept', 'would lose the network added');
    await host.run('docker network disconnect added kept-web-1');
    await host.finish('kept');
    expect(await host.valueOf('kept')).not.toBe(first('kept'));
    expect(await host.run(request)).toBe(await host.valueOf('kept'));
    expect([await host.runOf('kept-proxy'), await listPlaceholders('kept')]).toEqual([proxy, '']);
  });

  it('returns to its address in a rollback, after the new container has exited', async () => {
    const script = `case $$TOKEN in ${first('back').slice(0, 8)}*) exec /usr/bin/python3 -B /app.py; esac; exit 1`;
    const request = await deployBehindProxy(
      'back',
      app({ command: ['/busybox', 'sh', '-c', script], environment: { TOKEN } }),
    );
    const before = await host.runOf('back-web-1');
    await host.start('back');
    await host.shows('rollcall rotation status back', 'exited with status 1');
    await host.shows(request, first('back'));
    expect(await host.runOf('back-web-1')).not.toBe(before);
    await host.run('rollcall rotation rollback back --reason crashed --yes');
  });

  it('blocks the rotation if it gets another address nevertheless, until the proxy has restarted', async () => {
    // The hook runs while the service is down. It holds the replacement until the test has removed the placeholders.
    const wait = '/busybox touch /gate/waits; until test -e /gate/open; do /busybox sleep 0.2; done';
    await host.run('mkdir /var/lib/gate; touch /var/lib/gate/open');
    const hook = { image: 'app', command: ['/busybox', 'sh', '-c', wait] };
    const request = await deployBehindProxy(
      'taken',
      app({ environment: { TOKEN }, volumes: ['/var/lib/gate:/gate'], pre_start: [hook] }),
    );
    await host.run('rm /var/lib/gate/*');
    await host.start('taken');
    await host.shows('ls /var/lib/gate', 'waits');
    await host.run(`docker rm -f ${(await listPlaceholders('taken')).replaceAll('\n', ' ')}; touch /var/lib/gate/open`);
    const blocked = 'its address in taken has changed; restart taken-proxy';
    await host.shows('rollcall rotation status taken', blocked);
    await host.run(`sleep 20; ! ${request}`);
    expect(await host.run('rollcall rotation status taken')).not.toContain(': done');
    await host.run('docker restart -t 0 taken-proxy');
    await host.finish('taken');
    expect(await host.run(request)).toBe(await host.valueOf('taken'));
  });

  it('runs its hooks, and restarts its dependents after it is healthy', async () => {
    const volumes = ['/var/lib/hooked:/log'];
    // The agent does not recognize a reversed token, so only the hook can update that file.
    const render = { image: 'app', command: ['/busybox', 'sh', '-c', '/busybox rev /run/secrets/token > /out/token'] };
    const after = (name: string) => ({ [name]: { condition: 'service_started', restart: true } });
    const services = {
      web: checkedApp({
        environment: { TOKEN },
        volumes,
        pre_stop: logs('web stops'),
        post_start: logs(`web has ${TOKEN}`),
      }),
      mounted: app({
        secrets: ['token'],
        volumes: ['/var/lib/rendered:/out'],
        file: '/out/token',
        pre_start: [render],
      }),
      worker: app({
        environment: { TOKEN: first('other') },
        volumes,
        depends_on: after('web'),
        post_start: logs('worker starts'),
      }),
      last: app({ environment: { TOKEN: first('other') }, depends_on: after('worker') }),
      connected: app({ environment: { TOKEN }, depends_on: after('web') }),
      stopped: app({ environment: { TOKEN: first('other') }, depends_on: after('web') }),
    };
    await host.deploy('hooks', { services, secrets: { token: { file: 'token' } } }, { token: first('hooks') });
    await host.run(`docker stop hooks-stopped-1; : > /var/lib/hooked/hooks; ${CONNECT} compose:hooks/web`);
    await host.run(`${CONNECT} compose:hooks/mounted /srv/hooks/token; ${CONNECT} compose:hooks/connected`);
    await host.shows(
      'rollcall rotation plan hooks',
      'also restarts compose:hooks/connected, compose:hooks/last, compose:hooks/worker,',
    );
    const before = await host.runOf('hooks-last-1');
    await host.start('hooks');
    await host.finish('hooks');
    const value = await host.valueOf('hooks');
    for (const name of ['web', 'connected']) expect(await host.ask(`hooks-${name}-1`), name).toBe(value);
    expect(await host.run(`echo ${await host.ask('hooks-mounted-1')} | busybox rev`)).toBe(value);
    expect(await host.run('cat /var/lib/hooked/hooks')).toBe(`web stops\nweb has ${value}\nworker starts`);
    expect(await host.runOf('hooks-last-1')).not.toBe(before);
    expect(await host.run('docker ps -q -f name=hooks-stopped')).toBe('');
  });

  it('keeps running while its `pre_stop` fails, except at the deadline of a leak', async () => {
    await host.deploy('held', {
      services: { web: app({ environment: { TOKEN }, pre_stop: [{ command: ['/busybox', 'false'] }] }) },
    });
    await host.run(`${CONNECT} compose:held/web`);
    const before = await host.runOf('held-web-1');
    await host.start('held');
    await host.shows(
      'rollcall rotation status held',
      'not restarted by Compose; see /run/rollcall-compose-held-web.log',
    );
    await host.shows('cat /srv/held/.env', first('held'));
    await host.run('rollcall rotation rollback held --reason hook --yes');
    expect(await host.runOf('held-web-1')).toBe(before);

    await host.shows('rollcall rotation status held', 'rolled_back');
    await host.run('rollcall rotation start held --reason leak --deadline 30s --yes');
    await host.shows(`docker inspect held-web-1 | grep -c ${first('held')}`, '^0');
    await host.shows('docker ps -f name=held-web-1', 'Up ');
    expect(await host.ask('held-web-1')).toBe(await host.valueOf('held'));
  });

  it('blocks the rotation while a dependent does not start again', async () => {
    const script = 'test ! -e /flags/broken && exec /usr/bin/python3 -B /app.py';
    const worker = app({
      command: ['/busybox', 'sh', '-c', script],
      environment: { TOKEN: first('other') },
      volumes: ['/var/lib/flags:/flags'],
      depends_on: { web: { condition: 'service_started', restart: true } },
    });
    await host.deploy('tied', { services: { web: app({ environment: { TOKEN } }), worker } });
    await host.run(`${CONNECT} compose:tied/web; touch /var/lib/flags/broken`);
    await host.start('tied');
    await host.shows('rollcall rotation status tied', 'together with a connected service is down.*compose:tied/worker');
    expect(await host.ask('tied-web-1')).toBe(first('tied'));
    await host.run('rm /var/lib/flags/broken');
    await host.finish('tied');
    expect([await host.ask('tied-web-1'), await host.ask('tied-worker-1')]).toEqual([
      await host.valueOf('tied'),
      first('other'),
    ]);
  });

  it.for(['2.26.1', '2.40.1'])(
    'meets the deadline of a leak after an upgrade from Compose %s and an identical rebuild',
    async (version) => {
      const name = `upgrade${version.replaceAll('.', '')}`;
      const build = `docker import -m "$RANDOM" /root/${name}.tar ${name}; docker images -q ${name}`;
      const image = await host.run(`tar -C image -cf /root/${name}.tar .; ${build}`);
      const web = app({
        ...{
          image: name,
          environment: { TOKEN, UNSET: null },
          depends_on: ['db'],
          devices: ['/dev/null:/dev/sink'],
        },
        // Compose cannot read its own output for these.
        ...{
          ulimits: { core: 0 },
          memswap_limit: -1,
          build: { context: '.', ssh: ['deploy=./key'] },
          pull_policy: 'never',
        },
      });
      const services = { web, db: app({ environment: { TOKEN: first('other') } }) };
      await host.deploy(name, { services }, { key: '' }, await host.installCompose(version));
      expect(await host.run(build)).not.toBe(image);
      expect(await host.compose(name, '--dry-run up --detach --no-build db')).toContain('Recreate');

      await host.run(`sed -i 's,/dev/sink,/dev/edited,' /srv/${name}/compose.yaml`);
      expect(await host.refuse(`${CONNECT} compose:${name}/web`)).toContain('its settings have changed');
      await host.run(`sed -i 's,/dev/edited,/dev/sink,' /srv/${name}/compose.yaml; ${CONNECT} compose:${name}/web`);
      await host.run(`rollcall rotation start ${name} --reason leak --deadline 40s --auto all --yes`);
      await host.shows(
        `test "$(docker exec ${name}-web-1 /busybox wget -qO- 127.0.0.1:8000/has)" != ${first(name)} && echo changed`,
        'changed',
      );
      expect(await host.ask(`${name}-web-1`)).toBe(await host.valueOf(name));
      expect(await host.valueOf(name)).not.toBe(first(name));
    },
  );
});
