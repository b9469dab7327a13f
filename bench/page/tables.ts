/**
 * Defines the tables and the plot of benchmark results in the documentation. `bench/page/main.ts` fills them in with
 * the results of a run.
 *
 * A table maps the name of a benchmark to its rows, and a row has three cells: what is measured, the result, and the
 * baseline that it is compared with. In the last two cells, `{ID}` stands for the value of the result with that id, and
 * `{ID unit}` for the value followed by its unit.
 */
import type { Growth } from './plot.ts';
import type { Row, Table } from './render.ts';

/** The pages that contain the tables. Each table must appear on exactly one of them. */
export const PAGES: readonly string[] = ['docs/performance.md', 'bench/results.md'];
export const PLOT_FILE = 'docs/images/growth.svg';

/** The plot in `PLOT_FILE`. `ids` selects the results to draw, and captures the number of hosts. */
export const growth: Growth = {
  title: 'Switching a shared token: milliseconds of hub processor time per host',
  ids: /^switch-growth\.cpu_(\d+)_hosts$/,
};

/** Returns a row that shows the result `id` as a multiple of the baseline. */
const ratio = (measure: string, id: string, baseline: string): Row => [measure, `{${id}} times`, baseline];

const commands = { version: '--version', help: '--help', run: 'run -- true', secret_list: 'secret list' };

const listRow = (measure: string, id: string): Row => [
  measure,
  `{list-release.${id}.cpu} ms ({list-release.${id}.of_before} times)`,
  `0.3.0: {list-release.${id}.cpu_before} ms`,
];

const everyday: Table = {
  start: Object.entries(commands).map(([id, command]) => [
    `Duration of \`rollcall ${command}\``,
    `executable: {start.executable_${id}} times, npm: {start.npm_${id}} times`,
    '`node -e 0`',
  ]),
  'list-release': [
    listRow('Hub processor time for `secret list --json` with 1,000 secrets', 'changed'),
    listRow('The same, if the hub can reuse its plans', 'repeated'),
  ],
};

const demo: Table = {
  'first-start': [
    [
      'Duration of `npm start -- --once` in a fresh clone',
      '{first-start.now} s ({first-start.of_before} times)',
      '0.5.0: {first-start.before} s',
    ],
  ],
};

const agent: Table = {
  'idle-secrets': [
    ratio('Processor time of an idle agent with 200 token files', 'idle_secrets.files_of_few', '20 token files'),
    ratio(
      'The same, if a tenth are probed services and a tenth are for jobs',
      'idle_secrets.programs_of_few',
      '20 token files',
    ),
    ratio('The same, if another tenth are managed files', 'idle_secrets.managed_of_few', '20 token files'),
    ratio('The same, without the probed services', 'idle_secrets.unprobed_of_few', '20 token files'),
  ],
  'agent-memory': [
    [
      'Resident memory of an idle agent',
      '{agent.idle_memory} MB, of which {agent.idle_memory_anonymous} MB are private',
      '',
    ],
    ['The same with a service', '{agent.idle_memory_with_service} MB', ''],
  ],
};

const search: Table = {
  'host-scan': [
    [
      'Processor time to search 42,000 files',
      '{host_scan.first} s for {host_scan.megabytes} MB ({host_scan.first_of_ripgrep} times)',
      'ripgrep: {host_scan.ripgrep} s',
    ],
    [
      'The same search again, with nothing changed',
      '{host_scan.repeated} s ({host_scan.repeated_of_ripgrep} times)',
      'the same',
    ],
  ],
  'scan-wait': [
    [
      'Waiting for a repeated `secret scan` of 32,000 files',
      '{scan_wait.repeated} s',
      'the first scan: {scan_wait.first} s',
    ],
    ratio("The agent's private memory after these scans", 'scan_wait.agent_memory', 'before them'),
  ],
  'scan-growth': [
    [
      'Processor time and peak memory of the search with 42,000 files',
      '{scan_growth.files} and {scan_growth.memory_files} times ({scan_growth.memory} MB)',
      '4,200 files',
    ],
    ['The same with 100 secrets', '{scan_growth.secrets} and {scan_growth.memory_secrets} times', '10 secrets'],
  ],
};

