import { isRollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { describe, expect, it } from 'vitest';
import { agentConfigTable, readAgentConfig } from './agent-config.ts';
import { compareConfig } from './compare-config.ts';

const read = (text: string, environment: Readonly<Record<string, string>> = {}) =>
  readAgentConfig({ file: 'agent.yaml', text }, environment).tokenFiles;

function faults(act: () => unknown): unknown {
  try {
    act();
  } catch (error) {
    if (!isRollcallError(error, 'config_invalid')) throw error;
    return error.details['problems'];
  }
  return 'accepted';
}

const web = `token_files:
  - name: web
    path: /etc/web/token
    secret: fleet
`;

const probed = `${web}    probe_url: http://127.0.0.1:8080/nodes\n`;

it.each([
  ['secret: master, sign_on_from: [scheduler]', /^"accepted"$/],
  ['secret: fleet, sign_on_from: [scheduler]', /requires secret: master/],
  ['secret: master, sign_on_from: ["*"]', /operator names/],
  ['secret: master, sign_on_from: [scheduler], purpose: session', /cannot be combined with sign_on_from/],
])('a token file with %s', (settings, expected) => {
  expect(JSON.stringify(faults(() => read(`token_files: [{name: a, path: /a, ${settings}}]`)))).toMatch(expected);
});

describe('token files of an agent', () => {
  it('parse with minimal and with full settings', () => {
    expect(read(web)).toEqual([
      { name: 'web', path: '/etc/web/token', secret: 'fleet', mode: 0o640, variable: 'NODE_TOKEN' },
    ]);
    const whole = `${web}    mode: 0440
    owner: www-data
    group: 33
    reload_pid_file: /run/web.pid
    reload_signal: USR1
    variable: TOKEN
  - { name: unit, path: /etc/unit, secret: fleet, mode: "0600", reload_unit: web@1.service, reload_timeout: 500ms }
  - name: command
    path: /etc/command
    secret: other
    reload_command: [/usr/bin/web, "-s", reload]
`;
    expect(read(whole)).toEqual([
      {
        name: 'web',
        path: '/etc/web/token',
        secret: 'fleet',
        mode: 0o440,
        owner: 'www-data',
        group: '33',
        reload: { by: 'signal', pidFile: '/run/web.pid', signal: 'USR1' },
        variable: 'TOKEN',
      },
      {
        name: 'unit',
        path: '/etc/unit',
        secret: 'fleet',
        mode: 0o600,
        reload: { by: 'unit', unit: 'web@1.service', timeoutMs: 500 },
        variable: 'NODE_TOKEN',
      },
      {
        name: 'command',
        path: '/etc/command',
        secret: 'other',
        mode: 0o640,
        reload: {
          by: 'command',
          command: ['/usr/bin/web', '-s', 'reload'],
          timeoutMs: limits.tokenFileReloadTimeoutMs,
        },
        variable: 'NODE_TOKEN',
      },
    ]);
    expect(read(`${web}    reload_pid_file: /run/web.pid\n`)?.[0]?.reload).toMatchObject({ signal: 'HUP' });
    expect(
      read(`${web}    reload_haproxy_socket: /run/haproxy/admin.sock\n    reload_timeout: 5s\n`)?.[0]?.reload,
    ).toEqual({
      by: 'haproxy',
      socket: '/run/haproxy/admin.sock',
      timeoutMs: 5_000,
    });
    const restart = `${probed}    restart_unit: web.service\n`;
    const drained = { by: 'unit', unit: 'web.service', restart: { drain: ['/bin/drain'] } };
    expect(read(`${restart}    drain_command: [/bin/drain]\n`)?.[0]?.reload).toMatchObject(drained);
    expect(read(restart.replace(/.*probe_url.*\n/, ''))?.[0]?.reload).toMatchObject({ by: 'unit', restart: {} });
    const byCommand = restart.replace(/restart_unit: .*/, 'restart_command: [/bin/restart]');
    expect(read(byCommand)?.[0]?.reload?.by).toBe('command');
    expect(faults(() => read(byCommand.replace(/.*probe_url.*\n/, '')))).toEqual([
      expect.stringContaining('token_files.restart_command: requires probe_url'),
    ]);
    const sender = `${web}    restart_unit: web.service\n    send_only: true\n`;
    expect(read(sender)?.[0]).toMatchObject({ sendOnly: true, reload: { by: 'unit', restart: {} } });
    expect(read(sender.replace('true', 'false'))?.[0]).not.toHaveProperty('sendOnly');
    for (const budget of ['2', '25%']) {
      expect(read(`${sender}    max_unavailable: ${budget}\n`)?.[0]?.reload?.restart).toEqual({ budget });
    }
    for (const budget of ['0', '1.5', '101%', '[2]']) {
      expect(faults(() => read(`${sender}    max_unavailable: ${budget}\n`))).toEqual([
        expect.stringContaining('max_unavailable: must be a number of instances'),
      ]);
    }
    expect(faults(() => read(`${web}    reload_unit: web.service\n    max_unavailable: 2\n`))).toEqual([
      expect.stringContaining('max_unavailable: requires restart_unit or restart_command'),
    ]);
    for (const verifier of [probed, `${web}    reload_haproxy_socket: /run/haproxy/admin.sock\n`]) {
      expect(faults(() => read(`${verifier}    send_only: true\n`))).toEqual([
        expect.stringContaining('cannot be combined with send_only'),
      ]);
    }
    const user = `${probed}    probe_user: api\n`;
    expect(read(user)?.[0]?.service?.probeUser).toBe('api');
    expect(faults(() => read(user.replace('http:', 'https:')))).toEqual([expect.stringContaining('probe_user')]);
    const identity = `${probed}    probe_identity_path: /etc/web/tls\n`;
    expect(read(identity.replace('http:', 'https:'))?.[0]?.service?.probeIdentityPath).toBe('/etc/web/tls');
    expect(faults(() => read(identity))).toEqual([expect.stringContaining('requires a probe_url with https')]);
    const key = web.replace('fleet', 'master\n    purpose: session\n    template: /etc/app.conf.tmpl');
    expect(read(key)?.[0]).toMatchObject({ secret: 'master', purpose: 'session', template: '/etc/app.conf.tmpl' });
    expect(read('token_files: []\n')).toEqual([]);
    expect(read('log_level: info\n')).toBeUndefined();
  });

  it('declare a service with a URL to probe', () => {
    expect(read(`${web}    probe_url: http://127.0.0.1:8080/nodes\n`)?.[0]?.service).toEqual({
      probeUrl: 'http://127.0.0.1:8080/nodes',
      header: 'X-Node-Token',
      trustedProxies: [],
      socket: '/run/rollcall/verifiers/web.sock',
    });
    const whole = `${web}    probe_url: https://app.example.org/nodes?limit=1
    header: Authorization
    access_log: /var/log/nginx/rollcall.log
    trusted_proxies: [10.0.0.5, 10.1.0.0/16, "fd00::/8"]
    socket: /run/web/rollcall.sock
    listen: 127.0.0.1:7446
`;
    expect(read(whole)?.[0]?.service).toEqual({
      probeUrl: 'https://app.example.org/nodes?limit=1',
      header: 'Authorization',
      accessLog: '/var/log/nginx/rollcall.log',
      trustedProxies: ['10.0.0.5', '10.1.0.0/16', 'fd00::/8'],
      socket: '/run/web/rollcall.sock',
      listen: '127.0.0.1:7446',
    });
  });

  it.each([
    ['a non-HTTP URL', `${web}    probe_url: file:///etc/passwd\n`, 'probe_url'],
    ['a URL with a password', `${web}    probe_url: http://a:b@127.0.0.1/\n`, 'probe_url'],
    ['a path instead of a URL', `${web}    probe_url: /nodes\n`, 'probe_url'],
    ['a header with a colon', `${probed}    header: "X-Node-Token:"\n`, 'header'],
    ['a URL and a command', `${probed}    probe_command: [/bin/true]\n`, 'probe_command'],
    ['a method for a command', `${web}    probe_command: [/bin/true]\n    probe_method: POST\n`, 'probe_method'],
    ['two places for the token', `${probed}    header: X\n    basic_user: ops\n`, 'basic_user'],
    ['a password in basic_user', `${probed}    basic_user: ops:secret\n`, 'basic_user'],
    ['the token in its URL', `${web}    probe_url: http://[::1]/?key=secret\n    query_parameter: key\n`, 'probe_url'],
    ['an exit status for a URL', `${probed}    probe_accepted: [0]\n`, 'probe_accepted'],
    [
      'a status with both meanings',
      `${probed}    probe_accepted: [404]\n    probe_rejected: [404]\n`,
      'probe_rejected',
    ],
    ['a relative access log', `${probed}    access_log: access.log\n`, 'access_log'],
    ['a name as trusted proxy', `${probed}    trusted_proxies: [proxy.example.org]\n`, 'trusted_proxies'],
    ['a network of 33 bits', `${probed}    trusted_proxies: [10.0.0.0/33]\n`, 'trusted_proxies'],
    ['a long socket path', `${probed}    socket: /run/${'s'.repeat(103)}\n`, 'socket'],
    ['a non-loopback address', `${probed}    listen: 0.0.0.0:7446\n`, 'listen'],
    ['a header but no URL to probe', `${web}    header: X-Node-Token\n`, 'header'],
    ['a socket but no URL to probe', `${web}    socket: /run/web.sock\n`, 'socket'],
  ])('refuse a service with %s', (_, text, key) => {
    expect(faults(() => read(text))).toEqual([expect.stringContaining(`token_files.${key}: `)]);
    expect(faults(() => read(`${probed}    socket: /run/${'s'.repeat(102)}\n`))).toBe('accepted');
  });

  it('reject two services that share a socket or an address', () => {
    const second = (rest: string) =>
      `${probed}    listen: 127.0.0.1:7446\n  - { name: b, path: /b, secret: fleet, probe_url: "http://[::1]/"${rest} }\n`;
    expect(faults(() => read(second('')))).toBe('accepted');
    expect(faults(() => read(second(', socket: /run/rollcall/verifiers/web.sock')))).toHaveLength(1);
    expect(faults(() => read(second(', listen: "127.0.0.1:7446"')))).toHaveLength(1);
  });

  it.each([
    [
      'a mapping',
      'token_files:\n  name: web\n',
      ['agent.yaml:2: token_files: must be a list of at most 1000 mappings, each starting with a dash'],
    ],
    ['a number', 'token_files: 0', [expect.stringContaining('agent.yaml:1: token_files: must be a list')]],
    [
      'a list of strings',
      'token_files: [web]\n',
      [expect.stringContaining('agent.yaml:1: token_files: must be a list of mappings')],
    ],
    [
      'an unknown key',
      `${web}    color: red\n`,
      [
        expect.stringContaining(
          'agent.yaml:5: token_files.color: unknown; valid keys are access_log, allowed_hosts, allowed_identities, audience, basic_user, content, drain_command,',
        ),
      ],
    ],
    [
      'an invalid variable name',
      `${web}    variable: 1TOKEN\n`,
      [expect.stringContaining('agent.yaml:5: token_files.variable: must be the name of a variable')],
    ],
    [
      'a misspelled key',
      `${web}    reload-unit: a\n`,
      ['agent.yaml:5: token_files.reload-unit: unknown; did you mean reload_unit?'],
    ],
    [
      'no path and no secret',
      'token_files:\n  - name: web\n',
      ['agent.yaml:2: token_files.path: is missing', 'agent.yaml:2: token_files.secret: is missing'],
    ],
    [
      'the master key but no purpose',
      web.replace('fleet', 'master'),
      ['agent.yaml:4: token_files.secret: purpose is required for master and not allowed for other secrets'],
    ],
    [
      'a purpose for a shared token',
      `${web}    purpose: session\n`,
      ['agent.yaml:4: token_files.secret: purpose is required for master and not allowed for other secrets'],
    ],
    [
      'a template without .tmpl',
      `${web}    template: /etc/app.conf\n`,
      [expect.stringContaining('agent.yaml:5: token_files.template: must be')],
    ],
    [
      'a relative path',
      web.replace('/etc', 'etc'),
      [expect.stringContaining('agent.yaml:3: token_files.path: must be an absolute path')],
    ],
    [
      'a path containing ..',
      web.replace('/etc/web', '/etc/../web'),
      [expect.stringContaining('agent.yaml:3: token_files.path')],
    ],
    [
      'a trailing slash',
      web.replace('web/token', 'web/token/'),
      [expect.stringContaining('agent.yaml:3: token_files.path')],
    ],
    ['the root', web.replace('/etc/web/token', '/'), [expect.stringContaining('agent.yaml:3: token_files.path')]],
    [
      'a long name',
      web.replace('web/token', `web/${'t'.repeat(201)}`),
      [expect.stringContaining('agent.yaml:3: token_files.path')],
    ],
    [
      'a name with a dot',
      web.replace('name: web', 'name: we.b'),
      [expect.stringContaining('agent.yaml:2: token_files.name')],
    ],
    [
      'a world-readable mode',
      `${web}    mode: 0644\n`,
      [expect.stringContaining('agent.yaml:5: token_files.mode: must be 0640')],
    ],
    ['a group-writable mode', `${web}    mode: "0660"\n`, [expect.stringContaining('agent.yaml:5: token_files.mode')]],
    ['an unreadable mode', `${web}    mode: 0\n`, [expect.stringContaining('agent.yaml:5: token_files.mode')]],
    [
      'the id that chown treats as "unchanged"',
      `${web}    owner: 4294967295\n`,
      [expect.stringContaining('agent.yaml:5: token_files.owner')],
    ],
    ['a negative id', `${web}    owner: -1\n`, [expect.stringContaining('agent.yaml:5: token_files.owner')]],
    [
      'an account with a colon',
      `${web}    group: "a:b"\n`,
      [expect.stringContaining('agent.yaml:5: token_files.group')],
    ],
    [
      'a fatal signal',
      `${web}    reload_pid_file: /p\n    reload_signal: KILL\n`,
      ['agent.yaml:6: token_files.reload_signal: must be one of HUP, USR1, USR2'],
    ],
    [
      'a unit that looks like an option',
      `${web}    reload_unit: --now\n`,
      [expect.stringContaining('agent.yaml:5: token_files.reload_unit')],
    ],
    [
      'a command as a single string',
      `${web}    reload_command: /bin/web reload\n`,
      [expect.stringContaining('agent.yaml:5: token_files.reload_command: must be a list of strings')],
    ],
    [
      'a command without its path',
      `${web}    reload_command: [web]\n`,
      [expect.stringContaining('agent.yaml:5: token_files.reload_command')],
    ],
    [
      'a numeric command argument',
      `${web}    reload_command: [/bin/web, 1]\n`,
      [expect.stringContaining('agent.yaml:5: token_files.reload_command')],
    ],
    [
      'an empty command',
      `${web}    reload_command: []\n`,
      [expect.stringContaining('agent.yaml:5: token_files.reload_command')],
    ],
    [
      'a timeout without a unit',
      `${web}    reload_unit: a\n    reload_timeout: 10\n`,
      [expect.stringContaining('agent.yaml:6: token_files.reload_timeout: must be a duration')],
    ],
    [
      'a zero timeout',
      `${web}    reload_unit: a\n    reload_timeout: 0s\n`,
      [expect.stringContaining('agent.yaml:6: token_files.reload_timeout')],
    ],
    [
      'an excessive timeout',
      `${web}    reload_unit: a\n    reload_timeout: 6m\n`,
      [expect.stringContaining('agent.yaml:6: token_files.reload_timeout')],
    ],
    [
      'two ways to reload',
      `${web}    reload_unit: a\n    reload_command: [/a]\n`,
      [expect.stringContaining('agent.yaml:6: token_files.reload_command: must be the only one of')],
    ],
    [
      'a signal and no pid file',
      `${web}    reload_unit: a\n    reload_signal: HUP\n`,
      ['agent.yaml:6: token_files.reload_signal: requires reload_pid_file'],
    ],
    [
      'a timeout for a signal',
      `${web}    reload_pid_file: /p\n    reload_timeout: 1s\n`,
      ['agent.yaml:6: token_files.reload_timeout: requires a unit, a command or reload_haproxy_socket'],
    ],
    [
      'a duplicate name',
      `${web}  - { name: web, path: /etc/b, secret: fleet }\n`,
      ['agent.yaml:5: token_files.name: another token file has this name'],
    ],
    [
      'a duplicate path',
      `${web}  - { name: b, path: /etc/web/token, secret: fleet }\n`,
      [expect.stringContaining('agent.yaml:5: token_files.path: overlaps another token file')],
    ],
    [
      'a path within another',
      `${web}  - { name: b, path: /etc/web/token/b, secret: fleet }\n`,
      [expect.stringContaining('agent.yaml:5: token_files.path')],
    ],
    [
      'too many entries',
      `token_files:\n${'  - { name: a, path: /a, secret: b }\n'.repeat(1_001)}`,
      [expect.stringContaining('token_files: must be a list of at most 1000')],
    ],
    ['a duplicate key in an entry', `${web}    name: b\n`, ['agent.yaml:5: duplicate key']],
  ])('with %s are rejected with a line number', (_, text, problems) => {
    expect(faults(() => read(text))).toEqual(problems);
  });

  it('may have paths with a common prefix', () => {
    expect(read(`${web}  - { name: b, path: /etc/web/token2, secret: fleet }\n`)).toHaveLength(2);
  });

  it('must be outside the state directory', () => {
    const within = (state: string) => faults(() => readAgentConfig({ file: 'agent.yaml', text: web }, {}, { state }));
    expect(within('/etc/web')).toEqual([expect.stringContaining('token_files.path: web must not overlap')]);
    expect(within('/etc/web/token/state')).toEqual([expect.stringContaining('token_files.path')]);
    expect(within('/etc/we')).toBe('accepted');
  });

  it('never echo a value in an error', () => {
    const secret = 'rcf_Zm9vYmFyYmF6cXV4';
    const texts = [
      `${web}    ${secret}: x\n`,
      `${web}    mode: ${secret}\n`,
      `${web}    reload_command: ${secret}\n`,
      `token_files: ${secret}\n`,
    ];
    for (const text of texts) expect(JSON.stringify(faults(() => read(text)))).not.toContain('Zm9vYmFy');
  });

  it('count as changed on reload if any entry differs', () => {
    const running = readAgentConfig({ file: 'f', text: web }, {});
    const same = readAgentConfig({ file: 'f', text: web }, {});
    const other = readAgentConfig({ file: 'f', text: web.replace('web/token', 'web/other') }, {});
    expect(compareConfig(agentConfigTable, running, same)).toEqual({ changed: [], needRestart: [] });
    expect(compareConfig(agentConfigTable, running, other)).toEqual({ changed: ['token_files'], needRestart: [] });
  });
});
