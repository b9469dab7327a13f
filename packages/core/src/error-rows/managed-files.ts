/** Errors of managed files. */
import { decide, type Remedy, repair } from '../remedies/remedy.ts';
import { connect, FILE, onHost, option, SERVICE_LIST, UNIT, UNIT_OR_FILE } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const managedFileRows = {
  // --- Managed files
  managed_file_no_copy: [409, 3, 'A file, or one of its places, has no version of the secret that this host knows.', decide`Put the current value there. If you have renamed or removed a setting, repeat ${option(connect(UNIT_OR_FILE))}. If the file no longer needs the secret, run ${option(onHost('service remove', FILE))}.` as Remedy],
  managed_file_ambiguous: [409, 3, 'Rollcall cannot tell which copies of the secret in a file may change.', decide`Repeat ${connect(UNIT_OR_FILE)}, which lists them, and choose with --place NAME or --skip NAME.` as Remedy],
  managed_file_copy_undecided: [409, 3, 'A managed file has a copy of the secret outside its places, which a rotation will not change.', decide`Repeat ${connect(UNIT_OR_FILE)} with --place NAME to keep that copy up to date, or with --skip NAME to leave it.` as Remedy],
  managed_file_unsupported: [409, 3, 'Rollcall cannot safely replace the secret in a file, and has left it unchanged.', 'Edit what the cause names, or write the file from a template: docs/reference/managed-files.md.'],
  managed_file_unusable: [409, 3, 'Rollcall cannot read or replace a managed file.', repair('host')`If the file of a unit has moved, as in a new release, repeat ${option(connect(UNIT))} with its flags and the new path. That releases the old path. If no unit needs the file, run ${option(onHost('service remove', FILE))}, and connect the new path. Otherwise, correct what the cause names, such as a full disk or an immutable file (\`chattr -i\`), and check with ${SERVICE_LIST}.` as Remedy],
  managed_file_secondary_unusable: [409, 3, 'Rollcall cannot write the file for the second token of a server.', 'The file must exist, have the owner and mode of the primary file, and be empty or contain a version of the secret. Move any other token out of it once no caller needs that token.'],
  managed_file_agent_too_old: [409, 3, 'The running agent is too old to leave a copy out, or to renew a hash. Nothing has changed.', 'Restart the agent with this release, as with `systemctl restart rollcall-agent`, and repeat the command.'],
  managed_file_in_use: [409, 3, 'A running `rollcall run` would not follow the new places of this file. Nothing has changed.', 'Stop that program, repeat the command, and start the program. `systemctl status PID` names its unit.'],
  managed_file_tracked: [409, 3, 'Git tracks this file, so a commit would publish each new version, and a checkout would bring back an old one.', 'Take the file out of git, or repeat the command with --allow-tracked-file.'],
  managed_file_reverted: [409, 3, 'Another tool has written an old version back into a managed file.', repair('program')`${SERVICE_LIST} names the file. Make Ansible, Puppet or whatever writes it leave the lines of the secret alone. If it blocks a rotation, then restart the program. The warning ends a day after the last such write. To keep a manual edit, first run ${option(onHost('service pause', FILE))}.` as Remedy],
} as const;
