/** Errors of `hub init --start`, `agent join` and `apply`. */
// biome-ignore format: one row, one line
export const setupRows = {
  // --- Setup
  root_required: [400, 2, 'Only root can use the default directories.', 'Use sudo, or choose a directory with --dir or --state.'],
  start_failed: [500, 1, 'The daemon did not start.', 'Fix the problem in its log, then repeat the command.'],
  host_not_online: [504, 3, 'The host is not online yet.', 'The agent keeps trying. If the host was evicted or removed, create a new join token, and run `rollcall agent join FILE --rejoin`.', 'retry'],
  fleet_file_invalid: [400, 2, 'The fleet file is invalid. Nothing was changed.', 'Correct these lines. `rollcall export` prints a valid file.'],
  apply_refused: [409, 3, 'The hub cannot apply all changes in the fleet file, so it applied none.', 'Resolve these problems, then repeat the command.'],
  apply_outdated: [409, 3, 'The hub\'s setup has changed since the removals were listed, so nothing was applied.', 'Repeat the command to see the current removals.'],
} as const;
