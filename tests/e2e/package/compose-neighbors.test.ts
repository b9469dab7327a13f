/** What lies beside a connected program, on a real Docker engine: its data, other projects, and systemd's credentials. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { app, CONNECT, first, Host } from './compose/host.ts';
import { canBootMachines } from './machines.ts';

const ordersWith = (secret: string): string => `id,customer,note\n1001,alice,${first(secret)}\n`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a host with Compose', { timeout: 600_000 }, () => {
  const host = new Host();
  const write = (path: string, text: string): Promise<string> =>
    host.run(`mkdir -p $(dirname ${path}); echo ${Buffer.from(text).toString('base64')} | base64 -d > ${path}`);
  const startUnit = async (name: string, ...lines: string[]): Promise<void> => {
    await write(`/etc/systemd/system/${name}.service`, ['[Service]', ...lines, ''].join('\n'));
    await host.run(`systemctl daemon-reload; systemctl start ${name}`);
  };
  const importSecret = async (name: string): Promise<void> => {
    await host.run(`echo ${first(name)} | rollcall secret import ${name} --file - --used-by web`);
    await host.shows('rollcall agent status', `\\b${name}\\b`);
  };
  beforeAll(() => host.boot(), 1_200_000);
  afterAll(() => host.stop(), 300_000);

  it.concurrent('leaves the data of a service as it is, unless the command names the file', async () => {
    const data = {
      'orders.csv': ordersWith('shop'),
      'data/orders': ordersWith('shop'),
      'data/1002.json': `{"token": "${first('shop')}"}\n`,
    };
    const services = {
      web: app({ env_file: '.env', volumes: ['./orders.csv:/orders.csv:ro', './data:/data'] }),
      worker: app({ volumes: ['./state:/state'], environment: { TOKEN: 'none' } }),
      mailer: app({ volumes: ['./conf:/conf'], environment: { TOKEN: 'none' } }),
    };
    const settings = { 'state/app.conf': `hub,${first('shop')}\n`, 'conf/app.conf': `TOKEN=${first('shop')}\n` };
    await host.deploy('shop', { services }, { ...data, ...settings });
    const paths = Object.keys(data).map((name) => `/srv/shop/${name}`);
    const { files, leftOut } = JSON.parse(await host.run(`${CONNECT} compose:shop/web --json`));
    expect(files).toMatchObject([{ path: '/srv/shop/.env' }]);
    expect(leftOut.sort()).toEqual(paths.toSorted());
    const refusal = await host.refuse(`${CONNECT} compose:shop/worker`);
    expect(refusal).toContain('unit_file_may_be_data');
    await host.run(`${/`(rollcall service connect .*?)`/.exec(refusal)?.[1]} --start-timeout 3s --yes`);
    // A file of settings needs no name if the service has the secret nowhere else.
    await host.run(`${CONNECT} compose:shop/mailer`);

    await host.start('shop');
    await host.shows('rollcall rotation status shop', 'which may be data');
    await host.shows('rollcall secret scan shop', 'These files may contain data');
    for (const path of paths) await host.run(`rollcall secret dismiss shop web:${path} --reason data`);
    await host.finish('shop');
    const value = await host.valueOf('shop');
    expect([value === first('shop'), await host.ask('shop-web-1')]).toEqual([false, value]);
    expect(await host.run('cat /srv/shop/state/app.conf /srv/shop/conf/app.conf')).toBe(`hub,${value}\nTOKEN=${value}`);
    expect(await host.run(`cat ${paths.join(' ')}`)).toBe(Object.values(data).join('').trim());
  });

  it.concurrent('leaves the data of a unit as it is, also when it proposes the programs itself', async () => {
    await write('/srv/books/orders', ordersWith('books'));
    await write('/srv/books/archive', ordersWith('books'));
    await write('/srv/books/app.conf', `token = ${first('books')}\n`);
    await importSecret('books');
    await startUnit('books', 'WorkingDirectory=/srv/books', `ExecStart=sh -c 'sleep 1h; true' app.conf orders`);
    const proposed = await host.run('rollcall service connect --dry-run 2>&1 || true');
    expect(proposed).toContain('/srv/books/app.conf');
    expect(proposed).not.toMatch(/Keep \S+(?:orders|archive)|service connect.*archive/);
    expect(proposed.replaceAll(/\s+/g, ' ')).toMatch(
      /may contain data, so Rollcall does not change them: .*\/srv\/books\/archive/,
    );
    expect(JSON.parse(await host.run(`${CONNECT} books --json`))).toMatchObject({
      files: [{ path: '/srv/books/app.conf' }],
      leftOut: ['/srv/books/orders'],
    });
  });

  it.concurrent('proves a re-encryption with a credential that has a bare name, or is in a folder', async () => {
    const forms = {
      bare: ['bare', '/etc/credstore/bare', 'bare'],
      folder: ['all:/srv/keys', '/srv/keys/new/key', 'all_new_key'],
    };
    const rotate = async ([name, [setting, path = '', id]]: [string, string[]]): Promise<void> => {
      await write(path, `KEY=${first(name)}\nOLD_KEYS=\n`);
      await write(`/var/lib/${name}.key`, first(name));
      await host.run(
        `rollcall secret import ${name} --env-file ${path} --variable KEY --use encrypts --list OLD_KEYS=comma`,
      );
      await host.shows('rollcall agent status', `\\b${name}\\b`);
      await startUnit(name, `LoadCredential=${setting}`, 'ExecStart=sleep 1h');
      const load = `. $CREDENTIALS_DIRECTORY/${id}`;
      await host.run(`${CONNECT} ${name} --unwrap --reencrypt '${load}; echo $KEY > /var/lib/${name}.key' \
          --verify '${load}; echo $KEY,$OLD_KEYS | grep -qFf /var/lib/${name}.key'
        rollcall rotation start ${name} --auto all`);
      await host.finish(name);
      expect(await host.run(`cat ${path} /var/lib/${name}.key`)).not.toContain(first(name));
    };
    await Promise.all(Object.entries(forms).map(rotate));
  });

  it.concurrent('replaces a wrong import on the host, but not once a file depends on it', async () => {
    const replace = (value: string): string =>
      `echo ${first(value)} | rollcall secret import wrong --file - --used-by web --replace --yes`;
    await importSecret('wrong');
    await host.run(replace('right'));
    await write('/srv/right.env', `TOKEN=${first('right')}\n`);
    await host.shows('rollcall service connect /srv/right.env --yes', 'Connected');
    await host.shows('rollcall secret show wrong', 'right.env');
    await expect(host.run(replace('third'))).rejects.toThrow('secret_exists');
    expect(await host.run('rollcall run --secret TOKEN=wrong -- printenv TOKEN')).toBe(first('right'));
    expect(await host.run('cat /srv/right.env')).toBe(`TOKEN=${first('right')}`);
  });

  it('rotates another project during a slow `docker diff`, and does not count its own host as switched', async () => {
    await write('/root/slow-diff.py', readFileSync(join(import.meta.dirname, 'compose/slow-diff.py'), 'utf8'));
    await host.run('mv /run/docker.sock /run/engine.sock; systemd-run -u relay python3 /root/slow-diff.py');
    await host.shows('docker ps', 'CONTAINER');
    for (const name of ['slow', 'quick']) {
      await host.deploy(name, { services: { web: app({ env_file: '.env' }) } });
      await host.run(`${CONNECT} compose:${name}/web`);
    }
    await host.run('sleep 5');
    await host.run(`docker inspect -f '{{.Id}}' slow-web-1 > /run/id; mv /run/id /run/slow`);
    await host.start('slow');
    await host.shows('ls /run/held', '^/run/held');
    await host.start('quick');
    await host.finish('quick');
    expect(await host.run('ls /run/held')).toBe('/run/held');
    expect(await host.ask('quick-web-1')).not.toBe(first('quick'));
    await host.shows('rollcall rotation status slow', '0 of 1 host switched');

    await host.run('touch /run/fail');
    await host.shows('rollcall rotation status slow', 'docker diff');
    expect(await host.run('sleep 3; rollcall rotation status slow || true')).toContain('0 of 1 host switched');
    await host.run('rm /run/slow /run/fail');
    await host.finish('slow');
    expect(await host.ask('slow-web-1')).toBe(await host.valueOf('slow'));
  });

  it('finds an engine with the pid file of the snap, and says why it cannot use its commands', async () => {
    await host.deploy('snap', { services: { web: app({ env_file: '.env' }) } });
    await host.run('mkdir /run/snap.docker; mv /run/docker.pid /run/snap.docker; mv /usr/bin/docker /root');
    await host.shows('rollcall secret scan snap', 'compose:snap/web');
    expect(await host.refuse(`${CONNECT} compose:snap/web`)).toContain('that is not from a snap');
    await host.run(`mv /root/docker /usr/bin; ${CONNECT} compose:snap/web`);
  });
});
