/** Errors of `rollcall run`. */
import { decide, type Remedy, repair, wait } from '../remedies/remedy.ts';
import {
  AGENT_STATUS,
  ASSIGN,
  connect,
  FILE,
  input,
  onHost,
  onHub,
  option,
  SECRET,
  SERVICE_NAME,
  UNIT,
} from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const runRows = {
  // --- rollcall run
  run_process_running: [409, 3, 'A connected job, or a process started by `rollcall run`, is still running with the previous version.', wait`If it is a job, wait until it finishes. If it is a daemon, restart it, and add --restart to its command so that Rollcall restarts it next time.` as Remedy, 'retry'],
  run_version_retired: [409, 3, 'A process started by `rollcall run` uses a version that is no longer accepted.', 'Stop or restart that process.'],
  run_daemon_gone: [409, 3, 'A unit is active, but its daemon has exited.', 'Check the unit\'s log, and restart or stop the unit.'],
  run_restart_failed: [409, 3, 'A program failed to start with the current version of the secret.', 'Check the program\'s log and fix the cause, or raise --start-timeout. If the previous version still works, Rollcall runs the program with that version and retries later. Restart the service to retry now.'],
  run_drain_failed: [409, 3, 'The drain command of a unit failed, and may have left the program out of service.', 'Fix the cause, or raise --drain-timeout. The agent retries the drain after 1, 4 and 16 minutes, and then every hour. If you restart the unit yourself, first wait for its jobs to finish, because a manual restart does not run the drain command.'],
  run_tied_unit_down: [409, 3, 'A unit or Compose service that restarts together with a connected service is down.', decide`Check its log, repair it, and start it. To continue without a unit, run \`systemctl stop\` and \`systemctl reset-failed\` for it, or mask it if it is inactive. To continue without a Compose service, remove its containers.` as Remedy],
  run_token_refused: [409, 3, 'A program rejects the token that it was started with.', 'Specify the environment variable that the program reads with `--secret VARIABLE=NAME`, and where requests carry the token with a flag such as --header NAME. Check that the program reads no other copy of the token, and restart the service.'],
  run_front_bypassed: [409, 3, 'Some connections reach the server without passing through its front, so Rollcall cannot see or replace their token.', 'Restart the server to close the connections that were opened before the front started. If the problem persists, repeat the command that connected the server.'],
  run_backend_exposed: [409, 3, 'A program listens on an address other than loopback, so callers can bypass `rollcall run` without being detected.', 'Configure the program to listen only on 127.0.0.1, and restart the service.'],
  run_backend_unknown: [409, 3, '`rollcall run` cannot determine whether its program listens on an address other than loopback.', 'Allow `rollcall run` to read /proc/net/tcp, and restart it. In a systemd unit, remove ProcSubset=pid.'],
  run_backend_tls: [409, 3, 'A server terminates TLS itself, and the front (--listen) lacks the server\'s key or cannot forward client certificates. HTTPS callers fail, or reach the server without a token check by the front.', decide`If only the path of the server's key has changed, repeat the connect command with the new --tls-key. Otherwise, if the server checks the token itself, run ${option(onHost('service remove', UNIT))} on its host, with --force during a rotation. Then run ${option(connect(UNIT))} on a terminal. If the server does not check the token, undo the change to its TLS settings.` as Remedy],
  run_backend_not_http: [409, 3, 'A server no longer responds with HTTP. Its callers fail, because --listen cannot relay any other protocol.', decide`Undo the change to the server's protocol, such as enabling the PROXY protocol. Or, if the server checks the token itself, run ${option(onHost('service remove', UNIT))} on its host, with --force during a rotation. Then run ${option(connect(UNIT))} on a terminal.` as Remedy],
  run_token_misplaced: [409, 3, 'A caller sends a valid token in a part of the request where `rollcall run` does not count or replace it.', 'The log of `rollcall run` shows where the token was found. Restart `rollcall run` with the matching --header, --basic-user, --cookie, --query-parameter or --body-field, or change the caller.'],
  run_others_refused: [409, 3, '`rollcall run` has rejected CORS preflight requests, or requests with credentials other than the token, which its program might accept.', decide`If the program has its own logins or serves browsers, add --share-port to the \`rollcall run\` command.` as Remedy],
  run_callers_dropped: [409, 3, 'Since it restarted with another version of the secret, a program rejects callers that use the program\'s own credentials, such as API keys or sessions.', decide`The log of \`rollcall run\` lists these callers. The problem clears when they have new keys or have logged in again. Otherwise roll back, or accept this unverified item if only login sessions were lost.` as Remedy],
  run_token_kept: [409, 3, 'A program also accepts a version that it was not started with, so that version would still work after the rotation.', 'Remove the copy of that version from the program\'s configuration or data, and restart the service.'],
  run_requests_unread: [409, 3, 'A program accepted a request that `rollcall run` cannot inspect, so it is unknown which version the caller sent.', 'The log of `rollcall run` shows the cause: a WebSocket, or a body that is compressed, of an unsupported type or larger than 4 MiB. Configure the caller to send the token in a header or in a small, uncompressed body.'],
  run_port_unguarded: [409, 2, 'The program did not reject an invalid token, so --share-port could let anyone in.', 'Set --ready-path to a path that requires the token. The program must not trust requests just because they come from loopback.'],
  run_not_running: [503, 1, 'The service, its front or its `rollcall run` process has not started, or has exited unexpectedly.', decide`Start it. If the service no longer exists, run this on its host: ${option(onHost('service remove', SERVICE_NAME))}.` as Remedy, 'retry'],
  run_stopped: [409, 3, 'The service was stopped. Rotations do not wait for it.', decide`Start it again, or remove it: ${option(onHost('service remove', SERVICE_NAME))}.` as Remedy],
  run_processes_unknown: [500, 1, 'Rollcall cannot track the processes that use this secret.', 'Check the .run file next to the token file. Its file system must support locks.', 'retry'],
} as const;

