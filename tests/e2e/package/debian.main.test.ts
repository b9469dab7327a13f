/**
 * Follows README.md and docs/tutorial.md on four clean Debian machines, with the package and its sandboxed units.
 * `control` checks the token in nginx, and the other machines call it. The tests run in order, on the same machines.
 */
import { linkSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { version } from '@rollcall/protocol';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { root } from '../harness/child.ts';
import { readBlocks } from '../harness/documents.ts';
import { declining, forThreeWebHosts, importAsToken, onLoopback, readFirstSteps } from '../harness/first-steps.ts';
import { sweepsAll } from '../harness/sweep.ts';
import { type WaitOptions, waitUntil, whileUnproven } from '../harness/wait-until.ts';
import { bootMachine, bootRoot, bootstrapDebian, canBootMachines, type Machine } from './machines.ts';
import { askRotation } from './poll-rotation.ts';
import { linkReleaseFiles } from './release-files.ts';

const OLD_TOKEN = 'the-token-that-the-fleet-has-had-for-years';
const CURRENT_TOKEN = '$(cat /etc/rollcall/tokens/*/send)';
const CHECK_CALL = '--unix-socket /run/rollcall/verifiers/api.sock http://agent/v1/check';
const ADD_JOBS = 'rollcall service add jobs --secret node-token --send-only --group www-data';
const ADD_API =
  'rollcall service add api --secret node-token --proxy nginx --url http://127.0.0.1:8080/nodes --inner-token-file ./node.env --inner-token-variable NODE_TOKEN --group www-data';
const DAEMON = 'http://127.0.0.1:8090/nodes';
const UNIT = 'http://127.0.0.1:8092/nodes';
const MANAGED = '/etc/node.env /etc/cron.d/nightly-report /root/.env';
const suites = sweepsAll ? ['bookworm', 'trixie'] : ['bookworm'];

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines).each(suites)('the package on %s', { timeout: 300_000 }, (suite) => {
  const { step, unused } = readFirstSteps();
  const machines: Machine[] = [];
  let dir: string;
  let control: Machine;
  let web1: Machine;
  let web2: Machine;
  let web3: Machine;
  const untilRotation = (pattern: string): Promise<string> =>
    eventually(control, `${askRotation('node-token')} | grep '${pattern}'`);

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    await linkReleaseFiles(dir);
    const deb = readdirSync(dir).find((name) => name.endsWith('.deb')) ?? '';
    const image = await bootstrapDebian(suite);
    const boot = async (name: string) => {
      const machine = await bootMachine(image, join(dir, name), machines[0]);
      machines.push(machine);
      linkSync(join(dir, deb), join(dir, name, 'root', deb));
      // The machines share their ports.
      await machine.run('systemctl stop nginx; rm /etc/nginx/sites-enabled/default');
      machine.write('/etc/apt/apt.conf.d/assume-yes', 'APT::Get::Assume-Yes "true";\n');
      return machine;
    };
    control = await boot('control');
    web1 = await boot('web-1');
    web2 = await boot('web-2');
    web3 = await boot('web-3');
  }, 1_200_000);
  beforeEach(({ onTestFailed }) => {
    onTestFailed(async () => {
      for (const machine of machines) console.error(await machine.run("journalctl -n 15 -u 'rollcall-*' || true"));
    });
  });
  afterAll(async () => {
    for (const machine of machines) await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('installs without Node, and starts nothing', async () => {
    const install = step('apt install');
    for (const machine of machines) await machine.run(install);
    // Each search would read the file again. The other two machines need it for an upgrade.
    for (const machine of [web1, web2]) await machine.run('rm rollcall_*.deb');
    await control.run('rollcall --version; ! command -v node');
    await control.run('! systemctl is-active rollcall-hub rollcall-agent');
    expect(await control.run('dpkg --verify rollcall')).toBe('');
    expect(await control.run('cat /etc/needrestart/conf.d/rollcall.conf')).toContain('override_rc');
  });

  it.each(['rollcall-hub', 'rollcall-agent'])(
    'has a valid %s.service with an exposure of at most 3.0',
    async (unit) => {
      expect(await control.run(`systemd-analyze verify ${unit}.service 2>&1`)).toBe('');
      await control.run(`systemd-analyze security --threshold=30 ${unit}.service`);
    },
  );

  it('starts the hub as an unprivileged user, ready when the command returns', async () => {
    await expect(control.run('systemctl start rollcall-hub')).rejects.toThrow('Assertion failed');
    control.write('/root/node.env', `NODE_TOKEN=${OLD_TOKEN}\n`);
    await control.run(
      `${onLoopback(step('hub init'), 7443)}; systemctl is-enabled rollcall-hub; test -S /run/rollcall/operator.sock`,
    );
    await control.run(`${importAsToken(step('secret import'))}; rm node.env /var/lib/rollcall.offline-root-key*`);
    expect(await control.run('stat -Lc %U /run/rollcall/operator.sock /etc/rollcall/kek')).toBe('rollcall\nroot');
    await control.run('rollcall doctor --dir /var/lib/rollcall --kek-file /etc/rollcall/kek');
  });

  it('reloads the hub', async () => {
    await control.run("printf 'heartbeat: 1s\\nquiet_window: 8s\\n' >> /etc/rollcall/hub.yaml");
    await control.run('systemctl reload rollcall-hub');
    await eventually(control, 'journalctl -u rollcall-hub | grep quiet_window');
  });

  it('joins the agents, which write token files and sockets for other users', async () => {
    const joinToken = await control.run(
      `${forThreeWebHosts(step('host join-token'))} > /dev/null 2>&1; cat join-token`,
    );
    for (const machine of machines) {
      machine.write('/root/join-token', joinToken);
      // Nothing listens there, so the agent warns and connects directly.
      const proxy = machine === web3 ? 'export HTTPS_PROXY=http://ops:password@127.0.0.1:3128; ' : '';
      expect(await machine.run(proxy + step('agent join'))).toContain('rollcall-agent.service');
      expect(await machine.run(`${step('agent join')} --json`)).toContain('"changed":false');
      await machine.run('rm join-token; systemctl is-enabled rollcall-agent');
      if (machine === control) continue;
      await machine.run(ADD_JOBS);
      expect(await machine.run('runuser -u www-data cat /etc/rollcall/tokens/jobs/send')).toBe(OLD_TOKEN);
    }
    await connectNginx(control, ADD_API);
    await eventually(control, step('service check'));
    const ask = request(OLD_TOKEN, CHECK_CALL);
    expect(await eventually(control, `runuser -u www-data -- ${ask}`)).toBe('200');
  });

  it('runs a job and a sandboxed daemon as another user, once root has granted the token', async () => {
    web3.write('/opt/daemon.pl', readFileSync(join(root, 'tests/e2e/run/daemon.pl')));
    web3.write('/opt/node-daemon', '#!/bin/sh\nexec perl /opt/daemon.pl NODE_TOKEN "$2"\n');
    web3.write('/opt/nightly-report', `#!/bin/sh\n${request('$NODE_TOKEN', DAEMON)}\n`);
    await web3.run('chmod a+rx /opt/*');
    const job = (user: string): Promise<string> =>
      web3.run(`cd /opt; runuser -u ${user} -- env -i PATH=/usr/bin:/bin ${step('run --secret node-token -- ')} 2>&1`);
    await expect(job('www-data')).rejects.toThrow('run_not_granted');
    const grant = step('run --secret node-token --grant');
    const daemon = step('run --secret node-token --listen').replace('8080', '8090');
    await web3.run(`${grant}; ${grant} --listen :8090`);
    await web3.run(
      `systemd-run --uid=www-data -p ProtectSystem=strict -p KillMode=mixed --working-directory=/opt ${daemon}`,
    );
    await eventually(web3, step('service check'));
    expect(await job('www-data')).toBe('200');
    await expect(job('nobody')).rejects.toThrow('run_not_granted');
  });

  it('connects a unit that opens its own file, a cron file, and a file outside the agent’s sandbox', async () => {
    web1.write('/opt/daemon.pl', readFileSync(join(root, 'tests/e2e/run/daemon.pl')));
    web1.write('/opt/node-daemon', '#!/bin/sh\nset -a; . /etc/node.env; exec perl /opt/daemon.pl NODE_TOKEN "$2"\n');
    web1.write('/etc/systemd/system/node-daemon.service', '[Service]\nExecStart=/opt/node-daemon --port 8092\n');
    await web1.run(`
      mkdir -p /etc/cron.d; echo NODE_TOKEN=${OLD_TOKEN} | tee ${MANAGED}
      chmod g+s /root/.env
      chmod +x /opt/node-daemon; systemctl start node-daemon`);
    await eventually(web1, `test "$(${request(OLD_TOKEN, UNIT)})" = 200`);
    await web1.run(`
      rollcall service connect /root/.env --yes
      ${step('service connect /')} --yes
      { until grep -qs 'y/N' typed; do sleep 1; done; echo y; } |
        timeout 400 script -qefc '${step('service connect node-daemon')}' typed`);
  });

  it('runs a job in restart_unit that lacks Type=oneshot', async () => {
    const job = 'sleep 1; cat /etc/rollcall/tokens/sync/send | sha256sum >> /srv/runs';
    web2.write('/etc/systemd/system/sync.service', `[Service]\nExecStart=sh -c "${job}"\n`);
    await web2.run('rollcall service add sync --secret node-token --send-only --restart-unit sync');
    await eventually(web2, 'test -s /srv/runs');
  });

  it('gives the proxy of the joining shell to the unit, in a private file', async () => {
    expect(await web3.run('stat -c %a /etc/rollcall/agent.env')).toBe('600');
    await eventually(web3, "journalctl -u rollcall-agent | grep '127.0.0.1:3128.*the proxy failed'");
  });

  it('fails the reload of an invalid agent configuration, and keeps running', async () => {
    await expect(
      web3.run("echo 'no_such_key: 1' >> /etc/rollcall/agent.yaml; systemctl reload rollcall-agent"),
    ).rejects.toThrow('rollcall-agent.service');
    await web3.run("sed -i '$d' /etc/rollcall/agent.yaml; systemctl reload rollcall-agent");
  });

  it('rotates the token without a refused request, and finds copies that other users own', async () => {
    await startCaller(web1);
    await web1.run(`${ADD_JOBS} --owner www-data --reload-pid-file /run/caller/pid`);
    await web2.run(`
      echo "    reload_command: [/bin/sh, -c, 'sleep infinity & echo \\$! > /run/daemon.pid']" >> /etc/rollcall/agent.d/jobs.yaml
      systemctl reload rollcall-agent`);
    await web3.run(`
      useradd --create-home alice
      runuser -u alice -- sh -c 'umask 077; echo ${OLD_TOKEN} > /home/alice/quarterly-audit'
      systemd-run --unit=forgotten --uid=alice --setenv=NODE_TOKEN=${OLD_TOKEN} sleep infinity`);

    expect(await control.run(step('rotation plan'))).toContain('api');
    await control.run(declining(step('rotation start node-token --auto all')));
    await untilRotation('reader_unconnected');
    expect(await control.run(step('rotation status'))).toMatch(/: accept.*forgotten\.service/s);
    await web3.run('systemctl stop forgotten');
    await expect(control.run(step('secret scan node-token'))).rejects.toThrow('/home/alice/quarterly-audit');
    await control.run(`${step('rotation watch')} --until switch`);
    await untilRotation('quarterly-audit');
    await web3.run('rm /home/alice/quarterly-audit');
    await control.run(step('secret scan'));
    // The caller of the earlier check call stays unverified until it has sent the new token.
    expect(await control.run(request(CURRENT_TOKEN, CHECK_CALL))).toBe('200');
    await untilRotation('"blockers":\\[]');
    await eventually(control, step('rotation advance'), whileUnproven);
    await eventually(control, `test "$(${request(OLD_TOKEN)})" = 401`);
    expect(await web1.run('sort -u /run/caller/statuses')).toBe('200');
    expect(await control.run(request(CURRENT_TOKEN, DAEMON))).toBe('200');
    expect(await control.run(request(OLD_TOKEN, 'http://127.0.0.1:8081/nodes'))).toBe('401');
    await web1.run(`test "$(sort -u ${MANAGED})" = "NODE_TOKEN=$(cat /etc/rollcall/tokens/jobs/send)"`);
    expect(await control.run(request(CURRENT_TOKEN, UNIT))).toBe('200');
    await web1.run('rollcall service remove node-daemon');
    expect(await control.run(request(CURRENT_TOKEN, UNIT))).toBe('200');
    expect(await web2.run('uniq -c /srv/runs')).toMatch(/^1 .*\n +1 .*$/);
    // whole-host.main.test.ts runs the first, and quickstart.main.test.ts the second.
    expect(unused()).toEqual(['service connect', 'rotation start'].map(step));
    // The remaining tests wait for few heartbeats.
    await control.run("sed -i 's/^heartbeat: 1s/heartbeat: 5s/' /etc/rollcall/hub.yaml; systemctl reload rollcall-hub");
  });

  it('leaves a daemon that the agent started running when the agent restarts', async () => {
    await web2.run('pid=$(cat /run/daemon.pid); systemctl restart rollcall-agent; kill -0 $pid');
  });

  it('takes a shutdown for no crash, whether systemd stops the agent or the program first', async () => {
    const shown = `curl -s --unix-socket /run/rollcall/operator.sock http://hub/v1/hosts/web-3`;
    const daemon = '--secret node-token --restart --start-timeout 1s';
    for (const order of ['Before', 'After']) {
      const name = order.toLowerCase();
      await web3.run(
        `systemd-run -u ${name} -p ${order}=rollcall-agent.service rollcall run ${daemon} --name ${name} -- sleep 900`,
      );
    }
    await eventually(control, "rollcall rotation plan node-token | grep -cE '(before|after): 1 instance' | grep 2");
    await web3.shutDown();
    web3 = await bootRoot(join(dir, 'web-3'), control);
    machines.splice(-1, 1, web3);
    await eventually(web3, 'rollcall agent status');
    const answer = await eventually(control, `${shown} | grep 'before stopped when its host shut down'`);
    expect(answer).toContain('after stopped when its host shut down');
  });

  it('restarts only the running services in an upgrade, and keeps the configuration', async () => {
    const pids = async () => (await control.run('systemctl show -P MainPID rollcall-hub rollcall-agent')).split(/\s+/);
    const before = await pids();
    await control.run("echo 'listen: 0.0.0.0:7443' >> /etc/rollcall/hub.yaml");
    for (const machine of [control, web3]) await machine.run('dpkg -i rollcall_*.deb');
    for (const pid of await pids()) expect(['0', ...before]).not.toContain(pid);
    expect(await control.run('rollcall hub status')).toContain('0.0.0.0:7443');
    await web3.run('! systemctl is-active rollcall-hub');
  });

  it('restarts the agent in an upgrade even if the hub fails to start', async () => {
    const agentPid = () => control.run('systemctl show -P MainPID rollcall-agent');
    const before = await agentPid();
    await control.run("echo 'no_such_key: 1' >> /etc/rollcall/hub.yaml");
    await expect(control.run('dpkg -i rollcall_*.deb')).rejects.toThrow('rollcall-hub.service');
    expect(['0', before]).not.toContain(await agentPid());
    await control.run("sed -i '$d' /etc/rollcall/hub.yaml; dpkg --configure rollcall; systemctl restart rollcall-hub");
  });

  it('follows docs/operations/backup.md', async () => {
    const printed = await control.run(commandsOf('backup').join('\n'));
    expect(printed).toMatch(/Wrote and verified.*Restored the backup/s);
    await control.run('rollcall hub accept-restore --yes; rollcall host show web-1');
  });

  it('follows docs/operations/upgrade.md, and systemd keeps control of the upgraded agents', async () => {
    const [keygen = '', ...rollout] = commandsOf('upgrade');
    await control.run(keygen);
    for (const machine of [web1, web2]) {
      machine.write('/etc/rollcall/release.key.pub', await control.run('cat release.key.pub'));
      await machine.run(`
        echo 'release_key_file: /etc/rollcall/release.key.pub' >> /etc/rollcall/agent.yaml
        systemctl restart rollcall-agent`);
    }
    const mainPid = 'systemctl show -P MainPID rollcall-agent';
    const before = await web1.run(mainPid);
    // A version of the same length can be patched into the executable.
    const newer = version.replaceAll(/\d/g, '9');
    await control.run(`sed 's/"${version.replaceAll('.', '[.]')}"/"${newer}"/g' /usr/bin/rollcall > rollcall`);
    await control.run(
      rollout
        .join('\n')
        .replaceAll(/\b0\.\d+\.0\b/g, newer)
        .replaceAll('x64', process.arch),
    );

    const runsNewer = `readlink /proc/$(${mainPid})/exe | grep upgrade/rollcall-${newer}`;
    for (const machine of [web1, web2]) await eventually(machine, runsNewer);
    await eventually(control, `rollcall release status | grep '${newer} .*web-1, web-2$'`);
    await eventually(web1, 'systemctl reload rollcall-agent');
    expect(await web1.run(mainPid)).toBe(before);
    await web2.run(`systemctl restart rollcall-agent; ${runsNewer}; kill -0 $(cat /run/daemon.pid)`);
  });

  it('follows docs/operations/notifications.md, and serves hosts after those files are lost', async () => {
    const page = readFileSync(join(root, 'docs/operations/notifications.md'), 'utf8');
    control.write('/root/settings', /```yaml\n(.*?)```/s.exec(page)?.[1] ?? '');
    control.write('/etc/nginx/conf.d/receiver.conf', 'server { listen 127.0.0.1:8099; return 204; }\n');
    await control.run(`${commandsOf('notifications').join('\n')}
      echo http://127.0.0.1:8099/ > /etc/rollcall/webhook-url; cat settings >> /etc/rollcall/hub.yaml
      systemctl reload nginx; systemctl restart rollcall-hub`);
    await eventually(control, 'rollcall hub test-webhook');
    await control.run('rm /etc/rollcall/webhook-*; systemctl restart rollcall-hub');
    await eventually(control, 'rollcall status | grep webhook-url');
    await eventually(control, `rollcall host list --json | grep '"fresh": *true'`);
  });

  it('keeps keys, state and token files in a purge', async () => {
    await control.run('apt-get purge rollcall; ! systemctl is-active rollcall-hub rollcall-agent');
    await control.run('ls /etc/rollcall/kek /var/lib/rollcall/hub.db /var/lib/rollcall-agent/*');
    expect(await control.run(request(CURRENT_TOKEN))).toBe('200');
    expect(await web1.run('sort -u /run/caller/statuses')).toBe('200');
  });
});

