import { digestOf } from '@rollcall/core/internal/managed-files';
import { describe, expect, it } from 'vitest';
import { compareSettings, versionsIn } from './compare-settings.ts';
import { askForVariables, formatProject, wantedSettings, withSettings } from './compose-config.ts';

const OLD = 'old+secret/0123456789abcdef';
const NEW = 'new+secret/0123456789abcdef';
const secretOf = (...values: [string, string][]) => ({
  values: new Map(values.map(([user, secret], at) => [at + 1, { user, secret }])),
  hasHash: false,
});
const token = secretOf(['', OLD], ['', NEW]);
const login = secretOf(['shop', 'first-password'], ['shop_b', 'second-password']);
const compare = (wanted: string, actual: string, key = 'environment.X') =>
  compareSettings(new Map([[key, wanted]]), new Map([[key, actual]]), [token, login]);

describe('the settings of a container', () => {
  it.each([
    ['plain', NEW, OLD, token],
    ['in a URL', `http://a/?t=${encodeURIComponent(NEW)}`, `http://a/?t=${encodeURIComponent(OLD)}`, token],
    ['in base64', `Basic ${btoa(`a:${NEW}`)}`, `Basic ${btoa(`a:${OLD}`)}`, token],
    ['in JSON', `"${NEW.replace('/', '\\/')}"`, `"${OLD.replace('/', '\\/')}"`, token],
    ['in a list that grows', `["${NEW}", "${OLD}"]`, '[]', token],
    ['with another user', 'pg://shop_b:second-password@db/shop', 'pg://shop:first-password@db/shop', login],
  ])('differ only in a secret that is %s', (_how, wanted, actual, secret) => {
    const { outdated, formerSettings } = compare(wanted, actual);
    expect([outdated, [...formerSettings.values()]]).toEqual([[secret], [actual]]);
  });

  it.each([
    ['an edit', 'debug', 'info'],
    ['an edit beside a secret', `https://new/?t=${NEW}`, `https://old/?t=${OLD}`],
    ['a value that is no version', NEW, 'something else'],
  ])('leave %s for Compose to find', (_what, wanted, actual) => {
    expect(compare(wanted, actual).formerSettings.size).toBe(0);
  });

  it('report an edited file of `configs`, which Compose does not compare', () => {
    expect(compare(`a=2 t=${NEW}`, `a=1 t=${OLD}`, 'content./app.conf').editedFile).toBe('/app.conf');
    expect(compare(`a=1 t=${NEW}`, `a=1 t=${OLD}`, 'content./app.conf').editedFile).toBeUndefined();
  });

  it('contain a version only if they contain its password, not just its user name', () => {
    const settings = new Map([['environment.URL', 'pg://shop_b:first-password@db']]);
    expect([versionsIn(settings, login), versionsIn(settings, token)]).toEqual([[1], []]);
  });
});

describe('the output of `compose config`', () => {
  const config = {
    services: { web: { environment: { A: 'a$$b', UNSET: null }, command: ['run', 'x'], secrets: [{ source: 'key' }] } },
    secrets: { key: { environment: 'KEY' } },
  };

  it('escapes dollar signs by doubling them, also in a copy with replaced settings', () => {
    const copy = withSettings(config, 'web', new Map([['command.1', '$1$']]));
    expect(Object.fromEntries(wantedSettings(copy, 'web'))).toEqual({
      'environment.A': 'a$b',
      'command.0': 'run',
      'command.1': '$1$',
    });
  });

  it("has the container's former secret substituted in its hooks too", () => {
    const hooked = (token: string) => ({
      services: { web: { post_start: [{ command: ['register', `t=${token}`] }] } },
    });
    expect(withSettings(hooked('new$$'), 'web', new Map(), new Map([['new$', 'old$']]))).toEqual(hooked('old$$'));
  });

  it('is corrected where Compose cannot read it again', () => {
    const web = {
      ulimits: { core: {}, nofile: { hard: 5 }, nproc: 9 },
      memswap_limit: '-1',
      blkio_config: { weight: 10, device_read_bps: [{ Path: '/dev/sda', Rate: '1024' }] },
    };
    expect(JSON.parse(formatProject({ services: { web } })).services.web).toEqual({
      ulimits: { core: { soft: 0, hard: 0 }, nofile: { soft: 0, hard: 5 }, nproc: 9 },
      memswap_limit: -1,
      blkio_config: { weight: 10, device_read_bps: [{ path: '/dev/sda', rate: '1024' }] },
    });
  });

  it('shows the variable of a secret only with an additional Compose file', () => {
    expect(askForVariables(config, 'web')).toMatch(/"KEY":"\$\{KEY-\}"/);
    expect(askForVariables(config, 'other')).toBeUndefined();
    expect(wantedSettings({ ...config, 'x-rollcall': { KEY: 'k' } }, 'web').get('content./run/secrets/key')).toBe('k');
  });
});

it('recognizes a destroyed version as a secret only if the file has contained it', () => {
  const [leaked, next] = ['0a', '1b'].map((pair) => pair.repeat(16)) as [string, string];
  const settingsWith = (value: string) => new Map([['environment.URL', `postgres://app:${value}@db/app`]]);
  const compare = (...had: string[]) => {
    const earlier = had.map((value) => ({ bytes: value.length, digest: digestOf(value), user: '' }));
    const secret = { values: new Map([[2, { secret: next, user: '' }]]), earlier, hasHash: false };
    return compareSettings(settingsWith(next), settingsWith(leaked), [secret]).formerSettings;
  };
  expect([compare(leaked, next), compare(next)]).toEqual([settingsWith(leaked), new Map()]);
});
