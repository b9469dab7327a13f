/** A unit with a wrapper: its drop-in, and the settings that apply when systemd restarts it, but not when its wrapper restarts the program. */

/** systemd applies drop-ins in the order of their names, and this one must follow override.conf. */
export function wrapperDropInOf(unit: string): string {
  return `/etc/systemd/system/${unit}.d/zz-rollcall.conf`;
}

const SETTINGS = [
  'LoadCredential',
  'LoadCredentialEncrypted',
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
  return `The wrapper of ${unit} restarts its program without ${names.map((name) => `${name}=`).join(' and ')}. To let systemd restart it, run this on its host: rollcall service connect ${word} --unwrap`;
}
