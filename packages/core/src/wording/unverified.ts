/** Gives the cause of each item that Rollcall cannot verify, and the remedy that makes it verifiable. */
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

export const TAKE_OVER_STORE: string =
  'If the host stays away, another agent can take the store over: see docs/guides/secret-stores.md#move-a-store.';

/** `fillFacts` replaces the words in braces. */
export const unverifiedAdvice: Readonly<Record<string, Advice>> = {
  no_service: [
    'No service is probed. Rollcall cannot tell which tokens your programs accept, or who calls them.',
    decide`If your own server checks it, run ${connect()} on a terminal of its host. If that finds nothing to connect, test the server from a client’s host with ${option(onHost('service connect', UNIT, '--check', input('COMMAND')))}. Add --secret if that unit has several secrets, and --set-command if the server stores the secret itself. A vendor cannot know a generated value, so for its key run ${option(onHub('secret declare', SECRET, '--expires', 'never'))}.`,
  ],
  one_version: [
    'Its check has not shown that the server accepts both versions. With only one, it rejects each caller that switches before or after it.',
    decide`If the server can accept a second token, connect it with --secondary. Otherwise, keep the interruption short with a cutover: ${option(onHub('secret policy', SECRET, '--switch', 'together'))}. If Rollcall does not manage the server, start the rotation with --value-file, give the server that value yourself, run ${SERVICE_CHECK} on {host}, and advance at once. If the server never gets the new version, its callers fail for about a minute, until hosts return to the old one.`,
  ],
  probe_missing: [
    'A program checks tokens with this token file, but nothing probes it or reports its callers.',
    decide`Add \`probe_url\` or \`probe_command\` to its entry in \`token_files\`, and run ${AGENT_RELOAD} on its host. Or check it yourself before each phase ends. For an adopted Kubernetes Secret, set \`rollcall/probe\`, or \`rollcall/send\` if the unprobed pods only send the token.`,
  ],
  no_program: [
    'No program gets this secret from Rollcall, so none would learn its new version.',
    run`Run ${SCAN}, and the commands that it prints.`,
  ],
  host_unconnected: [
    'The secret is assigned here by name, but no program is connected, and the search has found no copy. One may be encrypted, hashed, or in a database.',
    decide`On {host}, connect the program that uses it: ${connect(UNIT)}. If none does, run ${option(onHub('secret unassign', SECRET, HOST))} while no rotation runs.`,
  ],
  reader_unconnected: [
    'At the last search, these running programs were not connected, and would probably keep the old version: {place}.',
    repair(
      'input',
    )`Run ${SCAN}, and the commands that it prints. If a program does not use the secret, dismiss its copy. Then scan again.`,
  ],
  edit_pending: [
    'The only running instance of a service would restart with an edit that it has not started with: {place}. If the edit is broken, the service goes down.',
    decide`Prove the edit with a restart on {host}: \`{restart}\`.`,
  ],
  list_missing: [
    'Its programs may have only one version of the key, and could not read what the other one signed or encrypted.',
    repair(
      'input',
    )`Look up in which variable they read further keys, and whether as comma, space or json: ${onHub('secret declare', SECRET, '--list', input('VARIABLE=FORMAT'))}. If there is none, see docs/guides/rotate-a-key.md#the-list.`,
  ],
  reencryption_partial: [
    'Unlike other instances of the service {place}, this one cannot re-encrypt. Data that only it has would become unreadable.',
    repair(
      'program',
    )`Give it the same \`--reencrypt\` and \`--verify\`, and restart it. Shared data is still re-encrypted only once.`,
  ],
  reencryption_unproven: [
    'The `--verify` of the service {place} also succeeds with the wrong key, so it proves nothing.',
    repair(
      'program',
    )`Make it decrypt all data with only the keys in its variables, and restart the service. Without any data, this is harmless.`,
  ],
  certificate_unprobed: [
    'Nothing checks which certificate this program serves.',
    decide`Add \`probe_url: https://ADDRESS:PORT\` to its entry in \`token_files\`, and run ${AGENT_RELOAD} on its host. If it is only a client, or uses the Workload API, check it yourself.`,
  ],
  certificate_unreported: [
    'The host has not reported which certificates its programs serve.',
    repair('upgrade')`Wait for its next heartbeat. Upgrade its agent if that has release 0.3.0 or earlier.`,
  ],
  jwt_key_recent: [
    'Verifiers that poll the hub for JWT keys may lack the new key until {until}.',
    wait`Wait until then, or refresh their keys before you advance.`,
  ],
  caller_unseen: [
    'This caller has no agent, so Rollcall cannot tell which version it has.',
    decide`Once hosts have switched, give it the token from a token file. Or run an agent on its machine. This stays listed until you unassign the caller after the rotation.`,
  ],
  caller_not_switched: [
    'The last request from {program} used {version}, {at}. If it still has that version, it will be rejected.',
    decide`If it is a job, connect it: ${SCAN} prints the command. If that finds no copy, start it with ${WRAP_PROGRAM}. Then run it once.`,
  ],
  caller_ambiguous: [
    'Both versions came from {program}, {version} last {at}. These may be two programs, of which one has not switched.',
    decide`Unless you have just fixed it, find the job with ${SCAN}. After a quiet window without {version}, the status says when this clears.`,
  ],
  callers_forgotten: [
    'The hub’s list of callers was full or damaged, so it may lack one that has not switched.',
    decide`Check jobs that run less often than the quiet window, or set a longer one: ${option(onHub('secret policy', SECRET, '--quiet-window', '8d'))}. This stays listed until the rotation ends.`,
  ],
  hosts_vanished: [
    'Hosts of this pool are gone without a complete last report, so their last callers are unknown: {count}.',
    decide`Run ${option(onHost('agent leave'))} when a host shuts down, or set \`leave_on_stop\`. Hosts that are already gone stay listed during this rotation.`,
  ],
  service_vanished: [
    'This service may still run on hosts that have vanished: {place}. It gets no new version there.',
    decide`If it runs, start the agent there. If the machines are gone: ${option(onHub('secret retire-dependent', SECRET, SERVICE_ID, ...WITH_REASON))}`,
  ],
  store_orphaned: [
    'No agent updates the store {place}, so its readers get no other version.',
    decide`Add the store to \`token_files\` on a host that has the secret, or annotate a Secret that \`adopt_from\` names. If nothing reads it: ${option(onHub('secret retire-dependent', SECRET, SERVICE_ID, ...WITH_REASON))}`,
  ],
  store_excluded: [
    'The store {place} keeps its version while its host is offline or suspended.',
    wait`The agent updates the store when it returns. ${TAKE_OVER_STORE}`,
  ],
  dependents_forgotten: [
    'The hub’s list of dependents was full or damaged, so it may lack a store or service without an agent.',
    decide`Check that each store and service has an agent, then run ${option(onHub('secret retire-dependent', SECRET, SERVICE_ID, ...WITH_REASON))}`,
  ],
  names_unused: [
    'No host has joined under {count} of the names in a join token. Such a machine may have the imported token.',
    decide`Start their agents, or remove each spare name: ${option(onHub('host remove', input('NAME')))}.`,
  ],
  period_missed: [
    'This verifier recorded its callers for only a part of the rehearsal.',
    decide`Rehearse again: ${option(onHub('rotation rehearse', SECRET))}.`,
  ],
  coverage_unknown: [
    'The agent is too old to say what its evidence covers.',
    repair('upgrade')`Upgrade the agent, then run ${SCAN}.`,
  ],

  logins_unseen: [
    'The issuer sees only open connections, so a job that connects briefly is invisible: {place}.',
    decide`Check that such jobs get the credential from Rollcall, before you advance.`,
  ],
  usage_unsupported: [
    'The issuer cannot tell who uses the old version.',
    decide`Look up its last use in the system that checks it, before you advance.`,
  ],
  logins_unlogged: [
    'The issuer cannot see short connections: {place}.',
    repair(
      'settings',
    )`Turn on \`log_connections\`, and point the issuer’s \`log\` at the server log, or set \`log_query\` or \`log_command\`. Restart its agent after changing these: see docs/reference/postgresql.md.`,
  ],
  standby_unseen: [
    'The server replicates, and the issuer lacks usage data{fromPlace}.',
    repair(
      'settings',
    )`Add each replica to the issuer’s \`replicas\`, or an unused one to \`ignore_replicas\`, and restart its agent. For PostgreSQL, also give it their logs: see docs/reference/postgresql.md.`,
  ],
  pooler_unseen: [
    'The issuer cannot see the clients of {place}, so an idle one may still have the old login.',
    repair(
      'settings',
    )`Add PgBouncer’s admin console to the issuer’s \`pgbouncer\`, and restart its agent. Without the console, \`RECONNECT\` closes its idle connections. With another pooler, check its clients before you advance: see docs/reference/postgresql.md.`,
  ],
  sessions_unseen: [
    'Sessions with the leaked login may go on at {place}, where the issuer cannot make sure that they end.',
    repair(
      'external',
    )`End them there yourself. So that the issuer ends them next time, list that server in its settings, such as \`replicas\`, and restart its agent.`,
  ],
  login_untested: [
    'The host switches untested, because its agent cannot log in with either version: {place}.',
    decide`Check that the database admits the new login from where its programs run.`,
  ],
  login_unproven: [
    'Programs may be refused with the new login: {place}.',
    decide`Admit all of the issuer’s \`logins\` in that line, and reload the server. This clears if the issuer may read the rules: a superuser grants that with the script from ${option(onHost('agent issuer-setup', SECRET))}. On a managed server, check the rule yourself, and run ${option(onHub('rotation advance', SECRET))}.`,
  ],
  logins_forgotten: [
    'More programs last used the old version than the issuer can list.',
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
    )`Run the agent as root with CAP_SYS_PTRACE and outside any sandbox, or mount /proc without \`hidepid\`. Except with \`hidepid=ptraceable\`, the group in the \`gid\` option of /proc is enough.`,
  ],
  store_unread: [
    'The agent hands the token to a command, and cannot read it back.',
    decide`Set \`store_read_command\`, and run ${AGENT_RELOAD} on the host. Or check the store yourself.`,
  ],
  file_copy_undecided: [
    'A managed file has a copy that will keep the old version: {place}.',
    decide`On {host}, ${onHost('service connect', FILE, '--dry-run')} lists its copies. Connect it again, with --place NAME for each that must change, and --skip NAME for the others.`,
  ],
  file_reverted: [
    'Another tool has written an old version back into {place}, and the agent has repaired that.',
    repair(
      'program',
    )`Make that tool, such as Ansible or Puppet, leave the lines of the secret alone. This ends a day after its last write. To keep a manual edit, first run ${option(onHost('service pause', FILE))} on {host}.`,
  ],
  path_shared: [
    'Another agent also writes {place}.',
    repair(
      'settings',
    )`Give each agent a new path, run ${AGENT_RELOAD} for each, then point their programs at the new paths. The old files stay until their token is disabled.`,
  ],
  token_too_long: [
    'The token is too long for {place}, so nginx rejects it.',
    decide`Rotate to a generated token, or let nginx use the check call.`,
  ],

  connections_open: [
    'Connections that may have been opened with {version} are still open: {count}{fromPlace}.',
    decide`Switch the callers that you know, then end the connections: see docs/guides/respond-to-a-leak.md#end-open-connections.`,
  ],
  connections_unknown: [
    'The agent cannot see the open connections of the proxy.',
    decide`Point \`probe_url\` at the proxy’s own port, in the agent’s network namespace, and run ${AGENT_RELOAD}. Otherwise this stays listed: end its connections after the disable phase.`,
  ],
  log_unreadable: [
    'The agent cannot read the access log {place}.',
    repair('settings')`Check \`access_log\` and its permissions.`,
  ],
  log_malformed: [
    'The agent could not parse {count} of the lines in {place}, so the quiet window restarted.',
    repair(
      'program',
    )`Use the log format in docs/reference/services.md, and reload the proxy. This stays listed for three minutes after the last such line.`,
  ],
  log_lost: [
    'A part of the access log {place} was gone before the agent could read it.',
    decide`Keep rotated files in the same directory, plain or with gzip or zstd. This stays listed until the rotation ends, so check the jobs that ran then before you advance.`,
  ],
  log_truncated: [
    'The access log {place} was copied and truncated during this rotation, which can lose lines.',
    decide`Rotate it by renaming, not with \`copytruncate\`. This stays listed until the rotation ends, so check the jobs that ran then before you advance.`,
  ],
  pods_lost: [
    'The quiet window keeps restarting: for {count} h, pods have been killed before they reported their last callers, most recently {place}.',
    repair(
      'program',
    )`Find what kills them, such as a memory limit, a liveness probe or a lost node. This clears once a quiet window ends.`,
  ],
  usage_refused: [
    'The agent refused {count} of the service’s usage reports, so the quiet window restarted.',
    repair(
      'program',
    )`Correct the reports: see docs/reference/services.md#the-socket. This stays listed for three minutes after the last such report.`,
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
    'The search ran out of time in {place}, the target of a symbolic link.',
    repair('settings')`Narrow \`scan_paths\` to leave out the link, run ${AGENT_RELOAD} on the host, then run ${SCAN}.`,
  ],
  token_not_held: [
    'The agent did not have the token when it searched.',
    repair('host')`Check its deliveries with ${SHOW_HOST}, then run ${SCAN}.`,
  ],
  more_gaps: ['The search has {count} more gaps.', repair('settings')`Fix the listed gaps, then run ${SCAN}.`],
};
