/** `npm run bench -- [--json] [--once] [NAME…]` runs the named benchmarks, or all. Exits with 1 if a result misses its bound. */

import { availableParallelism, cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { benchAgentMemory } from './agent-memory.ts';
import { benchAudit } from './audit.ts';
import { benchBearer } from './bearer.ts';
import { benchBlockers } from './blockers.ts';
import { benchCertificates } from './certificates.ts';
import { benchCheck } from './check.ts';
import { benchDashboard } from './dashboard.ts';
import { benchFleet } from './fleet/main.ts';
import { benchFlood } from './flood.ts';
import { benchHeartbeat } from './heartbeat.ts';
import { benchIdle } from './idle.ts';
import { benchInventory } from './inventory.ts';
import { benchVaultCertificates } from './issuing/beside-vault.ts';
import { benchKms } from './issuing/kms.ts';
import { benchJwtJoin } from './jwt-join.ts';
import { benchLibraries } from './libraries.ts';
import { benchMap } from './map.ts';
import { type BenchResult, medianResults } from './measure.ts';
import { benchMtls } from './mtls.ts';
import { benchProxies } from './proxies.ts';
import { benchReads } from './reads.ts';
import { benchReconnect } from './reconnect.ts';
import { benchReissue } from './reissue.ts';
import { benchRun } from './run.ts';
import { fromSource } from './sandbox-cloud.ts';
import { benchReplicas } from './scale/replicas.ts';
import { benchRotation } from './scale/rotation.ts';
import { benchWrites } from './scale/writes.ts';
import { benchScale } from './scale.ts';
import { benchScan } from './scan.ts';
import { benchSeal } from './seal.ts';
import { benchSlowSenders } from './slow-senders.ts';
import { benchToken } from './token.ts';
import { benchTurnover } from './turnover.ts';
import { benchVaultAgents } from './vault/agents.ts';

const benches: Readonly<Record<string, () => Promise<BenchResult[]>>> = {
  seal: benchSeal,
  bearer: benchBearer,
  token: benchToken,
  scan: benchScan,
  'cluster-scan': fromSource('scan', 'kubernetes'),
  libraries: benchLibraries,
  check: benchCheck,
  blockers: benchBlockers,
  heartbeat: benchHeartbeat,
  'heartbeat-release': fromSource('heartbeat', 'releases'),
  inventory: benchInventory,
  mtls: benchMtls,
  certificates: benchCertificates,
  'jwt-join': benchJwtJoin,
  flood: benchFlood,
  reconnect: benchReconnect,
  reissue: benchReissue,
  scale: benchScale,
  replicas: benchReplicas,
  writes: benchWrites,
  rotation: benchRotation,
  fleet: benchFleet,
  idle: benchIdle,
  kms: benchKms,
  'vault-certificates': benchVaultCertificates,
  'vault-agents': benchVaultAgents,
  turnover: benchTurnover,
  reads: benchReads,
  audit: benchAudit,
  dashboard: benchDashboard,
  map: benchMap,
  'slow-senders': benchSlowSenders,
  proxies: benchProxies,
  run: benchRun,
  'issuer-log': fromSource('log', 'issuers'),
  placement: fromSource('placement'),
  exec: fromSource('exec'),
  'agent-memory': benchAgentMemory,
};

const { values, positionals } = parseArgs({
  options: { json: { type: 'boolean' }, once: { type: 'boolean' } },
  allowPositionals: true,
});
const chosen = (positionals.length > 0 ? positionals : Object.keys(benches)).map((name) => {
  const bench = benches[name];
  if (bench !== undefined) return { name, bench };
  throw new Error(`Unknown benchmark ${name}. Choose from: ${Object.keys(benches).join(', ')}`);
});

const progress = values.json ? process.stderr : process.stdout;
const results: BenchResult[] = [];
for (const { name, bench } of chosen) {
  const measured = await judge(name, bench).catch((error: unknown) => {
    console.error(error);
    return [{ id: name, value: Number.NaN, unit: 'FAILS: it did not finish', holds: false }];
  });
  results.push(...measured);
  for (const result of measured) progress.write(`${lineOf(result)}\n`);
}

const machine = `${cpus()[0]?.model ?? 'unknown processor'}, ${availableParallelism()} cores, Node ${process.versions.node}, OpenSSL ${process.versions.openssl}`;
const missed = results.filter(({ holds }) => !holds).map(({ id }) => id);
const verdict = missed.length === 0 ? 'Every bound holds.' : `Missed: ${missed.join(', ')}`;
process.stdout.write(values.json ? `${JSON.stringify({ results, machine })}\n` : `\n${machine}\n${verdict}\n`);
process.exitCode = missed.length === 0 ? 0 : 1;

/** One miss may be noise, so the median of three runs decides. */
async function judge(name: string, bench: () => Promise<BenchResult[]>): Promise<BenchResult[]> {
  const first = await bench();
  const misses = first.filter(({ holds }) => !holds);
  if (misses.length === 0 || values.once) return first;
  const seen = misses.map(({ id, value }) => `${id} was ${format(value)}`).join(', ');
  progress.write(`Running ${name} twice more, because ${seen}.\n`);
  return medianResults([first, await bench(), await bench()]);
}

function lineOf(result: BenchResult): string {
  return `${result.id.padEnd(42)} ${format(result.value).padStart(10)}  ${result.unit}  ${boundOf(result)}`.trimEnd();
}

function format(value: number): string {
  return value >= 1_000 ? Math.round(value).toLocaleString('en') : value.toPrecision(3);
}

function boundOf({ atLeast, atMost, holds }: BenchResult): string {
  if (atLeast !== undefined) return `${holds ? 'holds' : 'FAILS'}: at least ${atLeast}`;
  if (atMost !== undefined) return `${holds ? 'holds' : 'FAILS'}: at most ${atMost}`;
  return '';
}
