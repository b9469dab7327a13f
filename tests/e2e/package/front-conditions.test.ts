/** Fronts on a host whose firewall, units and kernel settings change. Each test begins where the one before has ended. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { addSettings, bootWithFailingFront, dropOnLoopback, followDoctor } from './fronts/conditions.ts';
import { AS_STRANGER, CONNECT, Host, type Server } from './fronts/host.ts';
import { canBootMachines } from './machines.ts';

const SOON = { timeout: 40_000, interval: 500 };
const ONLY_LOCALHOST = 'ip saddr != 127.0.0.1';
/** The caller closes first, so the front does too. */
const BURST = `import socket, time
slowest = 0
for _ in range(4500):
    begin = time.time()
    with socket.create_connection(("2001:db8::1", 8003), 20) as link:
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
        link.sendall(b"GET / HTTP/1.1\\r\\n\\r\\n")
        answer = b""
        while not answer.endswith(b"::2"): answer += link.recv(999) or exit("closed")
    slowest = max(slowest, time.time() - begin)
print(slowest)`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a front', { timeout: 300_000 }, () => {
  let host: Host;
  const askBoth = async (name: Server): Promise<string> =>
    (await Promise.all([host.ask(name), host.ask(name, undefined, '[2001:db8::1]')])).join();
  const problems = (): Promise<string> => host.run('rollcall agent status --json || true');
  const isRepaired = (): Promise<unknown> => expect.poll(problems, SOON).not.toMatch(/"(?:run_)?front_\w+"/);
  beforeAll(async () => {
    host = new Host();
    await host.boot(['shared', 'held', 'open']);
    await host.run(`${CONNECT} open --listen :8004; ${CONNECT} held --hold :8003`);
  }, 1_200_000);
  afterAll(() => host.stop(), 300_000);

  it('tests its path in both families without a connection that the server sees', async () => {
    await host.run(`nft 'add table inet count; add chain inet count in { type filter hook input priority 0; }
      add rule inet count in tcp dport 8003 tcp sport >= 61440 ip saddr 127.83.0.0/29 tcp flags syn counter
      add rule inet count in tcp dport 8003 tcp sport >= 61440 ip6 saddr ::1 tcp flags syn counter
      add rule inet count in tcp dport 8003 tcp sport >= 61440 tcp flags & (syn|rst) == 0 counter'; sleep 7`);
    const counted = await host.run(`nft list table inet count | grep -o 'packets [0-9]*'; nft delete table inet count`);
    expect(counted).toMatch(/^packets [12]\npackets [12]\npackets 0$/);
    expect(await host.run('rollcall doctor || true')).not.toContain('front');
  });

  it('is not connected while a firewall blocks one family on loopback', async () => {
    await dropOnLoopback(host, 'shared', 'ip6 saddr ::1');
    const connect = `${CONNECT} shared --listen :8002 --share-port`;
    expect(await host.run(`! ${connect} 2>&1`)).toMatch(/front_failed.*firewall.*::1/s);
    expect(await askBoth('shared')).toBe('200,200');
    await host.run(`nft flush ruleset; ${connect}`);
  });

  it('reports a later firewall, lets no caller hang, opens no guarded port, and recovers', async () => {
    for (const name of ['shared', 'held', 'open'] as const) await dropOnLoopback(host, name, ONLY_LOCALHOST);
    await expect
      .poll(() => host.run('rollcall service check open --timeout 1s 2>&1 || true'), SOON)
      .toContain('127.83');
    await expect.poll(() => askBoth('held'), SOON).toBe('200,200');
    await expect.poll(() => askBoth('shared'), SOON).toBe('200,200');
    expect([await askBoth('open'), await host.ask('open', 'wrong')]).toEqual(['502,200', '401']);
    await host.eventually('rollcall rotation plan held | grep front_path_broken');
    await followDoctor(host, 'front_path_broken');
    await expect.poll(() => askBoth('open'), SOON).toBe('200,200');
    await isRepaired();
    await host.run('nft flush ruleset');
  });

  it('gets an address filter that its server gets later, and loses it with the server', async () => {
    const filter = ['IPAddressDeny=any', 'IPAddressAllow=localhost 192.0.2.2'];
    await addSettings(host, 'open', ...filter);
    await expect.poll(() => askBoth('open'), SOON).toBe('200,000');
    await host.run('systemctl stop rollcall-agent');
    await addSettings(host, 'held', ...filter);
    await followDoctor(host, 'front_outdated');
    await expect.poll(() => askBoth('held'), SOON).toBe('200,000');
    await addSettings(host, 'held', 'IPAddressDeny=any', 'IPAddressAllow=192.0.2.2');
    await expect.poll(problems, SOON).toContain('IPAddressAllow=localhost');
    expect(await askBoth('held')).toBe('200,000');
    await followDoctor(host, 'front_path_broken');
    await isRepaired();
    await host.run('rm /etc/systemd/system/*.d/later.conf; systemctl daemon-reload');
    await expect.poll(async () => [await askBoth('held'), await askBoth('open')], SOON).toEqual(['200,200', '200,200']);
  });

  it("gets the filter of its server's slice, and ignores blocked IPv6 on a host without an address for it", async () => {
    await host.run(
      `printf '[Slice]\\nIPAddressDeny=any\\nIPAddressAllow=127.0.0.0/8\\n' > /etc/systemd/system/web.slice`,
    );
    await addSettings(host, 'open', 'Slice=web.slice', 'IPAddressDeny=203.0.113.0/24', 'IPAddressAllow=192.0.2.2');
    await host.run('systemctl restart open');
    await expect.poll(() => askBoth('open'), SOON).toBe('200,000');
    await expect.poll(problems, SOON).toContain('front_path_broken');
    await host.run(`ip address del 2001:db8::1/64 dev lan
      nft 'add table ip6 none; add chain ip6 none in { type filter hook input priority 0; policy drop; }'`);
    await isRepaired();
    await host.run('sleep 12');
    expect([await host.ask('open'), await host.ask('held')]).toEqual(['200', '200']);
    expect(await host.run('rollcall doctor || true')).not.toContain('front');
    await host.run(`nft delete table ip6 none; ip address add 2001:db8::1/64 dev lan nodad
      rm /etc/systemd/system/open.service.d/later.conf; systemctl daemon-reload; systemctl restart open`);
    await expect.poll(() => askBoth('open'), SOON).toBe('200,200');
    await isRepaired();
  });

  it('reports a setting that would have needed a wrapper', async () => {
    await addSettings(host, 'held', 'PrivateNetwork=yes');
    await expect.poll(problems, SOON).toMatch(/front_outdated.*network namespace/s);
    await host.run('rm /etc/systemd/system/held.service.d/later.conf; systemctl daemon-reload');
    await isRepaired();
  });

  it('does not start a server that an operator has stopped, but one that it has kept down', async () => {
    await host.run('systemctl stop open; systemctl restart rollcall-front-open; sleep 1; ! systemctl is-active open');
    await expect
      .poll(() => host.run('rollcall service check open --timeout 1s 2>&1 || true'), SOON)
      .toContain('was stopped');
    await bootWithFailingFront(host, 'open');
    await expect.poll(problems, SOON).toContain('front_blocks_server');
    await host.run('systemctl stop rollcall-front-open; rm /run/front-fails');
    await followDoctor(host, 'front_blocks_server');
    await expect.poll(() => askBoth('open'), SOON).toBe('200,200');
    await isRepaired();
  });

  it('keeps serving when it runs out of source ports without TCP timestamps', async () => {
    await host.run(`cat > /srv/burst.py <<'END'\n${BURST}\nEND`);
    await host.run('mount -t proc proc /mnt; echo 0 > /mnt/sys/net/ipv4/tcp_timestamps');
    expect(Number(await host.run(`${AS_STRANGER} python3 /srv/burst.py`))).toBeLessThan(15);
    expect(await host.run('journalctl -u rollcall-front-held')).toContain('no source port is free');
    expect(await host.run('rollcall doctor || true')).toContain('tcp_timestamps_off');
    await host.run('echo 1 > /mnt/sys/net/ipv4/tcp_timestamps');
  });

  it('stops at once after its server, and turns a waiting caller away', async () => {
    const took = await host.run(`for _ in $(seq 40); do
        for address in 192.0.2.1 '[2001:db8::1]'; do ${AS_STRANGER} curl -gso /dev/null -m 60 "$address:8003" & done
        sleep .02
      done &
      sleep .3; begin=$(date +%s); systemctl stop held rollcall-front-held; echo $(($(date +%s) - begin))`);
    expect(Number(took)).toBeLessThan(10);
  });
});
