/** Advice about hosts, listeners, callers, replicas, certificates, auth methods, issuers and `rollcall run`. */
import type { Entry, Ledger } from './ledger.ts';

const testsIn =
  (file: string, traffic: boolean) =>
  (title: string): Entry => ({ file, title, traffic });

/** A real hub. The test plays the agents, and sends requests between the steps. */
const atHub = testsIn('packages/hub/src/operations/rotate/advice.long.test.ts', true);
const withIssuer = testsIn('packages/hub/src/operations/issued-login/obtain-value.test.ts', true);
const withOrphan = testsIn('packages/hub/src/secrets/dependents/dependents.test.ts', false);
const inTopology = testsIn('packages/platforms/src/issuers/postgres/topology.long.test.ts', false);
const standbyListed = inTopology('standby_unseen, sessions_unseen: the standby is listed');
const atPostgres = testsIn('packages/platforms/src/issuers/postgres/contract.long.test.ts', true);
/** The advice is a restart, which interrupts the program. */
const wrapped = testsIn('packages/run/src/adapters/advice.long.test.ts', false);
const atFront = testsIn('packages/run/src/adapters/front/token-front.test.ts', false);
const atProtocolWatch = testsIn('packages/run/src/adapters/front/protocol-watch.test.ts', false);
const byAddress = testsIn('packages/platforms/src/issuers/postgres/hba.long.test.ts', false);
const ofAuthority = testsIn('packages/hub/src/operations/rotate/authority-kind.test.ts', false);
const serverFixed = ofAuthority('holds the rotation until its probe shows the new certificate');
const serverProbed = ofAuthority('stops a strict hub until it has a new agent and a probe');
const ofKeys = testsIn('packages/hub/src/operations/rotate/key-rotation.test.ts', false);
const listDeclared = ofKeys('stops until a program has the key, and gets it as a list');
const withKeys = testsIn('tests/e2e/run/keys.main.test.ts', false);
const commandsFixed = withKeys('keeps the old encryption key until the commands prove that no data needs it');
const RUN = 'tests/e2e/run/run.test.ts';

const wholeRotation = testsIn(
  'tests/e2e/advice.test.ts',
  true,
)('the advice finishes a rotation, and refuses no request');
const logins = (traffic: boolean): Entry =>
  testsIn(
    'tests/e2e/issuers/postgres.test.ts',
    traffic,
  )('names copies, open and short connections and refused callers, and is unverified without the log');
const listener = atHub('%s: the hub reaches the agent again');
const mtls = atHub('mtls_denied, mtls_unused: mTLS is allowed, and the agent uses it');
const wrapperGaps = wrapped(
  'has no gaps once /proc/net is readable, the program is on loopback, and its caller uses the header',
);

const wait: Entry = { nothingToDo: 'Wait.' };
const look: Entry = { nothingToDo: 'The advice only says where to look for the cause.' };
const checkYourself: Entry = { nothingToDo: 'Check it yourself. The item stays listed.' };

const inCutover = testsIn('packages/hub/src/operations/rotate/cutover.test.ts', false);
const cutoverFixed = inCutover('stops in accept with %s, and continues once that is fixed');

