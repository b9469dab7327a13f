/** Errors that only the command line has. No host reports them, so the dashboard does not include them. */
import { decide, type Remedy } from '../remedies/remedy.ts';
import { ROTATION_STATUS } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const commandLineRows = {
  // --- Command line. A detail named `hint` replaces the hint of the row.
  confirmation_required: [400, 2, 'This command requires confirmation, but no terminal is attached.', 'Repeat the command with --yes.'],
  not_confirmed: [400, 1, 'Canceled.', 'Nothing was changed.'],
  hub_address_unsupported: [400, 2, 'The hub requires TLS.', 'Use --hub unix:PATH on the hub\'s machine, or --hub https://HOST:PORT with --operator-token-file and --hub-root-file.'],
  hub_no_answer: [504, 1, 'The hub received the request but did not answer.', 'The request may have succeeded. Check `rollcall audit list --last 10` before you retry.'],
  hub_refused: [502, 1, 'The hub refused the request.', 'Compare `rollcall --version` with the version of the hub.'],
  package_missing: [500, 2, 'A required Rollcall package is not installed.', 'Use the `rollcall` executable, which contains all parts: docs/operations/install.md.'],
  file_unwritable: [400, 2, 'The file cannot be written.', 'Choose a path that does not exist yet, in a writable directory.'],
  host_file_invalid: [400, 2, 'Invalid list of hosts.', 'Fix these errors. Nothing was sent to the hub.'],
  import_refused: [409, 1, 'No host was added, because some rows were refused.', 'Fix the marked rows, then import the file again.'],
  operator_refused: [401, 1, 'The hub does not know this operator token.', 'The token was replaced or removed, or belongs to another hub. An admin can see who did that with `rollcall audit list --action operator`, and issue a new one: `rollcall operator rotate-token NAME`, or `rollcall operator add NAME --role ROLE` after a removal.'],
  watch_ended: [409, 3, 'The rotation stopped before the requested phase.', decide`See ${ROTATION_STATUS}.` as Remedy],
} as const;