const rotations: Table = {
  'switch-release': [
    [
      'Processor time to switch 10,000 hosts',
      '{switch-release.cpu} ms per host ({switch-release.of_before} times)',
      '0.4.0: {switch-release.cpu_before} ms',
    ],
  ],
  fleet: [
    ratio('Time until 20 real agents send a new token, with probes', 'fleet.rotation', 'one heartbeat interval'),
    ratio('Time until their services refuse an evicted host', 'fleet.eviction', 'one heartbeat interval'),
  ],
};

const history: Table = {
  history: [
    [
      'Hub processor time for each of the rotations 101 to 120 of one token',
      '{history.last} ms ({history.last_of_first} times)',
      'the first 20: {history.first} ms',
    ],
  ],
  'history-long': [
    [
      'The same after 1,000 rotations, with 30 disabled versions',
      '{history_long.daily} ms ({history_long.daily_of_young} times)',
      'after one rotation: {history_long.young} ms',
    ],
    [
      'The same with 1,000 disabled versions',
      '{history_long.kept} ms ({history_long.kept_of_young} times)',
      'after one rotation: {history_long.young} ms',
    ],
  ],
};

const hub: Table = {
  'switch-growth': [
    ratio('Processor time per host to switch 100,000 hosts', 'switch-growth.largest_over_smallest', '1,000 hosts'),
  ],
  observe: [
    ratio(
      'Processor time with 50 of 500 secrets in observe, each on 200 of 10,000 hosts',
      'observe.over_idle',
      'no rotation',
    ),
    ratio('The same with monitoring', 'observe.monitored.over_idle', 'no rotation'),
  ],
  'many-secrets': [
    ratio('Processor time of an unchanged heartbeat with 200 secrets', 'many_secrets.hub_time_of_one', 'one secret'),
    [
      'Bytes of its request and response',
      '{many_secrets.request_bytes_of_one} and {many_secrets.response_bytes_of_one} times',
      'one secret',
    ],
  ],
  heartbeat: [
    ['Rate of full heartbeats', '{heartbeat.of_bare} times', 'a bare `node:https` server that parses the same body'],
  ],
  replicas: [
    ratio('Heartbeats per processor second on two replicas and PostgreSQL', 'replicas.of_sqlite', 'one hub on SQLite'),
  ],
  map: [
    [
      'The map of 10,000 hosts, until Chromium has painted it',
      '{map.load_10000} ms ({map.load_growth} times)',
      '100 hosts: {map.load_100} ms',
    ],
  ],
  audit: [
    ['Memory to verify a million audit records', '{audit.verify_memory} MB', 'the export: {audit.export_size} MB'],
  ],
};

const sizing: Table = {
  mtls: [
    [
      'Heartbeats over mTLS',
      '{mtls.heartbeats_per_second} per second and core',
      '{mtls.heartbeats_of_bearer} times the rate with only a bearer',
    ],
    [
      'New mTLS connections',
      '{mtls.handshakes_per_second} per second and core',
      '{mtls.handshakes_of_bare} times the rate of `node:tls`',
    ],
  ],
  heartbeat: [
    ["Heap per connected host, without OpenSSL's buffers", '{heartbeat.heap_per_host} bytes more', 'an empty hub'],
  ],
  scale: [
    [
      'Heap per registered host, on every replica',
      '{scale.memory_per_host} bytes',
      '{scale.database_per_host} bytes of rows, without certificates and audit log',
    ],
    [
      'Full heartbeats of 100,000 hosts',
      '{scale.heartbeats} per processor second, each {scale.heartbeat_bytes} bytes without TLS',
      '{scale.of_1000_hosts} times the rate with 1,000 hosts',
    ],
    [
      'Start on SQLite with 100,000 hosts',
      '{scale.start} s until it serves hosts',
      '{scale.loaded} s until it answers operators',
    ],
  ],
  rotation: [
    [
      'Processor time to rotate a shared token',
      '{rotation.token_cpu_per_host} ms per host',
      'the master key: {rotation.cpu_per_host} ms',
    ],
  ],
};

