/** Errors that the agent reports for the check of a server. */
// biome-ignore format: one row, one line
export const checkRows = {
  // --- Checks
  check_inconclusive: [409, 3, 'The check of a server fails with every version, so Rollcall cannot tell which one the server accepts.', 'Make sure that the server is running and has a current version. Then run `rollcall service check` on the host of the check.'],
  check_failed: [409, 3, 'The check shows that a server rejects a current version, or accepts a value that it should reject.', 'Make the server load its files, or give it the current version yourself. Then run `rollcall service check` on the host of the check.'],
  set_command_failed: [409, 3, 'The set command has not made the server accept the current version.', 'Make sure that the server is running, and that the command works as root. To replace it, repeat `rollcall service connect` with --check and --set-command. Then run `rollcall service check` on the host of the check.'],
  usage_metric_unusable: [409, 3, 'The agent cannot count the requests that use the secondary token of a server.', 'Make sure that the server exports the counter of --usage-metric. Then run `rollcall service check` on its host.'],
} as const;
