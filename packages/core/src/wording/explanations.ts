/**
 * The texts that explain each blocker of a rotation, and each problem that keeps a fleet from being ready to rotate. A
 * blocker keeps a phase from finishing. `choose-advice.ts` selects an entry by its code.
 *
 * Each entry is a cause and a remedy. The template tag of the remedy says what resolves the problem: `wait` (time),
 * `waitOr` (time, with another remedy if it is stuck), `run` (the commands), `repair` (manual work by an operator), or
 * `decide` (an operator's choice).
 */

import type { Advice } from '../remedies/remedy.ts';
import { decide, repair, run, wait, waitOr } from '../remedies/remedy.ts';
import {
  AGENT_PROBE,
  AGENT_RELOAD,
  AGENT_STATUS,
  ASSIGN,
  AWAITED_HOST,
  EXPIRE_POOL,
  exclude,
  HOST,
  HOST_AND_PLACE,
  HUB_STATUS,
  input,
  onHost,
  onHub,
  option,
  place,
  ROLL_BACK,
  SCAN,
  SECRET,
  SERVICE_CHECK,
  SERVICE_ID,
  SET_DEADLINE,
  SHOW_HOST,
  UNIT,
  WITH_REASON,
  WRAP_PROGRAM,
} from '../remedies/steps.ts';
import type { HostProblemCode } from '../rotation/index.ts';
import type { TimedCode } from '../rotation/model/blocker.ts';

const askAgent = repair('host')`Run ${AGENT_STATUS} on the host, and fix what it reports.`;
const awaitAgent = waitOr(askAgent)`Wait a few heartbeats.`;
const probeListener = repair('host')`Check which program listens on that port: run ${AGENT_PROBE} on the host.`;