export const rotations: Ledger = {
  cutover_pending: wait,
  cutover_drains: cutoverFixed,
  cutover_start_untestable: cutoverFixed,
  set_command_pending: wait,
  set_command_excluded: inCutover('blocks the switch while its only host is excluded, until another host has one'),
  host_not_joined: [atHub('host_not_joined: the agent starts'), wholeRotation],
  host_suspended: [wholeRotation, atHub('host_suspended: %s')],
  host_key_missing: atHub('host_key_missing: the host rejoins'),
  host_key_invalid: look,
  key_change_pending: atHub('key_change_pending: the key is rejected'),
  host_data_damaged: atHub('host_data_damaged: the host rejoins'),
  host_offline: [atHub('host_offline: the agent starts'), wholeRotation],
  certificate_not_presented: atHub('certificate_not_presented: mTLS is denied for the host'),
  host_ahead: testsIn(
    'tests/e2e/adopt-tokens.main.test.ts',
    true,
  )('rejects no valid request after the hub has lost $lost'),
  host_cloned: wholeRotation,
  delivery_refused: atHub('delivery_refused: the disk has room again, and the rotation is resumed'),
  report_missing: wait,
  switch_pending: wait,
  version_unused: wait,
  switched_back: atHub('switched_back: the second agent stops'),
  disable_unconfirmed: wait,
  release_unconfirmed: wait,
  empty_registry: atHub('empty_registry: a host is added'),
  token_unassigned: atHub('token_unassigned: the token is assigned'),
  names_unused: atHub('names_unused: %s'),
  service_vanished: withOrphan('stops the switch until %s'),
  store_orphaned: [
    withOrphan('stops the rotation until another agent takes it over'),
    withOrphan('stays when %s, until it is retired'),
  ],
  store_excluded: wait,
  dependents_forgotten: withOrphan('counts a damaged %s as a gap, until an operator retires it'),
  // The advice can only prevent this item. In the test, every host leaves.
  hosts_vanished: testsIn(
    'packages/hub/src/operations/turnover/turnover.test.ts',
    true,
  )('ends the quiet window although no host lives that long (names are reused: %s)'),

  listener_closed: atHub('listener_closed: the listener opens'),
  listener_no_credential: wait,
  listener_no_certificate: wait,
  listener_certificate_expired: wait,
  listener_unconfirmed: wait,
  listener_not_probed: wait,
  probe_failed: look,
  probe_unanswered: listener,
  any_token_accepted: listener,
  version_rejected: listener,
  version_accepted: listener,

  usage_unknown: wait,
  pods_lost: {
    file: 'packages/hub/src/operations/rotate/without-operator.test.ts',
    title: 'calls a person if the window keeps restarting, and continues once the kills end',
    traffic: false,
  },
  quiet_window: wait,
  delivery_unconfirmed: wait,
  signatures_valid: wait,
  no_program: listDeclared,
  list_missing: listDeclared,
  reencryption_pending: wait,
  reencryption_running: wait,
  reencryption_partial: ofKeys('stops until every instance of a service can re-encrypt'),
  reencryption_missing: commandsFixed,
  reencryption_stopped: commandsFixed,
  reencryption_failed: commandsFixed,
  reencryption_unproven: commandsFixed,
  old_key_needed: commandsFixed,
  run_version_missing: withKeys('gives a job an old version only while that is enabled'),
  old_version_used: wholeRotation,
  caller_unseen: atHub('caller_unseen: the caller gets the token of a host, and is unassigned after the rotation'),
  caller_not_switched: atHub('caller_not_switched: the job runs once with the current token'),
  caller_ambiguous: testsIn(
    'packages/hub/src/secrets/shared-tokens/judge-callers.test.ts',
    false,
  )('is settled once its copy is gone and its next run is overdue'),
  callers_forgotten: checkYourself,
  period_missed: atHub('period_missed: the rehearsal is repeated'),
  pool_expiry_paused: testsIn(
    'packages/hub/src/operations/turnover/turnover.test.ts',
    false,
  )('names the paused expiry, and goes on after `pool expire`'),
  pool_hosts_returning: testsIn(
    'packages/hub/src/operations/turnover/return-host.test.ts',
    false,
  )('holds up a rotation across a restart, until %s'),
  'output:leak': atHub('after a leak, the intruder gets no new version, and an earlier deadline locks it out'),
  'output:detour': testsIn(
    'packages/hub/src/operations/issued-login/enable-with-detour.long.test.ts',
    true,
  )('can be hastened as the status says'),
  return_pending: wait,
  deadline_pending: atHub('deadline_pending: the deadline is moved'),

  issuer_gone: withIssuer('issuer_gone: a leak rotation continues when another agent takes over'),
  issuer_silent: withIssuer('issuer_silent: the issuer %s'),
  issuer_report_pending: wait,
  issued_value_unusable: withIssuer('stays blocked after an unusable value, until the start is repeated'),
  issuer_problem: withIssuer('is blocked with the cause, cannot be forced on, and continues after a restart'),
  revoke_by_hand: withIssuer('of a key by hand also waits for the revocation of the superseded key'),
  agent_outdated: withIssuer('agent_outdated: the host is %s'),
  old_login_connected: [logins(true), atPostgres('old_login_connected: PgBouncer gets RECONNECT')],
  logins_unlogged: [logins(false), atPostgres('logins_unlogged: `log` is pointed at the server log')],
  login_test_pending: wait,
  new_login_refused: byAddress('new_login_refused: the line admits the new login'),
  login_unproven: byAddress('login_unproven: the issuer may read the rules, and the server is reloaded'),
  usage_unsupported: checkYourself,
  standby_unseen: standbyListed,
  sessions_unseen: standbyListed,
  pooler_unseen: inTopology('pooler_unseen: the console is configured'),
  logins_forgotten: checkYourself,
  login_untested: checkYourself,
  logins_unseen: checkYourself,

  bundle_outdated: [wait, atHub('bundle_outdated: a host without an agent is excluded')],
  certificate_files_outdated: testsIn(
    'tests/e2e/service-identities.main.test.ts',
    true,
  )('lose no call during a rotation to a new root, which waits until nginx has reloaded'),
  certificate_outdated: wait,
  // The test sees this code in the status of the host, outside a rotation of the authority.
  clock_unsynchronized: testsIn(
    'tests/e2e/clocks.test.ts',
    false,
  )('hosts that are 75 minutes and 75 hours behind get deliveries, and renew once their clocks are right'),
  old_certificates_valid: wait,
  old_certificate_served: serverFixed,
  certificate_probe_failed: serverFixed,
  certificate_unprobed: serverProbed,
  certificate_unreported: serverProbed,
  jwt_key_recent: wait,

  hub_not_probed: wait,
  hub_probe_failed: look,
  replica_missing: { unfollowed: 'Only a running replica can answer `rotation status`, and it counts itself.' },
  replica_silent: wait,
  replica_outdated: atHub('replica_outdated: the replica restarts'),
  trust_record_unwritable: atHub('trust_record_unwritable: the disk has room again'),

  host_token_denied: atHub('host_token_denied: host tokens are allowed'),
  host_token_unused: atHub('host_token_unused: %s'),
  host_token_used: atHub('host_token_used: host tokens are allowed for the host'),
  host_token_accepted: look,
  mtls_denied: mtls,
  mtls_unused: mtls,
  shared_token_used: atHub('shared_token_used: the program gets a host token'),
  shared_token_accepted: look,

  run_process_running: testsIn(
    RUN,
    true,
  )('restarts daemons that call each other, and waits for each process with the old version'),
  run_secret_in_arguments: {
    file: 'tests/e2e/run/managed-files.main.test.ts',
    title: 'go with a placeholder in the arguments, and not with a literal copy',
    traffic: false,
  },
  run_file_outdated: {
    file: 'packages/run/src/adapters/files/program-files.test.ts',
    title: 'keeps a program from restarting until an agent manages its file, and then waits for the write',
    traffic: false,
  },
  run_version_retired: wrapped('%s: the program is restarted'),
  run_restart_failed: wrapped('%s: the program is restarted'),
  run_tied_unit_down: {
    file: 'tests/e2e/package/restart-faults.main.test.ts',
    title: 'continues without a tied unit that an operator gives up after a retry',
    traffic: false,
  },
  run_drain_failed: {
    file: 'tests/e2e/package/restart-faults.main.test.ts',
    title: 'blocks a planned rotation without a restart if the command %s',
    traffic: false,
  },
  run_daemon_gone: {
    file: 'tests/e2e/package/misleading-units.test.ts',
    title: 'has not come back while systemd calls it active without a process, as with an init script',
    traffic: false,
  },
  run_token_refused: testsIn(RUN, false)('is not ready while a daemon reads another variable'),
  run_front_bypassed: {
    file: 'tests/e2e/package/fronts.main.test.ts',
    title: 'changes nothing if the server refuses its token, and stops a rotation for a connection that passes it by',
    traffic: false,
  },
  run_backend_exposed: wrapperGaps,
  run_backend_unknown: wrapperGaps,
  run_backend_tls: [
    {
      file: 'tests/e2e/package/fronts.main.test.ts',
      title: 'refuses --listen for a TLS server, and reports a server that turns on TLS later until it is removed',
      traffic: false,
    },
    {
      file: 'tests/e2e/package/https-front.main.test.ts',
      title: 'leaves a later site with another key to the server, and reports that until it is gone',
      traffic: false,
    },
    atProtocolWatch('reports a server that turns on TLS behind its front, until it restarts without TLS'),
  ],
  run_backend_not_http: atProtocolWatch(
    'reports a server that stops answering HTTP behind its front, until that change is undone',
  ),
  run_token_misplaced: wrapperGaps,
  run_others_refused: atFront(
    'refuses another key unless the port is shared, and says that the program might have accepted it',
  ),
  run_callers_dropped: atFront('reports a caller whose key has ended with the switch, until the way back'),
  run_token_kept: atFront(
    'reports a program that still takes its old token from a file, until it restarts without that',
  ),
  run_response_malformed: { unfollowed: 'The fix is another command line, and only the log has this advice.' },
  run_requests_unread: { unfollowed: 'The fix is a change to the caller.' },
  run_not_running: testsIn(
    RUN,
    false,
  )('starts before the agent and the hub, is missed after a crash, and can be removed'),
  // The test before this one stops the daemon, and sees the code.
  run_stopped: testsIn(RUN, false)('starts before the agent and the hub, is missed after a crash, and can be removed'),
  run_processes_unknown: look,
};
