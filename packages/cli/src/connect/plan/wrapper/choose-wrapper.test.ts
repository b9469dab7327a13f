import { expect, it } from 'vitest';
import { chooseWrapper } from './choose-wrapper.ts';

interface Case {
  readonly options?: object;
  readonly from?: { readonly isWrapped: boolean; readonly text?: string };
  readonly Type?: string;
  readonly list?: 'missing' | 'present';
  readonly variables?: readonly string[];
}

const wrappedFor = (secret: string) => ({
  isWrapped: true,
  text: `[Service]\nExecStart=/usr/bin/rollcall run --secret ${secret} --restart -- /a --secret X=y`,
});

const listening = wrappedFor('app --listen :80');

/** The unit's one file has the secret `app` as `KEY`. */
function choose({ options = {}, from, Type = 'simple', list, variables = ['KEY'] }: Case): string | undefined {
  const commands = [{ prefix: '', words: ['/a'] }];
  const copies = [{ secret: 'app', name: 'KEY', verdict: 'place' }];
  return chooseWrapper({
    ...{ options, from },
    unit: { properties: { Type }, commands, variables: new Map(variables.map((name) => [name, ''])) },
    held: [{ secret: 'app', assignment: list ? { isKey: true, list: { variable: 'OLD_KEYS' } } : {} }],
    files: [{ path: '/etc/a.env', secrets: ['app'], copies, withList: list === 'present' ? ['app'] : [] }],
  } as never);
}

it.each<Case>([
  {},
  { options: { secret: ['app'], name: 'web', maxUnavailable: '2' }, variables: [] },
  { options: { secret: ['KEY=app'] } },
  { options: { hold: [':80'], drainTimeout: '5s' } },
  { options: { listen: [':80'] }, from: { isWrapped: false } },
  { list: 'present', options: { verify: 'true' } },
  { list: 'missing', Type: 'forking' },
  { list: 'missing', from: { isWrapped: false } },
  ...['app', 'KEY=app', 'SECRET_APP=app'].map((secret) => ({ from: wrappedFor(secret), options: { unwrap: true } })),
  { from: listening, options: { unwrap: true, dropTokenCheck: true } },
  { list: 'present', options: { verify: 'true', unwrap: true }, variables: [] },
])('leaves the unit as it is: %j', (given) => {
  expect(choose(given)).toBeUndefined();
});

it.each<[Case, string]>([
  [{ options: { hold: [':80'], to: [':81'] } }, '--to'],
  [{ options: { listen: [':80'], tlsIdentity: '/web' }, from: { isWrapped: false } }, '--tls-identity'],
  [{ options: { drainTimeout: '5s' } }, '--drain-timeout'],
  [{ options: { listen: [':80'] }, from: listening }, 'already'],
  [{ options: { secret: ['other'] } }, 'no file of the unit contains other'],
  [{ options: { secret: ['TOKEN=app'] } }, 'no variable TOKEN'],
  [{ list: 'missing' }, 'add the line OLD_KEYS= to /etc/a.env'],
  [{ list: 'present', options: { verify: 'true' }, variables: [] }, '--verify'],
  [{ from: { isWrapped: true } }, 'already'],
])('chooses a wrapper for what only a wrapper provides: %j', (given, reason) => {
  expect(choose(given)).toContain(reason);
});

it.each<Case>([
  { options: { unwrap: true, hold: [':80'] }, from: wrappedFor('app') },
  { options: { unwrap: true }, from: listening },
  { options: { unwrap: true }, from: wrappedFor('app'), list: 'missing' },
  { options: { unwrap: true }, from: wrappedFor('TOKEN=app') },
])('refuses --unwrap if the program would lose something: %j', (given) => {
  expect(() => choose(given)).toThrow(expect.objectContaining({ code: 'unit_needs_wrapper' }));
});