/** Errors that `rollcall run` or a front only prints or logs. */
// biome-ignore format: one row, one line
export const runLocalRows = {
  // --- rollcall run: starting a program
  run_unsupported: [501, 2, '`rollcall run` requires Linux and a version of Node that includes the node:ffi module.', 'Use the Debian package, or the latest Node 26.'],
  run_not_granted: [403, 2, 'This user has no access to the secret.', 'On the agent\'s host, repeat the command as root with `--grant USER` and without the program. If the agent uses another directory, add --state DIR.'],
  run_secret_missing: [409, 3, 'The agent has not provided the secret.', repair('host')`Check the name, and see ${AGENT_STATUS}. To give this host the secret, run this on the hub: ${ASSIGN}.` as Remedy, 'retry'],
  run_secret_withdrawn: [409, 3, 'The secret has been withdrawn from this host, so the program cannot run.', decide`Run this on the hub, then start the program again: ${ASSIGN}.` as Remedy],
  run_mount_unusable: [409, 3, 'The mounted Kubernetes Secret is unreadable or contains no token.', 'Mount the whole Secret, and pass the paths of the mounted key files to --secret and --accept-file. The container\'s user must be able to read both files.'],
  run_install_failed: [409, 2, 'Rollcall cannot copy its executable.', 'Run the command in Rollcall\'s image, and mount an empty, writable volume at a short path such as /rollcall.'],
  run_program_unusable: [400, 2, 'The program cannot be started.', 'Check that it exists and is executable. In a cron line or a unit, use its full path.'],
  run_template_unusable: [400, 2, 'Rollcall cannot render the --template file.', 'Fix the cause, and run the command again. The user that runs the program must be able to read the file. The template syntax is described in docs/reference/token-files.md.'],
  run_listen_failed: [409, 2, 'Rollcall cannot listen on the --listen or --hold address.', 'Run `ss -ltnp` to see whether another process uses the address. Your program must listen on the --to address instead. Ports below 1024 require privileges.'],
  run_backend_taken: [409, 2, 'Another process is already listening on the --to address.', 'Find it with `ss -ltnp`, and stop it. It may be an earlier run of the program.'],
  run_tls_unusable: [400, 2, 'Rollcall cannot load the certificate and key.', 'Check that both files are readable and in PEM format, and that the key matches the certificate.'],
  run_response_malformed: [502, 1, 'A program sent a response that is not HTTP.', 'Check that --to specifies the program\'s plain HTTP port, without TLS. For another protocol, use --hold instead of --listen.'],
  run_version_missing: [409, 3, 'This host does not accept that version of the secret.', decide`Enable it on the hub, and try again: ${option(onHub('secret enable', SECRET, '--version', input('N'), '--for', '1h'))}.` as Remedy],
  run_file_outdated: [409, 3, 'One of the program\'s files does not contain the version that the program must start with.', repair('input')`Run ${connect(FILE)} as root. If the agent cannot update the file, that command explains why.` as Remedy],
  run_secret_in_arguments: [400, 2, 'The program\'s arguments contain the secret, so the program would start with this same version even after a rotation.', 'Replace the value with {rollcall:VARIABLE}, where VARIABLE is the secret\'s environment variable.'],
} as const;
