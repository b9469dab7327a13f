import type { Examination } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { transcript } from '../../fixtures/transcript.fixture.ts';
import type { AgentPackage, HubPackage } from '../../ports.ts';

const finding = {
  code: 'kek_loose_mode',
  about: '/etc/rollcall/kek',
  text: 'Other users can read the file because its mode is 0644. This text is long enough to need wrapping.',
  remedy: 'chmod 600 /etc/rollcall/kek',
};

function setup(findings: Examination['findings'] = [], decidedAuthMethods?: Examination['decidedAuthMethods']) {
  const asked: unknown[] = [];
  const hub = {
    backUpHub: () => Promise.reject(new Error('unexpected call')),
    signAuthority: () => expect.unreachable(),
    migrateHubDatabase: () => Promise.reject(new Error('unexpected call')),
    prepareHub: () => Promise.reject(new Error('unexpected call')),
    exportHubFile: () => Promise.reject(new Error('unexpected call')),
    addHubReplica: () => Promise.reject(new Error('unexpected call')),
    recoverHubKek: () => Promise.reject(new Error('unexpected call')),
    rotateHubKek: () => Promise.reject(new Error('unexpected call')),
    restoreHub: () => Promise.reject(new Error('unexpected call')),
    examineHub: async (options) => {
      asked.push(options);
      return {
        part: 'hub',
        place: options.dir,
        isRunning: true,
        findings,
        ...(decidedAuthMethods && { decidedAuthMethods }),
      };
    },
  } as Partial<HubPackage> as HubPackage;
  const agent = {
    examineAgent: async (options) => {
      asked.push(options);
      return { part: 'agent', place: options.stateDir, isRunning: false, findings: [] };
    },
  } as Partial<AgentPackage> as AgentPackage;
  return { asked, parts: { '@rollcall/hub': async () => hub, '@rollcall/agent': async () => agent } };
}

const files = {
  '/hub.yaml': { text: 'dir: /d\nkek_file: /k\n' },
  '/agent.yaml': { text: 'state: /s\njoin: /t\n' },
  '/bad.yaml': { text: 'dir: /d\nbeat: 1\ncolor: red\n' },
  '/contradiction.yaml': { text: 'dir: /d\nkek_file: /d/kek\n' },
};

