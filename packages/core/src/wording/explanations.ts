/** What blocks a rotation or keeps a fleet from being ready: one sentence and the fix for each code. */

import type { HostProblemCode } from '../rotation/index.ts';
import type { TimedCode } from '../rotation/model/blocker.ts';
import {
  type Advice,
  AGENT_PROBE,
  AGENT_STATUS,
  HUB_STATUS,
  LIST_AUTH_METHODS,
  type Remedy,
  SCAN,
  SHOW_HOST,
  SHOW_PIN,
  SHOW_SECRET,
  spellOut,
} from './steps.ts';

const wait: Remedy = ['Wait a few heartbeats. If this persists, run {next} on the host.', AGENT_STATUS];
const askAgent: Remedy = ['Run {next} on the host, and fix what it reports.', AGENT_STATUS];
const probe: Remedy = ['Check which program listens there: run {next} on the host.', AGENT_PROBE];
const readLog = 'If this persists, check the hub’s log.';

/** `fillIn` replaces SECRET and the words in braces, and in commands also HOST. Commands have no quotes, because it adds them. */
export const blockerAdvice: Readonly<Record<HostProblemCode, Advice>> = {
  host_not_joined: [
    'The host has not joined yet.',
    'Start its agent with the join token, or remove the host: `rollcall host remove HOST`.',
  ],
  host_suspended: [
    'The host is suspended.',
    'If you trust it again, run `rollcall host resume HOST`. Otherwise, evict it, or continue without it: `rollcall rotation exclude SECRET HOST --reason TEXT`.',
  ],
  host_key_missing: [
    'The hub has no pinned key for this host, so it cannot deliver anything.',
    'Create a join token with `rollcall host rejoin HOST`, and run `rollcall agent join FILE --rejoin` on the host.',
  ],
  host_key_invalid: ['The host published an invalid key.', ...askAgent],
  key_change_pending: [
    'The host published a key that differs from its pinned key.',
    'See what to check before you approve or reject the new key: {next}.',
    SHOW_PIN,
  ],
  host_data_damaged: ['The host’s database records are corrupt.', 'See the damage and the repair: {next}.', SHOW_HOST],
  host_offline: [
    'The hub is waiting for a heartbeat from this host. Last seen: {at}.',
    'Check {next} first: the hub needs its database to record heartbeats. Then start the agent, or continue without the host: `rollcall rotation exclude SECRET HOST --reason TEXT`. Requests to and from programs that still run there can then fail.',
    HUB_STATUS,
  ],
  certificate_not_presented: [
    'The host has used mTLS, but its heartbeats now have no certificate. The hub ignores their reports.',
    'Run {next} on the host. If the agent is stopped, someone else has its host token: see docs/guides/respond-to-a-leak.md. If it cannot use mTLS: `rollcall auth-method deny mtls --host HOST --reason TEXT`.',
    AGENT_STATUS,
  ],
  host_ahead: [
    'The host has newer tokens than the hub knows, probably because the database was restored.',
    'Do not roll back yet. See how many hosts are ahead, and what to do: {next}.',
    SHOW_SECRET,
  ],
  host_cloned: [
    'The host is cloned: the reports of the copy can replace those of the original.',
    'Do not exclude the service, because that could hide its callers. Find both machines with `rollcall audit list --action host.cloned`, then follow docs/guides/recover-a-host.md#cloned.',
  ],
  delivery_refused: ['The host rejected its delivery{problem}.', ...askAgent],

  report_missing: ['The host has not reported its listener and token files since the hub started.', ...wait],
  switch_pending: ['The hub has not told this host to switch yet.', 'Wait: hosts switch in batches.'],
  version_unused: ['The host has not used {version} yet.', ...wait],
  switched_back: [
    'The host used another version after it had switched.',
    'Look for a second agent with the same identity, or for a restored disk: {next}.',
    SHOW_HOST,
  ],
  disable_unconfirmed: ['The host has not confirmed yet that it rejects the old version.', ...wait],
  release_unconfirmed: ['This token was unassigned from the host, but the host may still use it.', ...wait],
  token_file_outdated: ['The program of the token file {tokenFile} does not have {version} yet{problem}.', ...askAgent],
  token_file_not_reloaded: [
    'The host has not confirmed the update of the token file {tokenFile} yet{problem}.',
    ...askAgent,
  ],
  restart_waiting: [
    'The program of the token file {tokenFile} waits for its turn to restart, until its service is up on {waitsFor}.',
    'If this persists, run {next} on that host, or continue without it: `rollcall rotation exclude SECRET {waitsFor} --reason TEXT`.',
    AGENT_STATUS,
  ],
  instance_down: [
    'Rollcall restarts no instance of the service {place}, because the one on {waitsFor} is down.',
    'Start it on that host, or continue without it: `rollcall rotation exclude SECRET {waitsFor} --reason TEXT`.',
  ],

  listener_closed: ['The host’s listener is closed.', ...askAgent],
  listener_not_probed: [
    'The host’s listener has not been probed in this phase yet.',
    'If this persists, check that the hub can connect to the listener, and run {next} on the host.',
    AGENT_STATUS,
  ],
  probe_unanswered: [
    'The hub got no usable answer when it probed this verifier{problem}.',
    'Check that the hub can connect to it and trusts its certificate. The hub retries, and logs each failure with its reason.',
  ],
  any_token_accepted: ['The listener accepts any token.', ...probe],
  version_rejected: ['The listener rejects {version}, which callers may use.', ...probe],
  version_accepted: ['The listener still accepts {version}.', ...probe],
  usage_unknown: ['The host has not recently reported whether callers still use the old version.', ...wait],
  old_version_used: [
    'It received {version} from {program}, {at}.',
    'Unless that program has just switched, connect it: {next} prints the command. If that finds no copy, start it with `rollcall run --secret SECRET -- PROGRAM`. If {version} stays unused, the phase can end at {until}.',
    SCAN,
  ],
  old_version_counted: [
    'Its own counter shows a request with {version}, {at}. The counter does not say who sent it.',
    'Look for that caller in the log of the server, and connect it: {next} lists the copies on hosts with an agent. If {version} stays unused, the phase can end at {until}.',
    SCAN,
  ],
  quiet_window: [
    'The quiet window has not elapsed yet.',
    'Wait. If the old credential stays unused, the phase can end at {until}.',
  ],

  service_missing: [
    'The host stopped reporting this service during the rotation.',
    'Add it to `token_files` again. If it is gone, continue without it: `rollcall rotation exclude SECRET HOST/NAME --reason TEXT`.',
  ],
  service_not_probed: [
    'The hub does not know yet which tokens this service accepts{problem}.',
    'If this persists, check that the service is running and that its probe URL is correct.',
  ],
  usage_unreported: [
    'The service accepts this token, but does not report who uses it.',
    'Connect it with a front or with --usage-metric (docs/guides/connect-a-service.md). If it is connected, read the agent’s log and check that its state directory is writable. Or continue without it: `rollcall rotation exclude SECRET HOST/NAME --reason TEXT`.',
  ],
  scan_pending: ['The host is still scanning for copies of the old version.', ...wait],
  scan_timed_out: [
    'The search for copies of the old version timed out.',
    'Narrow `scan_paths` in the agent configuration, run `rollcall agent reload` on the host, then run `rollcall secret scan SECRET`.',
  ],
  path_unreadable: [
    'The agent could not search for copies of the old version in {place}{more}.',
    'Give the agent read access, then run {next}. If no copy is there, dismiss the path: `rollcall secret dismiss SECRET HOST:PLACE --reason TEXT`.',
    SCAN,
  ],
  many_paths_unreadable: [
    'The agent could not read many of the paths that it searches for copies of the old version.',
    'Run the agent as root or narrow its `scan_paths`, restart it, then run `rollcall secret scan SECRET`.',
  ],
  many_copies: [
    'The host has more copies of tokens than it can list, and some may be of {version}.',
    'Fix the listed copies, or narrow `scan_paths` and run `rollcall agent reload`. Then run `rollcall secret scan SECRET`. If the agent is older than the hub, upgrade it first.',
  ],
  copy_found: [
    'There is a copy of {version} in {place}{more}. Programs that use it will be rejected.',
    'See the fix for each copy, or how to dismiss an unused one: {next}. Repeat that after each change.',
    SCAN,
  ],

  delivery_unconfirmed: ['The host has not confirmed yet that it has the new version.', ...wait],
  signatures_valid: [
    'Signatures of {version} have not reached the end of their lifetime.',
    'Wait. Once every program has switched, the phase can end at {until}.',
  ],
  reencryption_missing: [
    'Data may still need {version}, and no program can re-encrypt it.',
    'For each program that has data, run `rollcall service connect UNIT --reencrypt COMMAND --verify COMMAND`. If the unit has a wrapper, repeat its other flags. Without a unit, add both flags and `--name NAME` to its `rollcall run`, and restart it.',
  ],
  reencryption_stopped: [
    'The service {place} is not running, so it cannot re-encrypt its data.',
    'Start it. If its data on this host is gone, run this there as its user: `rollcall run --secret SECRET --name {place} --restart -- sleep 30`.',
  ],
  reencryption_pending: [
    'The service {place} has not re-encrypted its data yet.',
    'Wait: programs do that one after another, once all have switched.',
  ],
  reencryption_running: [
    'The service {place} is re-encrypting and verifying its data.',
    'Wait. If that takes too long, read its log. A restart of the service starts the commands again.',
  ],
  reencryption_failed: [
    'The command of `--reencrypt` failed for the service {place}. Programs keep both keys.',
    'Read the log of that service, and fix the cause. Rollcall retries after a minute, then less often. Restart the service to retry now.',
  ],
  old_key_needed: [
    'The service {place} has re-encrypted its data, but `--verify` fails with only the key that stays. Programs keep both keys.',
    'Read the log of that service, and make `--reencrypt` cover the remaining data. Move data that needs an even older version aside until the rotation ends. Rollcall retries after a minute, then less often. Restart the service to retry now.',
  ],

  issuer_gone: [
    'The host of the issuer is evicted, suspended or no longer registered.',
    'List the secret under `issuers` on another host, restart that agent, and run `rollcall secret issuer SECRET NEW_HOST`. A running rotation then continues.',
  ],
  issuer_silent: [
    'The issuer does not report.',
    'Check that its agent lists the secret under `issuers`, and restart that agent. Or choose another host that lists it: `rollcall secret issuer SECRET HOST`.',
  ],
  issuer_report_pending: ['The issuer has not reported the result of this step yet.', ...wait],
  issued_value_unusable: [
    'The hub cannot use the value that the issuer created: {place}.',
    'The issuer destroys that value. Fix the cause, and repeat the command that started the rotation.',
  ],
  issuer_problem: [
    'The issuer failed at this step: {place}.',
    'The issuer retries by itself once you have fixed that. What it needs is in docs/reference/issuers.md.',
  ],
  login_test_pending: ['The host has not tested the new login yet.', ...wait],
  new_login_refused: [
    'From this host, the old login works, but {version} fails: {place}.',
    'Admit the new login wherever the old one is named: in pg_hba.conf (then reload the server), in the users of a pooler or proxy, or in the hosts of a MySQL account. The host tries again within a minute.',
  ],
  old_login_connected: [
    'There are open connections with {version} from {program}.',
    'Make that program reconnect with its token file. If it keeps a pool, close its idle connections too.',
  ],
  revoke_by_hand: [
    'It is time to revoke {version}, which still works.',
    'Revoke it where you created it. The phase ends when the issuer sees that it is refused.',
  ],
  agent_outdated: [
    'The agent is too old for a secret with named fields.',
    'Upgrade it, or continue without the host: `rollcall rotation exclude SECRET HOST --reason TEXT`.',
  ],

  bundle_outdated: [
    'The host has not reported the current trust bundle.',
    `${wait[0]} Give a host without an agent the output of \`rollcall authority bundle\`, then exclude that host.`,
    AGENT_STATUS,
  ],
  certificate_files_outdated: [
    'A program on the host has not loaded its new certificate or trust bundle.',
    'If this lasts, run {next} on the host. It shows which token file is not written or reloaded.',
    AGENT_STATUS,
  ],
  certificate_outdated: ['The host has not replaced all of its certificates yet.', ...wait],
  clock_unsynchronized: [
    'The host has not replaced its certificates, and its clock is wrong.',
    'Synchronize its clock. {next} prints the difference.',
    SHOW_HOST,
  ],
  old_certificate_served: [
    'The program of the token file {tokenFile} still serves a certificate of the outgoing authority.',
    'Reload or restart the program. Then fix the reload of that token file, because renewals need it too.',
  ],
  certificate_probe_failed: [
    'The probe of the token file {tokenFile} did not get its certificate: {place}.',
    'Start the program, or correct `probe_url` or `probe_command` and run `rollcall agent reload` on the host.',
  ],
  old_certificates_valid: [
    'Programs may still use certificates of the old version.',
    'Wait until {until}, when these certificates expire or the quiet window ends.',
  ],

  hub_not_probed: ['The hub has not probed itself in this phase yet.', readLog],
  hub_probe_failed: ['The hub rejected a valid credential when it probed itself.', readLog],
  replica_missing: ['No replica of the hub is running.', 'Start one: `rollcall hub start --config FILE`.'],
  replica_silent: [
    'This replica of the hub has stopped or cannot reach the database.',
    'Check its log. The other replicas stop waiting for it within a minute.',
  ],
  replica_outdated: [
    'This replica of the hub has not applied this phase yet.',
    'If this persists, restart the replica.',
  ],
  trust_record_unwritable: [
    'The hub cannot write its trust record{problem}, so a restore would undo the next phase.',
    'Check the disk, owner and mode of `trust_record`. The hub retries by itself.',
  ],

  host_token_denied: [
    'The hub does not accept host tokens from this host.',
    'Accept them: `rollcall auth-method allow host-token --host HOST --reason TEXT`.',
  ],
  host_token_unused: [
    'The host has not used a host token yet.',
    'Create a join token with `rollcall host rejoin HOST`, and run `rollcall agent join FILE --rejoin` on the host. A host without an agent needs its own token: `rollcall host token HOST`.',
  ],
  host_token_used: [
    'The hub received a host token without a valid certificate from {program}, {at}.',
    'Move that program to mTLS, or allow host tokens for its host. Without more such requests, the phase can end at {until}.',
  ],
  host_token_accepted: ['The hub still accepts requests with only a host token.', 'See {next}.', LIST_AUTH_METHODS],
  mtls_denied: [
    'The hub does not accept mTLS from this host.',
    'Accept it: `rollcall auth-method allow mtls --host HOST --reason TEXT`.',
  ],
  mtls_unused: [
    'The hub has not seen the host with a certificate that is still valid.',
    'The host needs a running agent and a confirmed pin. See {next}.',
    SHOW_HOST,
  ],
  shared_token_used: [
    'The hub received a request with only a shared token from {program}, {at}.',
    'Give that program a host token. If no more such requests arrive, the phase can end at {until}.',
  ],
  shared_token_accepted: ['The hub still accepts requests with only a shared token.', 'See {next}.', LIST_AUTH_METHODS],

  pool_expiry_paused: [
    'Many hosts of the pool fell silent at once, which may be a partition, so they do not expire yet.',
    'If they are gone, run `rollcall pool expire {place}`.',
  ],
  pool_hosts_returning: [
    'The hub was restored, and hosts that joined the pool after the backup may still return.',
    'Wait until {until}. If all running hosts are back, run `rollcall pool expire {place}`.',
  ],
  old_version_not_restored: [
    'You supplied the new value, so you may also have given it to this server. Its check has not shown that it accepts {version} again.',
    'Give the server the old value, and run `rollcall service check` on {host}. If the server reads a file that Rollcall manages, continue without that test: `rollcall rotation exclude SECRET HOST/NAME --reason TEXT`.',
  ],
  cutover_pending: ['The cutover {place}.', 'Wait: the hub takes each step by itself.'],
  cutover_drains: [
    'The service {place} has a drain command, so it cannot restart at the same moment as the other hosts.',
    'Connect it again without that command, or let hosts switch within the restart budget: `rollcall secret policy SECRET --unset switch`.',
  ],
  cutover_start_untestable: [
    'All instances of the service {place} would restart together, and Rollcall cannot first test that one of them still starts.',
    'That test needs a connected unit without a wrapper, and an agent of 0.7.0 or later. Connect one instance in that way, or let hosts switch within the restart budget: `rollcall secret policy SECRET --unset switch`.',
  ],
  set_command_pending: ['The agent has not confirmed yet that its set command has taken effect.', ...wait],
  set_command_excluded: [
    'This check has the set command, and the rotation excludes it. The server would keep the old version while its callers switch.',
    'Connect the set command on another host, or cancel the rotation: `rollcall rotation rollback SECRET --reason TEXT`.',
  ],
  set_command_failed: [
    'The set command has not made the server accept the version that its host sends: {place}.',
    'The agent tries again by itself. Run {next} on {host}, and fix what it reports. If the server accepts no known version, set its value by hand to the one in its clients’ files.',
    AGENT_STATUS,
  ],
  return_pending: [
    'Callers still send the new version, because servers must accept {version} again first.',
    'Wait: callers return by themselves once nothing else blocks the rollback.',
  ],
  deadline_pending: [
    'The old version is accepted until {until}.',
    'Wait, or set an earlier deadline: `rollcall rotation set-deadline SECRET --until TIME`.',
  ],
  empty_registry: ['No hosts are registered.', 'Add the first one: `rollcall host add NAME`.'],
  token_unassigned: ['No host or caller has this token.', 'Assign it: `rollcall secret assign SECRET HOST`.'],
};

