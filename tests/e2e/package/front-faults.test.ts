/** What fronts do when their surroundings change or fail. Each test begins where the one before has ended. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ALL_SERVED, AS_STRANGER, CONNECT, first, Host } from './fronts/host.ts';
import { canBootMachines } from './machines.ts';

const BURST = `import socket, sys
request = f"GET / HTTP/1.0\\r\\nX-Node-Token: {open('/etc/nginx.token').read().strip()}\\r\\n\\r\\n".encode()
good = 0
for _ in range(100000):
    with socket.create_connection((sys.argv[1], 8080), 20) as link:
        link.sendall(request)
        good += link.makefile("rb").read().endswith(b"\\r\\n\\r\\n" + sys.argv[2].encode())
print(good)`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a front', { timeout: 1_200_000 }, () => {
  let host: Host;
  const isServed = (name: 'nginx' | 'open' | 'shared'): Promise<unknown> =>
    expect.poll(() => host.ask(name), { timeout: 60_000, interval: 500 }).toBe('200');
  beforeAll(async () => {
    host = new Host();
    await host.boot();
    await host.run(`${CONNECT} nginx /etc/nginx/conf.d/api.conf --listen :8080; ${CONNECT} open --listen :8004
      ${CONNECT} shared --listen :8002 --share-port; ${CONNECT} held --hold :8003`);
  }, 1_200_000);
  afterAll(() => host.stop(), 300_000);

  it('stays behind ufw, adds no rule or route, and outlasts a reload of the firewall', async () => {
    expect(await host.run('nft list ruleset; ip rule; ip -6 rule')).not.toMatch(/table|fwmark/);
    await host.run('ufw allow 8080/tcp; ufw --force enable');
    expect([await host.ask('nginx'), await host.ask('open')]).toEqual(['200', '000']);
    expect(await host.callDuring('nginx', () => host.run('ufw reload'))).toBe(ALL_SERVED);
    await host.run('ufw --force disable; nft flush ruleset');
    expect([await host.ask('open', 'wrong'), await host.ask('open')]).toEqual(['401', '200']);
  });

  it('is not touched by a crash of the agent, or by an upgrade', async () => {
    const run = await host.invocationOf('rollcall-front-nginx');
    const act = () => host.run('systemctl kill -s KILL rollcall-agent; sleep 4; dpkg -i rollcall_*.deb');
    expect(await host.callDuring('nginx', act)).toBe(ALL_SERVED);
    expect(await host.invocationOf('rollcall-front-nginx')).toBe(run);
  });

  it('lets callers of a shared port through when it is killed, and the rotation waits for it', async () => {
    await host.run('systemctl kill -s KILL rollcall-front-shared; systemctl stop rollcall-front-shared');
    expect([await host.ask('shared'), await host.ask('shared', 'wrong')]).toEqual(['200', '401']);
    await host.run('rollcall rotation start shared --auto all');
    await host.eventually('rollcall rotation status shared | grep -e front_stopped -e run_not_running');
    await host.run('systemctl start rollcall-front-shared');
    await host.finish('shared');
    expect([await host.ask('shared'), await host.ask('shared', first('shared'))]).toEqual(['200', '401']);
  });

  it('closes the port with a stopped server, which then gets the new token at its start', async () => {
    await host.run('systemctl stop shared; sleep 1');
    const before = await host.run('cat /etc/shared.token');
    expect(await host.run(`${AS_STRANGER} curl -s 192.0.2.1:8002 || echo $?`)).toBe('7');
    await host.rotate('shared');
    await host.run('systemctl start shared');
    await isServed('shared');
    expect(await host.ask('shared', before)).toBe('401');
  });

  it.for([
    ['its old token', '$(cat /etc/shared.token)'],
    ['another token', 'another'],
  ])('blocks a rotation, and loses no request, if a server restarts with %s', async ([, stored]) => {
    const outcomes = await host.callDuring('shared', async () => {
      await host.run(`printf %s ${stored} > /srv/stored-8002; rollcall rotation start shared --auto all`);
      await host.eventually('test ! -e /srv/stored-8002');
      await host.eventually('rollcall rotation status shared | grep 401');
      // This caller has used the old version, and would hold the rotation.
      expect(await host.ask('shared')).toBe('200');
      await host.finish('shared');
    });
    expect(outcomes).toBe(ALL_SERVED);
  });

  it('restarts a server first that has not loaded its token, and keeps its front when its file is named again', async () => {
    await host.run(`echo TOKEN=earlier > /etc/checking.env; systemctl restart checking; sleep 2
      echo TOKEN=${first('checking')} > /etc/checking.env; ${CONNECT} checking --listen :8001`);
    expect(await host.ask('checking')).toBe('200');
    const said = await host.run('rollcall service remove /etc/checking.env --force 2>&1 || true');
    expect([said.includes('unit_depends'), await host.run('systemctl is-active rollcall-front-checking')]).toEqual([
      true,
      'active',
    ]);
  });

  it('lets an ExecStop that calls the held port end before the held requests do', async () => {
    const stop = `ExecStop=sh -c 'curl -s 127.0.0.1:8003 && touch /run/has-called'`;
    await host.run(`mkdir /etc/systemd/system/held.service.d; systemctl stop held
      printf '%s\\n' '[Service]' "${stop}" TimeoutStopSec=80 > /etc/systemd/system/held.service.d/stop.conf
      systemctl daemon-reload; systemctl start held; sleep 6; test ! -e /run/has-called`);
    await host.rotate('held');
    expect([await host.run('ls /run/has-called'), await host.ask('held')]).toEqual(['/run/has-called', '200']);
  });

  it('does not restart a server whose reload has stopped working', async () => {
    await host.rotate('nginx');
    const run = await host.invocationOf('nginx');
    const outcomes = await host.callDuring('nginx', async () => {
      await host.run('echo broken > /etc/nginx/conf.d/other.conf; rollcall rotation start nginx --auto all');
      await host.eventually("rollcall rotation status nginx | tr -s ' \\n' ' ' | grep 'failed to reload'");
      await host.run('rm /etc/nginx/conf.d/other.conf');
      await host.finish('nginx');
    });
    expect([outcomes, await host.invocationOf('nginx')]).toEqual([ALL_SERVED, run]);
  });

  it.for([
    ['192.0.2.1', '192.0.2.2'],
    ['2001:db8::1', '2001:db8::2'],
  ])('passes 100,000 short connections from one caller to %s', async ([server, caller]) => {
    await host.run(`cat > /srv/burst.py <<'END'\n${BURST}\nEND`);
    expect(await host.run(`${AS_STRANGER} python3 /srv/burst.py ${server} ${caller}`)).toBe('100000');
  });

  it('returns at a boot, and its server does not start without it', async () => {
    await host.reboot();
    await isServed('open');
    expect(await host.ask('open', 'wrong')).toBe('401');
    await host.run('mv /etc/rollcall/fronts /etc/rollcall/away');
    await host.reboot();
    // The port that is only held needs no front.
    await expect.poll(() => host.ask('held'), { timeout: 60_000, interval: 500 }).toBe('200');
    expect([await host.ask('open', 'wrong'), await host.run('systemctl is-active open || true')]).toEqual([
      '000',
      'inactive',
    ]);
    await host.run(
      'mv /etc/rollcall/away /etc/rollcall/fronts; systemctl restart "rollcall-front-*"; systemctl start open nginx',
    );
    await isServed('open');
  });

  it('opens no unchecked port when the package is removed, and returns with it', async () => {
    await isServed('nginx');
    expect(await host.callDuring('nginx', () => host.run('dpkg -r rollcall > said 2>&1'))).toBe(ALL_SERVED);
    expect(await host.run('cat said')).toMatch(/Warning: Rollcall may be all that checks the token of open\.service/);
    const answers = async (): Promise<string[]> => [await host.ask('open', 'wrong'), await host.ask('nginx')];
    expect(await answers()).toEqual(['000', '200']);
    await host.reboot();
    await host.eventually(`systemctl is-active open nginx held shared &&
      nsenter -n -t $(systemctl show -P MainPID open) ss -Hlnt | grep :8004`);
    expect(await host.run('curl -sm 2 127.0.0.1:8004 || echo closed')).toBe('closed');
    expect(await answers()).toEqual(['000', '200']);
    await host.run('dpkg -i rollcall_*.deb');
    await isServed('open');
    expect(await answers()).toEqual(['401', '200']);
  });
});
