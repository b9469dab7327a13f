import { limits } from '@rollcall/core/limits';
import { expect, it } from 'vitest';
import type { AgentSetup } from './local-agent.ts';
import { planService, type ServicePlan, type WantedService } from './plan-service.ts';
import { readSettingFlags } from './settings.ts';

const packaged: AgentSetup = {
  stateDir: '/var/lib/rollcall-agent',
  main: { file: '/etc/rollcall/agent.yaml', text: '' },
  dropIns: [],
  home: '/etc/rollcall',
  isPackaged: true,
  hasSystemd: true,
};

interface Given extends Partial<WantedService> {
  readonly set?: readonly string[];
  readonly setup?: Partial<AgentSetup>;
}

function plan({ set = [], setup, ...wanted }: Given): ServicePlan {
  const settings = readSettingFlags({ secret: 'fleet', url: 'http://127.0.0.1:8080/' }, set);
  return planService({ ...packaged, ...setup }, { name: 'api', proxy: 'nginx', settings, ...wanted });
}

const withDropIn = (content: object): Given => ({
  setup: { dropIns: [{ file: '/etc/rollcall/agent.d/own.yaml', text: JSON.stringify(content) }] },
});
const withOther = (name: string, path: string): Given => withDropIn({ token_files: [{ name, path, secret: 'fleet' }] });
const withOthers = (length: number): Given =>
  withDropIn({
    token_files: Array.from({ length }, (_, at) => ({ name: `n${at}`, path: `/n${at}`, secret: 'fleet' })),
  });

it.each([
  ['nginx', { reload: { unit: 'nginx.service' }, service: { accessLog: '/var/log/nginx/rollcall-api.log' } }],
  ['haproxy', { reload: { socket: '/run/haproxy/admin.sock' } }],
  ['caddy', { reload: { unit: 'caddy.service' }, group: 'caddy' }],
] as const)('needs no further flag for the package of %s', (proxy, expected) => {
  expect(plan({ proxy }).tokenFile).toMatchObject({ path: '/etc/rollcall/tokens/api', ...expected });
});

it('needs no probe for a key, or for a unit that systemd watches', () => {
  const bare = { proxy: undefined, settings: { secret: 'fleet' }, setup: { isPackaged: false } };
  expect(() => plan(bare)).toThrow(expect.objectContaining({ code: 'usage' }));
  expect(plan({ ...bare, isKey: true }).tokenFile).not.toHaveProperty('service');
  expect(plan({ ...bare, settings: { secret: 'fleet', restart_unit: 'web' } }).tokenFile).not.toHaveProperty(
    'sendOnly',
  );
});

it('writes the same file for any order of flags', () => {
  const set = ['probe_method=POST', 'probe_accepted=[200, 404]', 'mode=0600'];
  expect(plan({ set })).toEqual(plan({ set: set.toReversed() }));
  expect(plan({ set }).tokenFile).toMatchObject({ mode: 0o600, service: { probeAccepted: [200, 404] } });
});

it.each(['007', 'true', 'null', '1e3'])('keeps the name %s as text', (name) => {
  expect(plan({ name }).tokenFile.name).toBe(name);
});

it('keeps the arguments of a command as they are', () => {
  const command = ['/bin/echo', '"]\nlisten: x # é\u2028', '*a', '\\'];
  expect(plan({ set: [`reload_command=${JSON.stringify(command)}`] }).tokenFile.reload).toMatchObject({ command });
});

it.each<[string, string, Given, Given]>([
  ['a name with a path', 'usage', { name: '../api' }, {}],
  ['a header with syntax', 'usage', { set: ['header=X;'] }, { set: ['header=X'] }],
  ['an unknown setting', 'usage', { set: ['heder=X'] }, { set: ['header=X'] }],
  ['shell syntax', 'usage', { set: ['reload_command=/bin/a && /bin/b'] }, { set: ['reload_command=/bin/a b'] }],
  ['a variable in a path', 'usage', { setup: { home: '/srv/$host' } }, { setup: { home: '/srv/my häuser' } }],
  ['a placeholder of Caddy', 'usage', { proxy: 'caddy', innerToken: '{env.HOME}' }, { innerToken: '{env.HOME}' }],
  ['a long inner token', 'usage', { innerToken: 'x'.repeat(2_001) }, { innerToken: 'x'.repeat(2_000) }],
  ['an inner token without a proxy', 'usage', { proxy: undefined, innerToken: 'x' }, { proxy: undefined }],
  [
    'a proxy that nothing reloads',
    'usage',
    { setup: { hasSystemd: false } },
    { setup: { hasSystemd: false }, set: ['reload_pid_file=/a'] },
  ],
  ['two places for the token', 'config_invalid', { set: ['header=X', 'basic_user=a'] }, { set: ['basic_user=a'] }],
  [
    'a group without Caddy',
    'usage',
    { proxy: 'caddy', set: ['group=app'] },
    { proxy: 'caddy', set: ['group=app', 'owner=caddy'] },
  ],
  ...['up', '/up*', '/a/../up', '/up?a', '/%75p', '//up', '/up"', '/', `/${'a'.repeat(1_000)}`].map(
    (path): [string, string, Given, Given] => [
      `the exempt path ${path.slice(0, 10)}`,
      'usage',
      { exemptPaths: [path] },
      { exemptPaths: ['/up'] },
    ],
  ),
  ['a taken name', 'service_configured_elsewhere', withOther('api', '/a'), withOther('web', '/a')],
  ['a taken path', 'config_invalid', withOther('web', '/etc/rollcall/tokens'), withOther('web', '/a')],
  ['other keys in a drop-in file', 'config_invalid', withDropIn({ log_level: 'info' }), withDropIn({})],
  [
    'too many token files',
    'config_invalid',
    withOthers(limits.tokenFilesPerHost),
    withOthers(limits.tokenFilesPerHost - 1),
  ],
])('refuses %s', (_name, code, wrong, right) => {
  expect(() => plan(wrong)).toThrow(expect.objectContaining({ code }));
  expect(plan(right).dropIn.path).toBe('/etc/rollcall/agent.d/api.yaml');
});
