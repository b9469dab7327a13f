/** A unit with a wrapper: whether it can have one, its drop-in, and the settings that a restart by the wrapper leaves out. */
import type { Command } from './syntax.ts';
import type { Properties } from './unit-kind.ts';

/** Why `rollcall run` cannot start the program of a unit, or `undefined` if it can. */
export function findWrapperObstacle(properties: Properties, commands: readonly Command[]): string | undefined {
  const { Type, RootDirectory, RootImage, RemainAfterExit } = properties;
  const obstacles: (readonly [applies: boolean, reason: string])[] = [
    [Type === 'forking' || Type === 'dbus', `it has Type=${Type}`],
    [Type === 'oneshot' && RemainAfterExit === 'yes', 'it has Type=oneshot with RemainAfterExit=yes'],
    ...['DynamicUser', 'MemoryDenyWriteExecute', 'Transient'].map(
      (key) => [properties[key] === 'yes', `it has ${key}=yes`] as const,
    ),
    [(RootDirectory ?? RootImage) !== undefined, 'it has a root directory of its own'],
    [commands.length === 0, 'it has no ExecStart'],
    [commands.some(({ prefix }) => /[^:-]/.test(prefix)), 'its ExecStart has a prefix other than - or :'],
  ];
  return obstacles.find(([applies]) => applies)?.[1];
}

/** systemd applies drop-ins in the order of their names, and this one must follow override.conf. */
export function wrapperDropInOf(unit: string): string {
  return `/etc/systemd/system/${unit}.d/zz-rollcall.conf`;
}

const SETTINGS = [
  'LoadCredential',
  'LoadCredentialEncrypted',
  'ImportCredential',
  'ExecStartPre',
  'ExecStartPost',
  'ExecStop',
  'ExecStopPost',
];

export function listUnhonored(settings: readonly (readonly [key: string, value: string])[]): string[] {
  return SETTINGS.filter((name) => settings.findLast(([key]) => key === name)?.[1]);
}

/** It ends with a command. */
export function describeUnhonored(unit: string, names: readonly string[]): string {
  const word = unit.includes('\\') ? `'${unit}'` : unit;
  return `The wrapper of ${unit} restarts its program without applying ${names.map((name) => `${name}=`).join(' and ')}. To let systemd restart it, run this on its host: rollcall service connect ${word} --unwrap`;
}
