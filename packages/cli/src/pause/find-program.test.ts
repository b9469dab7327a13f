/** What a pause covers, and which pauses are refused. */
import { readAgentConfig } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { type Configured, findProgram } from './find-program.ts';
import { requirePausable, type Wrappers } from './guard-pause.ts';

const managed = (name: string, more: object = {}) => ({
  name,
  path: `/etc/${name}`,
  secret: 'api',
  in_place: true,
  ...more,
});
const text = JSON.stringify({
  token_files: [
    ...['own', 'shared', 'of-worker', 'of-container', 'job'].map((name) => managed(name)),
    managed('reloaded', { reload_unit: 'proxy', secondary: '/etc/second' }),
    { name: 'site', path: '/etc/tokens/site', secret: 'api', reload_unit: 'proxy.service' },
    managed('checked'),
    ...['idle-a', 'idle-b'].map((name) => managed(name, { reload_command: ['/bin/true'] })),
    ...['hup-a', 'hup-b'].map((name) => managed(name, { reload_command: ['/usr/bin/hup', 'mail'] })),
    { name: 'web', path: '/etc/tokens/web', secret: 'api', run: 'environment' },
    { name: 'grant', path: '/etc/tokens/grant', secret: 'api', run: 'environment' },
    { name: 'store', store: 'kubernetes://shop/token', secret: 'api' },
  ],
  units: [
    { unit: 'web.service', files: ['/etc/own', '/etc/shared'], front: 'rollcall-front-web.service' },
    { unit: 'worker.service', files: ['/etc/of-worker', '/etc/shared'] },
    { unit: 'compose:shop/db', files: ['/etc/of-container'] },
  ],
  checks: [{ name: 'ldap-check', secret: 'api', command: 'true', token_files: ['/etc/checked'], unit: 'ldap.service' }],
});
const configured = readAgentConfig({ file: 'agent.yaml', text }, {}) as Configured;
const filesOf = (name: string) => findProgram(name, configured)?.tokenFiles.map((one) => one.name);

describe('a pause', () => {
  it.each([
    ['/etc/job', ['job']],
    ['web', ['own', 'shared', 'of-worker']],
    ['/etc/of-worker', ['own', 'shared', 'of-worker']],
    ['compose:shop/db', ['of-container']],
    ['proxy', ['reloaded', 'site']],
    ['site', ['reloaded', 'site']],
    ['/etc/second', ['reloaded', 'site']],
    ['ldap.service', ['checked']],
    ['/etc/hup-a', ['hup-a', 'hup-b']],
    ['/etc/idle-a', ['idle-a']],
    ['/etc/unknown', undefined],
  ])('of %s covers %j', (name, files) => {
    expect(filesOf(name)).toEqual(files);
  });

  it('lists the units and checks that it covers', () => {
    expect(findProgram('web', configured)).toMatchObject({
      name: 'web.service',
      units: ['web.service', 'worker.service'],
      withFront: ['web.service'],
    });
    expect(findProgram('/etc/checked', configured)).toMatchObject({ units: ['ldap.service'], checks: ['ldap-check'] });
  });

  const pause = (name: string, wrappers: Partial<Wrappers>) =>
    requirePausable(name, findProgram(name, configured), { connections: [], readFiles: [], ...wrappers });
  const connections = [{ unit: 'old.service', needs: ['grant', '/etc/job'], isWrapped: true }];

  it.each<[string, string, Partial<Wrappers>]>([
    ['old', 'pause_unsupported', { connections }],
    ['/etc/job', 'pause_unsupported', { connections }],
    ['/etc/job', 'pause_unsupported', { readFiles: ['/etc/job'] }],
    ['grant', 'pause_unsupported', {}],
    ['store', 'pause_unsupported', {}],
    ['old', 'pause_unknown', {}],
  ])('of %s is refused with %s', (name, code, wrappers) => {
    expect(() => pause(name, wrappers)).toThrow(expect.objectContaining({ code }));
    expect([pause('web', wrappers).name, pause('/etc/job', {}).name]).toEqual(['web.service', '/etc/job']);
  });
});
