/** Units of a user's own systemd, on a host without `dbus-user-session`. Each test asks the server itself for the result. */
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { NOT_IN_CI } from '../harness/not-in-ci.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, bootstrapDebian, canBootMachines, type Machine } from './machines.ts';
import { requirePhase } from './poll-rotation.ts';
import { linkReleaseFiles } from './release-files.ts';

const USERS = ['restarted', 'reloaded', 'inline', 'guarded'];
/** Connecting a file in /home restarts the agent, which the tests that run side by side must not do. */
const homeOf = (user: string): string => `${user === 'restarted' ? '/home' : '/srv'}/${user}`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a user unit', { timeout: 600_000 }, () => {
  let dir: string;
  let machine: Machine;
  let restarted: Awaited<ReturnType<typeof deploy>>;
  const eventually = (script: string): Promise<string> =>
    waitUntil(script, async () => (await machine.run(script)) || 'yes', {
      refusals: ['exited with'],
      withinMs: 240_000,
      everyMs: 1_500,
    });

  /** Starts the unit `api` of a new user, and imports its token as a secret with the name of that user. */
  async function deploy(user: string, settingsOf = (_token: string, start: string) => `ExecStart=${start}`) {
    const [uid, port] = [2_000, 7_200].map((first) => first + USERS.indexOf(user));
    const home = homeOf(user);
    const unit = `user:${user}:api.service`;
    const url = `http://127.0.0.1:${port}`;
    const file = `${home}/.config/api/settings`;
    const unitFile = `${home}/.config/systemd/user/api.service`;
    const first = hash('sha256', user).slice(0, 40);
    const systemctl = `setpriv --reuid=${uid} env XDG_RUNTIME_DIR=/run/user/${uid} systemctl --user`;
    await machine.run(`mkdir -p ${home}/.config/api ${home}/.config/systemd/user`);
    machine.write(file, `TOKEN=${first}\nSECOND=\n`);
    const settings = settingsOf(first, `perl /srv/token-server ${port} %h/.config/api/settings`);
    machine.write(unitFile, `[Service]\n${settings}\n[Install]\nWantedBy=default.target\n`);
    await machine.run(`chown -R ${user}: ${home}; systemctl start user@${uid}; ${systemctl} enable --now api 2>&1
      rollcall secret import ${user} --env-file ${file} --variable TOKEN --format keep 2>&1
      rollcall secret policy ${user} --unattended
      for risk in usage_unreported one_version; do rollcall rotation accept ${user} $risk --for all --reason test; done`);
    await eventually(`rollcall agent status | grep -w ${user}`);
    return {
      ...{ uid, unit, file, unitFile, first, systemctl },
      check: `--check 'id -un > /tmp/${user}.user; sed "s/^/X-Token: /" "$SECRET_FILE" | curl -fsS -H @- ${url}'`,
      connect: (words = '') => machine.run(`rollcall service connect ${unit} ${words} --start-timeout 2s --yes 2>&1`),
      ask: (token: string) => machine.run(`curl -so /dev/null -w '%{http_code}' -H 'X-Token: ${token}' ${url}`),
      current: () => machine.run(`sed -n 's/^TOKEN=//p' ${file}`),
      pid: () => machine.run(`${systemctl} show -P MainPID api`),
      async rotate() {
        await machine.run(`rollcall rotation start ${user} --auto all`);
        return eventually(requirePhase(user, 'done'));
      },
    };
  }

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await bootstrapDebian('bookworm'), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    machine.write('/srv/token-server', readFileSync(join(import.meta.dirname, 'token-server.pl')));
    await machine.run(`apt-get install -y ./rollcall_*.deb; chmod a+r /srv/token-server
      ${USERS.map((user, at) => `useradd -m -d ${homeOf(user)} --uid ${2_000 + at} ${user}`).join('\n')}
      # The image has no libpam-systemd, which would set that variable.
      mkdir /etc/systemd/system/user@.service.d /etc/systemd/system/rollcall-agent.service.d
      printf '[Service]\\nEnvironment=XDG_RUNTIME_DIR=/run/user/%%i\\n' > /etc/systemd/system/user@.service.d/run.conf
      printf 'heartbeat: 1s\\nquiet_window: 2s\\n' >> /etc/rollcall/hub.yaml
      systemctl daemon-reload; rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/home, /srv]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent`);
  }, 1_200_000);
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('is named by the scan, with the command that connects it', async () => {
    restarted = await deploy('restarted');
    const server = restarted;
    expect(await machine.run('rollcall secret scan restarted 2>&1 || true')).toContain(
      `rollcall service connect ${server.unit} ${server.file}`,
    );
    expect(await server.connect(`${server.file} ${server.check}`)).toContain(`It opened ${server.file}`);
    // The user could replace any folder below it with a link that keeps the agent from starting.
    expect(await machine.run('systemctl show -P ReadWritePaths rollcall-agent')).toMatch(/-\/home\/restarted$/);
  });

  it.concurrent('restarts in a rotation and a rollback, and is checked as its user', async () => {
    const server = restarted;
    expect(await server.rotate()).not.toContain('not verified');
    const second = await server.current();
    expect([await server.ask(server.first), await server.ask(second)]).toEqual(['401', '200']);
    await machine.run(`rm /tmp/restarted.user; rollcall service check ${server.unit}`);
    expect(await machine.run('cat /tmp/restarted.user')).toBe('restarted');

    await machine.run('rollcall rotation rollback restarted --reason test --yes');
    await eventually(requirePhase('restarted', 'rolled_back'));
    expect([await server.ask(server.first), await server.ask(second)]).toEqual(['200', '401']);

    await machine.run(`rollcall service list | grep restarted-api; rollcall service remove ${server.unit}
      ! rollcall service list | grep restarted-api`);
    expect(await server.ask(server.first)).toBe('200');
  });

  it.concurrent('with a secondary is only reloaded', NOT_IN_CI, async () => {
    const server = await deploy('reloaded', (_, start) => `ExecStart=${start}\nExecReload=sh -c 'kill -HUP $MAINPID'`);
    const pid = await server.pid();
    expect(await server.connect(`${server.check} --secondary SECOND`)).toMatch(/never\s+restart\s+it/);
    await server.rotate();
    expect([await server.ask(server.first), await server.ask(await server.current())]).toEqual(['401', '200']);
    expect(await server.pid()).toBe(pid);
  });

  it.concurrent(
    'gets a secret in its unit file, and stays stopped while its systemd is not running',
    NOT_IN_CI,
    async () => {
      const server = await deploy('inline', (token, start) => `Environment=TOKEN=${token}\nExecStart=${start}`);
      const variable = async () => machine.run(`grep -z ^TOKEN= /proc/${await server.pid()}/environ | tr -d '\\0'`);
      await machine.run('rollcall rotation accept inline no_service --for all --reason test');
      await server.connect();
      await server.rotate();
      const second = await server.current();
      expect([await variable(), await server.ask(server.first)]).toEqual([`TOKEN=${second}`, '401']);

      await machine.run(`systemctl stop user@${server.uid}`);
      await server.rotate();
      await machine.run(`! systemctl is-active user@${server.uid} && systemctl start user@${server.uid}`);
      const third = await server.current();
      await waitUntil('the server accepts the value', async () => (await server.ask(third).catch(() => '')) === '200');
      expect([await variable(), await server.ask(second)]).toEqual([`TOKEN=${third}`, '401']);
    },
  );

  it.concurrent('gets no front, no wrapper, and no file that its user could not use', NOT_IN_CI, async () => {
    const server = await deploy('guarded', (_, start) => `EnvironmentFile=-%h/more.env\nExecStart=${start}`);
    const plan = (words = '') => machine.run(`rollcall service connect ${server.unit} ${words} --dry-run 2>&1`);
    for (const flags of ['--listen :7203', '--drain-timeout 5s', '--reencrypt true --verify true'])
      await expect(plan(flags)).rejects.toThrow('unit_unsupported');

    await machine.run(`install -m 600 ${server.file} /etc/other.env; ln -s /etc/other.env /srv/guarded/more.env`);
    expect(await plan()).not.toContain('.env');
    for (const path of ['/srv/guarded/more.env', '/etc/other.env'])
      await expect(plan(path)).rejects.toThrow('unit_file_foreign');
    await machine.run('chgrp guarded /etc/other.env; chmod 640 /etc/other.env');
    await expect(plan()).rejects.toThrow('unit_file_foreign');
    expect(await plan('/etc/other.env')).toContain('/etc/other.env');
  });
});
