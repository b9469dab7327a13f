/** `--set-command` with a real slapd, which stores only a salted hash. Each test asks slapd itself which password it accepts. */
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { prepareImage } from '../../field/harness/image.ts';
import { NOT_IN_CI } from '../harness/not-in-ci.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, canBootMachines, type Machine } from './machines.ts';
import { type Phase, requirePhase } from './poll-rotation.ts';
import { linkReleaseFiles } from './release-files.ts';

/** Each is an account in the directory, and a secret. */
const ACCOUNTS = ['lookup', 'hashed', 'late', 'crash'];
const STATE = '/var/lib/rollcall-agent';
const SLAPD_CONF = `${['core', 'cosine', 'nis'].map((name) => `include /etc/ldap/schema/${name}.schema`).join('\n')}
pidfile /run/slapd/slapd.pid
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
suffix dc=test
directory /srv/directory
access to attrs=userPassword by self write by anonymous auth
access to * by users read
`;

const firstPasswordOf = (name: string): string => hash('sha256', name).slice(0, 32);
const bindAs = (name: string): string => `-x -H ldap://127.0.0.1 -D cn=${name},dc=test`;
const checkOf = (name: string): string => `ldapwhoami ${bindAs(name)} -y "$SECRET_FILE"`;
const setCommandOf = (name: string): string => `ldappasswd ${bindAs(name)} -y "$OLD_SECRET_FILE" -T "$SECRET_FILE"`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a server with a set command', { timeout: 600_000 }, () => {
  let dir: string;
  let machine: Machine;
  const eventually = (script: string, story?: string): Promise<string> =>
    waitUntil(script, async () => (await machine.run(script)) || 'yes', {
      refusals: ['exited with'],
      withinMs: 120_000,
      everyMs: 1_500,
    }).catch(async (error: unknown) => {
      const log = await machine.run(`${story ?? 'true'} 2>&1 || true; journalctl -u rollcall-agent -o cat -n 30`);
      throw new Error(`${script} never succeeded:\n${log}`, { cause: error });
    });

  /** Imports the password of an account from the file of its client. */
  async function importAccount(name: string, file = `/etc/${name}.conf`) {
    const first = firstPasswordOf(name);
    await machine.run(`echo 'bindpw ${first}' >> ${file}
      echo PASSWORD=${first} | rollcall secret import ${name} --env-file - --variable PASSWORD --format keep 2>&1
      rollcall secret policy ${name} --unattended --switch together`);
    await eventually(`rollcall agent status | grep -w ${name}`);
    const status = `rollcall rotation status ${name}`;
    const logIn = (password: string): string => `ldapwhoami ${bindAs(name)} -w "${password}"`;
    return {
      ...{ first, file, logIn },
      connect: (target: string, setCommand: string, check = checkOf(name)) =>
        machine.run(`rollcall service connect ${target} --check '${check}' --set-command '${setCommand}' --yes 2>&1`),
      accepts: async (password: string) => (await machine.run(`${logIn(password)} 2>&1 || true`)).startsWith('dn:'),
      inFile: () => machine.run(`sed -n 's/^bindpw //p' ${file}`),
      start: () => machine.run(`rollcall rotation start ${name} --auto all`),
      status: () => machine.run(`${status} || true`),
      reaches: (phase: Phase) => eventually(requirePhase(name, phase), status),
    };
  }

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    const image = await prepareImage({ packages: ['slapd', 'ldap-utils', 'nslcd', 'libnss-ldapd'] });
    machine = await bootMachine(image, join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    machine.write('/etc/ldap/slapd.conf', SLAPD_CONF);
    machine.write(
      '/etc/nslcd.conf',
      'uid nslcd\ngid nslcd\nuri ldap://127.0.0.1\nbase dc=test\nbinddn cn=lookup,dc=test\n',
    );
    const entries = [
      'dn: dc=test\nobjectClass: domain\n',
      'dn: cn=staff,dc=test\nobjectClass: posixGroup\ngidNumber: 7000\n',
      ...ACCOUNTS.map(
        (name) =>
          `dn: cn=${name},dc=test\nobjectClass: person\nsn: ${name}\nuserPassword: $(slappasswd -s ${firstPasswordOf(name)})\n`,
      ),
    ];
    await machine.run(`systemctl stop slapd nslcd; mkdir /srv/directory
      echo "${entries.join('\n')}" | slapadd -f /etc/ldap/slapd.conf; chown -R openldap /srv/directory; chmod a+r /etc/ldap/slapd.conf
      printf 'SLAPD_CONF=/etc/ldap/slapd.conf\\nSLAPD_SERVICES=ldap://127.0.0.1/\\n' >> /etc/default/slapd; systemctl start slapd
      dpkg -i ./rollcall_*.deb
      printf 'heartbeat: 1s\\nquiet_window: 2s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/etc, /run]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent`);
  }, 1_200_000);
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it.concurrent('on a client ends verified, and returns to the old password in a rollback after done', async () => {
    const account = await importAccount('lookup', '/etc/nslcd.conf');
    const lookUp = 'getent -s ldap group staff';
    await machine.run('systemctl start nslcd');
    const target = 'nslcd.service /etc/nslcd.conf --start-timeout 3s';
    const setCommand = `id -un >> /srv/lookup.runs; ${setCommandOf('lookup')}`;
    await expect(account.connect(target, setCommand, 'true')).rejects.toThrow('check_unsupported');
    expect(await account.connect(target, setCommand)).toContain('rollcall secret policy lookup --switch together');
    await machine.run(`${lookUp}; test ! -e /srv/lookup.runs`);

    await account.start();
    await account.reaches('done');
    expect(await account.status()).toMatch(/(?<!not )verified/);
    const second = await account.inFile();
    expect([await account.accepts(account.first), await account.accepts(second)]).toEqual([false, true]);
    expect(await machine.run(`${lookUp} > /dev/null; cat /srv/lookup.runs`)).toBe('root');

    await machine.run('rollcall rotation rollback lookup --reason test --yes');
    await account.reaches('rolled_back');
    expect([await account.inFile(), await account.accepts(account.first)]).toEqual([account.first, true]);
    expect(await machine.run(`${lookUp} > /dev/null; cat /srv/lookup.runs`)).toBe('root\nroot');
  });

  it.concurrent(
    'on its own unit is rolled back if the command fails, and rotates once that is replaced',
    NOT_IN_CI,
    async () => {
      const account = await importAccount('hashed');
      const slapd = await machine.run('cat /run/slapd/slapd.pid');
      await machine.run(`rollcall service connect ${account.file} --yes`);
      expect(await account.connect('slapd --secret hashed', 'exit 7')).toMatch(/first\s+rotation\s+tests\s+it/);
      await account.start();
      await account.reaches('rolled_back');
      expect([await account.inFile(), await account.accepts(account.first)]).toEqual([account.first, true]);

      await account.connect('slapd --secret hashed', setCommandOf('hashed'));
      await machine.run(
        'rollcall service pause slapd; rollcall service list | grep service_paused; rollcall service resume slapd',
      );
      await account.start();
      await account.reaches('done');
      expect([await account.accepts(account.first), await account.accepts(await account.inFile())]).toEqual([
        false,
        true,
      ]);

      // The command that has failed can still take effect, so the agent keeps its value for a day.
      await expect(machine.run('rollcall service remove slapd')).rejects.toThrow('set_command_unsettled');
      await machine.run(`rollcall service remove slapd --force; ls ${STATE}/set-command-*.hashed`);
      expect(await machine.run('cat /run/slapd/slapd.pid')).toBe(slapd);
    },
  );

  it.concurrent('is set back if a command that has timed out takes effect after the rollback', NOT_IN_CI, async () => {
    const account = await importAccount('late');
    // The first run only leaves its request, which the test delivers later.
    const hangOnce = 'test -e /srv/late.request || { cp "$SECRET_FILE" /srv/late.request; sleep 100; }';
    await account.connect(account.file, `${hangOnce}; ${setCommandOf('late')}`);
    await account.start();
    await eventually('test -s /srv/late.request');
    expect(await machine.run('rollcall secret scan late 2>&1 || true')).not.toMatch(/rollcall-check|set-command|sleep/);
    await expect(machine.run(`rollcall service remove ${account.file}`)).rejects.toThrow('unit_rotating');
    await account.reaches('rolled_back');

    await machine.run(`ldappasswd ${bindAs('late')} -w ${account.first} -T /srv/late.request`);
    await eventually(account.logIn(account.first));
    expect(await account.inFile()).toBe(account.first);

    await expect(machine.run(`rollcall service remove ${account.file}`)).rejects.toThrow('set_command_unsettled');
    expect(await machine.run(`rollcall service remove ${account.file} --force 2>&1`)).toContain(
      `${STATE}/set-command-`,
    );
    await machine.run(`grep -qFf /srv/late.request ${STATE}/set-command-*.late`);
  });

  it(
    'is connected by answers on a terminal, and gets one command although the agent is killed during it',
    NOT_IN_CI,
    async () => {
      const account = await importAccount('crash');
      const hold = 'echo run >> /srv/crash.runs; timeout 25 sh -c "until test -e /srv/crash.go; do sleep 0.2; done"';
      const answers = [
        ['Command:', checkOf('crash')],
        ['Which secret', 'crash'],
        ['Set command:', `${hold}; ${setCommandOf('crash')}`],
      ].map(
        ([prompt, answer]) =>
          `timeout 60 sh -c "until grep -qs '${prompt}' typed; do sleep 0.2; done"; echo '${answer}'`,
      );
      await machine.run(`rollcall service connect ${account.file} --yes
      { ${answers.join('; ')}; } | timeout 200 script -qefc 'rollcall service connect slapd' typed
      grep 'rollcall secret policy crash --switch together' typed`);
      await account.start();
      await eventually('test -s /srv/crash.runs');
      await machine.run('systemctl kill --kill-whom=main -s KILL rollcall-agent; sleep 1');
      await eventually('rollcall agent status');
      await machine.run('sleep 2; touch /srv/crash.go');
      await account.reaches('done');
      expect([await machine.run('cat /srv/crash.runs'), await account.accepts(await account.inFile())]).toEqual([
        'run',
        true,
      ]);
      await machine.run(
        '! ls -d /run/rollcall-check-set-* /run/systemd/system/rollcall-check-set-* 2> /dev/null | grep .',
      );
      await machine.run(
        `ls ${STATE}/set-command-*.crash; rollcall service remove slapd; ! ls ${STATE}/set-command-*.crash`,
      );
    },
  );
});
