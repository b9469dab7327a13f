/**
 * The texts that explain each unverified item: something that a phase of a rotation depends on, but that Rollcall
 * cannot observe. `choose-advice.ts` selects an entry by its code.
 *
 * Each entry is a cause and a remedy, which makes the item verifiable where possible. The template tag of the remedy
 * says what resolves the item: `wait` (time), `run` (the commands), `repair` (manual work by an operator), or `decide`
 * (an operator's choice).
 */
import type { Advice } from '../remedies/remedy.ts';
import { decide, repair, run, wait } from '../remedies/remedy.ts';
import {
  AGENT_RELOAD,
  connect,
  FILE,
  HOST,
  input,
  onHost,
  onHub,
  option,
  SCAN,
  SECRET,
  SERVICE_CHECK,
  SERVICE_ID,
  SHOW_HOST,
  UNIT,
  WITH_REASON,
  WRAP_PROGRAM,
} from '../remedies/steps.ts';

/** A sentence for remedies in which the unavailable host is the one that writes a secret store. */
export const TAKE_OVER_STORE: string =
  'If the host does not return, another agent can take over the store: see docs/guides/secret-stores.md#move-a-store.';

/** The cause and the remedy for each code. `fillFacts` replaces the placeholders in braces. */
export const unverifiedAdvice: Readonly<Record<string, Advice>> = {
  no_service: [
    'No service is probed. Rollcall cannot tell which tokens your programs accept, or who calls them.',
    decide`If your own server checks this secret, run ${connect()} in a terminal on the server’s host. If that finds nothing to connect, test the server from a client’s host with ${option(onHost('service connect', UNIT, '--check', input('COMMAND')))}. Add --secret if that unit has several secrets, and --set-command if the server stores the secret itself. If the secret is a vendor’s API key, Rollcall must not generate its value, so run ${option(onHub('secret declare', SECRET, '--expires', 'never'))}.`,
  ],
  one_version: [
    'The check command has not shown that the server accepts both versions. A server that accepts only one version rejects each caller that switches earlier or later than the server does.',
    decide`If the server can accept a second token, connect it with --secondary. Otherwise, keep the interruption short with a cutover: ${option(onHub('secret policy', SECRET, '--switch', 'together'))}. If Rollcall does not manage the server, start the rotation with --value-file, give the server that value yourself, run ${SERVICE_CHECK} on {host}, and advance the rotation immediately. If the server never receives the new version, its callers fail for about a minute, until hosts return to the old one.`,
  ],
  probe_missing: [
    'A program checks tokens with this token file, but nothing probes it or reports its callers.',
    decide`Add \`probe_url\` or \`probe_command\` to the program’s entry in \`token_files\`, and run ${AGENT_RELOAD} on its host. Or test the program yourself before each phase finishes. For an adopted Kubernetes Secret, set \`rollcall/probe\`, or \`rollcall/send\` if the unprobed pods only send the token.`,
  ],
  no_program: [
    'No program receives this secret from Rollcall, so a new version would not reach any program.',
    run`Run ${SCAN}, then run the commands that it prints.`,
  ],
  host_unconnected: [
    'The secret is assigned to this host by name, but no program is connected, and the scan found no copy. The scan would miss a copy that is encrypted, hashed, or in a database.',
    decide`On {host}, connect the program that uses the secret: ${connect(UNIT)}. If no program uses it, run ${option(onHub('secret unassign', SECRET, HOST))} while no rotation is running.`,
  ],
  reader_unconnected: [
    'At the last scan, these running programs were not connected, and would probably keep the old version: {place}.',
    repair(
      'input',
    )`Run ${SCAN}, then run the commands that it prints. If a program does not use the secret, dismiss its copy. Then scan again.`,
  ],
  edit_pending: [
    'The only running instance of a service would restart with a configuration edit that it has not loaded yet: {place}. If the edit is broken, the service goes down.',
    decide`Test the edit first by restarting the service on {host}: \`{restart}\`.`,
  ],
  list_missing: [
    'The programs that use this key may load only one version at a time. They could then not verify or decrypt what was signed or encrypted with the other version.',
    repair(
      'input',
    )`Find out which variable the programs read additional keys from, and in which format (comma, space or json). Then declare it: ${onHub('secret declare', SECRET, '--list', input('VARIABLE=FORMAT'))}. If there is no such variable, see docs/guides/rotate-a-key.md#the-list.`,
  ],
  reencryption_partial: [
    'Unlike other instances of the service {place}, this one cannot re-encrypt. Data that only this instance stores would become unreadable.',
    repair(
      'program',
    )`Give this instance the same \`--reencrypt\` and \`--verify\` commands, and restart it. Shared data is still re-encrypted only once.`,
  ],
  reencryption_unproven: [
    'The `--verify` command of the service {place} also succeeds with the wrong key, so it proves nothing.',
    repair(
      'program',
    )`Make the command decrypt all data using only the keys in its environment variables, and restart the service. If the service has no data, this item is harmless.`,
  ],
  certificate_unprobed: [
    'Nothing checks which certificate this program serves.',
    decide`Add \`probe_url: https://ADDRESS:PORT\` to its entry in \`token_files\`, and run ${AGENT_RELOAD} on its host. If the program is only a client, or uses the Workload API, check it yourself.`,
  ],
  certificate_unreported: [
    'The host has not reported which certificates its programs serve.',
    repair('upgrade')`Wait for its next heartbeat. If the agent is version 0.3.0 or earlier, upgrade it.`,
  ],
  jwt_key_recent: [
    'Verifiers that poll the hub for JWT keys may lack the new key until {until}.',
    wait`Wait until then, or refresh their keys before you advance.`,
  ],
  caller_unseen: [
    'This caller has no agent, so Rollcall cannot tell which version it uses.',
    decide`Once hosts have switched, copy the new token from a token file to the caller. Or run an agent on the caller’s machine. This item stays listed until you unassign the caller after the rotation.`,
  ],
  caller_not_switched: [
    'The last request from {program} used {version}, {at}. If the program still uses that version, it will be rejected.',
    decide`If the program is a job, connect it to Rollcall: ${SCAN} prints the command. If the scan finds no copy of the secret, start the job with ${WRAP_PROGRAM}. Then run the job once.`,
  ],
  caller_ambiguous: [
    'Both versions came from {program}, and {version} was last seen {at}. The requests may come from two programs, one of which has not switched.',
    decide`Find the job that sends {version} with ${SCAN}, unless you have just fixed it. Once {version} has been unused for a quiet window, the rotation status shows when this item will clear.`,
  ],
  callers_forgotten: [
    'The hub’s list of callers was full or damaged, so a caller that has not switched may be missing from it.',
    decide`Check jobs that run less often than the quiet window, or set a longer quiet window: ${option(onHub('secret policy', SECRET, '--quiet-window', '8d'))}. This item stays listed until the rotation ends.`,
  ],
  hosts_vanished: [
    'Hosts of this pool disappeared without sending a complete final report, so their last callers are unknown. Affected hosts: {count}.',
    decide`Run ${option(onHost('agent leave'))} when a host shuts down, or set \`leave_on_stop\`. Hosts that are already gone stay listed during this rotation.`,
  ],
  service_vanished: [
    'This service may still run on hosts that have vanished: {place}. It receives no new version on those hosts.',
    decide`If the service is still running, start the agent on those hosts. If the machines no longer exist, retire the service: ${option(onHub('secret retire-dependent', SECRET, SERVICE_ID, ...WITH_REASON))}`,
  ],
  store_orphaned: [
    'No agent updates the store {place}, so programs that read it keep their current version.',
    decide`Add the store to \`token_files\` on a host that has the secret, or annotate a Secret that \`adopt_from\` covers. If nothing reads the store, retire it: ${option(onHub('secret retire-dependent', SECRET, SERVICE_ID, ...WITH_REASON))}`,
  ],
  store_excluded: [
    'The store {place} is not updated while the host that writes it is offline or suspended.',
    wait`The agent updates the store when the host returns. ${TAKE_OVER_STORE}`,
  ],
  dependents_forgotten: [
    'The hub’s list of dependents was full or damaged, so a store or service that has no agent may be missing from it.',
    decide`Check that each store and service has an agent, then run ${option(onHub('secret retire-dependent', SECRET, SERVICE_ID, ...WITH_REASON))}`,
  ],
  names_unused: [
    'No host has joined under {count} of the names in a join token. A machine that has not joined may still use the token that you imported.',
    decide`Start the agents on those machines, or remove each unused name: ${option(onHub('host remove', input('NAME')))}.`,
  ],
  period_missed: [
    'This verifier recorded its callers for only a part of the rehearsal.',
    decide`Rehearse again: ${option(onHub('rotation rehearse', SECRET))}.`,
  ],
  coverage_unknown: [
    'The agent is too old to report what its checks cover.',
    repair('upgrade')`Upgrade the agent, then run ${SCAN}.`,
  ],

  logins_unseen: [
    'The issuer sees only open connections, so a job that connects briefly is invisible: {place}.',
    decide`Before you advance, check that such jobs receive the credential from Rollcall.`,
  ],
  usage_unsupported: [
    'The issuer cannot tell who uses the old version.',
    decide`Before you advance, look up when the old version was last used in the system that accepts it.`,
  ],
  logins_unlogged: [
    'The issuer cannot see short connections: {place}.',
    repair(
      'settings',
    )`Turn on \`log_connections\`, and point the issuer’s \`log\` at the server log, or set \`log_query\` or \`log_command\`. Restart its agent after changing these: see docs/reference/postgresql.md.`,
  ],
  standby_unseen: [
    'The server uses replication, and the issuer has no usage data{fromPlace}.',
    repair(
      'settings',
    )`Add each replica to the issuer’s \`replicas\`, or to \`ignore_replicas\` if no program uses it, and restart the issuer’s agent. For PostgreSQL, also give the issuer the replicas’ logs: see docs/reference/postgresql.md.`,
  ],
  pooler_unseen: [
    'The issuer cannot see the clients of {place}, so an idle client may still use the old login.',
    repair(
      'settings',
    )`Add PgBouncer’s admin console to the issuer’s \`pgbouncer\`, and restart its agent. If you do not add the console, \`RECONNECT\` closes PgBouncer’s idle connections. With another pooler, check its clients before you advance: see docs/reference/postgresql.md.`,
  ],
  sessions_unseen: [
    'Sessions with the leaked login may still be open at {place}, where the issuer cannot ensure that they are terminated.',
    repair(
      'external',
    )`Terminate those sessions yourself. To let the issuer terminate them next time, list that server in the issuer’s settings, such as \`replicas\`, and restart its agent.`,
  ],
  login_untested: [
    'The host switches without a test of the new login, because its agent cannot log in with either version: {place}.',
    decide`Check that the database allows the new login from the addresses where the host’s programs run.`,
  ],
  login_unproven: [
    'The database may reject programs that use the new login: {place}.',
    decide`Allow all of the issuer’s \`logins\` in that rule, and reload the server. This item then clears if the issuer has permission to read the rules, which a superuser grants with the script from ${option(onHost('agent issuer-setup', SECRET))}. On a managed server, check the rule yourself, and run ${option(onHub('rotation advance', SECRET))}.`,
  ],
  logins_forgotten: [
    'The issuer cannot list all the programs whose last login used the old version, because there are too many.',
    decide`Check jobs that run less often than the quiet window.`,
  ],

  path_mounted: [
    'A container has mounted a copy of this token file that the agent cannot update: {place}.',
    repair(
      'program',
    )`Mount the parent directory of the token file instead, and restart the container. The agent notices within a minute.`,
  ],
  mounts_hidden: [
    'The agent cannot see the processes of other users, so it cannot tell whether a container mounts this token file.',
    repair(
      'host',
    )`Run the agent as root with CAP_SYS_PTRACE and outside any sandbox, or mount /proc without \`hidepid\`. Except with \`hidepid=ptraceable\`, it is also enough to add the agent to the group in the \`gid\` mount option of /proc.`,
  ],
  store_unread: [
    'The agent passes the token to a command, and cannot read the stored value back to verify it.',
    decide`Set \`store_read_command\`, and run ${AGENT_RELOAD} on the host. Or check the store yourself.`,
  ],
  file_copy_undecided: [
    'A managed file contains a copy of the secret that will keep the old version: {place}.',
    decide`On {host}, ${onHost('service connect', FILE, '--dry-run')} lists the copies in the file. Connect the file again, with --place NAME for each setting that must change, and --skip NAME for the others.`,
  ],
  file_reverted: [
    'Another tool has written an old version back into {place}, and the agent has corrected the file.',
    repair(
      'program',
    )`Configure that tool, such as Ansible or Puppet, not to change the lines that contain the secret. This item clears a day after the tool’s last write. To keep a manual edit, first run ${option(onHost('service pause', FILE))} on {host}.`,
  ],
  path_shared: [
    'Another agent also writes {place}.',
    repair(
      'settings',
    )`Give each agent a new path, run ${AGENT_RELOAD} for each, then point their programs at the new paths. The old files stay until their token is disabled.`,
  ],
  token_too_long: [
    'The token is too long for {place}, so nginx rejects it.',
    decide`Rotate to a generated token, or make nginx ask the agent to check each token (a check call).`,
  ],

  connections_open: [
    'Connections that may have been opened with {version} are still open: {count}{fromPlace}.',
    decide`Switch the callers that you know, then close the connections: see docs/guides/respond-to-a-leak.md#end-open-connections.`,
  ],
  connections_unknown: [
    'The agent cannot see the open connections of the proxy.',
    decide`Point \`probe_url\` at the proxy’s own port, in the agent’s network namespace, and run ${AGENT_RELOAD}. Otherwise this item stays listed, and you must close the proxy’s connections after the disable phase.`,
  ],
  log_unreadable: [
    'The agent cannot read the access log {place}.',
    repair('settings')`Check \`access_log\` and its permissions.`,
  ],
  log_malformed: [
    'The agent could not parse {count} of the lines in {place}, so the quiet window restarted.',
    repair(
      'program',
    )`Use the log format in docs/reference/services.md, and reload the proxy. This item stays listed for three minutes after the last such line.`,
  ],
  log_lost: [
    'A part of the access log {place} disappeared before the agent could read it.',
    decide`Keep rotated log files in the same directory, either uncompressed or compressed with gzip or zstd. This item stays listed until the rotation ends. Before you advance, check the jobs that ran during the gap.`,
  ],
  log_truncated: [
    'The access log {place} was copied and truncated during this rotation, which can lose lines.',
    decide`Rotate the log by renaming it, not with \`copytruncate\`. This item stays listed until the rotation ends. Before you advance, check the jobs that ran when the log was truncated.`,
  ],
  pods_lost: [
    'The quiet window keeps restarting: for {count} h, pods have been killed before they reported their last callers, most recently {place}.',
    repair(
      'program',
    )`Find what kills them, such as a memory limit, a liveness probe or a lost node. This item clears once a full quiet window has elapsed.`,
  ],
  usage_refused: [
    'The agent refused {count} of the service’s usage reports, so the quiet window restarted.',
    repair(
      'program',
    )`Correct the reports: see docs/reference/services.md#the-socket. This item stays listed for three minutes after the last such report.`,
  ],
  usage_incomplete: [
    'The agent’s last probes are missing from the usage that the service reports.',
    repair('program')`Check that every instance reports every request, without sampling or long buffering.`,
  ],

  path_missing: [
    '{place} is in `scan_paths`, but does not exist.',
    repair('settings')`Correct \`scan_paths\`, run ${AGENT_RELOAD} on the host, then run ${SCAN}.`,
  ],
  nothing_searched: [
    'The agent searched no files{inPlace}.',
    repair(
      'settings',
    )`Set \`scan_paths\` to the directories that configure programs and jobs, run ${AGENT_RELOAD} on the host, then run ${SCAN}.`,
  ],
  processes_hidden: [
    'The agent cannot see the processes of other users.',
    repair(
      'host',
    )`Run the agent as root with CAP_SYS_PTRACE and outside any sandbox, or mount /proc without \`hidepid\`, then run ${SCAN}.`,
  ],
  process_missing: [
    'Process {place} is in `scan_processes`, but does not exist, or the kernel does not list its children.',
    repair('settings')`Correct \`scan_processes\`, run ${AGENT_RELOAD} on the host, then run ${SCAN}.`,
  ],
  mount_skipped: [
    'The agent did not search the network or FUSE mount {place}.',
    repair(
      'settings',
    )`Add the mount to \`scan_paths\`, run ${AGENT_RELOAD} on the host, then run ${SCAN}. The setting replaces the default paths, so list those too.`,
  ],
  path_hidden: [
    'systemd hides {place} from the agent.',
    repair(
      'host',
    )`Use \`ProtectHome=read-only\` and remove the path from \`InaccessiblePaths=\`, restart the agent, then run ${SCAN}.`,
  ],
  namespace_empty: [
    'The namespace {place} is empty or does not exist.',
    repair('settings')`Correct \`scan_namespaces\`, run ${AGENT_RELOAD} on the host, then run ${SCAN}.`,
  ],
  link_unfinished: [
    'The scan timed out in {place}, the target of a symbolic link.',
    repair('settings')`Narrow \`scan_paths\` to leave out the link, run ${AGENT_RELOAD} on the host, then run ${SCAN}.`,
  ],
  token_not_held: [
    'The agent did not have the token when it scanned for copies.',
    repair('host')`Check that the host receives its secrets with ${SHOW_HOST}, then run ${SCAN}.`,
  ],
  more_gaps: ['The scan has {count} more gaps.', repair('settings')`Fix the listed gaps, then run ${SCAN}.`],
};