/** The cause and the remedy for each code. `fillFacts` replaces the placeholders in braces. */
export const blockerAdvice: Readonly<Record<HostProblemCode, Advice>> = {
  host_not_joined: [
    'The host has not joined yet.',
    decide`Start the host’s agent with the join token, or remove the host: ${option(onHub('host remove', HOST))}.`,
  ],
  host_suspended: [
    'The host is suspended.',
    decide`If you trust the host again, run ${option(onHub('host resume', HOST))}. Otherwise, evict it, or continue without it: ${exclude(HOST)}.`,
  ],
  host_key_missing: [
    'The hub has no pinned key for this host, so it cannot deliver secrets to the host.',
    repair(
      'input',
    )`Create a join token with ${onHub('host rejoin', HOST, '--token-out', input('FILE'))}, and run ${onHost('agent join', input('FILE'), '--rejoin')} on the host.`,
  ],
  host_key_invalid: ['The host published an invalid key.', askAgent],
  key_change_pending: [
    'The host published a key that differs from its pinned key.',
    decide`See what to check before you approve or reject the new key: ${onHub('pin show', HOST)}.`,
  ],
  host_data_damaged: [
    'The host’s database records are corrupt.',
    repair('input')`See what is damaged and how to repair it: ${SHOW_HOST}.`,
  ],
  host_offline: [
    'The hub is waiting for a heartbeat from this host. Last seen: {at}.',
    decide`Check ${HUB_STATUS} first: the hub needs its database to record heartbeats. Then start the agent, or continue without the host: ${exclude(HOST)}. If you exclude the host, requests to and from programs that still run on it can fail.`,
  ],
  certificate_not_presented: [
    'The host used mTLS before, but its heartbeats now arrive without a certificate. The hub ignores the reports in these heartbeats.',
    decide`Run ${AGENT_STATUS} on the host. If the agent is stopped, someone else is using its host token: see docs/guides/respond-to-a-leak.md. If the host cannot use mTLS, turn mTLS off for it: ${option(onHub('auth-method deny', 'mtls', '--host', HOST, ...WITH_REASON))}.`,
  ],
  host_ahead: [
    'The host has newer tokens than the hub, probably because the hub’s database was restored from a backup.',
    decide`Do not roll back yet. See how many hosts have newer tokens, and what to do: ${onHub('secret show', SECRET)}.`,
  ],
  host_cloned: [
    'The host is cloned: two machines use its identity, so reports from the clone can overwrite those from the original.',
    decide`Do not exclude the service, because that could hide its callers. Find both machines with ${onHub('audit list', '--action', 'host.cloned')}, then follow docs/guides/recover-a-host.md#cloned.`,
  ],
  delivery_refused: [
    'The host rejected the hub’s delivery of its secrets{problem}.',
    repair(
      'host',
    )`Run ${AGENT_STATUS} on the host, and fix what it reports. If the rotation is paused, resume it afterwards with ${option(onHub('rotation resume', SECRET))}.`,
  ],

  report_missing: ['The host has not reported its listener and token files since the hub started.', awaitAgent],
  switch_pending: ['The hub has not told this host to switch yet.', wait`Wait: hosts switch in batches.`],
  version_unused: ['The host has not used {version} yet.', awaitAgent],
  switched_back: [
    'The host used another version after it had switched to the new one.',
    repair('host')`Look for a second agent with the same identity, or for a restored disk: ${SHOW_HOST}.`,
  ],
  disable_unconfirmed: ['The host has not confirmed yet that it rejects the old version.', awaitAgent],
  release_unconfirmed: ['This token was unassigned from the host, but the host may still use it.', awaitAgent],
  token_file_outdated: [
    'The program that reads the token file {tokenFile} has not loaded {version} yet{problem}.',
    awaitAgent,
  ],
  token_file_not_reloaded: [
    'The host has not confirmed the update of the token file {tokenFile} yet{problem}.',
    awaitAgent,
  ],
  restart_waiting: [
    'The program that reads the token file {tokenFile} is waiting for a restart slot. It cannot restart until the same service is up on {waitsFor}.',
    wait`Wait: instances restart one at a time. If this persists, run ${{ ...option(AGENT_STATUS), on: 'awaitedHost' }} on that host, or continue without the host: ${exclude(AWAITED_HOST)}.`,
  ],
  instance_down: [
    'Rollcall does not restart any instance of the service {place}, because the instance on {waitsFor} is down.',
    decide`Start the service on that host, or continue without the host: ${exclude(AWAITED_HOST)}.`,
  ],

  listener_closed: ['The host’s listener is closed.', askAgent],
  listener_not_probed: [
    'The host’s listener has not been probed in this phase yet.',
    waitOr(
      repair('host')`Check that the hub can connect to the listener, and run ${AGENT_STATUS} on the host.`,
    )`Wait for the hub’s next probe.`,
  ],
  probe_unanswered: [
    'The hub got no usable answer when it probed this verifier{problem}.',
    repair(
      'host',
    )`Check that the hub can connect to the verifier and trusts its certificate. The hub retries, and logs each failure with its reason.`,
  ],
  any_token_accepted: ['The listener accepts any token.', probeListener],
  version_rejected: ['The listener rejects {version}, which callers may use.', probeListener],
  version_accepted: ['The listener still accepts {version}.', probeListener],
  usage_unknown: ['The host has not recently reported whether callers still use the old version.', awaitAgent],
  old_version_used: [
    'This server received {version} from {program}, {at}.',
    decide`Connect that program to Rollcall, unless this was a one-time request or the program has just switched: ${SCAN} prints the command. If the scan finds no copy of the secret, start the program with ${WRAP_PROGRAM}. If {version} stays unused, this stops blocking the rotation at {until}.`,
  ],
  old_version_counted: [
    'The server’s own usage counter shows a request with {version}, {at}. The counter does not identify the caller.',
    decide`Find that caller in the server’s log, and connect it to Rollcall: ${SCAN} lists the copies of the secret on hosts with an agent. If {version} stays unused, this stops blocking the rotation at {until}.`,
  ],
  quiet_window: [
    'The quiet window has not elapsed yet.',
    wait`Wait. If the old credential stays unused, the phase can end at {until}.`,
  ],

  service_missing: [
    'The host stopped reporting this service during the rotation.',
    decide`Add the service to \`token_files\` again. If it no longer exists, continue without it: ${exclude(SERVICE_ID)}.`,
  ],
  service_not_probed: [
    'The hub does not know yet which tokens this service accepts{problem}.',
    waitOr(
      repair(
        'program',
      )`Check that the service is running and that its probe URL is correct. Then run ${SERVICE_CHECK} on {host}.`,
    )`Wait for the next probe.`,
  ],
  usage_unreported: [
    'The service accepts this token, but does not report which callers use it.',
    decide`Connect the service with a front or with --usage-metric (docs/guides/connect-a-service.md). If it is already connected that way, read the agent’s log and check that the agent’s state directory is writable. Or continue without the service: ${exclude(SERVICE_ID)}.`,
  ],
  scan_pending: [
    'The host is still scanning for copies of the old version.',
    waitOr(
      repair(
        'host',
      )`Read the agent’s log, which says why a scan fails, and run ${AGENT_STATUS} on {host}. A program that has not restarted also delays the scan.`,
    )`Wait for the result, which usually takes less than a minute.`,
  ],
  scan_timed_out: [
    'The scan for copies of the old version timed out.',
    repair(
      'settings',
    )`Narrow \`scan_paths\` in the agent configuration, run ${AGENT_RELOAD} on the host, then run ${SCAN}.`,
  ],
  path_unreadable: [
    'The agent could not search for copies of the old version in {place}{more}.',
    repair(
      'host',
    )`Give the agent read access, then run ${SCAN}. If you know that the path contains no copy, dismiss the path: ${option(onHub('secret dismiss', SECRET, HOST_AND_PLACE, ...WITH_REASON))}.`,
  ],
  many_paths_unreadable: [
    'The agent could not read many of the paths that it searches for copies of the old version.',
    repair('settings')`Run the agent as root or narrow its \`scan_paths\`, restart it, then run ${SCAN}.`,
  ],
  many_copies: [
    'The scan found more copies of tokens on this host than the agent can list, and some may contain {version}.',
    repair(
      'settings',
    )`Fix the listed copies, or narrow \`scan_paths\` and run ${AGENT_RELOAD}. Then run ${SCAN}. If the agent is older than the hub, upgrade it first.`,
  ],
  copy_found: [
    'There is a copy of {version} in {place}{more}. Programs that use it will be rejected.',
    run`Run ${SCAN} to see how to fix each copy, or how to dismiss an unused one. Scan again after each change.`,
  ],

  delivery_unconfirmed: ['The host has not confirmed yet that it has received the new version.', awaitAgent],
  signatures_valid: [
    'Signatures that were made with {version} have not expired yet.',
    wait`Wait. Once every program has switched, the phase can end at {until}.`,
  ],
  reencryption_missing: [
    'Data may still be encrypted with {version}, and no program is set up to re-encrypt it.',
    repair(
      'input',
    )`For each program that stores encrypted data, run ${onHost('service connect', UNIT, '--reencrypt', input('COMMAND'), '--verify', input('COMMAND'))}. If the unit runs under a wrapper, also repeat the other flags that you connected it with. If the program has no unit, add both flags and \`--name NAME\` to its \`rollcall run\` command, and restart it.`,
  ],
  reencryption_stopped: [
    'The service {place} is not running, so it cannot re-encrypt its data.',
    decide`Start the service. If it no longer has data on this host, run this command on the host as the service’s user: ${option(onHost('run', '--secret', SECRET, '--name', place('NAME'), '--restart', '--', 'sleep', '30'))}.`,
  ],
  reencryption_pending: [
    'The service {place} has not re-encrypted its data yet.',
    wait`Wait: programs re-encrypt one at a time, after all of them have switched.`,
  ],
  reencryption_running: [
    'The service {place} is re-encrypting and verifying its data.',
    wait`Wait. If this takes too long, read the service’s log. Restarting the service runs the commands again.`,
  ],
  reencryption_failed: [
    'The `--reencrypt` command failed for the service {place}. Programs keep both keys.',
    repair(
      'program',
    )`Read the log of that service, and fix the cause. Rollcall retries after a minute, then less often. Restart the service to retry now.`,
  ],
  old_key_needed: [
    'The service {place} has re-encrypted its data, but `--verify` fails when it is given only the key that will remain. Programs keep both keys.',
    repair(
      'program',
    )`Read the log of that service, and make \`--reencrypt\` cover the remaining data. If some data needs an even older version of the key, move that data elsewhere until the rotation finishes. Rollcall retries after a minute, then less often. Restart the service to retry now.`,
  ],

  issuer_gone: [
    'The host of the issuer is evicted, suspended or no longer registered.',
    decide`List the secret under \`issuers\` on another host, restart that agent, and run ${option(onHub('secret issuer', SECRET, input('NEW_HOST')))}. A running rotation then continues.`,
  ],
  issuer_silent: [
    'The issuer is not reporting to the hub.',
    decide`Check that its agent lists the secret under \`issuers\`, and restart that agent. Or move the issuer to another host that lists the secret: ${option(onHub('secret issuer', SECRET, input('NEW_HOST')))}.`,
  ],
  issuer_report_pending: ['The issuer has not reported the result of this step yet.', awaitAgent],
  issued_value_unusable: [
    'The hub cannot use the value that the issuer created: {place}.',
    repair(
      'external',
    )`The issuer destroys that value. Fix the cause, and repeat the command that started the rotation.`,
  ],
  issuer_problem: [
    'The issuer failed at this step: {place}.',
    repair(
      'external',
    )`Fix the cause, and the issuer retries automatically. For its requirements, see docs/reference/issuers.md.`,
  ],
  login_test_pending: ['The host has not tested the new login yet.', awaitAgent],
  new_login_refused: [
    'From this host, the old login works, but {version} fails: {place}.',
    repair(
      'external',
    )`Allow the new login wherever the old login is listed: in pg_hba.conf (then reload the server), in the user list of a pooler or proxy, or in the allowed hosts of a MySQL account. The host tries again within a minute.`,
  ],
  old_login_connected: [
    'There are open connections with {version} from {program}.',
    repair(
      'program',
    )`Make that program reconnect with the credential in its token file. If it uses a connection pool, close its idle connections too.`,
  ],
  revoke_by_hand: [
    'It is time to revoke {version}, which still works.',
    repair(
      'external',
    )`Revoke it in the system where you created it. The phase finishes when the issuer sees that this version is rejected.`,
  ],
  agent_outdated: [
    'The agent is too old for a secret with named fields.',
    decide`Upgrade the agent, or continue without the host: ${exclude(HOST)}.`,
  ],

  bundle_outdated: [
    'The host has not reported the current trust bundle.',
    waitOr(
      decide`Run ${AGENT_STATUS} on the host. If the host has no agent, give it the output of ${option(onHub('authority bundle'))}, then exclude that host: ${exclude(HOST)}.`,
    )`Wait a few heartbeats. If the host has no agent, give it the output of ${option(onHub('authority bundle'))}, then exclude that host.`,
  ],
  certificate_files_outdated: [
    'A program on the host has not loaded its new certificate or trust bundle.',
    waitOr(
      repair('program')`Run ${AGENT_STATUS} on the host. It shows which token file is not written or reloaded.`,
    )`Wait a few heartbeats.`,
  ],
  certificate_outdated: ['The host has not replaced all of its certificates yet.', awaitAgent],
  clock_unsynchronized: [
    'The host has not replaced its certificates, and its clock is wrong.',
    repair('host')`Synchronize the host’s clock. ${SHOW_HOST} prints the difference.`,
  ],
  old_certificate_served: [
    'The program that reads the token file {tokenFile} still serves a certificate from the certificate authority that is being replaced.',
    repair(
      'program',
    )`Reload or restart the program. Then fix how that token file reloads the program, because certificate renewals also depend on the reload.`,
  ],
  certificate_probe_failed: [
    'The probe of the token file {tokenFile} could not retrieve the program’s certificate: {place}.',
    repair(
      'program',
    )`Start the program, or correct \`probe_url\` or \`probe_command\` and run ${AGENT_RELOAD} on the host.`,
  ],
  old_certificates_valid: [
    'Programs may still use certificates of the old version.',
    wait`Wait until {until}, when these certificates expire or the quiet window ends.`,
  ],

  hub_not_probed: [
    'The hub has not probed itself in this phase yet.',
    waitOr(repair('hub')`Check the hub’s log, and ${HUB_STATUS}.`)`Wait for the hub’s next probe.`,
  ],
  hub_probe_failed: [
    'The hub rejected a valid credential when it probed itself.',
    repair('hub')`Check the hub’s log, and ${HUB_STATUS}.`,
  ],
  replica_missing: [
    'No replica of the hub is running.',
    repair('hub')`Start one: ${onHub('hub start', '--config', input('FILE'))}.`,
  ],
  replica_silent: [
    'This replica of the hub has stopped or cannot reach the database.',
    repair('hub')`Check the replica’s log. The other replicas stop waiting for it within a minute.`,
  ],
  replica_outdated: [
    'This replica of the hub has not applied this phase yet.',
    waitOr(
      repair('hub')`Restart the replica. ${HUB_STATUS} lists the replicas.`,
    )`Wait a few seconds. If this persists, restart the replica.`,
  ],
  trust_record_unwritable: [
    'The hub cannot write its trust record{problem}, so restoring the database from a backup would undo the next phase.',
    repair(
      'hub',
    )`Check the disk, owner and mode of \`trust_record\`. The hub retries by itself, and ${HUB_STATUS} shows the result.`,
  ],

  host_token_denied: [
    'The hub does not accept host tokens from this host.',
    decide`Allow host tokens for this host: ${option(onHub('auth-method allow', 'host-token', '--host', HOST, ...WITH_REASON))}.`,
  ],
  host_token_unused: [
    'The host has not used a host token yet.',
    repair(
      'input',
    )`Create a join token with ${onHub('host rejoin', HOST, '--token-out', input('FILE'))}, and run ${onHost('agent join', input('FILE'), '--rejoin')} on the host. A host without an agent needs its own token: ${option(onHub('host token', HOST))}.`,
  ],
  host_token_used: [
    'The hub received a host token without a valid certificate from {program}, {at}.',
    decide`Move that program to mTLS, or allow host tokens for its host. If no more such requests arrive, this stops blocking the rotation at {until}.`,
  ],
  host_token_accepted: [
    'The hub still accepts requests with only a host token.',
    repair('hub')`See ${onHub('auth-method list')}.`,
  ],
  mtls_denied: [
    'The hub does not accept mTLS from this host.',
    decide`Allow mTLS for this host: ${option(onHub('auth-method allow', 'mtls', '--host', HOST, ...WITH_REASON))}.`,
  ],
  mtls_unused: [
    'The hub has not seen the host with a certificate that is still valid.',
    repair('host')`The host needs a running agent, and its pinned key must be confirmed. See ${SHOW_HOST}.`,
  ],
  shared_token_used: [
    'The hub received a request with only a shared token from {program}, {at}.',
    repair(
      'program',
    )`Give that program a host token. If no more such requests arrive, this stops blocking the rotation at {until}.`,
  ],
  shared_token_accepted: [
    'The hub still accepts requests with only a shared token.',
    repair('hub')`See ${onHub('auth-method list')}.`,
  ],

  pool_expiry_paused: [
    'Many hosts of the pool stopped sending heartbeats at the same time. The cause may be a network partition, so the hub does not expire them yet.',
    decide`If the hosts no longer exist, run ${EXPIRE_POOL}.`,
  ],
  pool_hosts_returning: [
    'The hub was restored from a backup, and hosts that joined the pool after that backup may still rejoin.',
    wait`Wait until {until}. If all running hosts have rejoined, run ${EXPIRE_POOL}.`,
  ],
  old_version_not_restored: [
    'You supplied the new value, so you may also have given it to this server. The check command has not shown that the server accepts {version} again.',
    decide`Give the server the old value, and run ${SERVICE_CHECK} on {host}. If the server reads a file that Rollcall manages, continue without that test: ${exclude(SERVICE_ID)}.`,
  ],
  cutover_pending: ['The cutover {place}.', wait`Wait: the hub performs each step automatically.`],
  cutover_drains: [
    'The service {place} has a drain command, so it cannot restart at the same moment as the other hosts.',
    decide`Connect the service again without the drain command, or turn off the cutover so that hosts switch within the restart budget: ${option(onHub('secret policy', SECRET, '--unset', 'switch'))}.`,
  ],
  cutover_start_untestable: [
    'All instances of the service {place} would restart together, and Rollcall cannot first test that one of them still starts.',
    decide`That test needs a connected unit without a wrapper, and agent version 0.7.0 or later. Connect one instance in that way, or turn off the cutover so that hosts switch within the restart budget: ${option(onHub('secret policy', SECRET, '--unset', 'switch'))}.`,
  ],
  set_command_pending: ['The agent has not confirmed yet that its set command has taken effect.', awaitAgent],
  set_command_excluded: [
    'This check is excluded from the rotation, so its set command would not run. The server would keep the old version while its callers switch.',
    decide`Connect the set command on another host, or cancel the rotation: ${ROLL_BACK}.`,
  ],
  set_command_failed: [
    'The set command has not made the server accept the version that its host sends: {place}.',
    repair(
      'program',
    )`The agent retries automatically. Run ${AGENT_STATUS} on {host}, and fix what it reports. If the server accepts no known version, manually set the secret on the server to the value in its clients’ files.`,
  ],
  return_pending: [
    'Callers still send the new version, because servers must accept {version} again first.',
    wait`Wait: callers switch back automatically once nothing else blocks the rollback.`,
  ],
  deadline_pending: [
    'The old version is accepted until {until}.',
    wait`Wait, or set an earlier deadline: ${SET_DEADLINE}.`,
  ],
  empty_registry: ['No hosts are registered.', decide`Add the first one: ${option(onHub('host add', input('NAME')))}.`],
  token_unassigned: ['This token is not assigned to any host or caller.', decide`Assign it: ${ASSIGN}.`],
};

