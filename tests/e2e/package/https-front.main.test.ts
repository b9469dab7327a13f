/** A front before the stock nginx of Debian, which terminates TLS itself and accepts one token. The tests run in order. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ALL_SERVED, CONNECT, first, Host } from './fronts/host.ts';
import {
  ARCHIVE,
  AUTHORITY,
  askSite,
  CURL,
  callHttp2During,
  LIVE,
  linkGeneration,
  SITE,
  setOtherSite,
  startSite,
} from './fronts/https-site.ts';
import { canBootMachines } from './machines.ts';

const LISTEN = `${CONNECT} nginx ${SITE} --listen :443`;
const KEY = `${LIVE}/privkey.pem`;
const HTTPS = { port: 443, authority: AUTHORITY };
const pairOf = (generation: number): string =>
  `ssl_certificate ${ARCHIVE}/fullchain${generation}.pem; ssl_certificate_key ${ARCHIVE}/privkey${generation}.pem;`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a front for HTTPS', { timeout: 600_000 }, () => {
  let host: Host;
  let serials: string[];
  const refuse = async (command: string): Promise<unknown> =>
    JSON.parse(await host.run(`! ${command} --json 2> /dev/null`)).error;
  beforeAll(async () => {
    host = new Host();
    await host.boot(['nginx']);
    serials = await startSite(host);
  }, 1_200_000);
  afterAll(() => host.stop(), 300_000);

  it('is refused for client certificates, a second key or a wrong key, and points to the cutover', async () => {
    const connect = `${LISTEN} --tls-key ${KEY}`;
    const cutover = expect.stringContaining('`rollcall secret policy nginx --switch together`');
    for (const mode of ['on', 'optional']) {
      await setOtherSite(host, `${pairOf(0)} ssl_verify_client ${mode}; ssl_client_certificate ${AUTHORITY};`);
      expect(await refuse(connect)).toMatchObject({ code: 'unit_client_certificates', hint: cutover });
    }
    await setOtherSite(host, pairOf(1));
    expect(await refuse(connect)).toMatchObject({ code: 'unit_tls_unsupported', hint: cutover });
    await setOtherSite(host, pairOf(0));
    expect(await refuse(`${LISTEN} --tls-key ${ARCHIVE}/privkey1.pem`)).toMatchObject({ code: 'run_tls_unusable' });
    expect(await refuse(LISTEN)).toMatchObject({ code: 'unit_serves_tls', hint: expect.stringContaining('--tls-key') });
    expect(await host.run('ls /etc/systemd/system')).not.toContain('rollcall-front');
    expect(await host.run(`${connect} --dry-run`)).toContain(KEY);
    await setOtherSite(host, undefined);
  });

  it('is offered on a terminal, and loses no request in a verified rotation', async () => {
    const run = await host.invocationOf('nginx');
    const answers = [
      ['Request: ', 'curl -H "X-Node-Token: TOKEN" :443/'],
      ['Secondary: ', ''],
      ['Private key .*: ', ''],
      ['y/N', 'y'],
    ].map(
      ([prompt, answer]) => `timeout 90 sh -c "until grep -qs '${prompt}' typed; do sleep 0.2; done"; echo '${answer}'`,
    );
    const connectAndRotate = async (): Promise<void> => {
      const typed = await host.run(`{ ${answers.join('\n')}; } |
        timeout 300 script -qefc 'rollcall service connect nginx ${SITE}' typed`);
      const printed = /rollcall service connect .* --yes/.exec(typed)?.[0];
      expect(printed, typed).toContain(
        `--listen :443 --header X-Node-Token --share-port --ready-path / --tls-key ${KEY}`,
      );
      expect(await host.run(printed ?? '')).toContain('already connected');
      await host.rotate('nginx');
    };
    let http1 = '';
    const http2 = await callHttp2During(host, async () => {
      http1 = await host.callDuring('nginx', connectAndRotate, [0, 5], HTTPS);
    });
    expect([http1, http2]).toEqual([ALL_SERVED, '192.0.2.2 200 HTTP/2']);
    expect(await host.run('rollcall rotation status nginx')).toMatch(/result\s+verified/);
    expect(await host.invocationOf('nginx')).toBe(run);
    const asOld = `${CURL} -o /dev/null -w '%{http_code}' -H 'X-Node-Token: ${first('nginx')}' https://api.test/`;
    expect([await host.run(asOld), await host.run(`${asOld} --tls-max 1.2 || true`)]).toEqual(['401', '000']);
  });

  it('keeps the key from its own user on disk, and has no capability', async () => {
    const status = await host.run('cat /proc/$(systemctl show -P MainPID rollcall-front-nginx)/status');
    expect(status).toMatch(/^CapPrm:\s0+$/m);
    const user = /^Uid:\s([1-9]\d*)/m.exec(status)?.[1];
    const list = `grep -ls 'PRIVATE KEY' ${KEY} /run/rollcall-front-nginx/key || true`;
    expect((await host.run(list)).split('\n')).toHaveLength(2);
    expect(await host.run(`setpriv --reuid ${user} --regid ${user} --clear-groups ${list}`)).toBe('');
  });

  it('follows renewals, and ignores files that the server has not loaded', async () => {
    const expectAfter = async (script: string, generation: number): Promise<void> => {
      await host.run(`${script}; sleep 1.5`);
      expect(await askSite(host), script).toEqual(['200', serials[generation]]);
    };
    // Without --share-port, no caller can reach the server unless the front serves it.
    await host.run(`${LISTEN} --tls-key ${KEY}`);
    const renew = async (): Promise<void> => {
      await expectAfter(linkGeneration(1), 0);
      await expectAfter('systemctl reload nginx', 1);
      await expectAfter(`head -c 100 ${ARCHIVE}/privkey2.pem > ${KEY}; : > ${LIVE}/fullchain.pem`, 1);
      await expectAfter(`cat ${ARCHIVE}/privkey2.pem > ${KEY}`, 1);
    };
    expect(await host.callDuring('nginx', renew, [0], HTTPS)).toBe(ALL_SERVED);
    await expectAfter('systemctl restart rollcall-front-nginx', 1);
    await expectAfter(`cat ${ARCHIVE}/fullchain2.pem > ${LIVE}/fullchain.pem; systemctl reload nginx`, 2);
    await expectAfter('systemctl restart nginx', 2);
    await host.run('rollcall service check nginx');
  });

  it('leaves a later site with another key to the server, and reports that until it is gone', async () => {
    await host.run(`${LISTEN} --tls-key ${KEY} --share-port`);
    await setOtherSite(host, pairOf(0));
    const askOther = `${CURL} -k --resolve other.test:443:192.0.2.1 -o /dev/null -w '%{http_code}' https://other.test/`;
    expect(await host.run(askOther)).toBe('200');
    await host.eventually(`rollcall service list | grep '^nginx .*run_backend_tls'`);
    await setOtherSite(host, undefined);
    await host.eventually(`${askOther}; ! rollcall service list | grep run_backend_tls`);

    await host.run('rollcall service remove nginx');
    expect(await askSite(host)).toEqual(['200', serials[2]]);
    expect(await host.run('ls /run /etc/systemd/system')).not.toContain('rollcall-front');
  });
});
