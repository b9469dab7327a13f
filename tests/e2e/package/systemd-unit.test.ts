/** gunicorn under a real systemd, with a socket unit, `Type=notify` and a watchdog. Only `ExecStart` names Rollcall. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { mainFile } from '../harness/child.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, bootstrapDebian, canBootMachines, type Machine } from './machines.ts';

const RUN = 'rollcall run --state /srv/agent --secret fleet --restart';
const ON_HUB = 'rollcall --hub unix:/srv/hub/operator.sock';
const WATCHDOG_SECONDS = 8;

const UNIT = `[Service]
Type=notify
User=www-data
WorkingDirectory=/srv/shop
ExecStart=/usr/bin/${RUN} --start-timeout 2s -- gunicorn --bind 127.0.0.1:8001 shop:app
ExecReload=/bin/sh -c 'kill -s HUP $MAINPID'
WatchdogSec=${WATCHDOG_SECONDS}
PrivateTmp=true
`;

const APP = `import os
def app(environ, start):
    start("200 OK", [])
    return [f"{os.getppid()} {os.getpid()}\\n".encode()]
`;

/** Uses systemd's own library, as Puma and Sidekiq use theirs. With the file `slow`, it stops for longer than the watchdog waits. */
const HOOKS = `import ctypes, os, signal, time
systemd = ctypes.CDLL("libsystemd.so.0")
def when_ready(server):
    if systemd.sd_watchdog_enabled(0, None) > 0:
        signal.signal(signal.SIGALRM, lambda *_: systemd.sd_notify(0, b"WATCHDOG=1"))
        signal.setitimer(signal.ITIMER_REAL, 0.5, 0.5)
def on_exit(server):
    signal.setitimer(signal.ITIMER_REAL, 0)
    systemd.sd_notify(0, b"STOPPING=1")
    time.sleep(${WATCHDOG_SECONDS + 2} if os.path.exists("slow") else 0)
`;

/** Takes a second to stop, so that it would notice a second SIGTERM. Like many programs, it then exits with 143. */
const TILL = `import os, signal, socket, time
def note(number, _):
    global left
    print("got", number, flush=True)
    if number == signal.SIGTERM: left = min(left, 20)
for number in (signal.SIGTERM, 40): signal.signal(number, note)
passed = f"{os.environ['LISTEN_FDS']} {socket.socket(fileno=3).getsockname()[1]}"
server = socket.create_server(("127.0.0.1", 8101)); server.settimeout(0.05); left = 10_000
while (left := left - 1) > 0:
    try:
        with server.accept()[0] as caller:
            if caller.recv(999): caller.sendall(f"HTTP/1.0 200 OK\\r\\n\\r\\n{passed} {'NODE_TOKEN' in os.environ}".encode())
    except OSError: pass
exit(143)
`;