/** Overrides `blockerAdvice` if the blocker concerns a service. The general texts refer to the agent's listener. */
export const serviceAdvice: Partial<typeof blockerAdvice> = {
  any_token_accepted: [
    'The service accepts any token.',
    repair(
      'program',
    )`Make it check the token, or use a probe URL that requires one. Then run ${SERVICE_CHECK} on {host}.`,
  ],
  version_rejected: [
    'The service rejects {version}, which callers may use.',
    repair(
      'program',
    )`Make it accept every token in its token file. Check all of its instances. Then run ${SERVICE_CHECK} on {host}.`,
  ],
  version_accepted: [
    'The service still accepts {version}.',
    repair('program')`Make it reload its token file. Check all of its instances. Then run ${SERVICE_CHECK} on {host}.`,
  ],
};

/**
 * For each blocker that lasts for a period, the words that complete "Waiting for". `reencryption_pending` has no entry,
 * because the text identifies the program that is waiting to re-encrypt instead.
 */
export const periods: Readonly<Record<Exclude<TimedCode, 'reencryption_pending'>, string>> = {
  quiet_window: 'late uses of the old credential',
  pool_hosts_returning: 'hosts that joined after the backup',
  signatures_valid: 'signatures to expire',
  deadline_pending: 'the deadline',
  return_pending: 'servers to accept the old version again',
  old_certificates_valid: 'old certificates',
};
