/** Errors of the agent and its token files. */
import { decide, type Remedy, repair, wait } from '../remedies/remedy.ts';
import {
  AGENT_RELOAD,
  AGENT_STATUS,
  connect,
  HOST,
  HUB_STATUS,
  input,
  onHost,
  onHub,
  option,
  SECRET,
  SHOW_HOST,
} from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const agentRows = {
  // --- Agent: state, startup and hub connection. A detail named `hint` replaces the hint of the row.
  state_unreadable: [500, 1, 'The agent cannot read its state. Nothing was changed.', 'Fix the problem shown under `cause`. Do not delete the file: it contains this host\'s identity.'],
  state_locked: [409, 2, 'Another agent is using this state directory.', 'Stop the other agent first. See `rollcall agent status --state DIR`.'],
  state_unwritable: [500, 1, 'The agent cannot write its state. It keeps using its current credentials.', 'Check the disk and the mount of the state directory. The agent retries automatically.', 'retry'],
  disk_full: [507, 1, 'The disk is full. Nothing was changed.', 'Free up disk space or inodes (`df -i`). Rollcall resumes automatically.', 'retry'],
  socket_path_too_long: [400, 2, 'The path of a socket in the state directory is too long for this system.', 'Use a state directory with a shorter path.'],
  certificate_refused: [401, 1, 'The hub refused to issue a certificate to this host.', repair('host')`Check that the hub has pinned this host's key: compare ${AGENT_STATUS} here with ${option(onHub('pin show', HOST))} on the hub. A key pinned on first use must be confirmed first.` as Remedy],
  certificate_unusable: [502, 1, 'The agent rejected a certificate that the hub issued.', 'The agent keeps its current certificate and retries. Its log shows which check failed.', 'retry'],
  commands_refused: [502, 1, 'The host\'s listener rejects commands from this hub.', repair('host')`The host may not have its keys yet. Run ${AGENT_STATUS} on that host.` as Remedy, 'retry'],
  hub_timeout: [504, 1, 'The hub did not answer in time.', 'Check the network to the hub, and the load on the hub.', 'retry'],
  hub_failed: [502, 1, 'The hub reported an internal failure, such as a full disk.', repair('hub')`The problem is on the hub, not on this host. Run ${HUB_STATUS} on the hub's machine, and read the hub's log.` as Remedy, 'retry'],

  // --- Agent: token files
  token_file_in_the_way: [409, 3, 'The path of a token file is occupied by something that the agent did not create. The agent left it unchanged.', 'Move it aside, or use another path. The agent writes the file within seconds.'],
  token_file_drifted: [409, 3, 'A token file was modified outside the agent. The agent did not overwrite it.', 'Find out what modified it, such as a second agent with the same path. Then remove the symbolic link at the token file\'s path. The agent writes the token file again within seconds, and programs cannot read it until then. To avoid that gap, configure a new path instead.'],
  token_file_shared: [409, 3, 'Another agent writes to the path of a token file.', repair('settings')`Give each agent a new path, run ${AGENT_RELOAD} for each, then point their programs at the new paths. The old files stay until their token is disabled.` as Remedy],
  token_file_mounted: [409, 3, 'A container mounts a token file directly, so the container may not see updates to it.', 'Mount the parent directory of the token file instead, and restart the container.'],
  token_file_mounts_hidden: [409, 3, 'The agent cannot see every process, so it cannot tell whether a container mounts a token file.', 'Run the agent as root with CAP_SYS_PTRACE and outside any sandbox, or mount /proc without `hidepid`. Adding the agent to the group in the `gid` option of /proc also works, except with `hidepid=ptraceable`. Otherwise, mount only the parent directory of the token file.'],
  token_file_token_too_long: [409, 3, 'A token is too long for `nginx.map`, so that file omits it. The other formats of the token file contain it.', 'If nginx reads this token file, it rejects the token. Configure nginx to ask the agent whether each token is valid (the check call) until you have rotated to a generated token.'],
  token_file_expired: [409, 3, 'The certificate in a token file has expired.', 'The agent requests a new one automatically. Check that it reaches the hub, and compare the clocks of host and hub.', 'retry'],
  token_file_newer: [409, 3, 'A token file contains a newer version than the agent\'s state does, perhaps because the state was restored from a backup. The agent did not overwrite the file.', decide`Keep the file, and restore the connection to the hub. If the hub was restored too, run ${option(onHub('secret adopt', SECRET, '--file', input('FILE')))} there. Remove the symbolic link at the token file's path only if other hosts use the older version.` as Remedy],
  token_file_dropped: [409, 3, 'The token is no longer assigned to this host, so the agent removed it from the token file.', decide`Remove the token file from the configuration, or assign the token to the host again: ${option(onHub('secret assign', input('NAME'), HOST))} on the hub.` as Remedy],
  token_file_parent_missing: [500, 1, 'The directory for a token file does not exist.', 'Create it. The agent writes the file within a minute.', 'retry'],
  token_file_parent_unsafe: [500, 2, 'Other users can change a directory in the path of a token file. Nothing was written or removed.', repair('host')`Every directory in the path must belong to root or the agent's user, and must not be writable by others. ${onHost('doctor', '--config', input('FILE'))} shows the directory and the fix.` as Remedy],
  token_file_unwritable: [500, 1, 'A token file cannot be read or written.', 'Check the mount and the permissions. The agent retries automatically. Until then, a file that contained a revoked token may be empty.', 'retry'],
  token_file_disk_full: [507, 1, 'The disk for a token file is full.', 'Free some space. The agent retries automatically. Until then, a file that contained a revoked token may be empty.', 'retry'],
  token_file_owner_unknown: [500, 2, 'The owner or group of a token file does not exist on this host.', 'Create the account, or correct the agent configuration.', 'retry'],
  token_file_owner_refused: [500, 2, 'The agent is not allowed to set the owner or group of a token file.', 'Run the agent as root or as a member of the group, or remove owner and group from the configuration.', 'retry'],
  token_file_value_unusable: [500, 1, 'The token contains a space, or a character that cannot be written on a single line, so no token file was written.', decide`Connect the file that contains the token with ${option(connect())}, or rotate the token to a value of at most 4,096 visible ASCII characters.` as Remedy],
  probe_command_failed: [502, 1, 'The probe_command of a service did not report whether the service accepts a token.', 'Run the command yourself with a token on standard input. It must exit with 0 if the service accepts the token and with 1 if it does not, or with the exit codes set in probe_accepted and probe_rejected.', 'retry'],
  token_file_template_unusable: [500, 2, 'The agent cannot render the template of a token file. Until that is fixed, it changes the files only to revoke a token.', repair('program')`Fix the cause that ${AGENT_STATUS} shows. The template must not be writable by anyone except root or the agent's user. Its syntax is in docs/reference/token-files.md.` as Remedy, 'retry'],
  token_file_record_unusable: [500, 1, 'The agent cannot read or write its records about token files, so it changes them only to revoke a token.', 'Check the disk of the state directory. If `tokenFiles.json` in that directory is damaged, remove the file. The agent then writes all token files again.'],
  token_file_pid_file_unusable: [500, 1, 'The file in reload_pid_file is missing, contains no process id, or is writable by other users. No signal was sent.', 'Check that the program is running and that this is its pid file. The file must be writable only by its owner.', 'retry'],
  token_file_process_absent: [500, 1, 'The process named in reload_pid_file is not running. No signal was sent.', 'Start the program. The agent retries automatically.', 'retry'],
  token_file_process_foreign: [500, 1, 'The process named in reload_pid_file does not belong to the owner of that file. No signal was sent.', 'If the pid file is stale, remove it. If the program switches to another user after it starts, set that user as `owner` of the token file.', 'retry'],
  token_file_reload_failed: [500, 1, 'The agent could not reload the program that reads a token file.', 'Reload or restart the program by hand to see the error. The agent retries automatically.', 'retry'],
  token_file_haproxy_failed: [500, 1, 'The agent could not update the map in HAProxy.', 'Check that HAProxy is running, that reload_haproxy_socket has `level admin`, and that HAProxy\'s configuration refers to the map by the path of the token file. The agent retries automatically.', 'retry'],
  token_file_missing: [409, 3, 'The agent did not write a token file in time.', repair('host')`Run ${AGENT_STATUS}. Check that the agent reaches the hub, and that the secret or identity is assigned to this host.` as Remedy],
  token_file_restart_waiting: [409, 3, 'The program that reads a token file is waiting to restart, because the instances of a service must not all restart at the same time.', wait`The next restart begins when the previous instance has started and stayed up. ${SHOW_HOST} shows which host the program is waiting for.` as Remedy, 'retry'],
  token_file_reload_timeout: [500, 1, 'The reload, drain or restart command of a token file timed out and was killed.', 'Find out why it hangs, or raise reload_timeout, drain_timeout or restart_timeout. The agent retries with a longer timeout.', 'retry'],
} as const;

