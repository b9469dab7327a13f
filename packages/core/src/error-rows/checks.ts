/** Errors that the agent reports for the check of a server. */
import { type Remedy, repair } from '../remedies/remedy.ts';
import { connect, option, SERVICE_CHECK } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const checkRows = {
  // --- Checks
  check_inconclusive: [409, 3, 'A server’s check command fails with every version of the secret, so Rollcall cannot tell which version the server accepts.', repair('program')`Make sure that the server is running and has loaded a current version. Then run ${SERVICE_CHECK} on the host that runs the check.` as Remedy],
  check_failed: [409, 3, 'The check command shows that a server rejects a current version, or accepts a value that it should reject.', repair('program')`Make the server reload its files, or configure it with the current version yourself. Then run ${SERVICE_CHECK} on the host that runs the check.` as Remedy],
  set_command_failed: [409, 3, 'The command given with --set-command has not made the server accept the current version.', repair('program')`Make sure that the server is running, and that the command works as root. To replace the command, repeat ${option(connect())} with --check and --set-command. Then run ${SERVICE_CHECK} on the host that runs the check.` as Remedy],
  usage_metric_unusable: [409, 3, 'The agent cannot count the requests that use the secondary token of a server.', repair('program')`Make sure that the server exports the counter given with --usage-metric. Then run ${SERVICE_CHECK} on its host.` as Remedy],
} as const;
