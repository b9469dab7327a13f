import { conceal, digestOf, type SharedFile, valueIn } from '@rollcall/core/internal/managed-files';
import { encodeCredential } from '@rollcall/core/issuers';
import { expect, it } from 'vitest';
import { environmentOf } from './environment.ts';
import { findOmitted, seenBy, type Variables, withStandIns, withVersions } from './inherited.ts';

const loginOf = (user: string, password: string) =>
  encodeCredential({ user, password, host: 'primary', port: '5432', dbname: 'shop', parameters: '' });
const first = loginOf('app', 'first/password-0123');
const second = loginOf('app_b', 'second-password-0123');
const sought = { values: [first, second].map(valueIn) };
const AT_REPLICA = 'postgres://app:first%2Fpassword-0123@replica/shop';

function start(variables: Variables, token: string, files: Buffer[] = [], command = ['app']): Variables {
  const credential = { secret: 'db', path: '/db', agentPath: '/db', variable: 'DATABASE_URL', version: 1, token };
  const omits = findOmitted(credential, sought, { variables, files, command });
  const kept = withStandIns(variables, [sought]);
  expect(JSON.stringify(kept)).not.toContain('password-0123');
  const { ROLLCALL_RUN: _, ...own } = environmentOf([{ ...credential, omits }], undefined);
  return { ...withVersions(kept.variables, kept.standIns, [credential]), ...own };
}

it('updates an inherited login to each version, and keeps the address that this host uses', () => {
  const variables = { DATABASE_URL: AT_REPLICA, OTHER: 'a=b\nc', EMPTY: '' };
  expect(start(variables, first)).toEqual(variables);
  expect(start(variables, second)['DATABASE_URL']).toBe('postgres://app_b:second-password-0123@replica/shop');
});

it('overrides no login that the program reads from its file, unless an argument needs it', () => {
  const files = [Buffer.from(`DATABASE_URL=${AT_REPLICA}`)];
  expect(start({}, second, files)).toEqual({});
  expect(start({}, second, files, ['app', '{rollcall:PGUSER}'])).toEqual({ PGUSER: 'app_b' });
});

it('replaces a variable whose version is unknown', () => {
  const started = start({ DATABASE_URL: 'postgres://app:ended@primary/shop' }, second, [Buffer.from(AT_REPLICA)]);
  expect(started['DATABASE_URL']).toContain('app_b:second');
});

const LONG = '0a'.repeat(16);
const NEXT = '1b'.repeat(16);

function managedWith(values: string[], places: string[], left: string[] = []): SharedFile {
  const earlier = values.map((value) => ({ bytes: value.length, digest: digestOf(value), user: '' }));
  return {
    path: '/env',
    places: places.map((name) => ({ name, between: '= ' })),
    left,
    salt: 's',
    earlier: conceal(earlier, 's'),
  };
}

function restart(variables: Variables, ...managed: SharedFile[]): Variables {
  const kept = withStandIns(variables, [{ values: [valueIn(NEXT)], managed }]);
  return withVersions(kept.variables, kept.standIns, [{ token: NEXT }]);
}

it('keeps the variables that a managed file skips, and keys that are not an approved location', () => {
  const same = { SKIPPED: LONG, ENCRYPTION_KEY: LONG };
  const started = restart({ ...same, SECRET: LONG, PEER: LONG }, managedWith([LONG], ['SECRET'], ['SKIPPED']));
  expect(started).toEqual({ ...same, SECRET: NEXT, PEER: NEXT });
});

it('follows its own file where the file of another program skips the same name', () => {
  const files = [managedWith([LONG], ['PEER']), { ...managedWith([LONG], ['TOKEN'], ['PEER']), path: '/other' }];
  expect(['/env', '/other'].map((path) => restart({ PEER: LONG }, ...seenBy([path], files)))).toEqual([
    { PEER: NEXT },
    { PEER: LONG },
  ]);
});

it('replaces an earlier password at its approved location, without storing anything that could confirm a guess', () => {
  const file = managedWith(['hunter2', LONG], ['URL']);
  expect(file).toEqual(managedWith(['letmein', LONG], ['URL']));
  expect(JSON.stringify(file)).not.toContain(digestOf(LONG));
  const started = restart({ URL: 'redis://:hunter2@primary', MAIL_PASSWORD: 'letmein' }, file);
  expect(started).toEqual({ URL: `redis://:${NEXT}@primary`, MAIL_PASSWORD: 'letmein' });
});