const systems: Table = {
  'heartbeat-release': [
    ratio('Full heartbeats per processor second', 'heartbeat-release.body_of_before', '0.3.0'),
    ratio('Unchanged heartbeats per processor second', 'heartbeat-release.digest_of_before', '0.3.0'),
  ],
  rotation: [
    [
      'Time until 10,000 simulated hosts send a new token',
      '{rotation.token_10000_hosts} s',
      '{rotation.token_over_master} times the master key, {rotation.token_over_1000_hosts} times 1,000 hosts',
    ],
  ],
  reads: [ratio('Heartbeat latency beside readers of 100,000 hosts', 'reads.slower', 'no readers')],
  idle: ['hub', 'agent'].map((of) => [
    `Processor time and memory of an idle ${of}`,
    `{idle.${of}_cpu} and {idle.${of}_memory} times`,
    'no wake-ups',
  ]),
  'jwt-join': [ratio('Rate of joins by JWT, without TLS', 'jwt-join.of_token', 'joins by token')],
  turnover: [
    [
      'Heartbeat rate and heap after 100,000 hosts have left and 1,000 remain',
      '{turnover.heartbeats} and {turnover.memory} times',
      'a fresh hub',
    ],
  ],
  'cluster-scan': [
    [
      'Time and memory to scan 10,000 Kubernetes Secrets',
      '{cluster_scan.growth} and {cluster_scan.memory_growth} times',
      '1,000 Secrets',
    ],
  ],
  'issuer-log': [ratio("Rate of logins read from PostgreSQL's log", 'issuer_log.over_pgbench', '`pgbench -C`')],
  kms: [
    ratio(
      'Rate of certificates through Vault transit, with 256 clients',
      'kms.certificates_of_bare',
      'bare transit signatures',
    ),
    ratio(
      'Heartbeat rate in a KMS outage, which also spares the hub its renewals',
      'kms.heartbeats_in_outage',
      'a working KMS',
    ),
  ],
};

const libraries: Table = {
  libraries: ['TypeScript', 'Go', 'Python'].map((name) =>
    ratio(`Rate of a minimal service with the ${name} library`, `libraries.${name.toLowerCase()}_of_open`, 'no check'),
  ),
  proxies: ['nginx', 'HAProxy'].map((name) =>
    ratio(`Rate of ${name} when it checks the token`, `proxies.${name.toLowerCase()}`, 'a plain access log'),
  ),
};

const daemon: Table = {
  run: [
    ['Requests', '{run.rate_of_run} per processor second', 'Caddy: {run.rate_of_caddy}, nginx: {run.rate_of_nginx}'],
    ratio('That rate, as the median of 40 paired rounds', 'run.of_caddy', 'Caddy'),
    ['Failed requests on connections that stay open', '{run.failed_requests unit}', 'all requests sent'],
    [
      'Private memory a minute after the load',
      '{run.idle_private_after_load} MB',
      'after the start: {run.idle_private} MB',
    ],
    ['Unary calls of gRPC', '{run.grpc_rate_of_run} per processor second', 'Caddy: {run.grpc_rate_of_caddy}'],
    ratio('That rate, as the median of 40 paired rounds', 'run.grpc_of_caddy', 'Caddy'),
  ],
};

const traffic: Table = {
  'run-traffic': [
    [
      'Requests on new connections',
      '{run.connections_of_run} per processor second ({run.connections_ratio} times Caddy)',
      'Caddy: {run.connections_of_caddy}, nginx: {run.connections_of_nginx}',
    ],
    [
      'Downloads of 1 MB',
      '{run.downloads_of_run} MB per processor second ({run.downloads_ratio} times Caddy)',
      'Caddy: {run.downloads_of_caddy}, nginx: {run.downloads_of_nginx}',
    ],
  ],
};

const held: Table = {
  'held-port': [
    [
      'Requests through a held port',
      '{held_port.rate_of_run} per processor second ({held_port.of_haproxy} times)',
      'HAProxy in TCP mode: {held_port.rate_of_haproxy}',
    ],
  ],
};

const memoryAfterLoadRow = (measure: string, id: string): Row => [
  measure,
  `{connected.${id}_private} MB, and {connected.${id}_private_after_load} MB a minute after load`,
  '',
];

