/** The tests that follow the advice about scans, services, token files and stores. */
import type { Entry, Ledger } from './ledger.ts';

const inFile =
  (file: string, usually: boolean) =>
  (title: string, traffic = usually): Entry => ({ file, title, traffic });

const scans = inFile('packages/agent/src/advice/scans.long.test.ts', false);
const services = inFile('packages/agent/src/advice/services.long.test.ts', true);
const tokenFiles = inFile('packages/agent/src/advice/token-files.long.test.ts', true);
const writes = inFile('packages/agent/src/token-files/run-token-files.test.ts', false);
const destinations = inFile('packages/agent/src/stores/run-destinations.test.ts', false);
const managed = inFile('packages/agent/src/managed-files/managed-destination.test.ts', false);
const hub = inFile('packages/hub/src/secrets/shared-tokens/services.test.ts', false);
const commands = inFile('tests/e2e/connect/commands.main.test.ts', false);
const proxies = inFile('tests/e2e/connect/advice.test.ts', true);
const stores = inFile('tests/e2e/secret-stores.main.test.ts', true);
const kubernetes = inFile('tests/e2e/kubernetes-secrets.main.test.ts', false);
const checks = inFile('tests/e2e/package/checks.main.test.ts', false);
const onKubelet = inFile('tests/e2e/kubernetes/cluster.test.ts', true);

const rotation = inFile('tests/e2e/advice.test.ts', true)('the advice finishes a rotation, and refuses no request');
const streams = inFile(
  'tests/e2e/proxy-streams.test.ts',
  false,
)('end with the commands of the leak guide, and then the rotation finishes');
const turn = inFile(
  'packages/hub/src/fleet/restarts/urgent-restarts.test.ts',
  false,
)('names the host that has the turn, and takes the turn from it when it is excluded');
const service = services('ends %s where %s, and no request is refused');
const tokenFile = tokenFiles('ends %s, and no request is refused');
/** The requests of that test do not depend on the path or store that has the problem. */
const unreadFile = tokenFiles('ends %s, and no request is refused', false);
const shared = tokenFiles('separates two agents with one path, and no request is refused');
const setting = scans('a corrected setting ends %s');
const narrowed = scans('narrower paths end %s');
const hidepid = [
  rotation,
  scans('root sees through hidepid outside a sandbox, and the group of /proc sees mounts unless it is ptraceable'),
];
const disk = writes('with %s keeps the old content and is retried with backoff');
const retried = destinations('retries by itself after store_%s, as the hint says');
const pods = onKubelet('blocks on pods that it may not restart, rolls back, and finishes once the advice is followed');
const cluster = kubernetes('has a clean scan once the operator follows the advice');
const asAgent = commands('adds an unknown service once the user of the agent repeats the command');
const probed = inFile(
  'tests/e2e/missing-evidence.test.ts',
  true,
)('goes on once the token file has a probe with the right URL, as advised');
const elsewhere = (command: string): Entry => ({ unfollowed: `No report has it. It comes from ${command}.` });

