/** Less usual servers behind a front for HTTPS. The tests run in order. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ALL_SERVED, CONNECT, Host } from './fronts/host.ts';
import { AUTHORITY, askSite, callHttp2During, LIVE, SITE, startSite } from './fronts/https-site.ts';
import { canBootMachines } from './machines.ts';

const KEY = `${LIVE}/privkey.pem`;
const HTTPS = { port: 443, authority: AUTHORITY };
const DROP_IN = '/etc/systemd/system/nginx.service.d/test.conf';
const UDP = `/usr/bin/python3 -c "import os, socket, time; s = socket.socket(2, 2); s.bind(('', 443)); os.fork() or time.sleep(300)"`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a front for HTTPS', { timeout: 600_000 }, () => {
  let host: Host;
  const restartWith = (setting: string): Promise<string> =>
    host.run(`mkdir -p $(dirname ${DROP_IN}); cat > ${DROP_IN} <<'END'\n[Service]\n${setting}\nEND
      systemctl daemon-reload; systemctl restart nginx`);
  beforeAll(async () => {
    host = new Host();
    await host.boot(['nginx']);
    await startSite(host);
  }, 1_200_000);
  afterAll(() => host.stop(), 300_000);

  it('is refused if the server has the same port for UDP, or the command has --tls-cert or a plain port', async () => {
    const connect = `${CONNECT} nginx ${SITE} --dry-run --tls-key ${KEY}`;
    await restartWith(`ExecStartPost=${UDP}`);
    expect(await host.run(`! ${connect} --listen :443 2>&1`)).toContain('unit_tls_unsupported');
    await restartWith('');
    await host.run(`${connect} --listen :443`);
    expect(await host.run(`! ${connect} --listen :80 2>&1`)).toMatch(/does\s+not\s+answer\s+a\s+TLS\s+handshake/);
    const withCertificate = `${connect} --listen :443 --tls-cert ${LIVE}/fullchain.pem`;
    expect(await host.run(`! ${withCertificate} 2>&1`)).toMatch(/leave\s+out\s+--tls-cert/);
  });

  it('covers the plain port of the same site, and holds the requests of both while the server restarts', async () => {
    await host.run(`sed -i 's/server_name/listen 8080; listen [::]:8080; &/' ${SITE}`);
    await restartWith('ExecReload=\nExecStartPre=/bin/sleep 2');
    const typed = await host.run(`for step in 'Private key .*: /' 'y.N/y'; do
      timeout 90 sh -c "until grep -qs '\${step%/*}' typed; do sleep 0.2; done"; echo "\${step#*/}"; done |
      timeout 300 script -qefc 'rollcall service connect nginx ${SITE}' typed`);
    expect(typed).toContain('--listen :8080 --listen :443');
    const run = await host.invocationOf('nginx');
    const outcomes: string[] = [];
    const rotateUnderTls = async (): Promise<unknown> =>
      outcomes.push(await host.callDuring('nginx', () => host.rotate('nginx'), [0, 5], HTTPS));
    const http2 = await callHttp2During(host, async () =>
      outcomes.push(await host.callDuring('nginx', rotateUnderTls)),
    );
    expect([...outcomes, http2]).toEqual([ALL_SERVED, ALL_SERVED, '192.0.2.2 200 HTTP/2']);
    expect(await host.invocationOf('nginx')).not.toBe(run);
    expect(await host.run('rollcall rotation status nginx')).toMatch(/result\s+verified/);
  });

  it('serves again after a reboot', async () => {
    await host.run(`${CONNECT} nginx ${SITE} --listen :443 --listen :8080 --tls-key ${KEY}`);
    await host.reboot();
    await host.eventually('rollcall service check nginx');
    expect((await askSite(host))[0]).toBe('200');
  });

  it('gives the port back when the package is removed', async () => {
    await host.run('dpkg -r rollcall');
    expect((await askSite(host))[0]).toBe('200');
    expect(await host.run('journalctl -u rollcall-front-nginx')).not.toContain('run_tls_unusable');
  });
});