const connected: Table = {
  connected: [
    ['Private memory for a unit without a front', '{connected.plain_private} MB', ''],
    ['With `--hold --on-demand`', '{connected.on_demand_private} MB', ''],
    memoryAfterLoadRow('With `--hold`', 'held'),
    memoryAfterLoadRow('With `--listen`', 'checking'),
    [
      'Requests with `--hold --on-demand`',
      '{connected.on_demand_of_direct} times',
      'a unit that is not connected: {connected.direct_rate} per second',
    ],
    ratio('Requests with `--hold`', 'connected.held_of_direct', 'the same'),
  ],
};

const agentsRow = (measure: string, id: string, unit: string, vaultId = id): Row => [
  measure,
  `{vault_agents.${id}} ${unit} ({vault_agents.${id}_ratio} times)`,
  `Vault: {vault_agents.vault_${vaultId}} ${unit}`,
];

const certificatesRow = (clients: number, id: string): Row => [
  `Certificates issued and stored, with ${clients} clients`,
  `{${id}.hub_per_second} per second ({${id}.of_vault} times)`,
  `Vault: {${id}.vault_per_second} per second`,
];

const vault: Table = {
  'vault-agents': [
    agentsRow('20 hosts accept a new token', 'change', 'ms'),
    agentsRow('20 hosts send it; for Rollcall, after probes', 'send', 'ms', 'change'),
    agentsRow('Load of these hosts in 10 idle seconds', 'requests', 'requests'),
    [
      'Private memory of an agent shortly after its start',
      '{vault_agents.memory_ratio} times',
      'Vault: {vault_agents.vault_memory} MB',
    ],
  ],
  'vault-agents-default': [
    [
      "20 hosts send a new token, at Vault's default interval",
      '{vault_agents.send} ms',
      'Vault: {vault_agents.default_change} ms',
    ],
    [
      'Load in 10 idle seconds, at that interval',
      '{vault_agents.requests} requests',
      'Vault: {vault_agents.default_requests} requests',
    ],
  ],
  'vault-certificates': [
    certificatesRow(8, 'vault.certificates_8'),
    certificatesRow(64, 'vault.certificates_64'),
    certificatesRow(256, 'vault.certificates'),
  ],
};

/** Returns a row that compares the failed requests of Rollcall and of the given Vault `setup` in the scenario `of`. */
const failedRequestsRow = (measure: string, of: string, setup: string): Row => [
  measure,
  `{${of}.rollcall_failed unit}`,
  `Vault: {${of}.vault_${setup}_failed unit}`,
];

const failures: Table = {
  'vault-daemon': [
    failedRequestsRow('An unchanged daemon, which Vault Agent restarts', 'daemon', 'supervisor'),
    ['The slowest of those requests', '{daemon.rollcall_longest} ms', 'Vault: {daemon.vault_supervisor_longest} ms'],
    failedRequestsRow('For Vault, a daemon that reloads and accepts two tokens', 'daemon', 'two_tokens'),
  ],
  'vault-login': [
    failedRequestsRow("A PostgreSQL login, with Vault's dynamic credentials", 'login', 'dynamic'),
    failedRequestsRow("A PostgreSQL login, with Vault's static role", 'login', 'static'),
  ],
};

const djangoRow = (measure: string, id: string): Row => [
  measure,
  `{django.rollcall_${id}_failed unit}, slowest {django.rollcall_${id}_longest} ms`,
  `Vault: {django.vault_${id}_failed unit}, slowest {django.vault_${id}_longest} ms`,
];

const django: Table = {
  django: [
    djangoRow('Failures with a held port', 'web'),
    djangoRow('Failures with start before stop', 'api'),
    djangoRow('Failures of both, if nginx tries the next host', 'retried'),
    [
      'The same, with both connected without `--hold`',
      '{django.rollcall_unheld_failed unit}',
      'Vault: {django.vault_retried_failed unit}',
    ],
    [
      'The slowest of those requests',
      '{django.rollcall_unheld_longest} ms ({django.unheld_of_vault} times)',
      'Vault: {django.vault_retried_longest} ms; a minute without a rotation: {django.calm_longest} ms',
    ],
  ],
};

/** All tables by name. Each replaces the text between `<!-- generated: NAME -->` and `<!-- end -->` on its page. */
export const tables: Readonly<Record<string, Table>> = {
  everyday,
  demo,
  agent,
  search,
  rotations,
  history,
  hub,
  sizing,
  systems,
  libraries,
  daemon,
  traffic,
  held,
  connected,
  vault,
  failures,
  django,
};
