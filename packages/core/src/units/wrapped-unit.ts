/**
 * Helpers for systemd units whose program is started by the wrapper, `rollcall run`, which passes the program its
 * secret and restarts it during a rotation. They decide whether a unit can be wrapped, locate the drop-in that wraps
 * it, and list the settings that systemd would apply in a restart but the wrapper does not.
 */
import type { Command } from './syntax.ts';
import type { Properties } from './unit-kind.ts';

/** Returns why `rollcall run` cannot start the unit's program, as a clause for a message, or `undefined` if it can. */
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

/**
 * Returns the path of the drop-in that wraps a unit. Its name begins with `zz` because systemd applies drop-ins in the
 * order of their names, and this one must come after override.conf.
 */
export function wrapperDropInOf(unit: string): string {
  return `/etc/systemd/system/${unit}.d/zz-rollcall.conf`;
}

/** The settings that take effect only when systemd itself starts or stops the unit. */
const SETTINGS = [
  'LoadCredential',
  'LoadCredentialEncrypted',
  'ImportCredential',
  'ExecStartPre',
  'ExecStartPost',
  'ExecStop',
  'ExecStopPost',
];

/**
 * Returns the names of the unit's settings that the wrapper does not apply when it restarts the program. `settings` are
 * the lines of `[Service]`, in order. A setting whose last value is empty has been reset, and is not listed.
 */
export function listUnhonored(settings: readonly (readonly [key: string, value: string])[]): string[] {
  return SETTINGS.filter((name) => settings.findLast(([key]) => key === name)?.[1]);
}

/** Returns the warning about those settings. It ends with a command, so do not append punctuation. */
export function describeUnhonored(unit: string, names: readonly string[]): string {
  const word = unit.includes('\\') ? `'${unit}'` : unit;
  return `The wrapper of ${unit} restarts its program without applying ${names.map((name) => `${name}=`).join(' and ')}. To let systemd restart it, run this on its host: rollcall service connect ${word} --unwrap`;
}