function commandsOf(operation: string): string[] {
  const text = readFileSync(join(root, `docs/operations/${operation}.md`), 'utf8');
  return readBlocks(text).flatMap(({ steps }) => steps.map(({ command }) => command));
}

/** Adds the lines that the command prints. */
async function connectNginx(machine: Machine, addService: string): Promise<void> {
  machine.write('/root/node.env', 'NODE_TOKEN=a-token-that-only-the-service-has\n');
  const printed = await machine.run(`systemctl start nginx; ${addService}`);
  const [http, server, location] = printed.match(/include \S+;/g) ?? [];
  const site = `server { listen 127.0.0.1:8080; ${server} location / { ${location} return 200; } }`;
  machine.write('/etc/nginx/conf.d/api.conf', `${http}\n${site}\n`);
  await machine.run('systemctl reload nginx');
}

/** An unprivileged program that calls `control` continuously, and reads its token file again only on SIGHUP. */
async function startCaller(machine: Machine): Promise<void> {
  machine.write('/opt/caller.pl', readFileSync(join(import.meta.dirname, 'caller.pl')));
  await machine.run('systemd-run --uid=www-data -p RuntimeDirectory=caller perl /opt/caller.pl');
  await eventually(machine, 'test -s /run/caller/statuses');
}

/** A command that prints the HTTP status. */
function request(token: string, target = 'http://127.0.0.1:8080/nodes'): string {
  return `curl -s -o /dev/null -w '%{http_code}\\n' -H "X-Node-Token: ${token}" ${target}`;
}

async function eventually(
  machine: Machine,
  script: string,
  retried: WaitOptions = { refusals: ['exited with'] },
): Promise<string> {
  const probe = async () => ({ output: await machine.run(script) });
  return (await waitUntil(script, probe, { ...retried, withinMs: 120_000, everyMs: 1_000 })).output;
}
