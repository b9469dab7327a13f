/** Connected units that make a restart dangerous, on hosts with real systemd. Each test asks the programs for the result. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { during, sleep } from '../harness/wait-until.ts';
import { canBootMachines } from './machines.ts';
import { connectGroup, connectUnit } from './restarts/connect-unit.ts';
import { Host } from './restarts/host.ts';
import { completeRotation, EXITED, expectBlocked, expectRolledBack, expectRotated } from './restarts/outcomes.ts';
import { Program } from './restarts/program.ts';
import { Secret } from './restarts/secret.ts';
import { startUnit } from './restarts/start-unit.ts';

/** Several heartbeats, in which a restart that must not happen would have begun. */
const WATCH_MS = 10_000;

// The cases mostly wait, so all of them run at once.
vi.setConfig({ maxConcurrency: 100 });

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a connected unit', { timeout: 1_200_000, concurrent: true }, () => {
  const web1 = new Host('web-1');
  const web2 = new Host('web-2', web1);
  /** Has its own network, in which the kernel may choose any port for a listener. */
  const wide = new Host('wide');
  beforeAll(async () => {
    for (const host of [web1, web2, wide]) await host.boot();
    // The reserved ports keep the host's own connections away from the ports that the programs listen at.
    await wide.run(`cd /proc/sys/net/ipv4
      echo 1024 65535 > ip_local_port_range; echo 7443,8000-8099 > ip_local_reserved_ports`);
  }, 1_200_000);
  afterAll(async () => {
    for (const host of [wide, web2, web1]) await host.stop();
  }, 300_000);

  async function createProgram(name: string, host = web1): Promise<Program> {
    const secret = new Secret(host, name.toLowerCase());
    await secret.import();
    return new Program(host, secret);
  }

  async function createInstances(name: string): Promise<[Program, Program]> {
    const secret = new Secret(web1, name.toLowerCase());
    await secret.import(web2);
    return [new Program(web1, secret), new Program(web2, secret)];
  }

  describe.each(['Requires', 'BindsTo', 'PartOf'])('with a unit that has %s on it', (dependency) => {
    const deploy = (program: Program): Promise<Program> => connectGroup(program, dependency);

    it('lists that unit in the plan, and is rotated on both hosts if that unit is healthy', async () => {
      const instances = await createInstances(`healthy-${dependency}`);
      const tiedUnits = await Promise.all(instances.map(deploy));
      const { name } = instances[0];
      await web1.waitForOutput(`rollcall rotation plan ${name}`, new RegExp(`also restarts ${name}-tied\\.service`));
      await instances[0].secret.rotate();
      for (const program of instances) await expectRotated(program);
      for (const tied of tiedUnits) expect([await tied.request('/has'), tied.listStarts()]).toEqual(['200', ['old']]);
    });

    it('stops the rotation before the second host if that unit fails, and names it', async () => {
      const instances = await createInstances(`broken-${dependency}`);
      const tiedUnits = await Promise.all(instances.map(deploy));
      for (const tied of tiedUnits) tied.inject('crashes-at-start');
      await instances[0].secret.rotate();
      await expectBlocked(instances[0], new RegExp(`${tiedUnits[0]?.name}\\.service`));
      const restarted = await expectOneUntouched(instances);
      await expectRolledBack(restarted);
      expect((await Promise.all(tiedUnits.map((tied) => tied.request('/has')))).sort()).toEqual(['000', '200']);
    });

    it('starts that unit again after the rollback of a version that fails to start', async () => {
      const program = await createProgram(`returning-${dependency}`);
      const tied = await deploy(program);
      program.inject('fails-to-start', 'new');
      await program.secret.rotate();
      await expectBlocked(program, EXITED);
      await expectRolledBack(program);
      await tied.waitUntilServing('old');
      expect(tied.listEvents()).toContain('stop old');
    });
  });

  it('continues without a tied unit that an operator gives up after a retry', async () => {
    const program = await createProgram('abandoned');
    const tied = await connectGroup(program, 'Requires');
    tied.inject('crashes-at-start');
    await program.secret.rotate();
    await expectBlocked(program, /run_tied_unit_down/);
    await web1.waitForFailedRetry(`${program.name}.service`, `${tied.name}.service`);
    // The restart, its rollback, and the first retry.
    expect(tied.listStarts()).toHaveLength(3);
    await web1.run(`systemctl stop ${tied.name}; systemctl reset-failed ${tied.name}`);
    await expectRotated(program);
    expect([program.listStarts(), tied.listStarts().length]).toEqual([['new', 'old', 'new'], 3]);
  });

  describe('with a tied unit that keeps crashing', () => {
    /** Resolves once the restart and its rollback have failed, and systemd waits to start the tied unit again. */
    async function blockRotation(name: string) {
      const program = await createProgram(name);
      const options = { service: ['Restart=always'], tiedService: ['Restart=always', 'RestartSec=10'] };
      const tied = await connectGroup(program, 'BindsTo', '', options);
      const repair = tied.inject('crashes-at-start');
      await program.secret.rotate();
      await expectBlocked(program, /run_tied_unit_down/);
      await sleep(WATCH_MS);
      await web1.waitForOutput(`systemctl show -P SubState ${tied.name}`, /auto-restart/);
      return { program, tied, repair };
    }

    it('starts that unit again after a crash of the main unit has canceled its automatic restart', async () => {
      const { program, tied, repair } = await blockRotation('bound');
      // Poll on the host, because the agent's next retry may start the unit again within seconds.
      await web1.run(`systemctl kill --signal=KILL bound
        timeout 300 sh -c 'until systemctl show -P ActiveState ${tied.name} | grep -qx inactive; do sleep 0.1; done'`);
      repair();
      await expectRotated(program);
      expect(await tied.request('/has')).toBe('200');
    });

    it('continues without that unit if an operator stops it', async () => {
      const { program, tied } = await blockRotation('unbound');
      // The agent would miss a stop that coincides with its retry.
      await web1.waitForFailedRetry(`${program.name}.service`, `${tied.name}.service`);
      await web1.waitForOutput(`systemctl show -P SubState ${tied.name}`, /auto-restart/);
      await web1.run(`systemctl stop ${tied.name}`);
      await expectRotated(program);
      expect(await web1.run(`systemctl show -P ActiveState ${tied.name}`)).toBe('inactive');
    });
  });

  it('with restart_unit blocks the rotation while a tied unit is down, and does not keep restarting', async () => {
    const program = await createProgram('configured');
    const { name, file, secret } = program;
    const tied = new Program(web1, new Secret(web1, `${name}-tied`));
    await startUnit(program);
    await startUnit(tied, { unit: [`Requires=${name}.service`, `After=${name}.service`] });
    const tokenFile = { name, path: file, in_place: true, secret: secret.name, restart_unit: `${name}.service` };
    web1.write(`/etc/rollcall/agent.d/${name}.yaml`, JSON.stringify({ token_files: [tokenFile] }));
    await web1.run('rollcall agent reload');
    await program.waitUntilServing('old');
    program.reset(program.oldToken);
    const repair = tied.inject('crashes-at-start');
    await secret.rotate();
    await expectBlocked(program, /took down configured-tied/);
    await during(WATCH_MS, () => expect(program.listStarts()).toEqual(['new']));
    repair();
    await expectRotated(program);
    expect(await tied.request('/has')).toBe('200');
  });

  it('has the front of a tied unit hold its requests', async () => {
    const [program, tied] = await Promise.all([createProgram('backend'), createProgram('frontend')]);
    await connectUnit(program);
    await connectUnit(tied, `--hold 127.0.0.1:${tied.port}`, {
      unit: ['Requires=backend.service', 'After=backend.service'],
    });
    const finishStart = tied.close('listen');
    const stopCalling = tied.callRepeatedly();
    await program.secret.rotate();
    await tied.waitForEvent('waits-at-listen old');
    await sleep(2_000);
    const lateStatus = tied.request('/has');
    await sleep(2_000);
    finishStart();
    expect([await lateStatus, await stopCalling()]).toEqual(['200', ['200']]);
    await expectRotated(program);

    // Control: during an operator's own restart, the port closes once the front has noticed that the server is gone.
    tied.close('listen');
    await web1.run('systemctl restart backend');
    await web1.waitForOutput(`curl -sSm 5 -o /dev/null 127.0.0.1:${tied.port}/has`, /^curl: \((7|52|56)\)/);
  });

  it('keeps nginx running while a broken file makes its reload fail, and continues after the repair', async () => {
    const nginx = await createProgram('nginx');
    const { port, secret } = nginx;
    const rules = `if ($http_x_node_token != "${secret.first}") { return 401; } return 200;`;
    web1.write('/etc/nginx/conf.d/api.conf', `server { listen 127.0.0.1:${port}; ${rules} }\n`);
    await web1.run('systemctl start nginx');
    await web1.connect(`nginx /etc/nginx/conf.d/api.conf --listen 127.0.0.1:${port} --share-port`);
    const readToken = (): string => /"(\w+)"/.exec(web1.read('/etc/nginx/conf.d/api.conf'))?.[1] ?? '';
    const ask = (token: string): Promise<string> => nginx.request('/', token);
    const showRun = (): Promise<string> => web1.run('systemctl show -p MainPID,InvocationID,ActiveState nginx');
    const run = await showRun();

    web1.write('/etc/nginx/conf.d/pending.conf', 'no_such_directive on;\n');
    await secret.rotate();
    await expectBlocked(nginx, /failed to reload, so check its configuration/);
    await during(WATCH_MS, async () => expect([await ask(secret.first), await showRun()]).toEqual(['200', run]), 1_000);

    web1.remove('/etc/nginx/conf.d/pending.conf');
    await secret.waitForPhase('observe');
    // The front has seen this caller with the old token, so the rotation waits until it sends the new one.
    expect(await ask(readToken())).toBe('200');
    await secret.waitForPhase('done');
    expect([await ask(secret.first), await ask(readToken()), await showRun()]).toEqual(['401', '200', run]);
  });

  it('restarts if the program that its reload command needs is not installed', async () => {
    const program = await createProgram('unreloadable');
    const { name, file, port } = program;
    const options = { opensFile: true, service: ['ExecReload=', 'ExecReload=/missing/kill -HUP $MAINPID'] };
    await connectUnit(program, `${file} --listen 127.0.0.1:${port} --share-port --hold-timeout 10m`, options);
    expect(await completeRotation(program)).toEqual(['new']);
    expect(await web1.run(`journalctl --sync; journalctl -u ${name} -o cat`)).toContain('Reload failed');
  });

  it('keeps running while a tool reverts its file, and still restarts after a leak', async () => {
    const program = await createProgram('reverted');
    await connectUnit(program);
    await completeRotation(program);
    for (let count = 0; count < 4; count += 1) {
      program.writeToken(program.secret.first);
      await web1.waitForOutput(`cat ${program.file}`, new RegExp(program.oldToken));
    }
    await during(WATCH_MS, () => expect(program.listEvents()).toEqual([]));
    expect(await program.ask()).toBe(program.oldToken);

    await program.secret.rotate('--reason leak --deadline 30s --yes');
    await expectRotated(program);
    expect(program.listEvents()).toEqual(['stop old', 'start new']);
    expect(program.readToken()).not.toBe(program.secret.first);
  });

  it('gets its file while it is stopped if it saves that file when it stops', async () => {
    const program = await createProgram('saving');
    program.inject('saves-at-stop');
    const tied = await connectGroup(program, 'Requires', program.file, { opensFile: true });
    expect((await completeRotation(program)).length).toBeLessThanOrEqual(2);

    const finishStop = program.close('stop');
    await program.secret.rotate();
    await program.waitForEvent('waits-at-stop old');
    expect(program.readToken()).toBe(program.oldToken);
    finishStop();
    await expectRotated(program);
    expect(program.listStarts()).toEqual(['new']);
    expect(await tied.request('/has')).toBe('200');
    // The timer that would have started the group without the agent has existed, and is gone.
    const fallback = `Start ${program.name}.service if the Rollcall agent does not`;
    expect(await program.host.run(`journalctl -o cat -u 'rollcall-fallback-*.timer'`)).toContain(fallback);
    expect(await program.host.run(`systemctl list-units --all 'rollcall-fallback-*'`)).not.toContain(fallback);
  });

  describe('with a random port below 32768', () => {
    async function deploy(name: string): Promise<Program> {
      const program = await createProgram(name, wide);
      program.inject('has-random-port');
      await connectUnit(program);
      return program;
    }

    it('passes the health test with another random port', async () => {
      expect(await completeRotation(await deploy('healthy'))).toEqual(['new']);
    });

    it('fails the health test without its fixed port', async () => {
      const program = await deploy('closed');
      program.inject('never-listens', 'new');
      await program.secret.rotate();
      await expectBlocked(program, /no longer listens at/);
      await expectRolledBack(program);
    });
  });

  describe('with --drain', () => {
    async function deploy(name: string, timeout = '10m'): Promise<Program> {
      const program = await createProgram(name);
      await connectUnit(program, `--drain '${program.formatStep('drain')}' --drain-timeout ${timeout}`);
      expect(await web1.run(`systemctl cat ${name}`)).not.toContain('rollcall run');
      return program;
    }

    it('restarts only after its running job has finished', async () => {
      const program = await deploy('busy');
      const finishJob = program.close('drain');
      await program.secret.rotate();
      await program.waitForEvent('waits-at-drain');
      await during(WATCH_MS, () => expect(program.listEvents()).toEqual(['drain', 'waits-at-drain']));
      finishJob();
      await expectRotated(program);
      expect(program.listEvents()).toEqual(['drain', 'waits-at-drain', 'stop old', 'start new']);
    });

    it.for([
      ['fails', '10m', (program: Program) => program.inject('fails-drain')],
      ['times-out', '10s', (program: Program) => program.close('drain')],
    ] as const)(
      'blocks a planned rotation without a restart if the command %s',
      async ([name, timeout, breakDrain]) => {
        const program = await deploy(name, timeout);
        const repair = breakDrain(program);
        await program.secret.rotate();
        await expectBlocked(program, /run_drain_failed.*its drain command|its drain command.*run_drain_failed/);
        expect([await program.ask(), program.listStarts()]).toEqual([program.oldToken, []]);
        repair();
        await expectRotated(program);
        expect(program.listStarts()).toEqual(['new']);
      },
    );

    it('restarts at the deadline of a leak although its job is still running', async () => {
      const program = await deploy('leaked', '1h');
      program.close('drain');
      await program.secret.rotate('--reason leak --deadline 30s --auto all --yes');
      await expectRotated(program);
      expect(program.listEvents()).toEqual(['drain', 'waits-at-drain', 'stop old', 'start new']);
    });
  });

  describe('with --check', () => {
    async function deploy(name: string): Promise<[Program, Program]> {
      const instances = await createInstances(name);
      await instances[0].secret.accept('one_version');
      const formatCheck = ({ port }: Program): string =>
        `--check 'sed "s/^/X-Node-Token: /" "$SECRET_FILE" | curl -fsS -H @- 127.0.0.1:${port}'`;
      await Promise.all(instances.map((program) => connectUnit(program, formatCheck(program))));
      return instances;
    }

    it('is rotated on both hosts if its new process passes the check', async () => {
      const instances = await deploy('passing');
      await instances[0].secret.rotate();
      for (const program of instances) await expectRotated(program);
      expect(instances.map((program) => program.listStarts())).toEqual([['new'], ['new']]);
    });

    it('is rolled back before the second host restarts if its new process listens but fails the check', async () => {
      const instances = await deploy('rejecting');
      for (const program of instances) program.inject('rejects-all', 'new');
      await instances[0].secret.rotate();
      await expectBlocked(instances[0], /failed its check/);
      const restarted = await expectOneUntouched(instances);
      await expectRolledBack(restarted);
      expect(await restarted.request('/', restarted.oldToken)).toBe('200');
    });
  });
});

/** Expects that one instance has restarted, and that the other keeps its process. Returns the restarted one. */
async function expectOneUntouched([first, second]: readonly [Program, Program]): Promise<Program> {
  const [restarted, untouched] = first.listEvents().length > 0 ? [first, second] : [second, first];
  await during(WATCH_MS, () => expect(untouched.listEvents()).toEqual([]));
  expect([restarted.listStarts()[0], await untouched.ask()]).toEqual(['new', untouched.oldToken]);
  return restarted;
}
