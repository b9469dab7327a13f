/** Errors of managed files. */
import { decide, type Remedy, repair } from '../remedies/remedy.ts';
import { connect, FILE, onHost, option, SERVICE_LIST, UNIT, UNIT_OR_FILE } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const managedFileRows = {
  // --- Managed files
  managed_file_no_copy: [409, 3, 'A managed file, or one of the approved locations in it, contains no version of the secret that this host knows.', decide`Write the current value to that location. If you have renamed or removed a setting, repeat ${option(connect(UNIT_OR_FILE))}. If the file no longer needs the secret, run ${option(onHost('service remove', FILE))}.` as Remedy],
  managed_file_ambiguous: [409, 3, 'Rollcall cannot tell which copies of the secret in a file it may replace.', decide`Repeat ${connect(UNIT_OR_FILE)}, which lists the copies. Approve a copy with --place NAME, or exclude it with --skip NAME.` as Remedy],
  managed_file_copy_undecided: [409, 3, 'A managed file contains a copy of the secret outside the approved locations. A rotation will not update that copy.', decide`Repeat ${connect(UNIT_OR_FILE)} with --place NAME to keep that copy up to date, or with --skip NAME to leave it unchanged.` as Remedy],
  managed_file_unsupported: [409, 3, 'Rollcall cannot safely replace the secret in a file, and has left it unchanged.', 'Fix the reported cause, or generate the file from a template: docs/reference/managed-files.md.'],
  managed_file_unusable: [409, 3, 'Rollcall cannot read or replace a managed file.', repair('host')`If the file of a unit has moved, as in a new release, repeat ${option(connect(UNIT))} with its flags and the new path. Rollcall then stops managing the old path. If no unit needs the file, run ${option(onHost('service remove', FILE))}, and connect the new path. Otherwise, fix the reported cause, such as a full disk or an immutable file (\`chattr -i\`), and check with ${SERVICE_LIST}.` as Remedy],
  managed_file_secondary_unusable: [409, 3, 'Rollcall cannot write the file for the second token of a server.', 'The file must exist, have the owner and mode of the primary file, and be empty or contain a version of the secret. If it contains any other token, remove that token once no caller needs it.'],
  managed_file_reverted: [409, 3, 'Another tool has written an old version back into a managed file.', repair('program')`${SERVICE_LIST} shows the file. Configure the tool that writes it, such as Ansible or Puppet, not to change the lines that contain the secret. If this problem blocks a rotation, restart the program afterward. The warning clears one day after the last such write. To keep a manual edit, first run ${option(onHost('service pause', FILE))}.` as Remedy],
} as const;

/** Errors that only `service connect` prints. */
// biome-ignore format: one row, one line
export const managedFileCommandRows = {
  // --- Connecting managed files
  managed_file_agent_too_old: [409, 3, 'The running agent is too old to skip a copy of the secret, or to update a hash of the secret. Nothing has changed.', 'Restart the agent so that it runs this release, for example with `systemctl restart rollcall-agent`, and repeat the command.'],
  managed_file_in_use: [409, 3, 'A `rollcall run` process that is already running would not pick up the newly approved or skipped locations in this file. Nothing has changed.', 'Stop that program, repeat the command, and start the program again. `systemctl status PID` shows its unit.'],
  managed_file_tracked: [409, 3, 'Git tracks this file, so a commit would publish each new version, and a checkout would restore an old one.', 'Stop tracking the file in Git, or repeat the command with --allow-tracked-file.'],
} as const;
