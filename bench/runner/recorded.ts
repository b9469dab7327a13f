/** The figures from which the guards follow: single measurements of 0.5.0 on two cores of a 2 GHz Xeon. */

export interface Recorded {
  readonly figure: number;
  readonly better: 'lower' | 'higher';
  /** The share of the figure by which a result may be worse. */
  readonly noise: number;
}

/** Memory, bytes, counts, and rates that differ little between runs. */
const STEADY = 0.1;
const USUAL = 0.25;
/** Results that differ by more than a fifth between runs or machines. */
const WIDE = 0.4;

const lower = (figure: number, noise: number): Recorded => ({ figure, better: 'lower', noise });
const higher = (figure: number, noise: number): Recorded => ({ figure, better: 'higher', noise });

/** By the id of a result. Add only measured figures. */
export const recorded: Readonly<Record<string, Recorded>> = {
  'agent.idle_memory': lower(80.9, STEADY),
  'agent.idle_memory_with_service': lower(81.4, STEADY),
  'audit.verify_memory': lower(152, USUAL),
  'cluster_scan.growth': lower(5.01, USUAL),
  'cluster_scan.memory_growth': lower(1.06, USUAL),
  // In 0.5.0, a unit with --listen has the wrapper of `run.idle_private`.
  'connected.checking_private': lower(28.3, STEADY),
  'connected.checking_private_after_load': lower(51, STEADY),
  // This one is from a later build, on an AMD EPYC.
  'connected.held_of_direct': higher(0.317, WIDE),
  // 0.5.0 was measured only with held ports.
  'django.unheld_of_vault': lower(8.03, WIDE),
  // Its baseline is 0.5.0 itself.
  'first-start.of_before': lower(1, USUAL),
  'fleet.eviction': lower(0.212, WIDE),
  'fleet.rotation': lower(0.79, USUAL),
  'heartbeat-release.body_of_before': higher(1.84, USUAL),
  'heartbeat-release.digest_of_before': higher(3.07, USUAL),
  'heartbeat.heap_per_host': lower(26_339, STEADY),
  'heartbeat.of_bare': higher(0.734, USUAL),
  'held_port.of_haproxy': higher(0.867, USUAL),
  // These three are from an AMD EPYC. For the last two, 0.5.0 ran on databases that a later build had seeded.
  'history.last_of_first': lower(1.38, WIDE),
  'history_long.daily_of_young': lower(2.89, WIDE),
  'history_long.kept_of_young': lower(4.46, WIDE),
  'idle.agent_cpu': lower(1, USUAL),
  'idle.agent_memory': lower(1, STEADY),
  'idle.hub_cpu': lower(1.01, USUAL),
  'idle.hub_memory': lower(1.02, STEADY),
  'idle_secrets.files_of_few': lower(1.4, WIDE),
  'idle_secrets.programs_of_few': lower(4.35, USUAL),
  // These two are from an AMD EPYC.
  'idle_secrets.managed_of_few': lower(4.82, WIDE),
  'idle_secrets.unprobed_of_few': lower(7.18, WIDE),
  'issuer_log.over_pgbench': higher(282, USUAL),
  'jwt-join.of_token': higher(0.844, USUAL),
  'kms.certificates_of_bare': higher(0.567, USUAL),
  'kms.heartbeats_in_outage': higher(1.48, WIDE),
  'libraries.go_of_open': higher(0.924, STEADY),
  'libraries.python_of_open': higher(0.924, STEADY),
  'libraries.typescript_of_open': higher(0.948, STEADY),
  'list-release.changed.of_before': lower(2.19, WIDE),
  'list-release.repeated.of_before': lower(0.589, WIDE),
  'many_secrets.hub_time_of_one': lower(1.76, WIDE),
  'many_secrets.request_bytes_of_one': lower(1, STEADY),
  'many_secrets.response_bytes_of_one': lower(1, STEADY),
  'map.load_growth': lower(0.983, WIDE),
  'mtls.handshakes_of_bare': higher(0.863, STEADY),
  'mtls.heartbeats_of_bearer': higher(1.02, STEADY),
  'observe.monitored.over_idle': lower(1.2, USUAL),
  'observe.over_idle': lower(1.14, USUAL),
  'proxies.haproxy': higher(0.802, STEADY),
  'proxies.nginx': higher(0.924, STEADY),
  'reads.slower': lower(1.24, USUAL),
  'replicas.of_sqlite': higher(0.841, USUAL),
  'rotation.token_over_1000_hosts': lower(9.07, WIDE),
  'rotation.token_over_master': lower(1.35, WIDE),
  // These two are from 0.7.0, on a busy AMD EPYC.
  'run.connections_ratio': higher(0.727, WIDE),
  'run.downloads_ratio': higher(1.06, WIDE),
  'run.grpc_of_caddy': higher(1.2, WIDE),
  'run.idle_private': lower(28.3, STEADY),
  'run.idle_private_after_load': lower(51, STEADY),
  'run.of_caddy': higher(1.07, WIDE),
  'scale.memory_per_host': lower(1_648, STEADY),
  'scale.of_1000_hosts': higher(0.93, STEADY),
  'scale.start': lower(1.73, WIDE),
  'start.executable_help': lower(1.65, USUAL),
  'start.executable_run': lower(3.02, USUAL),
  'start.executable_secret_list': lower(3.7, USUAL),
  'start.executable_version': lower(1.42, USUAL),
  'start.npm_help': lower(1.75, USUAL),
  'start.npm_run': lower(2.75, USUAL),
  'start.npm_secret_list': lower(3.52, USUAL),
  'start.npm_version': lower(1.73, USUAL),
  'switch-growth.largest_over_smallest': lower(1.37, WIDE),
  'switch-release.of_before': lower(0.899, USUAL),
  'turnover.heartbeats': higher(0.947, STEADY),
  'turnover.memory': lower(1.03, STEADY),
  'vault.certificates.of_vault': higher(1.68, USUAL),
  'vault.certificates_64.of_vault': higher(1.42, USUAL),
  'vault.certificates_8.of_vault': higher(0.916, USUAL),
  'vault_agents.change_ratio': lower(1.43, USUAL),
  'vault_agents.memory_ratio': lower(0.347, STEADY),
  'vault_agents.requests_ratio': lower(0.0917, USUAL),
  'vault_agents.send_ratio': lower(5.98, USUAL),
};
