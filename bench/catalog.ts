/** Every benchmark by name. */
import { benchAgentMemory } from './agent-memory.ts';
import { benchAudit } from './audit.ts';
import { benchBearer } from './bearer.ts';
import { benchBlockers } from './blockers.ts';
import { benchCertificates } from './certificates.ts';
import { benchCheck } from './check.ts';
import { benchDashboard } from './dashboard.ts';
import { benchDaemon } from './failed-requests/daemon.ts';
import { benchLogin } from './failed-requests/login.ts';
import { benchFleet } from './fleet/main.ts';
import { benchFlood } from './flood.ts';
import { benchHeartbeat } from './heartbeat.ts';
import { benchLongHistory } from './history/long.ts';
import { benchHistory } from './history.ts';
import { benchHostScan, benchScanGrowth, benchScanWait } from './host-scan/main.ts';
import { benchIdle } from './idle.ts';
import { benchIdleSecrets } from './idle-secrets.ts';
import { benchInventory } from './inventory.ts';
import { benchVaultCertificates } from './issuing/beside-vault.ts';
import { benchKms } from './issuing/kms.ts';
import { benchJwtJoin } from './jwt-join.ts';
import { benchLibraries } from './libraries.ts';
import { benchManySecrets } from './many-secrets.ts';
import { benchMap } from './map.ts';
import { benchMtls } from './mtls.ts';
import { benchObserve } from './observe.ts';
import { benchProxies } from './proxies.ts';
import { benchReads } from './reads.ts';
import { benchReconnect } from './reconnect.ts';
import { benchReissue } from './reissue.ts';
import { benchHeldPort } from './run/held-port.ts';
import { benchRun, benchRunTraffic } from './run.ts';
import type { Benchmark } from './runner/judge.ts';
import { fromSource } from './sandbox-cloud.ts';
import { benchReplicas } from './scale/replicas.ts';
import { benchRotation } from './scale/rotation.ts';
import { benchWrites } from './scale/writes.ts';
import { benchScale } from './scale.ts';
import { benchScan } from './scan.ts';
import { benchSeal } from './seal.ts';
import { benchSlowSenders } from './slow-senders.ts';
import { benchStart } from './start.ts';
import { benchToken } from './token.ts';
import { benchTurnover } from './turnover.ts';
import { benchDefaultVaultAgents, benchVaultAgents } from './vault/agents.ts';

/** One pass over these should take five minutes on two cores, because each runs three times. */
export const headline: readonly string[] = [
  'many-secrets',
  'fleet',
  'vault-certificates',
  'vault-daemon',
  'vault-login',
];

export const benchmarks: Readonly<Record<string, Benchmark>> = {
  seal: { run: benchSeal },
  bearer: { run: benchBearer },
  token: { run: benchToken },
  scan: { run: benchScan },
  'host-scan': { run: benchHostScan, needs: ['Linux', 'ripgrep'] },
  'scan-growth': { run: benchScanGrowth, needs: ['Linux'] },
  'scan-wait': { run: benchScanWait, needs: ['Linux'] },
  'cluster-scan': { run: fromSource('scan', 'kubernetes'), needs: ['Kubernetes', 'etcd'] },
  libraries: { run: benchLibraries, mayUse: ['Go', 'Python'] },
  check: { run: benchCheck },
  blockers: { run: benchBlockers },
  heartbeat: { run: benchHeartbeat },
  'heartbeat-release': { run: fromSource('heartbeat', 'releases') },
  inventory: { run: benchInventory },
  mtls: { run: benchMtls },
  certificates: { run: benchCertificates },
  'jwt-join': { run: benchJwtJoin },
  flood: { run: benchFlood },
  reconnect: { run: benchReconnect, needs: ['Linux'] },
  reissue: { run: benchReissue, needs: ['Linux'] },
  scale: { run: benchScale },
  replicas: { run: benchReplicas, needs: ['PostgreSQL'] },
  writes: { run: benchWrites },
  rotation: { run: benchRotation },
  'switch-release': { run: fromSource('switch', 'releases'), needs: ['Linux'] },
  'switch-growth': { run: fromSource('switch-growth', 'releases'), needs: ['Linux'] },
  'list-release': { run: fromSource('list', 'releases'), needs: ['Linux'] },
  'first-start': { run: fromSource('first-start', 'releases') },
  history: { run: benchHistory },
  'history-long': { run: benchLongHistory },
  observe: { run: benchObserve },
  'many-secrets': { run: benchManySecrets },
  fleet: { run: benchFleet },
  idle: { run: benchIdle },
  'idle-secrets': { run: benchIdleSecrets, needs: ['Linux'] },
  kms: { run: benchKms, needs: ['Vault'] },
  'vault-certificates': { run: benchVaultCertificates, needs: ['Vault'] },
  'vault-agents': { run: benchVaultAgents, needs: ['Linux', 'Vault'] },
  'vault-agents-default': { run: benchDefaultVaultAgents, needs: ['Vault'] },
  'vault-daemon': { run: benchDaemon, needs: ['Vault', 'nginx'] },
  'vault-login': { run: benchLogin, needs: ['Vault', 'PostgreSQL'] },
  django: { run: fromSource('django', 'field'), needs: ['Linux', 'Vault'] },
  turnover: { run: benchTurnover },
  reads: { run: benchReads },
  audit: { run: benchAudit },
  dashboard: { run: benchDashboard, needs: ['Chromium'] },
  map: { run: benchMap, needs: ['Chromium'] },
  'slow-senders': { run: benchSlowSenders },
  proxies: { run: benchProxies, needs: ['nginx', 'HAProxy'] },
  run: { run: benchRun, needs: ['Linux', 'nginx', 'Caddy'] },
  'run-traffic': { run: benchRunTraffic, needs: ['Linux', 'nginx', 'Caddy'] },
  'held-port': { run: benchHeldPort, needs: ['Linux', 'nginx', 'HAProxy'] },
  connected: { run: fromSource('connected', 'field'), needs: ['Linux'] },
  'issuer-log': { run: fromSource('log', 'issuers'), needs: ['PostgreSQL'] },
  placement: { run: fromSource('placement') },
  exec: { run: fromSource('exec') },
  start: { run: benchStart, needs: ['Linux'] },
  'agent-memory': { run: benchAgentMemory, needs: ['Linux'] },
};
