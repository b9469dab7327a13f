/** `--config` for hub and agent: the precedence of settings, and errors with line numbers. */
import { describe, expect, it } from 'vitest';
import { agentStatus } from '../fixtures/answers.fixture.ts';
import { type Given, transcript } from '../fixtures/transcript.fixture.ts';
import type { AgentPackage, HubPackage } from '../ports.ts';

function fake() {
  const hub: Parameters<HubPackage['runHub']>[0][] = [];
  const agent: Parameters<AgentPackage['runAgentProcess']>[0][] = [];
  const reset = { host: 'agent-7', former: 'ab'.repeat(32), fingerprint: 'cd'.repeat(32), keptAs: '/s/state-before-1' };
  const asked: string[] = [];
  const hubPackage = { runHub: async (options) => void hub.push(options) } as Partial<HubPackage> as HubPackage;
  const agentPackage: AgentPackage = {
    runAgentProcess: async (options) => void agent.push(options),
    readAgentStatus: async () => agentStatus,
    reloadAgent: async (state) => {
      asked.push(`reload ${state}`);
      return { changed: ['log_level'], needRestart: ['join'] };
    },
    examineAgent: () => Promise.reject(new Error('unexpected call')),
    probeAgent: () => Promise.reject(new Error('unexpected call')),
    prepareJoin: () => expect.unreachable(),
    resetHostKey: async (state) => {
      asked.push(`reset ${state}`);
      return reset;
    },
  };
  const parts: Given['parts'] = {
    '@rollcall/hub': async () => hubPackage,
    '@rollcall/agent': async () => agentPackage,
  };
  return { hub, agent, asked, reset, parts };
}

const files = {
  '/hub.yaml': { text: 'dir: /file\nheartbeat: 10s\ngrace_period: 7d\nfirst_use: { min_age: 1h }\n' },
  '/agent.yaml': { text: 'state: /file\nhost: agent-7\nlog_level: warn\n' },
  '/bad.yaml': { text: 'dir: /d\nheartbeat: 10\ncolor: red\n' },
};

describe('rollcall hub start --config', () => {
  const words = ['hub', 'start', '--config', '/hub.yaml'];

  it('prefers flags to the environment, and the environment to the file', async () => {
    const { hub, parts } = fake();
    const env = { ROLLCALL_HEARTBEAT: '2s', ROLLCALL_GRACE_PERIOD: '2d' };
    expect(await transcript([...words, '--heartbeat', '3s'], { parts, files, env })).toMatchObject({ exit: 0 });
    expect(hub[0]).toMatchObject({
      dir: '/file',
      heartbeatMs: 3_000,
      gracePeriodMs: 172_800_000,
      firstUseMinAgeMs: 3_600_000,
    });
    await transcript(['hub', 'start'], { parts, env: { ROLLCALL_DIR: '/env' } });
    expect(hub[1]).toEqual({ dir: '/env' });
  });

  it('keeps the flags when it reloads the file', async () => {
    const { hub, parts } = fake();
    const changing: Record<string, { text: string }> = { ...files };
    await transcript([...words, '--heartbeat', '3s'], { parts, files: changing });
    changing['/hub.yaml'] = { text: 'dir: /file\nheartbeat: 20s\ngrace_period: 1d\n' };
    expect(await hub[0]?.reload?.()).toEqual({ dir: '/file', heartbeatMs: 3_000, gracePeriodMs: 86_400_000 });
    changing['/hub.yaml'] = { text: 'heartbeat: 1' };
    await expect(hub[0]?.reload?.()).rejects.toMatchObject({ code: 'config_invalid' });
    await transcript(['hub', 'start', '--dir', '/d'], { parts });
    expect(hub[1]?.reload).toBeUndefined();
  });

  it('validates the merged settings', async () => {
    const { hub, parts } = fake();
    const run = await transcript([...words, '--grace-period', '1s', '--json'], { parts, files });
    expect(run).toMatchObject({ exit: 2, json: { error: { code: 'config_invalid' } } });
    expect(hub).toEqual([]);
  });

  it('checks the grace period against the heartbeat flag, and reports the minimum', async () => {
    const { hub, parts } = fake();
    const short = { '/short.yaml': { text: 'dir: /file\ngrace_period: 12s\n' } };
    const start = (...more: string[]) =>
      transcript(['hub', 'start', '--config', '/short.yaml', ...more], { parts, files: short });
    const refused = await start();
    expect([refused.exit, hub]).toEqual([2, []]);
    expect(refused.stderr.replaceAll(/\s+/g, ' ')).toContain('grace_period: must be at least 105s');
    expect((await start('--heartbeat', '1s')).exit).toBe(0);
    expect(hub).toMatchObject([{ gracePeriodMs: 12_000, heartbeatMs: 1_000 }]);
  });

  it('prints one error per line and does not start', async () => {
    const { hub, parts } = fake();
    const run = await transcript(['hub', 'start', '--config', '/bad.yaml'], { parts, files });
    expect(run).toMatchObject({ exit: 2, stdout: '' });
    expect(run.stderr).toMatch(
      /config_invalid: .*\n {2}problems {2}\/bad\.yaml:2: heartbeat: must be .*\n(?: .*\n)* +\/bad\.yaml:3: color: unknown/,
    );
    expect(run.stderr.split('\n').filter((line) => line.length > 80)).toEqual([]);
    expect(hub).toEqual([]);
  });

  it.each([
    ['ENOENT', 'no such file'],
    ['EISDIR', 'it is a directory'],
    ['EFBIG', 'more than 1048576 bytes'],
  ])('says why the file cannot be read: %s', async (error, reason) => {
    const run = await transcript(['hub', 'start', '--config', '/c'], { ...fake(), files: { '/c': { error } } });
    expect(run).toMatchObject({ exit: 2 });
    expect(run.stderr).toContain('file_unreadable');
    expect(run.stderr.replace(/\n +/g, ' ')).toContain(reason);
  });

  it('requires a data directory', async () => {
    expect(await transcript(['hub', 'start', '--json'], fake())).toMatchObject({
      exit: 2,
      json: { error: { code: 'usage' } },
    });
  });
});

