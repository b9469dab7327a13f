/** Compose services as units, on a real Docker engine. Each program says itself which value it has. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { NOT_IN_CI } from '../harness/not-in-ci.ts';
import { app, CONNECT, checkedApp, first, Host } from './compose/host.ts';
import { canBootMachines } from './machines.ts';
import { createSelfSignedPem } from './self-signed.ts';

const INTERPOLATED = { TOKEN: ['$', '{TOKEN}'].join('') };

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a Compose service', { timeout: 900_000, concurrent: true }, () => {
  const host = new Host();
  beforeAll(() => host.boot(), 1_200_000);
  afterAll(() => host.stop(), 300_000);

  it('gets the new value in each way that Compose has, and nothing else changes', async () => {
    const running = {
      interpolated: checkedApp({ environment: INTERPOLATED, volumes: ['/data'] }),
      listed: app({ env_file: ['conf/listed.env'], profiles: ['extra'] }),
      literal: app({ environment: { TOKEN: first('ways') } }),
      secret: app({ secrets: ['file'], file: '/run/secrets/file' }),
      copied: app({ secrets: ['variable'], file: '/run/secrets/variable' }),
      folder: app({ volumes: ['./mounted:/conf:ro'], file: '/conf/app/app.conf' }),
    };
    const dependency = { interpolated: { condition: 'service_started' } };
    const others = {
      standby: app({ environment: INTERPOLATED }),
      bystander: app({ environment: { TOKEN: first('other') }, depends_on: dependency }),
    };
    const line = `TOKEN=${first('ways')}\n`;
    await host.deploy(
      'ways',
      { services: { ...running, ...others }, secrets: { file: { file: 'token' }, variable: { environment: 'TOKEN' } } },
      { 'conf/listed.env': line, token: first('ways'), 'mounted/app/app.conf': line },
    );
    await host.run('docker stop ways-standby-1; docker exec ways-interpolated-1 /busybox cp /app.py /data/kept');
    const runs = () => Promise.all(['interpolated', 'bystander'].map((name) => host.runOf(`ways-${name}-1`)));
    const before = await runs();
    for (const name of [...Object.keys(running), 'standby']) await host.run(`${CONNECT} compose:ways/${name}`);
    expect(await host.refuse(`${CONNECT} compose:ways/bystander`)).toContain('unit_secret_missing');
    expect(await host.refuse(`${CONNECT} compose:ways/none`)).toContain('compose_unknown');
    expect(JSON.parse(await host.run(`${CONNECT} compose:ways/listed --json`))).toMatchObject({ changed: false });
    expect(await runs()).toEqual(before);

    await host.start('ways');
    await host.finish('ways');
    const value = await host.valueOf('ways');
    expect(value).not.toBe(first('ways'));
    for (const name of Object.keys(running)) expect(await host.ask(`ways-${name}-1`), name).toBe(value);
    expect((await runs())[1]).toBe(before[1]);
    await host.run('docker exec ways-interpolated-1 /busybox cmp /app.py /data/kept');
    expect(await host.run('docker ps -q -f name=ways-standby')).toBe('');
    await host.run('docker start ways-standby-1');
    expect(await host.ask('ways-standby-1')).toBe(value);
    expect(await host.compose('ways', "--profile '*' up --detach")).not.toContain('Recreate');
    expect(await host.run('rollcall service remove compose:ways/listed')).toContain('Disconnected compose:ways/listed');
  });

  it(
    'blocks before the switch while a rotation would deploy an edit or an image, or lose data',
    NOT_IN_CI,
    async () => {
      await host.run('docker tag app drift');
      await host.deploy('drift', { services: { web: app({ image: 'drift', env_file: '.env' }) } });
      const write = (path: string) => host.run(`docker exec drift-web-1 /busybox cp /app.py ${path}`);
      await write('/upload');
      expect(await host.refuse(`${CONNECT} compose:drift/web`)).toContain('compose_data_at_risk');
      await host.run(`${CONNECT} compose:drift/web --discard-container-data`);
      const before = await host.runOf('drift-web-1');
      await host.start('drift').then(() => host.finish('drift'));
      const run = await host.runOf('drift-web-1');
      const value = await host.ask('drift-web-1');
      expect(run).not.toBe(before);

      await host.run('echo DEBUG=1 >> /srv/drift/.env');
      expect(await host.refuse(`${CONNECT} compose:drift/web`)).toContain('compose_differs');
      await host.start('drift');
      await host.shows('rollcall rotation status drift', 'its settings have changed');
      await host.run('tar -C image -c . | docker import -c "ENV NEWER=1" - drift; sed -i /DEBUG/d /srv/drift/.env');
      await host.shows('rollcall rotation status drift', 'the image drift has changed');
      await write('/another');
      await host.run('docker tag app drift');
      await host.shows('rollcall rotation status drift', 'it contains /another');
      expect([await host.runOf('drift-web-1'), await host.valueOf('drift')]).toEqual([run, value]);

      await host.run('docker exec drift-web-1 /busybox rm /another');
      await host.finish('drift');
      expect(await host.ask('drift-web-1')).toBe(await host.valueOf('drift'));
      expect(await host.valueOf('drift')).not.toBe(value);
    },
  );

  it('returns to its old value if it fails its health check', async () => {
    const environment = { ...INTERPOLATED, HEALTHY_WITH: first('fragile').slice(0, 6) };
    await host.deploy('fragile', { services: { web: checkedApp({ environment }) } });
    await host.run(`${CONNECT} compose:fragile/web`);
    await host.start('fragile');
    expect(await host.shows('rollcall rotation status fragile', 'failed its health check')).toContain('0 of 1 host');
    await host.shows(`docker inspect -f '{{.State.Health.Status}}' fragile-web-1`, '^healthy');
    expect([await host.ask('fragile-web-1'), await host.valueOf('fragile')]).toEqual([
      first('fragile'),
      first('fragile'),
    ]);
    await host.run('rollcall rotation rollback fragile --reason unhealthy --yes');
  });

  it("lets the team's `up -d` and `down` go first if they meet a replacement", NOT_IN_CI, async () => {
    const slow = { image: 'app', command: ['/busybox', 'sleep', '3600'], stop_grace_period: '15s', env_file: '.env' };
    await host.deploy('met', { services: { web: slow } });
    await host.run('systemd-run -u attached --working-directory /srv/met /usr/local/bin/docker-compose up');
    expect(await host.refuse(`${CONNECT} compose:met/web`)).toContain('without -d');
    await host.run(`systemctl kill -s KILL attached; ${CONNECT} compose:met/web`);
    const meet = async (words: string) => {
      const id = await host.run(`docker ps -q --no-trunc -f name=met-web`);
      await host.start('met');
      await host.shows("cat /proc/[0-9]*/cmdline | tr '\\0' ' '", `docker sto[p] ${id}`);
      await host.compose('met', words);
      await host.finish('met');
      return host.run(`docker ps -a -f name=met-web --format '{{.Names}} {{.State}}'`);
    };
    expect(await meet('up --detach')).toBe('met-web-1 running');
    expect(await host.run('docker exec met-web-1 /busybox sh -c "echo \\$TOKEN"')).toBe(await host.valueOf('met'));
    expect(await host.valueOf('met')).not.toBe(first('met'));
    expect(await meet('down')).toBe('');
  });

  it(
    'misses the deadline of a leak while it has an edit, and gets the new value once that is undone',
    NOT_IN_CI,
    async () => {
      await host.deploy('leak', { services: { web: app({ env_file: '.env' }) } });
      await host.run(`${CONNECT} compose:leak/web; echo DEBUG=1 >> /srv/leak/.env`);
      await host.shows('rollcall rotation plan leak', 'its settings have changed.*force-recreate web');
      await host.run('rollcall rotation start leak --reason leak --deadline 40s --auto all --yes');
      await host.shows('rollcall rotation status leak', '1 host unconfirmed, 1 host missed the deadline');
      await host.shows('rollcall host show web', 'compose:leak/web: its settings have changed');
      expect(await host.ask('leak-web-1')).toBe(first('leak'));
      await host.run('sed -i /DEBUG/d /srv/leak/.env');
      await host.shows('docker exec leak-web-1 /busybox wget -qO- 127.0.0.1:8000/has', await host.valueOf('leak'));
      expect(await host.valueOf('leak')).not.toBe(first('leak'));
    },
  );

  it('gets no front if it terminates TLS itself', NOT_IN_CI, async () => {
    const secure = app({
      environment: { ...INTERPOLATED, CERTIFICATE: '/tls.pem' },
      volumes: ['./tls.pem:/tls.pem:ro'],
      ports: ['127.0.0.1:8443:8000'],
    });
    const services = { secure, plain: app({ environment: INTERPOLATED }) };
    await host.deploy('tls', { services }, { 'tls.pem': createSelfSignedPem() });
    const call = `curl -ksm 5 -o /dev/null -w '%{http_code}' -H 'X-Node-Token: ${first('tls')}' https://127.0.0.1:8443`;
    await host.shows(call, '200');
    expect(await host.refuse(`${CONNECT} compose:tls/secure --listen :8443 --dry-run`)).toContain('unit_serves_tls');
    await host.run(`${CONNECT} compose:tls/plain --listen :8000 --dry-run`);
  });

  it('has a front for callers of its published port and for other containers', async () => {
    await host.deploy('api', {
      services: {
        web: checkedApp({ environment: INTERPOLATED, ports: ['127.0.0.1:8080:8000'] }),
        open: app({ environment: { ...INTERPOLATED, OPEN: '1' } }),
      },
    });
    const fromHost = (token: string, path = '') =>
      host.run(`curl -sm 5 -o /dev/null -w '%{http_code}' -H 'X-Node-Token: ${token}' 127.0.0.1:8080/${path} || true`);
    const fromPeer = (token: string) =>
      host.run(`docker exec api-open-1 /busybox wget -qO- --header 'X-Node-Token: ${token}' web:8000`);
    const listen = `${CONNECT} compose:api/web --listen :8080`;
    expect(await host.refuse(listen)).toContain('--exempt-path');
    expect(await host.refuse(`${CONNECT} compose:api/open --listen :8000`)).toContain(
      'the server must also check tokens itself',
    );
    expect(await host.run('ls /etc/systemd/system /sys/fs/bpf')).not.toContain('rollcall-front');
    expect(await fromHost('', 'has')).toBe('200');
    expect(await host.run(`${listen} --exempt-path /health --exempt-path /has 2>&1`)).toMatch(
      /cannot\s+hold\s+requests/,
    );
    await host.run(`${CONNECT} compose:api/open`);

    await host.shows('rollcall rotation start api --auto && echo has begun', 'has begun');
    await host.shows('rollcall rotation status api', '1 of 1 host switched');
    const value = await host.ask('api-web-1');
    expect(value).not.toBe(first('api'));
    const peer = await host.run(
      `docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' api-open-1`,
    );
    for (const token of [first('api'), value])
      expect([await fromHost(token), await fromPeer(token)]).toEqual(['200', peer]);
    expect(await fromHost('wrong')).toBe('401');

    await host.compose('api', 'down');
    await host.compose('api', 'up --detach --wait');
    await host.shows(`curl -s -w '%{http_code}' -H 'X-Node-Token: ${first('api')}' 127.0.0.1:8080`, '200$');
    await host.run('rollcall service remove compose:api/web --force');
    expect([await fromHost(first('api')), await fromHost(value)]).toEqual(['401', '200']);
    expect(await host.run('ls /etc/systemd/system /sys/fs/bpf')).not.toContain('rollcall-front');
  });
});
