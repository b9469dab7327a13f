/** A host with Debian 12 and its own kernel, through reboots, a power cut and a library upgrade. The tests run in order, on one guest. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { ALL_SERVED, CONNECT, Fleet, firstVersionOf, INSTALL, SITE, siteWith } from './fleet.ts';
import { canBootGuests } from './guest.ts';

const MPTCP_PORT = 8001;
const FILES = ['/etc/labeled.env', '/etc/setgid.env'];
const FRONTS = ['rollcall-front-nginx', 'rollcall-front-mptcp'];
const NEEDRESTART_RULE = '/etc/needrestart/conf.d/rollcall.conf';

const unitWith = (settings: string): string => `[Service]\n${settings}\n[Install]\nWantedBy=multi-user.target\n`;

// Skipped without root and the packages for virtual machines.
describe.skipIf(!canBootGuests)('a host with Linux 6.1', () => {
  let fleet: Fleet;
  const run = (script: string): Promise<string> => fleet.guest.run(script);
  const reboot = async (): Promise<void> => {
    await fleet.guest.shutDown();
    await fleet.guest.boot();
  };

  async function expectRotatedFrom(previous: string): Promise<void> {
    expect(await fleet.call()).toEqual(ALL_SERVED);
    expect(fleet.token).not.toBe(previous);
    expect(await fleet.call(80, previous)).toEqual(['401', '401']);
    expect(await run(`cat ${SITE}`)).toBe(siteWith(fleet.token).trim());
    for (const file of FILES) expect(await run(`cat ${file}`)).toBe(`NODE_TOKEN=${fleet.token}`);
  }

  beforeAll(async () => {
    fleet = new Fleet();
    await fleet.start({ suite: 'bookworm', architecture: 'amd64' });
    const { guest } = fleet;
    await Promise.all([fleet.addHost(), fleet.importSecret('other')]);
    await guest.write('/srv/mptcp-server.py', readFileSync(join(import.meta.dirname, 'mptcp-server.py'), 'utf8'));
    await guest.write('/etc/app/mptcp.env', `TOKEN=${firstVersionOf('other')}\n`);
    const mptcp = 'EnvironmentFile=/etc/app/mptcp.env\nExecStart=/usr/bin/python3 /srv/mptcp-server.py';
    await guest.write('/etc/systemd/system/mptcp.service', unitWith(mptcp));
    await guest.write(
      '/etc/systemd/system/wrapped.service',
      unitWith('WorkingDirectory=/srv\nExecStart=/usr/bin/python3 -m http.server 8002'),
    );
    // Without this file, the package does not spend a minute on its SELinux module.
    await run(`rm /etc/selinux/config; ${INSTALL}; systemctl enable --now mptcp wrapped`);
    await fleet.joinAndConnect();
  });
  beforeEach(({ onTestFailed }) => onTestFailed(() => fleet.printLogs()));
  afterAll(() => fleet.stop());

  it('answers IPv4 and IPv6 through the front of an MPTCP listener', async () => {
    expect(await run('uname -r')).toMatch(/^6\.1\./);
    const sockets = '/proc/$(systemctl show -P MainPID mptcp)/fd/*';
    expect(await run(`getfattr --only-values -n system.sockprotoname ${sockets} || true`)).toContain('MPTCPv6');
    await run(`${CONNECT} mptcp /etc/app/mptcp.env --hold :${MPTCP_PORT} --start-timeout 20s`);
    expect(await fleet.call(MPTCP_PORT)).toEqual(ALL_SERVED);
    // Only the front can hold the requests of both families while the server restarts.
    await fleet.onHub('rotation', 'accept', 'other', 'no_service', '--for', 'all', '--reason', 'It is only sent');
    const before = await run('systemctl show -P InvocationID mptcp');
    expect(await fleet.rotate('other', MPTCP_PORT)).toEqual(ALL_SERVED);
    expect(await run('systemctl show -P InvocationID mptcp')).not.toBe(before);
  });

  it('rotates without a failed request, also in files with a leftover label or the setgid bit', async () => {
    const previous = fleet.token;
    await run(`umask 027; echo NODE_TOKEN=${previous} | tee ${FILES.join(' ')}
      setfattr -n security.selinux -v system_u:object_r:etc_t:s0 /etc/labeled.env; chmod g+s /etc/setgid.env
      ${CONNECT} ${FILES.join(' ')}`);
    expect(await fleet.rotate()).toEqual(ALL_SERVED);
    await expectRotatedFrom(previous);
  });

  it('shuts down without waiting for a front, and serves again after the boot', async () => {
    await fleet.callDuring(() => fleet.guest.shutDown(), MPTCP_PORT);
    await fleet.guest.boot();
    for (const port of [80, MPTCP_PORT]) await fleet.waitUntilServed(port);
    for (const front of FRONTS) {
      const journal = await run(
        `journalctl -b -1 -o short-unix -u ${front} -g '^Stop(ping|ped) ' | sort -n | tail -n 2`,
      );
      const [stopping = Number.NaN, stopped = Number.NaN] = journal.split('\n').map((line) => Number.parseFloat(line));
      expect(stopped - stopping, journal).toBeLessThan(10);
    }
  });

  it('has no warning about the join token after a boot, and nothing for the doctor', async () => {
    await fleet.guest.eventually(`systemctl is-system-running; systemctl is-active rollcall-agent ${FRONTS.join(' ')}`);
    const journal = await run('journalctl -b -o cat -u rollcall-agent');
    expect(journal).toContain('Started');
    expect(journal).not.toMatch(/join.token/);
    expect(await run('rollcall doctor')).toContain('(running): nothing found');
  });

  it('finishes a rotation with whole files after a power cut during the switch', async () => {
    const previous = fleet.token;
    const rewritten = run(`timeout 300 sh -c 'while grep -q ${previous} ${SITE}; do sleep 0.1; done'`);
    await Promise.all([fleet.startRotation(), rewritten.then(() => fleet.guest.cutPower())]);
    expect(await fleet.statusOf('api')).toMatch(/^api 2 → 3: switch/);
    await fleet.guest.boot();
    await fleet.waitUntilServed();
    expect(await fleet.callDuring(() => fleet.finishRotation())).toEqual(ALL_SERVED);
    await expectRotatedFrom(previous);
  });

  it('starts the server at a boot in which the first start of its front fails', async () => {
    await fleet.guest.write(
      '/etc/systemd/system/rollcall-front-nginx.service.d/fail-once.conf',
      "[Service]\nExecStartPre=+/bin/sh -c 'test -e /run/failed || { touch /run/failed; exit 1; }'\n",
    );
    await reboot();
    await fleet.waitUntilServed();
    expect(await run('systemctl show -P NRestarts rollcall-front-nginx')).toBe('1');
    expect(await fleet.call(80, 'wrong')).toEqual(['401', '401']);
  });

  it('keeps needrestart from restarting fronts and wrapped units', async () => {
    const units = ['rollcall-agent', ...FRONTS, 'wrapped'];
    const listRuns = async (): Promise<string[]> =>
      (await run(`systemctl show -P InvocationID ${units.join(' ')}`)).split(/\s+/);
    /** Replaces a library of Rollcall as an upgrade does, and returns the units that needrestart then restarts. */
    const upgradeLibrary = async (): Promise<string[]> => {
      const before = await listRuns();
      await run(`library=$(realpath /usr/lib/*/libatomic.so.1); cp $library $library.new; mv $library.new $library
        needrestart -l -r a`);
      const after = await listRuns();
      return units.filter((_, at) => after[at] !== before[at]);
    };
    await run(
      `${CONNECT} wrapped --secret TOKEN=other --hold :8002 --to 127.0.0.1:18002 --start-timeout 2m; test -f /etc/systemd/system/wrapped.service.d/zz-rollcall.conf`,
    );
    expect(await upgradeLibrary()).toEqual(['rollcall-agent']);

    await run(`rm ${NEEDRESTART_RULE}`);
    expect(await upgradeLibrary()).toEqual(units);

    const diagnosis = await run('rollcall doctor || test $? = 3');
    expect(diagnosis).toContain('needrestart_unconfigured');
    await run(/^ +\$ (printf .*)$/m.exec(diagnosis)?.[1] ?? 'false');
    expect(await upgradeLibrary()).toEqual(['rollcall-agent']);
    await fleet.waitUntilServed();
  });
});