describe('rollcall agent start without --config', () => {
  async function start(text: string, ...flags: string[]) {
    const { agent, parts } = fake();
    const run = await transcript(['agent', 'start', '--state', '/s', ...flags], {
      parts,
      files: { '/s.yaml': { text } },
    });
    return { ...run, agent };
  }

  it.each([
    ['/s', '/s'],
    ['/var/lib/rollcall-agent', '/etc/rollcall/agent'],
  ])('finds and reloads the services of %s', async (state, base) => {
    const { agent, parts } = fake();
    await transcript(['agent', 'start', '--state', state], {
      parts,
      configFiles: { list: async () => ['api.yaml'] },
      files: {
        [`${base}.yaml`]: { text: `state: ${state}` },
        [`${base}.d`]: {},
        [`${base}.d/api.yaml`]: { text: 'token_files: [{ name: api, path: /api, secret: fleet }]' },
      },
    });
    expect(agent[0]?.tokenFiles).toMatchObject([{ name: 'api' }]);
    expect((await agent[0]?.reload?.())?.tokenFiles).toMatchObject([{ name: 'api' }]);
  });

  it('only warns if other flags configure the agent', async () => {
    const { agent, stderr } = await start('state: /s\nlog_level: warn', '--host', 'a');
    expect(agent).toEqual([{ stateDir: '/s', host: 'a' }]);
    expect(stderr).toContain('--config /s.yaml');
  });

  describe('with other flags and drop-in files', () => {
    const api = 'token_files: [{ name: api, path: /api, secret: fleet }]';
    const job = 'token_files:\n  - name: job\n    path: /job\n    secret: fleet\n    run: "environment"\n';
    async function startWith(dropIns: Record<string, string>) {
      const { agent, parts } = fake();
      const files = Object.fromEntries(Object.entries(dropIns).map(([name, text]) => [`/s.d/${name}`, { text }]));
      const { exit } = await transcript(['agent', 'start', '--state', '/s', '--log-level', 'debug'], {
        parts,
        configFiles: { list: async () => Object.keys(dropIns) },
        files: { '/s.yaml': { text: 'state: /s\nlog_level: warn' }, '/s.d': {}, ...files },
      });
      return { exit, agent };
    }

    it('keeps every service once `rollcall run` is in use, and prefers the flags', async () => {
      const { agent } = await startWith({ 'api.yaml': api, 'job.yaml': job });
      const expected = { logLevel: 'debug', tokenFiles: [{ name: 'api' }, { name: 'job' }] };
      expect([agent[0], await agent[0]?.reload?.()]).toMatchObject([expected, expected]);
    });

    it('refuses a damaged file instead of dropping those programs', async () => {
      expect(await startWith({ 'api.yaml': '[', 'job.yaml': job })).toEqual({ exit: 2, agent: [] });
      expect(await startWith({ 'job.yaml': `${job}[` })).toEqual({ exit: 2, agent: [] });
    });

    it('otherwise uses only the flags, as 0.3.0 does', async () => {
      const { agent } = await startWith({ 'api.yaml': api, 'damaged.yaml': '[', 'job.yaml~': job });
      expect(agent).toEqual([{ stateDir: '/s', logLevel: 'debug' }]);
    });
  });

  it.each(['state: /other\nhost: a', 'kind: Pod'])('ignores the unrelated file %j', async (text) => {
    expect((await start(text)).agent).toEqual([{ stateDir: '/s' }]);
  });

  it('refuses its own file if that is damaged', async () => {
    expect(await start('state: /s\ncolor: red')).toMatchObject({ exit: 2, agent: [] });
  });
});