export const hosts: Ledger = {
  // Scans
  scan_pending: { nothingToDo: 'Wait.' },
  scan_timed_out: narrowed,
  link_unfinished: narrowed,
  path_unreadable: [rotation, cluster],
  many_paths_unreadable: scans('root, or narrower paths, end many_paths_unreadable'),
  many_copies: scans('lists the remaining copies once the listed ones are fixed, or the paths are narrower'),
  copy_found: rotation,
  host_unconnected: inFile(
    'packages/hub/src/secrets/scans/unconnected-hosts.test.ts',
    false,
  )('goes on once the host is connected, or unassigned'),
  reader_unconnected: inFile(
    'packages/hub/src/secrets/scans/unconnected-readers.test.ts',
    false,
  )('goes on by itself once a later search finds the daemon connected'),
  edit_pending: inFile(
    'packages/hub/src/fleet/restarts/pending-edits.test.ts',
    false,
  )('stops before the switch until the only instance has restarted with its edit'),
  path_missing: rotation,
  path_hidden: rotation,
  nothing_searched: setting,
  process_missing: setting,
  more_gaps: setting,
  processes_hidden: hidepid,
  mount_skipped: scans('searches a network mount once the paths name it'),
  namespace_empty: cluster,
  token_not_held: inFile(
    'packages/hub/src/operations/manage-secrets/scan-hosts.test.ts',
    false,
  )('is unverified because of %s'),
  // With the reports of an old and a new agent, not with a real upgrade.
  coverage_unknown: inFile(
    'packages/hub/src/operations/manage-secrets/scan-hosts.test.ts',
    false,
  )('is unverified because of %s'),
  'output:unit_client_certificates': {
    unfollowed:
      'The test of the HTTPS front checks the printed commands, and no test runs a cutover with client certificates.',
  },
  'output:unit_tls_unsupported': {
    unfollowed:
      'The test of the HTTPS front checks the printed commands, and no test runs a cutover with several keys.',
  },
  'output:copy_in_file': rotation,
  'output:copy_in_process': rotation,
  'output:copy_in_proxy': { unfollowed: 'No test scans a proxy that has kept its own check.' },
  'output:copy_in_store': [cluster, stores('has a clean scan once the reader of a copy uses the key of the agent')],
  'output:store_reference': stores('shows the version to pin, and finds references to other versions', false),
  'output:host_unassigned': rotation,
  'output:inner_token': rotation,

  // Services and their probes
  no_service: rotation,
  probe_missing: probed,
  one_version: checks('stops a rotation with one_version until it is connected with a secondary'),
  old_version_not_restored: checks(
    'that the operator changes by hand keeps its callers until it has the old value again',
  ),
  old_version_counted: checks('keeps the old version while its counter rises, and while the counter cannot be read'),
  service_missing: hub('still blocks the rotation (%s)'),
  service_not_probed: service,
  service_unreachable: service,
  service_timeout: service,
  service_probe_failed: service,
  service_probe_unanswered: probed,
  probe_command_failed: service,
  service_user_untrusted: services('to set probe_user gets the service probed'),
  'service:any_token_accepted': service,
  'service:version_rejected': [service, hub('must accept both versions before callers switch')],
  'service:version_accepted': [service, hub('must refuse the old version at the end')],
  service_socket_failed: service,
  socket_directory_unsafe: rotation,
  check_port_not_held: service,
  check_port_unprivileged: elsewhere('`rollcall doctor` and the log of the agent'),

  // Usage, access logs and connections
  service_not_reporting: service,
  usage_unreported: [service, hub('is probed by the hub, and keeps observe from ending until it is excluded')],
  usage_refused: service,
  usage_incomplete: service,
  usage_version_unknown: services('to report only listed versions gets a report accepted', false),
  log_unreadable: rotation,
  service_log_unreadable: rotation,
  log_malformed: rotation,
  service_log_malformed: rotation,
  log_lost: rotation,
  log_truncated: rotation,
  connections_open: streams,
  service_connections_open: streams,
  connections_unknown: service,

  // `rollcall service`
  service_unknown: asAgent,
  service_configured_elsewhere: commands('loads a drop-in file that a person wrote, and never changes it'),
  drop_in_ignored: commands('takes its file back if the agent reads another configuration'),
  proxy_config_unreadable: proxies('refuses a site that would change, with its line, and offers `rollcall run`'),
  proxy_site_conflict: proxies('refuses a site that would change, with its line, and offers `rollcall run`'),
  proxy_site_harmed: proxies('brings a later change of the site into its include'),
  'output:agent_user': asAgent,
  'output:proxy_edits': proxies('connects running sites, whose configuration it finds itself'),
  'output:proxy_risks': proxies('keeps the files and lines of 0.3.0 working, names their risks, and replaces them'),
  'output:service_removed': proxies('removes a service from %s'),

  // Service identities
  malformed_identity: elsewhere('`rollcall identity`'),
  identities_full: elsewhere('`rollcall identity assign`'),
  identity_not_assigned: inFile(
    'packages/agent/src/token-files/identity-files.test.ts',
    false,
  )('writes the files once the identity is assigned'),
  workload_socket_failed: inFile(
    'packages/agent/src/adapters/identities/workload-sockets.test.ts',
    false,
  )('stays closed while other users can replace it'),

  // Token files. The first two point to the agent, which names one of the others.
  token_file_outdated: tokenFile,
  token_file_not_reloaded: tokenFile,
  token_file_in_the_way: unreadFile,
  token_file_parent_missing: unreadFile,
  token_file_parent_unsafe: unreadFile,
  token_file_drifted: [tokenFile, tokenFiles('to remove the link restores a modified file', false)],
  token_file_shared: shared,
  path_shared: shared,
  token_file_mounted: rotation,
  path_mounted: rotation,
  token_file_mounts_hidden: hidepid,
  mounts_hidden: hidepid,
  token_file_token_too_long: tokenFile,
  token_too_long: tokenFile,
  token_file_expired: { nothingToDo: 'The agent renews it. Check the connection and the clocks yourself.' },
  token_file_newer: inFile(
    'packages/agent/src/token-files/token-files-of-an-agent.test.ts',
    false,
  )('keeps a file that is newer than its restored state, and blames a file only after the hub has answered'),
  token_file_dropped: tokenFiles('brings back an unassigned token', false),
  token_file_unwritable: disk,
  token_file_disk_full: disk,
  token_file_owner_unknown: tokenFile,
  token_file_owner_refused: writes('is not written if changing its owner is not permitted'),
  token_file_value_unusable: tokenFile,
  token_file_template_unusable: tokenFile,
  token_file_record_unusable: writes('on an unreadable record reports it and changes nothing'),
  token_file_missing: commands('names the command that gives the host a missing token'),
  token_file_pid_file_unusable: tokenFile,
  token_file_process_absent: tokenFile,
  token_file_process_foreign: tokenFiles('reloads a program that changes its user'),
  token_file_reload_failed: tokenFile,
  token_file_reload_timeout: tokenFile,
  token_file_haproxy_failed: tokenFiles('updates the map once HAProxy runs with it', false),
  token_file_restart_waiting: { nothingToDo: 'Wait for the turn.' },
  restart_waiting: turn,
  instance_down: inFile(
    'packages/hub/src/fleet/restarts/restart-turns.test.ts',
    false,
  )('names a crashed instance, also after a restart of the hub, until its host is excluded'),

  // Managed files
  file_copy_undecided: managed('reports a new copy, and changes it only once root has approved it'),
  file_reverted: managed('is repaired and named for a day after a tool wrote back a forgotten version'),
  set_command_failed: inFile(
    'packages/agent/src/services/set-command.test.ts',
    false,
  )('is retried at once by `service check`, which reports the result'),

  // Stores and Kubernetes
  store_misconfigured: unreadFile,
  store_unreachable: retried,
  store_refused: retried,
  store_denied: stores('blocks with the cause while one store refuses, and updates the others'),
  store_modified: [
    unreadFile,
    stores('blocks on a write by someone else, until the operator hands the store back', false),
  ],
  store_reverted: destinations('repairs three times an hour, also across restarts, and at once for a marker'),
  store_record_unusable: destinations('recovers once the operator removes the damaged record that it names'),
  store_unread: stores('verifies the store of a command once the operator follows the advice'),
  store_value_missing: elsewhere('`rollcall secret import`'),
  export_copy_differs: elsewhere('the export of a file of the hub'),
  pods_outdated: pods,
  pod_not_reached: { unfollowed: 'It changes the settings of a service mesh, and the tests have none.' },
  pod_refuses_agent: inFile(
    'packages/agent/src/services/wrapped-pods.test.ts',
    false,
  )('waits while a pod lacks the key of a new agent, reports that in the end, and loses no caller'),
  rollout_failed: inFile(
    'packages/platforms/src/stores/kubernetes/plan-pods.test.ts',
    false,
  )('continues once the replacement of a crashing pod has stayed up'),
  jobs_running: { nothingToDo: 'Wait.' },
  pods_updating: { nothingToDo: 'Wait.' },
  rollout_unfinished: { nothingToDo: 'Wait, or look for the cause yourself.' },
};