const TILL_UNIT = `[Service]
DynamicUser=yes
ExecStart=/usr/bin/rollcall run --state /srv/agent --secret fleet --hold 127.0.0.1:8100 --to :8101 -- python3 /srv/shop/till.py
`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a wrapped unit', { timeout: 240_000 }, () => {
  let dir: string;
  let machine: Machine;
  const eventually = (script: string): Promise<string> =>
    waitUntil(script, async () => (await machine.run(script)) || 'yes', {
      refusals: ['exited with'],
      withinMs: 90_000,
      everyMs: 300,
    });
  const CALL = 'curl -fsS -m 60 http://127.0.0.1:8000/';
  const show = (property: string): Promise<string> => machine.run(`systemctl show -P ${property} shop.service`);

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    const root = join(dir, 'web');
    machine = await bootMachine(await bootstrapDebian('bookworm'), root);
    cpSync(process.execPath, join(root, 'usr/lib/rollcall/node'));
    cpSync(dirname(mainFile), join(root, 'usr/lib/rollcall'), { recursive: true });
    machine.write('/usr/bin/rollcall', '#!/bin/sh\nexec /usr/lib/rollcall/node -- /usr/lib/rollcall/main.js "$@"\n');
    await machine.run(
      'systemctl stop nginx; apt-get install -y libatomic1; chmod +x /usr/bin/rollcall; mkdir /srv/shop',
    );
    machine.write('/srv/shop/shop.py', APP);
    machine.write('/srv/shop/gunicorn.conf.py', HOOKS);
    machine.write('/etc/systemd/system/shop.service', UNIT);
    machine.write('/etc/systemd/system/shop.socket', '[Socket]\nListenStream=127.0.0.1:8000\n');
    await machine.run(`rollcall hub init --dir /srv/hub --listen 127.0.0.1:7443
      systemd-run -p Type=notify -p NotifyAccess=all rollcall hub start --dir /srv/hub --heartbeat 1s
      export ROLLCALL_HUB=unix:/srv/hub/operator.sock
      rollcall secret create fleet --used-by all
      rollcall rotation accept fleet no_service --for all --reason 'The shop only sends it'
      rollcall host add web --token-out join-token
      rollcall agent join --host web --state /srv/agent < join-token
      ${RUN} --grant www-data
      systemctl start shop.socket`);
  }, 1_200_000);
  beforeEach(({ onTestFailed }) => {
    onTestFailed(async () =>
      console.error(await machine.run(`journalctl -n 40 -u shop; ${ON_HUB} rotation status fleet || true`)),
    );
  });
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('starts at the first connection to its socket, and becomes ready', async () => {
    await machine.run(CALL);
    await eventually('systemctl is-active shop.service');
    expect(await show('StatusText')).toContain('Gunicorn');
  });

  it('ignores messages of other users', async () => {
    const socket = `/proc/${await show('MainPID')}/root/tmp`;
    const send = (uid: number, text: string): Promise<string> =>
      machine.run(`cd ${socket}; python3 -c 'import glob, os, socket
path = glob.glob("rollcall-notify-*")[0]; os.setuid(${uid})
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"${text}", path)'`);
    await send(65_534, 'STATUS=stranger');
    await send(Number(await machine.run('id -u www-data')), 'ERRNO=5');
    await eventually('systemctl show -P StatusErrno shop.service | grep -x 5');
    expect(await show('StatusText')).toContain('Gunicorn');
  });

  it('passes on a reload, and the signal for one more worker', async () => {
    const [master, worker] = (await machine.run(CALL)).split(' ');
    await machine.run('systemctl reload shop');
    await eventually(`${CALL} | grep '^${master} ' | grep -v ' ${worker}$'`);
    await machine.run('systemctl kill --kill-whom=main -s TTIN shop.service');
    await eventually(`test $(wc -w < /proc/${master}/task/${master}/children) = 2`);
  });

  it('stays the same running unit through a slow restart, and loses no request', async () => {
    const invocation = await show('InvocationID');
    const [master] = (await machine.run(CALL)).split(' ');
    await machine.run(`touch /srv/shop/slow; ${ON_HUB} rotation start fleet --auto`);
    // Any failed call ends the loop with an error.
    const last = await machine.run(`for i in $(seq 600); do
      answer=$(${CALL}); [ "\${answer% *}" = ${master} ] || break; sleep 0.2; done; echo "$answer"`);
    expect(last).not.toMatch(new RegExp(`^${master} `));
    await eventually('journalctl -u shop | grep "restarted the program"');
    await machine.run(`rm /srv/shop/slow; sleep ${WATCHDOG_SECONDS + 1}`);
    expect([await show('InvocationID'), await show('SubState')]).toEqual([invocation, 'running']);
  });

  it('leaves the watchdog to the program, so that systemd ends one that hangs', async () => {
    const [master] = (await machine.run(CALL)).split(' ');
    await machine.run(`kill -STOP ${master}`);
    await eventually('journalctl -u shop | grep "Watchdog timeout"');
  });

  it('tells a DynamicUser how to get a grant, and refuses one for an id that systemd reuses', async () => {
    machine.write('/srv/shop/till.py', TILL);
    machine.write('/etc/systemd/system/till.service', TILL_UNIT);
    await machine.run('systemctl start till');
    await eventually('systemctl is-failed till');
    const log = (await machine.run('journalctl --sync; journalctl -o cat -u till')).replaceAll(/\s+/g, ' ');
    await expect(machine.run(`${RUN} --grant till`)).rejects.toThrow('token_file_owner_unknown');
    await expect(machine.run(`${RUN} --grant 61234`)).rejects.toThrow('not a permanent account');
    const commands = log.match(/(?<=`)(?:useradd|rollcall run) [^`]+/g) ?? [];
    expect(commands).toHaveLength(2);
    await machine.run(commands.join('; '));
  });

  it('holds the socket at its address, and leaves the other one to the daemon', async () => {
    const sockets = '[Socket]\nListenStream=127.0.0.1:8100\nListenStream=127.0.0.1:8102\n';
    machine.write('/etc/systemd/system/till.socket', sockets);
    const call = 'systemctl daemon-reload; systemctl start till.socket; curl -fsS -m 60 http://127.0.0.1:8100/';
    expect(await machine.run(call)).toBe('1 8102 True');
  });

  it.each([
    ['all its processes', 'systemctl stop till.socket till'],
    [
      'only its main process',
      'systemctl kill --kill-whom=main till.service; while systemctl is-active till; do sleep 0.1; done',
    ],
  ])('passes on a real-time signal, and gives the daemon one SIGTERM that goes to %s', async (_, stop) => {
    await machine.run('systemctl start till.socket; curl -fsS -m 60 http://127.0.0.1:8100/; sleep 0.3');
    const run = await machine.run('systemctl show -P InvocationID till.service');
    const got = `journalctl --sync; journalctl -o cat _SYSTEMD_INVOCATION_ID=${run} | grep ^got`;
    await machine.run('systemctl kill --kill-whom=main -s 40 till.service');
    await eventually(got);
    await machine.run(stop);
    expect(await machine.run(got)).toBe('got 40\ngot 15');
  });
});