describe('rollcall agent start --config', () => {
  it('prefers flags to the environment, and the environment to the file', async () => {
    const { agent, parts } = fake();
    const env = { ROLLCALL_LOG_LEVEL: 'info', ROLLCALL_HOST: 'agent-8' };
    await transcript(['agent', 'start', '--config', '/agent.yaml', '--host', 'agent-9'], { parts, files, env });
    expect(agent[0]).toMatchObject({
      stateDir: '/file',
      host: 'agent-9',
      logLevel: 'info',
      reload: expect.any(Function),
    });
    expect(await agent[0]?.reload?.()).toEqual({ stateDir: '/file', host: 'agent-9', logLevel: 'info' });
  });

  it('refuses flags that contradict the file', async () => {
    const more = { ...files, '/a.yaml': { text: 'state: /s\njoin: /t\n' } };
    const run = await transcript(['agent', 'start', '--config', '/a.yaml', '--master-file', '/m', '--json'], {
      ...fake(),
      files: more,
    });
    expect(run).toMatchObject({ exit: 2, json: { error: { code: 'config_invalid' } } });
  });

  it.each([
    ['--incarnation', 'latest', '2'],
    ['--host', 'a/b', 'agent-7'],
  ])('names the flag whose value is invalid: %s', async (flag, wrong, right) => {
    const { agent, parts } = fake();
    const words = ['agent', 'start', '--state', '/s', '--master-file', '/m', '--json', flag];
    const problems = [expect.stringMatching(new RegExp(`^${flag}: must be `))];
    expect(await transcript([...words, wrong], { parts })).toMatchObject({
      exit: 2,
      json: { error: { code: 'config_invalid', details: { problems } } },
    });
    expect(agent).toEqual([]);
    expect(await transcript([...words, right], { parts })).toMatchObject({ exit: 0 });
  });

  it('requires a state directory', async () => {
    expect(await transcript(['agent', 'start', '--json'], fake())).toMatchObject({
      exit: 2,
      json: { error: { code: 'usage' } },
    });
  });
});

describe('rollcall agent reload', () => {
  it('lists the settings that were reloaded and those that need a restart', async () => {
    const { asked, parts } = fake();
    const run = await transcript(['agent', 'reload', '--state', '/s'], { parts });
    expect(run).toMatchObject({ exit: 0, stdout: 'Reloaded: log_level.\nRestart the agent to apply: join.\n' });
    expect(asked).toEqual(['reload /s']);
  });
});

describe('rollcall agent reset-host-key', () => {
  const words = ['agent', 'reset-host-key', '--state', '/s'];

  it('asks for confirmation, and prints the command to run on the hub', async () => {
    const { asked, reset, parts } = fake();
    expect(await transcript(words, { parts, terminal: ['no'] })).toMatchObject({ exit: 1 });
    expect(await transcript([...words, '--json'], { parts })).toMatchObject({ exit: 2 });
    expect(asked).toEqual([]);
    const run = await transcript(words, { parts, terminal: ['yes'] });
    expect(run.exit).toBe(0);
    expect(asked).toEqual(['reset /s']);
    expect(run.stdout).toContain(reset.fingerprint);
    expect(run.stdout).toContain('rollcall pin approve agent-7 --fingerprint FULL');
    const plain = run.stdout.replace(/\u001b\[\d+m/g, '').split('\n');
    expect(plain.filter((line) => line.length > 80)).toEqual([]);
    expect(await transcript([...words, '--yes', '--json'], { parts })).toMatchObject({ exit: 0, json: reset });
  });
});
