/** Errors that the agent reports for the check of a server. */
import { type Remedy, repair } from '../remedies/remedy.ts';
import { connect, option, SERVICE_CHECK } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const checkRows = {
  // --- Checks
  check_inconclusive: [409, 3, 'The check of a server fails with every version, so Rollcall cannot tell which one the server accepts.', repair('program')`Make sure that the server is running and has a current version. Then run ${SERVICE_CHECK} on the host of the check.` as Remedy],
  check_failed: [409, 3, 'The check shows that a server rejects a current version, or accepts a value that it should reject.', repair('program')`Make the server load its files, or give it the current version yourself. Then run ${SERVICE_CHECK} on the host of the check.` as Remedy],
  set_command_failed: [409, 3, 'The set command has not made the server accept the current version.', repair('program')`Make sure that the server is running, and that the command works as root. To replace it, repeat ${option(connect())} with --check and --set-command. Then run ${SERVICE_CHECK} on the host of the check.` as Remedy],
  usage_metric_unusable: [409, 3, 'The agent cannot count the requests that use the secondary token of a server.', repair('program')`Make sure that the server exports the counter of --usage-metric. Then run ${SERVICE_CHECK} on its host.` as Remedy],
} as const;
