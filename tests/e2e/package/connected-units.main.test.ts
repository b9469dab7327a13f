/** Units that are connected without a wrapper, under a real systemd. Each program says itself which value it has. */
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

const first = (secret: string): string => hash('sha256', secret).slice(0, 40);
const reader = (words: string): string => `ExecStart=/usr/bin/python3 /srv/reader.py ${words}`;
const CONNECT = 'rollcall service connect --start-timeout 3s --yes';

const UNITS: Readonly<Record<string, readonly string[]>> = {
  server: ['EnvironmentFile=/etc/app.env', reader('server - 8001'), 'TimeoutStopSec=10min'],
  dynamic: ['EnvironmentFile=/etc/app.env', 'DynamicUser=yes', 'ReadWritePaths=/srv/notes', reader('dynamic')],
  standby: ['EnvironmentFile=/etc/app.env', reader('standby')],
  job: ['Type=oneshot', 'EnvironmentFile=/etc/app.env', `ExecStart=sh -c 'printenv TOKEN >> /srv/notes/job'`],
  credential: ['LoadCredential=token:/etc/app.token', reader('credential %d/token')],
  inline: [`Environment=TOKEN=${first('app')}`, reader('inline')],
  mail: ['EnvironmentFile=/etc/mail.env', reader('mail')],
  fragile: ['EnvironmentFile=/etc/fragile.env', reader('fragile')],
  moved: ['EnvironmentFile=/etc/moved.env', 'ExecStartPre=/bin/true', reader('moved - 8002')],
  data: [
    'EnvironmentFile=/srv/data.env',
    'Environment=GREETING=%N',
    'DynamicUser=yes',
    'StateDirectory=data',
    'RuntimeDirectory=data',
    'WorkingDirectory=/srv',
    `ExecStart=sh -c 'test -s /var/lib/data/key || printenv DATA_KEY > /var/lib/data/key; exec sleep 1h'`,
  ],
};

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a connected unit', { timeout: 600_000, concurrent: true }, () => {
  let dir: string;
  let machine: Machine;
  const eventually = (script: string): Promise<string> =>
    waitUntil(script, async () => (await machine.run(script)) || 'yes', {
      refusals: ['exited with'],
      withinMs: 240_000,
      everyMs: 2_000,
    });
  const notesOf = async (name: string): Promise<string[]> => (await machine.run(`cat /srv/notes/${name}`)).split('\n');
  const valueIn = (file: string): Promise<string> => machine.run(`head -n 1 ${file} | cut -d = -f 2-`);
  const start = (secret: string): Promise<string> => machine.run(`rollcall rotation start ${secret} --auto all`);
  const finished = (secret: string): Promise<string> => eventually(requirePhase(secret, 'done'));

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await bootstrapDebian('bookworm'), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    for (const file of ['reader.py', 'data-keys.sh'])
      machine.write(`/srv/${file}`, readFileSync(join(import.meta.dirname, file)));
    for (const [name, lines] of Object.entries(UNITS))
      machine.write(`/etc/systemd/system/${name}.service`, ['[Service]', ...lines, ''].join('\n'));
    for (const name of ['app', 'mail', 'fragile', 'moved']) machine.write(`/etc/${name}.env`, `TOKEN=${first(name)}\n`);
    machine.write('/etc/app.token', first('app'));
    machine.write('/etc/map', `relay ${first('mail')}\n`);
    machine.write('/etc/data.env', `DATA_KEY=${first('data')}\nOLD_KEYS=\n`);
    machine.write('/etc/nginx/conf.d/app.conf', `server { listen 127.0.0.1:8003; return 200 ${first('app')}; }\n`);
    await machine.run(`apt-get install -y ./rollcall_*.deb; mkdir -m 777 /srv/notes; ln -s /etc/data.env /srv
      printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/etc]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent
      for name in app mail fragile moved; do
        rollcall secret import $name --env-file /etc/$name.env --variable TOKEN --format keep
        rollcall rotation accept $name no_service --for all --reason 'The programs only send it'
      done
      rollcall secret import data --env-file /etc/data.env --variable DATA_KEY --use encrypts --list OLD_KEYS=comma
      systemctl restart nginx ${Object.keys(UNITS).join(' ')}; sleep 2; systemctl stop standby`);
    await eventually('rollcall agent status | grep -w data');
  }, 1_200_000);
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('keeps its command, and restarts once through systemd however it gets the secret', async () => {
    const daemons = ['server', 'dynamic', 'credential', 'inline'];
    const units = `systemctl cat nginx ${[...daemons, 'standby', 'job'].filter((name) => name !== 'inline').join(' ')}`;
    const before = await machine.run(units);
    await machine.run(
      `for unit in ${daemons.join(' ')} standby; do ${CONNECT} $unit; done; rollcall service connect job`,
    );
    // The process that reads the file lives for milliseconds. On a busy machine, it can exit before its unit is looked up.
    const connectNginx = `${CONNECT} nginx /etc/nginx/conf.d/app.conf 2>&1`;
    let connected = await machine.run(connectNginx);
    for (let attempt = 1; attempt < 4 && connected.includes('could not see whether'); attempt += 1)
      connected = await machine.run(`rollcall service remove nginx; ${connectNginx}`);
    expect(connected).toContain('It opened /etc/nginx/conf.d');
    expect(JSON.parse(await machine.run(`${CONNECT} server --json`))).toMatchObject({ changed: false, wrapped: false });
    expect(await machine.run(units)).toBe(before);
    await eventually('rollcall rotation plan app | grep "may take up to 10"');

    await start('app');
    await finished('app');
    const value = await valueIn('/etc/app.env');
    expect(value).not.toBe(first('app'));
    for (const name of daemons) expect(await notesOf(name), name).toEqual([first('app'), value]);
    expect(await machine.run('curl -s 127.0.0.1:8003')).toBe(value);
    expect([await notesOf('standby'), await notesOf('job')]).toEqual([[first('app')], [first('app')]]);
    await machine.run('systemctl start job');
    expect(await notesOf('job')).toEqual([first('app'), value]);

    await machine.run('rollcall service remove server; rollcall service remove nginx');
    const listed = await machine.run('rollcall service list');
    expect(listed).toContain('dynamic.service');
    expect(listed).not.toMatch(/server|nginx/);
    expect(await notesOf('server')).toHaveLength(2);
  });

  it(
    'stays stopped with --restart-unit, and has its derived file built outside the sandbox of the agent',
    NOT_IN_CI,
    async () => {
      // The agent may not change its user.
      const build = '/usr/bin/setpriv --reuid=nobody /bin/cp /etc/map /srv/notes/map';
      await machine.run('touch /etc/map.db');
      await expect(machine.run('rollcall service connect /etc/map --reload-command /bin/false')).rejects.toThrow(
        'token_file_reload_failed',
      );
      await machine.run(`rollcall service connect /etc/map --reload-command '${build}'
      rollcall service connect /etc/mail.env --restart-unit mail; systemctl stop mail`);
      await start('mail');
      await finished('mail');
      expect(await notesOf('map')).toEqual([`relay ${await valueIn('/etc/mail.env')}`]);
      expect(await valueIn('/etc/mail.env')).not.toBe(first('mail'));
      expect(await notesOf('mail')).toEqual([first('mail')]);
    },
  );

  it('goes back to the old value if it exits, even with 0, and continues after a repair', NOT_IN_CI, async () => {
    await machine.run(`${CONNECT} fragile; echo ${first('fragile')} > /srv/only-fragile`);
    await start('fragile');
    await eventually(
      'rollcall rotation status fragile | grep "with version 2"; test $(wc -l < /srv/notes/fragile) = 3',
    );
    expect((await notesOf('fragile')).at(-1)).toBe(first('fragile'));
    expect(await valueIn('/etc/fragile.env')).toBe(first('fragile'));
    await machine.run('systemctl is-active fragile; sleep 4; rm /srv/only-fragile; systemctl restart fragile');
    await finished('fragile');
    expect((await notesOf('fragile')).at(-1)).toBe(await valueIn('/etc/fragile.env'));
    expect(await valueIn('/etc/fragile.env')).not.toBe(first('fragile'));
  });

  it('re-encrypts with the user, variables and sandbox of its unit', async () => {
    await machine.run(`${CONNECT} data --reencrypt 'sh data-keys.sh reencrypt' --verify 'sh data-keys.sh verify'`);
    await machine.run('rollcall service connect data /etc/data.env');
    await start('data');
    await finished('data');
    const key = await machine.run('cat /var/lib/data/key');
    expect([key === first('data'), await valueIn('/etc/data.env')]).toEqual([false, key]);
    expect(await machine.run('cat /etc/data.env')).not.toContain(first('data'));
    const user = await machine.run('stat -c %u /proc/$(systemctl show data -P MainPID)');
    const commands = await machine.run('sort -u /var/lib/data/commands');
    expect(commands).toBe(`reencrypt ${user} /srv data\nverify ${user} /srv data`);
    await machine.run('test -d /run/data');

    // Like a host that has missed the rotation.
    machine.write('/etc/late.env', `DATA_KEY=${first('data')}\nOLD_KEYS=\nGREETING="it's \\$x"\n`);
    const late = UNITS['data']
      ?.join('\n')
      .replace('/srv/data.env', '/etc/late.env')
      .replaceAll('Directory=data', 'Directory=late');
    machine.write('/etc/systemd/system/late.service', `[Service]\n${late}\nUser=www-data\n`);
    const connect = (needed: string): Promise<string> =>
      machine.run(`install -d -o www-data /var/lib/private/late; echo ${needed} > /var/lib/private/late/key
        ${CONNECT} late --reencrypt false --verify 'sh data-keys.sh verify'`);
    await expect(connect(first('data'))).rejects.toThrow('key_still_needed');
    await connect(key);
    expect(await machine.run('sort -u /var/lib/late/commands')).toBe("verify 33 /srv it's $x");

    machine.write('/etc/later.env', `DATA_KEY=${first('data')}\nOLD_KEYS=\n`);
    machine.write('/etc/systemd/system/later.service', `[Service]\n${late?.replaceAll(/\blate\b/g, 'later')}\n`);
    await machine.run('systemctl start later; rollcall secret enable data --version 1 --for 1h --yes');
    await eventually('grep "OLD_KEYS=.*$(cat /var/lib/later/key)" /etc/data.env');
    const said = await machine.run(
      `${CONNECT} later --reencrypt 'sh data-keys.sh reencrypt' --verify 'sh data-keys.sh verify' 2>&1`,
    );
    expect([said.includes('Warning'), await machine.run('cat /var/lib/later/key')]).toEqual([false, key]);
    await machine.run('test ! -e /etc/outside-sandbox');
  });

  it('warns of callers from loopback, and undoes a move that closes a UDP port', NOT_IN_CI, async () => {
    const program = `import socket, sys
udp = socket.socket(type=socket.SOCK_DGRAM); udp.bind(('127.0.0.1', int(sys.argv[-1])))
tcp = socket.create_server(('127.0.0.1', int(sys.argv[1])))
while True: tcp.accept()[0].close()`;
    machine.write('/srv/dns.py', program);
    machine.write('/etc/dns.env', `TOKEN=${first('dns')}\n`);
    const connect = (ports: string): Promise<string> => {
      const unit = `[Service]\nEnvironmentFile=/etc/dns.env\nExecStart=/usr/bin/python3 /srv/dns.py ${ports}\n`;
      machine.write('/etc/systemd/system/dns.service', unit);
      return machine.run(`systemctl daemon-reload; systemctl restart dns; sleep 2
        ${CONNECT} dns --hold 127.0.0.1:8053 --to 127.0.0.1:8153 2>&1 || true`);
    };
    await machine.run('rollcall secret import dns --env-file /etc/dns.env --variable TOKEN --format keep');
    await eventually('rollcall agent status | grep -w dns');
    expect(await connect('8053')).toMatch(/from\s+the\s+loopback.*unit_socket_lost.*UDP port 8053/s);
    expect(await machine.run('systemctl cat dns')).not.toContain('rollcall run');
    // With a leading zero, Rollcall does not take the second argument for the port.
    expect(await connect('8053 08053')).toContain('Connected dns.service');
  });

  it('undoes a failing wrapper after a hangup, and loses a working one only with --unwrap', async () => {
    const isWrapped = async (): Promise<boolean> => (await machine.run('systemctl cat moved')).includes('rollcall run');
    // The program does not listen at that address.
    await machine.run(`${CONNECT} moved --hold 127.0.0.1:8004 --to 127.0.0.1:8005 > said 2>&1 &
      until grep -q ^Restarting said; do kill -0 $!; sleep 0.1; done
      kill -HUP $!; wait $! || grep unit_change_undone said`);
    expect(await isWrapped()).toBe(false);

    await machine.run(`${CONNECT} moved --hold 127.0.0.1:8004 --to 127.0.0.1:8002`);
    await eventually(`rollcall rotation plan moved | tr -s ' \\n' ' ' | grep 'ExecStartPre=.*moved.service --unwrap'`);
    expect(await machine.run('systemctl show moved -P SyslogIdentifier')).toBe('python3');
    await machine.run(`${CONNECT} moved`);
    expect(await isWrapped()).toBe(true);
    await machine.run('rollcall service connect moved.service --unwrap --yes');
    expect(await isWrapped()).toBe(false);
    await start('moved');
    await finished('moved');
    expect((await notesOf('moved')).at(-1)).toBe(await valueIn('/etc/moved.env'));
    expect(await valueIn('/etc/moved.env')).not.toBe(first('moved'));

    // A wrapper that checks tokens goes only with --drop-token-check, and never while callers may send two versions.
    const unwrap = 'rollcall service connect moved.service --unwrap --yes';
    await machine.run(`${CONNECT} moved --listen 127.0.0.1:8002 --to 127.0.0.1:8005`);
    expect(await machine.run(`${unwrap} 2>&1 || true`)).toContain('unit_needs_wrapper');
    await machine.run('rollcall rotation start moved --auto');
    await eventually(requirePhase('moved', 'observe'));
    expect(await machine.run(`${unwrap} --drop-token-check 2>&1 || true`)).toContain('unit_rotating');
    expect(await isWrapped()).toBe(true);
    await eventually('rollcall rotation advance moved --from observe');
    await finished('moved');
    await machine.run(`${unwrap} --force`);
    expect(await isWrapped()).toBe(false);
  });
});