describe('rollcall doctor', () => {
  it('exits 0 without findings', async () => {
    const { asked, parts } = setup();
    const run = await transcript(['doctor', '--dir', '/d', '--state', '/s'], { parts });
    expect(run).toMatchObject({ exit: 0, stderr: '' });
    expect(run.stdout).toMatch(
      /^hub in \/d \(running\): nothing found\nagent in \/s \(not responding, checked files only\):\s+nothing found\n$/,
    );
    expect(run.stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
    expect(asked).toEqual([{ dir: '/d' }, { stateDir: '/s', given: [] }]);
  });

  it('shows auth method settings without counting them as findings', async () => {
    const decided = [
      { whose: 'the fleet', authMethod: 'shared-token', accepted: false, reason: 'Every host has its own token.' },
    ];
    const run = await transcript(['doctor', '--dir', '/d'], setup([], decided));
    expect(run).toMatchObject({ exit: 0, stderr: '' });
    expect(run.stdout).toContain('\n  shared-token is denied for the fleet: Every host has its own token.\n');
  });

  it('exits 3 with findings, and prints each fix on one line', async () => {
    const run = await transcript(['doctor', '--dir', '/d'], setup([finding]));
    expect(run).toMatchObject({ exit: 3, stderr: '' });
    expect(run.stdout).toContain('hub in /d (running): 1 finding\n  kek_loose_mode\n    /etc/rollcall/kek\n');
    expect(run.stdout).toContain('\n    $ chmod 600 /etc/rollcall/kek\n');
    expect(run.stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
    const json = await transcript(['doctor', '--dir', '/d', '--json'], setup([finding]));
    expect(json).toMatchObject({
      exit: 3,
      json: { findings: [finding], examined: [{ part: 'hub', place: '/d', isRunning: true }] },
    });
  });

  it.each([
    ['/hub.yaml', [{ dir: '/d', kekFile: '/k' }]],
    ['/agent.yaml', [{ stateDir: '/s', given: [{ key: 'join', path: '/t' }] }]],
  ])('checks the paths in %s', async (file, expected) => {
    const { asked, parts } = setup();
    const run = await transcript(['doctor', '--config', file], { parts, files });
    expect(run.exit).toBe(0);
    expect(run.stdout).toContain(`configuration ${file}: nothing found`);
    expect(asked).toEqual(expected);
  });

  const packaged = { text: 'dir: /d\nkek_file: /k\ndatabase: postgres://u@h/d\n' };
  const configured = { dir: '/d', kekFile: '/k', database: 'postgres://u@h/d' };

  it.each([
    ['--dir /d', packaged, configured],
    ['--dir /d/', packaged, { ...configured, dir: expect.stringMatching(/^\/d\/?$/) }],
    ['--dir /d --kek-file /mine', packaged, { ...configured, kekFile: '/mine' }],
    ['--dir /other', packaged, { dir: '/other' }],
    ['--dir /d --database postgres://u@other/d', packaged, { dir: '/d', database: 'postgres://u@other/d' }],
    ['--dir /d --config /hub.yaml', packaged, { dir: '/d', kekFile: '/k' }],
    ['--dir /d', { error: 'EACCES' }, { dir: '/d' }],
    ['--dir /d', { text: 'color: red\n' }, { dir: '/d' }],
  ])('uses the default configuration file only for its own hub: %s with %j', async (line, file, expected) => {
    const { asked, parts } = setup();
    const given = { parts, files: { ...files, '/etc/rollcall/hub.yaml': file } };
    const { exit, stdout } = await transcript(['doctor', ...line.split(' ')], given);
    expect([exit, asked]).toEqual([0, [expected]]);
    expect(stdout.includes('configuration /etc/rollcall/hub.yaml')).toBe(
      'kekFile' in expected && 'database' in expected,
    );
  });

  it('reports every configuration error, and still checks the paths from the flags', async () => {
    const { asked, parts } = setup();
    const words = ['doctor', '--config', '/bad.yaml', '--dir', '/d', '--database', 'postgres://u@h/d', '--json'];
    const run = await transcript(words, { parts, files });
    expect(run).toMatchObject({
      exit: 3,
      json: {
        findings: [
          { code: 'config_invalid', remedy: `\${EDITOR:-vi} +2 /bad.yaml` },
          { code: 'config_invalid', remedy: `\${EDITOR:-vi} +3 /bad.yaml` },
        ],
      },
    });
    expect(asked).toEqual([{ dir: '/d', database: 'postgres://u@h/d' }]);
    const contradiction = await transcript(['doctor', '--config', '/contradiction.yaml', '--json'], {
      ...setup(),
      files,
    });
    expect(contradiction).toMatchObject({ exit: 3, json: { findings: [{ code: 'config_invalid' }] } });
  });

  it.each([
    ['token_files:\n  - { name: web, path: /etc/web, secret: fleet }\n', []],
    ['{ "state": "/s", "scan_paths": ["/etc"] }\n', []],
    ['  release_key_file: /etc/keys\n', []],
    ['log_level: info\n', []],
    ['heartbeat: 5s\n', []],
    ['token_files:\n  - { name: Web, path: web, secret: fleet }\n', ['token_files.name', 'token_files.path']],
  ])('validates the file %j as the hub or agent configuration that it is', async (text, keys) => {
    const { json } = await transcript(['doctor', '--config', '/any.yaml', '--json'], {
      ...setup(),
      files: { '/any.yaml': { text } },
    });
    expect(json).toMatchObject({ findings: keys.map((key) => ({ text: expect.stringContaining(key) })) });
  });

  it('examines nothing if a flag is invalid', async () => {
    const { asked, parts } = setup();
    const words = ['doctor', '--dir', '/d', '--database'];
    const refused = await transcript([...words, 'postgres://u:secret@h/d'], { parts });
    expect([refused.exit, asked]).toEqual([2, []]);
    expect(refused.stdout + refused.stderr).not.toContain('secret');
    expect((await transcript([...words, 'postgres://u@h/d'], { parts })).exit).toBe(0);
  });

  it.each([
    [['--json'], [{ dir: '/d', kekFile: '/k' }, { stateDir: '/s' }]],
    [['--dir', '/other'], [{ dir: '/other', kekFile: undefined }]],
    [['--state', '/other'], [{ stateDir: '/other' }]],
  ])('takes the directories from the environment unless flags name a target: %j', async (flags, expected) => {
    const { asked, parts } = setup();
    await transcript(['doctor', ...flags], {
      parts,
      env: { ROLLCALL_DIR: '/d', ROLLCALL_KEK_FILE: '/k', ROLLCALL_STATE: '/s' },
    });
    expect(asked).toMatchObject(expected);
  });

  const installed = {
    '/etc/rollcall/hub.yaml': { text: 'dir: /d\nkek_file: /k\n' },
    '/etc/rollcall/agent.yaml': { text: 'state: /var/lib/rollcall-agent\n' },
  };
  const hub = { dir: '/d', kekFile: '/k' };
  const agent = { stateDir: '/var/lib/rollcall-agent' };

  it.each([
    [['/d'], [hub]],
    [['/var/lib/rollcall-agent'], [agent]],
    [
      ['/d', '/var/lib/rollcall-agent'],
      [hub, agent],
    ],
  ])('checks the parts that are set up if it has no arguments: %j', async (directories, expected) => {
    const { asked, parts } = setup();
    const present = Object.fromEntries(directories.map((directory) => [directory, {}]));
    expect((await transcript(['doctor'], { parts, files: { ...installed, ...present } })).exit).toBe(0);
    expect(asked).toMatchObject(expected);
  });

  it('reports an invalid default configuration, and still checks the default directory', async () => {
    const { asked, parts } = setup();
    const broken = { '/etc/rollcall/agent.yaml': { text: 'color: red\n' }, '/var/lib/rollcall-agent': {} };
    const run = await transcript(['doctor', '--json'], { parts, files: broken });
    expect(run).toMatchObject({ exit: 3, json: { findings: [{ code: 'config_invalid' }] } });
    expect(asked).toMatchObject([agent]);
  });

  it.each([
    [[], {}, ['needrestart_unconfigured']],
    [[], { '/etc/needrestart/conf.d/rollcall.conf': {} }, []],
    [['--state', '/s'], {}, []],
  ])('reports needrestart only without a rule, and for an installed part: %j %j', async (flags, rule, codes) => {
    const host = { ...installed, '/var/lib/rollcall-agent': {}, '/usr/sbin/needrestart': {}, ...rule };
    const { json } = await transcript(['doctor', '--json', ...flags], { ...setup(), files: host });
    expect(json).toMatchObject({ findings: codes.map((code) => ({ code })) });
  });

  it('requires something to check', async () => {
    expect(await transcript(['doctor', '--json'], setup())).toMatchObject({
      exit: 2,
      json: { error: { code: 'usage' } },
    });
  });
});
