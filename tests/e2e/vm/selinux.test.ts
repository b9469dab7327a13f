/** A host that enforces Debian's SELinux policy. The tests run in order, on one guest. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { ALL_SERVED, Fleet, INSTALL, SITE } from './fleet.ts';
import { canBootGuests } from './guest.ts';

/** A second nginx. With NoNewPrivileges, the policy lets only systemd start it in its domain. */
const WRAPPED_UNIT = `[Service]
NoNewPrivileges=yes
ExecStart=/usr/sbin/nginx -c /etc/nginx/wrapped.conf
`;
const WITH_WRAPPER = `[Service]
ExecStart=
ExecStart=/usr/bin/rollcall run --secret TOKEN=api --restart --start-timeout 10s -- /usr/sbin/nginx -c /etc/nginx/wrapped.conf
`;
const WRAPPED_CONFIG = `daemon off; pid /run/nginx-wrapped.pid; events {}
http { server { listen 8080; listen [::]:8080; access_log off; return 200 $remote_addr; } }
`;
/** What an operator gets from `audit2allow` after the command line has crashed. It does not help the units. */
const LOGIN_RULE = '(allow unconfined_t self (process (execmem)))';

// Skipped without root and the packages for virtual machines.
describe.skipIf(!canBootGuests)('a host with SELinux enforcing', () => {
  let fleet: Fleet;
  const run = (script: string): Promise<string> => fleet.guest.run(script);
  /** Returns the different domains of the unit's processes. */
  const domainsOf = (unit: string): Promise<string> =>
    run(`ps -o label= $(cat /sys/fs/cgroup/system.slice/${unit}.service/cgroup.procs) | cut -d: -f3 | sort -u | xargs`);

  beforeAll(async () => {
    fleet = new Fleet();
    await fleet.start({ suite: 'bookworm', architecture: 'amd64' }, { hasSelinux: true });
    await fleet.addHost();
    await fleet.guest.write('/etc/systemd/system/wrapped.service', WRAPPED_UNIT);
    await fleet.guest.write('/etc/nginx/wrapped.conf', WRAPPED_CONFIG);
    await run(INSTALL);
  });
  beforeEach(({ onTestFailed }) => onTestFailed(() => fleet.printLogs()));
  afterAll(() => fleet.stop());

  it('lets Rollcall compile code, and still forbids that to other services', async () => {
    expect(await run('getenforce; id -Z')).toMatch(/^Enforcing\n.*:unconfined_t:/);
    await run('rollcall --version');
    const mapCode = 'systemd-run --wait --pipe python3 -c "import mmap; mmap.mmap(-1, 1, mmap.MAP_PRIVATE, 7)"';
    await expect(run(mapCode)).rejects.toThrow('PermissionError');
  });

  it('connects nginx with a front, and keeps the domain of a wrapped program', async () => {
    await fleet.joinAndConnect();
    await run('systemctl start wrapped');
    await fleet.waitUntilServed(8080);
    expect(await domainsOf('wrapped')).toBe('httpd_t');
    await fleet.guest.write('/etc/systemd/system/wrapped.service.d/run.conf', WITH_WRAPPER);
    await run('rollcall run --secret api --grant root; systemctl daemon-reload; systemctl restart wrapped');
    await fleet.waitUntilServed(8080);
    expect(await domainsOf('wrapped')).toBe('httpd_t rollcall_t');
    expect(await run('rollcall run --secret api -- id -Z')).toBe(await run('id -Z'));
  });

  it('rotates without a failed request, and keeps labels and domains', async () => {
    const previous = fleet.token;
    // A new file in this directory would get another user and type.
    const label = 'system_u:object_r:httpd_sys_content_t:s0';
    await run(`chcon ${label} ${SITE}`);
    expect(await fleet.rotate()).toEqual(ALL_SERVED);
    expect(fleet.token).not.toBe(previous);
    expect(await fleet.call(80, previous)).toEqual(['401', '401']);
    expect(await run(`stat -c %C ${SITE}`)).toBe(label);
    expect(await fleet.call(8080)).toEqual(ALL_SERVED);
    expect(await run('ps -C nginx -o label= | cut -d: -f3 | sort -u')).toBe('httpd_t');
    expect(await run('rollcall doctor')).toContain('(running): nothing found');
    expect(await run('journalctl -b -o cat | grep "avc: .*scontext=[^ ]*:rollcall_t:" || true')).toBe('');
  });

  it('keeps the module while a wrapper needs it, and then removes it', async () => {
    expect(await run('dpkg --remove rollcall 2>&1')).toContain('SELinux module stays');
    expect(await fleet.call(8080)).toEqual(ALL_SERVED);
    await run('systemctl stop wrapped; dpkg --purge rollcall');
    expect((await run('semodule -l')).split('\n')).not.toContain('rollcall');
  });

  it('reports SELinux if the module is missing, with a remedy that starts the hub', async () => {
    await fleet.guest.write('/root/login.cil', LOGIN_RULE);
    // Only the files are installed, as on another distribution.
    await run(`dpkg --unpack rollcall_*.deb; cp /usr/share/rollcall/*.yaml /etc/rollcall
      systemd-tmpfiles --create rollcall.conf; systemctl daemon-reload; semodule -i login.cil`);
    const ofAgent = await run('! rollcall agent join 2>&1 && systemctl stop rollcall-agent');
    const ofHub = await run('! rollcall hub init --listen 127.0.0.1:7443 --start 2>&1 && systemctl stop rollcall-hub');
    const diagnosis = await run('rollcall doctor || test $? = 3');
    expect(diagnosis).toContain('selinux_module_missing');
    const remedy = /^ +\$ (semodule .*)$/m.exec(diagnosis)?.[1] ?? 'false';
    for (const failure of [ofAgent, ofHub]) {
      expect(failure).toContain('While SELinux is enforcing');
      expect(failure).toContain(remedy);
    }
    await run(`${remedy}; systemctl start rollcall-hub; rollcall hub status`);
    expect(await domainsOf('rollcall-hub')).toBe('rollcall_t');
  });
});