/** Errors that stop an agent from starting or joining, or that only a local command prints. */
// biome-ignore format: one row, one line
export const agentStartupRows = {
  // --- Agent: starting and joining
  agent_not_running: [503, 1, 'No agent is running with this state directory.', 'Start it: `rollcall agent join --state DIR`. If you specified your own configuration file for it, add --config FILE.', 'retry'],
  agent_no_answer: [504, 1, 'The agent is running, but did not answer.', 'The request may have succeeded. Check the load on this host and `journalctl -u rollcall-agent`, and then repeat the command.', 'retry'],
  state_loose_mode: [500, 2, 'Other users can read the state directory or a file in it.', 'Run the command shown under `fix`. If another user may have read it, follow docs/guides/respond-to-a-leak.md.'],
  state_wrong_owner: [500, 2, 'The state directory or a file in it belongs to another user.', 'Start the agent as that user, or run the command shown under `fix`. If another user may have read it, follow docs/guides/respond-to-a-leak.md.'],
  state_torn: [500, 1, 'The agent\'s state is corrupt. Nothing was changed, and no new identity was created.', 'Restore the state directory from a backup. If you have none, move the directory aside and run `rollcall host rejoin HOST` on the hub.'],
  state_too_new: [500, 2, 'A newer version of the agent wrote this state.', 'Start that version or a newer one.'],
  state_unconfirmed: [409, 3, 'A token file or service does not match the agent\'s stored state, and the hub has not confirmed that state since the agent started.', 'The agent\'s own state may be outdated, so leave token files and services as they are. Restore the connection to the hub and wait.'],
  identity_missing: [400, 2, 'This host has no identity yet.', 'Start with --join FILE, or with --hub URL --host ID --hub-root-file F --master-file F.'],
  identity_contradiction: [409, 2, 'The flags contradict the identity in the state directory.', 'Omit the flag to keep that identity, or use another state directory.'],
  malformed_hub_address: [400, 2, 'Invalid hub address.', 'Use https://NAME:PORT, without a path.'],
  join_refused: [401, 1, 'The hub refused the join token.', 'The token was already used, has expired or was replaced. Create a new one on the hub: `rollcall host rejoin HOST`. For a pool token, see the cause: `rollcall pool show POOL`. If an unknown machine has joined as this host, first follow docs/guides/respond-to-a-leak.md.'],
  join_token_other_host: [409, 2, 'The join token was created for other hosts.', 'If this machine is registered under a different name, pass it with --host ID. Otherwise, create a join token for it.'],
  join_token_used: [409, 1, 'This join token has already been used. The agent keeps the identity from that join.', 'Remove the token from the configuration.'],
  pin_missing: [409, 3, 'The hub has not pinned (recorded) a public key for this host, so it cannot encrypt and deliver secrets to the host.', 'On the hub, run `rollcall host rejoin HOST`, or see `rollcall pin accept-first-use --help`.'],
  pin_contested: [409, 3, 'The hub has pinned a different key for this host.', 'Compare `rollcall agent status` here with `rollcall pin show HOST` on the hub. If you reinstalled or restored this host, or reset its key, approve the new key on the hub. Otherwise, a machine with a copy of this host’s disk may have replaced the pinned key. In that case, evict the host and rotate its shared tokens.'],
  pin_unusable: [409, 3, 'The hub cannot use this host\'s key.', 'Move the state directory aside, then run `rollcall host rejoin HOST` on the hub.'],
} as const;