/** Overrides for problems that concern a service rather than a host's listener. */
export const serviceAdvice: Partial<typeof blockerAdvice> = {
  any_token_accepted: [
    'The service accepts any token.',
    'Make it check the token, or use a probe URL that requires one.',
  ],
  version_rejected: [
    'The service rejects {version}, which callers may use.',
    'Make it accept every token in its token file. Check all of its instances.',
  ],
  version_accepted: [
    'The service still accepts {version}.',
    'Make it reload its token file. Check all of its instances.',
  ],
};

type Explanations = Readonly<Record<HostProblemCode, readonly [sentence: string, fix: string]>>;

/** The sentences and fixes as plain templates. */
export const explanations: Explanations = Object.fromEntries(
  Object.entries(blockerAdvice).map(([code, [sentence, ...remedy]]) => [
    code,
    [sentence, spellOut(...remedy)] as const,
  ]),
) as Explanations;

/** Completes "Waiting for". A program that waits for its turn to re-encrypt is named instead. */
export const periods: Readonly<Record<Exclude<TimedCode, 'reencryption_pending'>, string>> = {
  quiet_window: 'late uses of the old credential',
  pool_hosts_returning: 'hosts that joined after the backup',
  signatures_valid: 'signatures to expire',
  deadline_pending: 'the deadline',
  return_pending: 'servers to accept the old version again',
  old_certificates_valid: 'old certificates',
};
