/** Fronts beside servers that keep their ports, under a real systemd and kernel. Strangers say what they were answered. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { NOT_IN_CI } from '../harness/not-in-ci.ts';
import { addSettings, bootWithFailingFront, dropOnLoopback } from './fronts/conditions.ts';
import { ALL_SERVED, AS_STRANGER, CONNECT, first, Host } from './fronts/host.ts';
import { askTlsServer, setTls, startTlsServer, TLS_PORTS } from './fronts/tls-server.ts';
import { canBootMachines } from './machines.ts';

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a front', { timeout: 600_000, concurrent: true }, () => {
  let host: Host;
  beforeAll(() => {
    host = new Host();
    return host.boot();
  }, 1_200_000);
  afterAll(() => host.stop(), 300_000);

  it('loses no request of nginx from its connection to its removal, and only reloads it', async () => {
    const run = await host.invocationOf('nginx');
    const unit = await host.run('systemctl cat nginx');
    const connect = `${CONNECT} nginx /etc/nginx/conf.d/api.conf --listen :8080`;
    const outcomes = await host.callDuring('nginx', async () => {
      await host.run(connect);
      expect(await host.run(connect)).toContain('already connected');
      await host.rotate('nginx');
      await host.run('rollcall service remove nginx');
    });
    expect(outcomes).toBe(ALL_SERVED);
    expect([await host.invocationOf('nginx'), await host.run('systemctl cat nginx')]).toEqual([run, unit]);
    expect([await host.ask('nginx'), await host.ask('nginx', first('nginx'))]).toEqual(['200', '401']);
    expect(await host.run('ls -R /sys/fs/bpf /etc/systemd/system /etc/rollcall')).not.toMatch(/front-nginx|^nginx$/m);
  });

  it('holds the requests of a server that restarts, and then has no privilege and one secret', async () => {
    const run = await host.invocationOf('checking');
    const outcomes = await host.callDuring('checking', async () => {
      await host.run(`${CONNECT} checking --listen :8001`);
      await host.rotate('checking');
    });
    expect(outcomes).toBe(ALL_SERVED);
    expect(await host.invocationOf('checking')).not.toBe(run);
    expect(await host.ask('checking', first('checking'))).toBe('401');

    const status = await host.run('cat /proc/$(systemctl show -P MainPID rollcall-front-checking)/status');
    expect(status).toMatch(/^CapPrm:\s0+$/m);
    const user = /^Uid:\s([1-9]\d*)/m.exec(status)?.[1];
    await host.eventually('test -e /etc/rollcall/tokens/open/tokens.json');
    const asFront = `setpriv --reuid ${user} --regid ${user} --clear-groups`;
    const readable = `${asFront} grep -ls token /etc/rollcall/tokens/*/tokens.json || true`;
    expect(await host.run(readable)).toBe('/etc/rollcall/tokens/checking/tokens.json');
  });

  it('holds a port for any protocol, leaves its UDP open, and is passed by while it is down', NOT_IN_CI, async () => {
    const run = await host.invocationOf('held');
    const outcomes = await host.callDuring('held', async () => {
      await host.run(`${CONNECT} held --hold :8003`);
      await host.rotate('held');
      await host.run('systemctl stop rollcall-front-held');
    });
    expect(outcomes).toBe(ALL_SERVED);
    expect(await host.invocationOf('held')).not.toBe(run);
    expect(await host.run('ss -Hlnu')).toContain(':8003 ');
    await host.eventually('rollcall rotation plan held | grep front_stopped');
  });

  it('keeps the port closed without it, if it is the only check, and follows a failed boot, a firewall and a filter', async () => {
    const stranger = async (): Promise<string[]> => [
      await host.ask('open', 'wrong'),
      await host.ask('open', 'wrong', '[2001:db8::1]'),
    ];
    expect(await stranger()).toEqual(['200', '200']);
    await host.run(`${CONNECT} open --listen :8004`);
    expect([...(await stranger()), await host.ask('open')]).toEqual(['401', '401', '200']);
    await host.run('systemctl kill -s KILL rollcall-front-open; systemctl stop rollcall-front-open; nft flush ruleset');
    expect(await stranger()).toEqual(['000', '000']);
    await host.run('systemctl start rollcall-front-open');
    expect([...(await stranger()), await host.ask('open')]).toEqual(['401', '401', '200']);

    const soon = { timeout: 60_000, interval: 500 };
    await bootWithFailingFront(host, 'open');
    await host.eventually('rollcall agent status | grep front_blocks_server');
    await host.run('rm /run/front-fails');
    await expect.poll(stranger, soon).toEqual(['401', '401']);
    await dropOnLoopback(host, 'open', 'ip6 saddr ::1');
    await host.eventually('rollcall agent status | grep front_path_broken');
    expect([await host.ask('open'), await host.ask('open', undefined, '[2001:db8::1]')]).toEqual(['200', '502']);
    await host.run('nft delete table inet open');
    await addSettings(host, 'open', 'IPAddressDeny=any', 'IPAddressAllow=localhost 192.0.2.2');
    await expect.poll(stranger, soon).toEqual(['401', '000']);
    expect(await host.ask('open')).toBe('200');
  });

  it(
    'changes nothing if the server refuses its token, and stops a rotation for a connection that passes it by',
    NOT_IN_CI,
    async () => {
      const connect = `${CONNECT} shared --listen :8002 --share-port`;
      expect(await host.run(`${connect} --header X-Other 2>&1 || true`)).toContain('front_failed');
      expect(await host.run('ls /sys/fs/bpf /etc/systemd/system /etc/rollcall/tokens')).not.toMatch(
        /front-shared|^shared$/m,
      );

      await host.run(
        `systemd-run -u early ${AS_STRANGER} bash -c 'exec 3<> /dev/tcp/192.0.2.1/8002; sleep 500'; sleep 1`,
      );
      expect(await host.run(`${connect} 2>&1`)).toContain('connections that were opened before');
      await host.run('rollcall rotation start shared --auto all');
      await host.eventually('rollcall rotation status shared | grep front_bypassed');
      expect(await host.run('sleep 5; cat /etc/shared.token')).toBe(first('shared'));
      await host.run('systemctl stop early');
      await host.finish('shared');
      expect([await host.ask('shared'), await host.ask('shared', first('shared'))]).toEqual(['200', '401']);
    },
  );

  it('refuses --listen for a TLS server, and reports a server that turns on TLS later until it is removed', async () => {
    await startTlsServer(host);
    const run = await host.invocationOf('secure');
    const connect = `${CONNECT} secure /etc/secure.conf`;
    const listen = `${connect} --listen :${TLS_PORTS.main}`;
    const wrap = `${listen} --to 127.0.0.1:18443`;
    const others = [TLS_PORTS.mutual, TLS_PORTS.named].map((port) => `${connect} --listen :${port} --dry-run`);
    for (const command of [listen, wrap, ...others])
      expect(await host.run(`! ${command} 2>&1`)).toContain('unit_serves_tls');
    expect([await host.invocationOf('secure'), await askTlsServer(host, 'https')]).toEqual([run, '200']);
    await host.run(`${wrap} --tls-cert /srv/secure.pem --tls-key /srv/secure.pem --dry-run`);
    await host.run(`${connect} --hold :${TLS_PORTS.main}`);
    expect(await askTlsServer(host, 'https')).toBe('200');
    await host.run('rollcall service remove secure');

    await setTls(host, false);
    await host.run(`${wrap} --dry-run; ${listen}`);
    // A handshake at a plain server is what a port scanner sends.
    expect([await askTlsServer(host, 'https'), await askTlsServer(host, 'http')]).toEqual(['000', '200']);
    await host.run('sleep 2; rollcall service check secure');
    expect(await host.run(listen)).toContain('already connected');

    await setTls(host, true);
    expect(await askTlsServer(host, 'https')).toBe('000');
    await host.eventually(`rollcall service list | grep '^secure .*front of secure.service .*run_backend_tls'`);
    expect(await host.run(`! ${listen} 2>&1`)).toContain('run_backend_tls');
    // A front that starts before a TLS server needs no caller to find that out.
    await host.run('systemctl restart rollcall-front-secure; rollcall rotation start secure --auto all');
    await host.eventually(
      `journalctl _SYSTEMD_INVOCATION_ID=${await host.invocationOf('rollcall-front-secure')} | grep run_backend_tls`,
    );
    await host.eventually('rollcall rotation status secure | grep backend_tls');
    expect(await host.run('! rollcall service check secure --timeout 1s --json')).toContain('run_backend_tls');
    expect(await host.run('rollcall agent status 2>&1 || true')).toContain('run_backend_tls');
    expect(await host.run('cat /etc/secure.conf')).toContain(first('secure'));

    await host.run('rollcall service remove secure --force');
    expect(await askTlsServer(host, 'https')).toBe('200');
    expect(await host.run('rollcall service list')).not.toContain('run_backend_tls');
  });

  it('leaves a server that could not bind its port again to the wrapper, and says why', NOT_IN_CI, async () => {
    const said = await host.run('rollcall service connect exclusive --hold :8005 < /dev/null 2>&1 || true');
    expect(said).toMatch(/wrapper, because it binds\s+port 8005\s+without\s+SO_REUSEADDR/);
  });

  it('keeps checking tokens when the package is removed and installed again', { concurrent: false }, async () => {
    await host.run('dpkg -r rollcall');
    expect(await host.ask('open', 'wrong')).toBe('000');
    // A reboot has this effect too: the diversion is gone, and the server starts again. Its IPAddressAllow lists the caller.
    await host.run('systemctl stop open; rm -r /sys/fs/bpf/rollcall-front-open; systemctl start open');
    await host.eventually('nsenter -n -t $(systemctl show -P MainPID open) ss -Hlnt | grep :8004');
    expect(await host.ask('open', 'wrong')).toBe('000');
    await host.run('dpkg -i rollcall_*.deb');
    expect(await host.ask('open', 'wrong')).not.toBe('200');
    await expect.poll(() => host.ask('open', 'wrong'), { timeout: 60_000, interval: 500 }).toBe('401');
    expect(await host.ask('open')).toBe('200');
  });
});
