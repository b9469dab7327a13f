/** The host has missed the rotation from `OLD` to `NEW`. A shell runs `--verify` here, and systemd in the package's tests. */

import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { findLostInFile } from '@rollcall/core/internal/managed-files';
import { describe, expect, it } from 'vitest';
import type { UnitCommand } from '../../setup/machine.ts';
import type { Context } from '../../verb.ts';
import type { Unit } from '../find/read-unit.ts';
import { guardUnitKey, type KeyOptions, type UnitKey } from './guard-keys.ts';

const OLD = 'q83vEjRWeJCrze8SNFZ4kKvN7xI0VniQq83vEjRWeJA=';
const NEW = 'Zm9vYmFyYmF6cXV4MTIzNDU2Nzg5MGFiY2RlZmdoaWo=';
const runAs = async ({ script, variables }: UnitCommand) =>
  spawnSync('/bin/sh', ['-c', script], { env: { PATH: '/usr/bin:/bin', ...variables } }).status;
const context = { io: { machine: { runAs }, random: randomBytes }, progress: () => undefined } as unknown as Context;
const needs = (key: string): string => `env | grep -qF ${key}`;
const unseen = { APP_KEY: '' };
/** As a program whose variable hides the key in a file of its own. */
const needsOwnKey = 'test -z "$APP_KEY"';
const both = [{ version: 2 }, { version: 1 }];

interface Case extends KeyOptions {
  readonly variables?: Readonly<Record<string, string>>;
  readonly assignment?: object;
  readonly state?: string;
}

function connect({ variables, assignment, state = 'inactive', ...options }: Case): Promise<void> {
  const properties = { Type: 'simple', ActiveState: state };
  const unit = {
    id: 'app.service',
    properties,
    variables: new Map(Object.entries({ APP_KEY: OLD, ...variables }).filter(([, value]) => value !== '')),
  };
  const list = { variable: 'OLD_KEYS', format: 'comma' };
  const key = {
    secret: 'app',
    variable: 'APP_KEY',
    versions: [
      { version: 2, token: NEW },
      { version: 1, token: OLD },
    ],
    assignment: { send: 2, accept: [{ version: 2 }], isKey: true, mayEncrypt: true, list, ...assignment },
  };
  return guardUnitKey(context, unit as unknown as Unit, [], key as unknown as UnitKey, options);
}

describe('connecting a unit', () => {
  it.each<[string, Case]>([
    ['without --verify', {}],
    ['if data needs the old key', { verify: needs(OLD) }],
    [
      'if --verify would find the old key in another variable',
      { verify: `${needs(OLD)} && ${needs(NEW)}`, variables: { COPY: OLD } },
    ],
    ['if --verify passes with any key', { verify: 'true' }],
    ['while the program encrypts with the old key', { verify: needs(NEW), state: 'active' }],
    ['for a key that the host does not know', { variables: { APP_KEY: 'another-key' } }],
    ['for a retired key in the list', { variables: { APP_KEY: NEW, OLD_KEYS: OLD } }],
    ['for an accepted key without a list', { assignment: { accept: both, list: undefined } }],
    ['for a key in an unknown file', { variables: unseen, verify: needsOwnKey }],
    ['for any key of an earlier hub', { assignment: { mayEncrypt: undefined } }],
  ])('is refused %s', async (_when, given) => {
    await expect(connect(given)).rejects.toMatchObject({ code: 'key_still_needed' });
    await expect(connect({ ...given, dropOldKey: true })).resolves.toBeUndefined();
  });

  it.each<[string, Case]>([
    ['with the current key', { variables: { APP_KEY: NEW, OLD_KEYS: 'by-hand' }, state: 'active' }],
    ['for a new host', { variables: unseen }],
    ['for a new host whose data needs the current key', { variables: unseen, verify: needs(NEW) }],
    ['for a new host whose --verify cannot pass yet', { variables: unseen, verify: 'false' }],
    ['while the old key is enabled', { assignment: { accept: both } }],
    ['for a key that only signs', { assignment: { mayEncrypt: false } }],
    [
      'if --verify needs only keys that stay',
      { verify: `${needs(NEW)} && ${needs('by-hand')}`, variables: { OLD_KEYS: 'by-hand' } },
    ],
    [
      'with its variables for --verify',
      {
        verify: `${needs(NEW)} && test "$NOTE" = "it's \\$x"`,
        variables: { NOTE: "it's $x" },
      },
    ],
  ])('is allowed %s', async (_when, given) => {
    await expect(connect(given)).resolves.toBeUndefined();
  });
});

it.each([
  ['place', [], [1]],
  ['place', ['app'], []],
  ['skipped', [], []],
] as const)('judges an enabled key in a file: %s, with the lists %j', (verdict, withList, lost) => {
  const versions = [
    { version: 2, token: NEW },
    { version: 1, token: OLD },
  ];
  const assignment = { send: 2, accept: both, list: { variable: 'OLD_KEYS', format: 'comma' } };
  const held = { secret: 'app', versions, assignment } as unknown as UnitKey;
  const copies = [{ secret: 'app', name: 'APP_KEY', line: 1, verdict }];
  const found = findLostInFile(held, { copies, withList }, Buffer.from(`APP_KEY=${OLD}\nOLD_KEYS = []\n`));
  expect(found.map(({ version }) => version)).toEqual(lost);
});
