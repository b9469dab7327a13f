/** Servers with `--check`, `--secondary` and `--usage-metric` under systemd. Each test asks the server itself for the result. */
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { NOT_IN_CI } from '../harness/not-in-ci.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, bootstrapDebian, canBootMachines, type Machine } from './machines.ts';
import { askRotation, requirePhase } from './poll-rotation.ts';
import { linkReleaseFiles } from './release-files.ts';

interface Deployment {
  /** A quirk of `token-server.pl`. */
  readonly quirk?: string;
  /** The lines of its file after the token. */
  readonly settings?: string;
  /** The path that the check requests. */
  readonly path?: string;
}

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a server with a check', { timeout: 600_000, concurrent: true }, () => {
  let dir: string;
  let machine: Machine;
  let nextPort = 7_100;
  const eventually = (script: string): Promise<string> =>
    waitUntil(script, async () => (await machine.run(script)) || 'yes', {
      refusals: ['exited with'],
      withinMs: 240_000,
      everyMs: 2_000,
    });
  const untilAccepted = (ask: () => Promise<string>): Promise<unknown> =>
    waitUntil('the server accepts the value', async () => (await ask()) === '200', { withinMs: 60_000, everyMs: 500 });

  /** Starts a server as the user `app`, and imports its token as a secret with the name of the unit. */
  async function deploy(name: string, { quirk = '', settings = 'SECOND=\n', path = '/' }: Deployment = {}) {
    const port = nextPort++;
    const file = `/etc/${name}.conf`;
    const first = hash('sha256', name).slice(0, 40);
    const url = `http://127.0.0.1:${port}`;
    machine.write(file, `TOKEN=${first}\n${settings}`);
    machine.write(
      `/etc/systemd/system/${name}.service`,
      `[Service]\nUser=app\nExecStart=perl /srv/token-server ${port} ${file} ${quirk}\nExecReload=sh -c 'kill -HUP $MAINPID'\n`,
    );
    await machine.run(`chown root:app ${file}; chmod 640 ${file}; systemctl start ${name}
      rollcall secret import ${name} --env-file ${file} --variable TOKEN --format keep 2>&1
      rollcall secret policy ${name} --unattended
      rollcall rotation accept ${name} usage_unreported --for all --reason 'Some servers have no counter'`);
    await eventually(`rollcall agent status | grep -w ${name}`);
    const check = `id -un > /tmp/${name}.user; sed "s/^/X-Token: /" "$SECRET_FILE" | curl -fsS -H @- ${url}${path}`;
    const status = `rollcall rotation status ${name}`;
    return {
      ...{ file, first, status, url },
      connect: (flags: string) =>
        machine.run(`rollcall service connect ${name} --check '${check}' --start-timeout 3s ${flags} 2>&1`),
      ask: (token: string) => machine.run(`curl -so /dev/null -w '%{http_code}' -H 'X-Token: ${token}' ${url}`),
      read: () => machine.run(`cat ${file}`),
      current: () => machine.run(`sed -n 's/^TOKEN=//p' ${file}`),
      processes: () => machine.run(`cat /sys/fs/cgroup/system.slice/${name}.service/cgroup.procs`),
      countRejected: async () =>
        Number(await machine.run(`journalctl --sync; journalctl -u ${name} -o cat | grep -c ^rejected || true`)),
      start: () => machine.run(`rollcall rotation start ${name} --auto all`),
      finished: () => eventually(requirePhase(name, 'done')),
      reports: (code: string) => eventually(`${askRotation(name)} | grep ${code}`),
    };
  }

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await bootstrapDebian('bookworm'), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    machine.write('/srv/token-server', readFileSync(join(import.meta.dirname, 'token-server.pl')));
    await machine.run(`apt-get install -y ./rollcall_*.deb; useradd --system app; chmod a+r /srv/token-server
      printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/etc]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent`);
  }, 1_200_000);
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('rotates by reloads, as its own user, and sees exactly two rejected values', async () => {
    const server = await deploy('variable');
    const processes = await server.processes();
    expect(await server.connect('--secondary SECOND --yes')).toMatch(/never\s+restart\s+it/);
    const rejected = await server.countRejected();
    await server.start();
    await server.finished();
    expect(await server.countRejected()).toBe(rejected + 2);
    const current = await server.current();
    expect(await server.read()).toBe(`TOKEN=${current}\nSECOND=`);
    expect([await server.ask(server.first), await server.ask(current)]).toEqual(['401', '200']);
    expect(await server.processes()).toBe(processes);
    expect(await machine.run('cat /tmp/variable.user')).toBe('app');

    await machine.run('rollcall service remove variable; ! rollcall service list | grep variable');
    expect([await server.ask(current), await server.processes()]).toEqual(['200', processes]);
  });

  it('gets both versions in a setting that takes a list', NOT_IN_CI, async () => {
    const server = await deploy('list', { settings: '' });
    await server.connect('--secondary list:comma --yes');
    await machine.run('rollcall rotation start list');
    await eventually(`grep , ${server.file}`);
    const [primary, second = ''] = (await server.current()).split(',');
    await untilAccepted(() => server.ask(second));
    expect(primary).toBe(server.first);

    await machine.run('rollcall rotation rollback list --reason test --yes');
    await eventually(requirePhase('list', 'rolled_back'));
    expect([await server.ask(server.first), await server.ask(second)]).toEqual(['200', '401']);
  });

  it('repeats the primary in a secondary that would accept an empty token', NOT_IN_CI, async () => {
    const server = await deploy('empty', { quirk: 'accepts-empty' });
    expect(await server.ask('')).toBe('200');
    await server.connect('--secondary SECOND --yes');
    expect(await server.ask('')).toBe('401');
    await server.start();
    await server.finished();
    const current = await server.current();
    expect(await server.read()).toBe(`TOKEN=${current}\nSECOND=${current}`);
    expect([await server.ask(''), await server.ask(server.first)]).toEqual(['401', '401']);
  });

  it.each(['ignores-reload', 'dies-at-reload'])(
    'that %s is restored, and works with --restart',
    NOT_IN_CI,
    async (quirk) => {
      const server = await deploy(quirk, { quirk });
      const content = await server.read();
      await expect(server.connect('--secondary SECOND --yes')).rejects.toThrow('secondary_unproven');
      expect([await server.read(), await server.ask(server.first)]).toEqual([content, '200']);
      await machine.run(`! rollcall agent status | grep ${server.file}`);

      expect(await server.connect('--secondary SECOND --restart --dry-run')).toMatch(/kills.*sleep/s);
      await server.connect('--secondary SECOND --restart --yes');
      await server.start();
      await server.finished();
      expect([await server.ask(server.first), await server.ask(await server.current())]).toEqual(['401', '200']);
    },
  );

  it(
    'whose reload stops working blocks a planned rotation, and restarts at the deadline of a leak',
    NOT_IN_CI,
    async () => {
      const server = await deploy('deaf');
      expect(await server.connect('--secondary SECOND --yes')).toMatch(/restarts\s+it\s+once/);
      const processes = await server.processes();
      await machine.run(`touch ${server.file}.no-reload`);
      await server.start();
      await eventually(`${server.status} | grep 'rejects version 2'`);
      // Longer than the agent waits for a reload after a deadline.
      await machine.run('sleep 20');
      expect([await server.processes(), await server.ask(server.first)]).toEqual([processes, '200']);

      await machine.run('rollcall rotation start deaf --reason leak --deadline 20s --auto all --yes');
      await eventually(`curl -so /dev/null -w '%{http_code}' -H 'X-Token: ${server.first}' ${server.url} | grep 401`);
      expect(await server.ask(await server.current())).toBe('200');
      expect(await server.processes()).not.toBe(processes);
    },
  );

  it('keeps the old version while its counter rises, and while the counter cannot be read', async () => {
    const server = await deploy('counted');
    await server.connect('--secondary SECOND --usage-metric second_hits_total --yes');
    await server.start();
    const answers: string[] = [];
    await waitUntil(
      'the counter blocks the rotation',
      async () => {
        answers.push(await server.ask(server.first));
        return (await machine.run(`${server.status} || true`)).includes('The server’s own usage counter');
      },
      { withinMs: 240_000, everyMs: 0 },
    );
    await machine.run(`touch ${server.file}.no-metrics`);
    await eventually(`${server.status} | grep -i 'metric'`);
    // More than two quiet windows.
    await machine.run(`sleep 10; ${server.status} | grep ': observe'`);
    expect(new Set([...answers, await server.ask(server.first)])).toEqual(new Set(['200']));

    await machine.run(`rm ${server.file}.no-metrics`);
    await server.finished();
    expect(await server.ask(server.first)).toBe('401');
  });

  it('is only watched for its health if the command accepts any value', NOT_IN_CI, async () => {
    const server = await deploy('health', { path: '/health', settings: '' });
    await expect(server.connect('--secondary list:comma --yes')).rejects.toThrow('check_unsupported');
    expect(await server.connect('--reload-unit health --yes')).toMatch(
      /cannot\s+use\s+it\s+to\s+verify\s+which\s+version/,
    );
    await server.start();
    await server.reports('no_service');
    expect(await server.current()).toBe(server.first);
  });

  it('of a vendor gets no caller with a value that it rejects, and none is kept from a value that it accepts', async () => {
    const server = await deploy('vendor', { settings: '' });
    const next = hash('sha256', 'the next key').slice(0, 40);
    const check = `sed "s/^/X-Token: /" "$SECRET_FILE" | curl -fsS -H @- ${server.url}`;
    await machine.run(`umask 077; cp ${server.file} /etc/client.env; mv ${server.file} /srv/vendor.conf; ln -s /srv/vendor.conf ${server.file}
      echo ${next} > next-key; rollcall secret declare vendor --format none --expires 2100-01-01
      rollcall service connect /etc/client.env --check '${check}' --yes
      rollcall rotation start vendor --value-file next-key --auto all`);
    await eventually(`${server.status} | grep 'rejects version 2'`);
    expect(await machine.run('cat /etc/client.env')).toBe(`TOKEN=${server.first}`);

    await machine.run(`echo TOKEN=${next} > /srv/vendor.conf; systemctl reload vendor; sleep 1
      rollcall service check client-env-check || true`);
    await eventually(`grep ${next} /etc/client.env`);
    expect(await server.ask(next)).toBe('200');
  });

  it('that the operator changes by hand keeps its callers until it has the old value again', NOT_IN_CI, async () => {
    const server = await deploy('manual', { settings: '' });
    const next = hash('sha256', 'the next password').slice(0, 40);
    const check = `sed "s/^/X-Token: /" "$SECRET_FILE" | curl -fsS -H @- ${server.url}`;
    const setByHand = (value: string) =>
      machine.run(`echo TOKEN=${value} > /srv/manual.conf; systemctl reload manual; sleep 1
        rollcall service check caller-env-check || true`);
    await machine.run(`umask 077; cp ${server.file} /etc/caller.env; mv ${server.file} /srv/manual.conf; ln -s /srv/manual.conf ${server.file}
      echo ${next} > next-password; rollcall service connect /etc/caller.env --check '${check}' --yes
      rollcall rotation accept manual reader_unconnected --for all --reason 'I change it by hand'
      rollcall rotation start manual --value-file next-password --auto all`);
    await server.reports('one_version');
    await machine.run('rollcall rotation accept manual one_version --for all --reason test');
    await eventually(`grep ${next} /etc/caller.env`);
    await setByHand(next);
    await server.finished();

    await machine.run('rollcall rotation rollback manual --reason test --yes');
    await server.reports('old_version_not_restored');
    expect(await machine.run('sleep 5; cat /etc/caller.env')).toBe(`TOKEN=${next}`);
    await setByHand(server.first);
    await eventually(`grep ${server.first} /etc/caller.env`);
    expect(await server.ask(server.first)).toBe('200');
  });

  it('that answers only POST rotates behind a front that sends that method', NOT_IN_CI, async () => {
    const server = await deploy('inbox', { quirk: 'post-only', settings: '' });
    const post = (token: string) =>
      machine.run(`curl -so /dev/null -w '%{http_code}' -X POST -H 'X-Token: ${token}' ${server.url}`);
    const check = `sed "s/^/X-Token: /" "$SECRET_FILE" | curl -fsS -X POST -H @- ${server.url}`;
    const connect = (readyPath: string) =>
      machine.run(`rollcall service connect inbox --listen ${new URL(server.url).host} --header X-Token --share-port \\
        --ready-path '${readyPath}' --check '${check}' --start-timeout 3s --yes 2>&1`);
    await expect(connect('/')).rejects.toThrow('run_port_unguarded');
    await connect('POST /');
    await server.start();
    await server.finished();
    expect([await post(server.first), await post(await server.current())]).toEqual(['401', '200']);
  });

  it('stops a rotation with one_version until it is connected with a secondary', NOT_IN_CI, async () => {
    const server = await deploy('later');
    await server.connect('--reload-unit later --yes');
    await server.start();
    await server.reports('one_version');
    await server.connect('--secondary SECOND --usage-metric second_hits_total --yes');
    await server.finished();
    expect([await server.ask(server.first), await server.ask(await server.current())]).toEqual(['401', '200']);
  });

  it.each([
    ['gets the new version if it loads it', 'one', '', 'done', '401'],
    ['returns to the old version if it rejects the new one', 'stubborn', 'keeps-first', 'switch is paused', '200'],
  ])('and a single token %s', async (_behavior, name, quirk, ending, answerToFirst) => {
    const server = await deploy(name, { quirk, settings: '' });
    await server.connect(`--reload-unit ${name} --yes`);
    await server.start();
    await server.reports('one_version');
    await machine.run(`rollcall rotation accept ${name} one_version --for all --reason test`);
    await eventually(`${server.status} | grep ': ${ending}'`);
    await untilAccepted(async () => server.ask(await server.current()));
    expect(await server.ask(server.first)).toBe(answerToFirst);
  });
});
