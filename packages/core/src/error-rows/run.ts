/** Errors of `rollcall run`. */
// biome-ignore format: one row, one line
export const runRows = {
  // --- rollcall run
  run_unsupported: [501, 2, '`rollcall run` needs Linux, and a Node with the module node:ffi.', 'Use the Debian package, or the latest Node 26.'],
  run_not_granted: [403, 2, 'This user has no access to the secret.', 'On the agent\'s host, repeat the command as root with `--grant USER` and without the program. If the agent uses another directory, add --state DIR.'],
  run_secret_missing: [409, 3, 'The agent has not provided the secret.', 'Check the name, and see `rollcall agent status`. To give this host the secret, run this on the hub: `rollcall secret assign SECRET HOST`.', 'retry'],
  run_secret_withdrawn: [409, 3, 'This host no longer has the secret, so the program cannot run.', 'Run this on the hub, then start the program again: `rollcall secret assign SECRET HOST`.'],
  run_mount_unusable: [409, 3, 'The mounted Secret is unreadable, or has no token.', 'Mount the whole Secret, and name the files of its keys in --secret and --accept-file. The user of the container must be able to read both.'],
  run_install_failed: [409, 2, 'Rollcall cannot copy its executable.', 'Run the command in Rollcall\'s image, and mount an empty, writable volume at a short path such as /rollcall.'],
  run_program_unusable: [400, 2, 'The program cannot be started.', 'Check that it exists and is executable. In a cron line or a unit, use its full path.'],
  run_template_unusable: [400, 2, 'Rollcall cannot render the file of --template.', 'Fix the cause, and start the command again. The user of the program must be able to read the file. Its syntax is in docs/reference/token-files.md.'],
  run_listen_failed: [409, 2, 'Rollcall cannot listen at the address of --listen or --hold.', 'See who listens with `ss -ltnp`. The program itself must move to the address of --to. Ports below 1024 need privileges.'],
  run_backend_taken: [409, 2, 'Another process listens at the address of --to.', 'Find it with `ss -ltnp`, and stop it. It may be an earlier run of the program.'],
  run_tls_unusable: [400, 2, 'Rollcall cannot load the certificate and key.', 'Check that both files are readable PEM, and that they belong together.'],
  run_process_running: [409, 3, 'A process of `rollcall run` still has the previous version.', 'Wait until the job ends. Restart a daemon, and add --restart to its command so that Rollcall does that next time.', 'retry'],
  run_version_retired: [409, 3, 'A process of `rollcall run` has a version that is no longer accepted.', 'Stop or restart that process.'],
  run_version_missing: [409, 3, 'This host does not accept that version of the secret.', 'Enable it on the hub, and try again: `rollcall secret enable SECRET --version N --for 1h`.'],
  run_restart_failed: [409, 3, 'A program did not start with the current version.', 'See the program\'s log, and fix the cause, or raise --start-timeout. If the previous version still works, Rollcall uses it and retries later. Restart the service to retry now.'],
  run_token_refused: [409, 3, 'A program refuses the token that it was started with.', 'Name the variable that it reads with `--secret VARIABLE=NAME`, check that it reads no other copy of the token, and restart the service.'],
  run_backend_exposed: [409, 3, 'A program listens beyond loopback, so callers can bypass `rollcall run` unseen.', 'Let the program listen only on 127.0.0.1, and restart the service.'],
  run_backend_unknown: [409, 3, '`rollcall run` cannot see whether its program listens beyond loopback.', 'Let it read /proc/net/tcp, and restart it. In a unit, remove ProcSubset=pid.'],
  run_token_misplaced: [409, 3, '`rollcall run` refuses a caller who sends a valid token in an unexpected place.', 'Its log names the place. Restart it with the matching --header, --basic-user or --query-parameter, or change the caller.'],
  run_not_running: [503, 1, '`rollcall run` has not started this service, or has ended unexpectedly.', 'Start it. If the service is gone, run this on its host: `rollcall service remove NAME`.', 'retry'],
  run_stopped: [409, 3, 'The service was stopped. Rotations do not wait for it.', 'Start it again, or remove it: `rollcall service remove NAME`.'],
  run_processes_unknown: [500, 1, 'Rollcall cannot track the processes that have this secret.', 'Check the file that ends with .run beside the token file. Its file system must support locks.', 'retry'],
} as const;
