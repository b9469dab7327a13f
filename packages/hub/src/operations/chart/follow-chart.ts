/**
 * The background job that keeps a hub in Kubernetes in line with its Helm chart's values. It applies the values, and
 * publishes the hub root (the public key by which agents recognize the hub) in ConfigMaps. Only the leader replica does
 * this, and the other replicas show its stored result.
 *
 * The job reads the values from the API server, because a mounted ConfigMap lags by a minute or more, and by a
 * different amount on each replica.
 */
import { equalBytes, utf8 } from '@rollcall/core/bytes';
import { errorTable, isRollcallError } from '@rollcall/core/errors';
import { rootMapOf } from '@rollcall/core/internal/chart';
import { encodeHubRootFile, type HubRootFile, parseHubRootFile } from '@rollcall/core/keys';
import type { HubCheck } from '@rollcall/core/rotation';
import { isPlatformError, PlatformError } from '@rollcall/platforms/secret-store';
import { writeFleetFile } from '@rollcall/protocol/internal/fleet-file';
import { exists, removeFile, replaceSmallFile } from '../../adapters/files.ts';
import { certificateRootPath, chartPaths, type HubPaths } from '../../adapters/hub-paths.ts';
import { type OwnCluster, parseChart } from '../../adapters/own-cluster.ts';
import { hubRecord } from '../../database/records.ts';
import { transact } from '../../database/transaction.ts';
import type { Using } from '../../hub.ts';
import { type Applied, applyValues, readFleet, type Values } from './apply-values.ts';

const ROOT_FILE = 'hub-root.json';

export interface ChartJob {
  /** Runs one round, and returns the delay until the next one in milliseconds. */
  round(): Promise<number>;
  /** Returns the hub's self-check for the chart, which warns if the values cannot be read or applied. */
  checks(): HubCheck[];
  /** Returns the tasks that remain for an operator, such as copying keys out of the cluster. */
  reminders(): string[];
}

const record = hubRecord<Applied>('chart');
const POLL_MS = 3_000;
/** When unchanged values are processed again: after `RETRY_MS` if there were problems, and otherwise `RECHECK_MS`. */
const RETRY_MS = 9_000;
const RECHECK_MS = 60_000;

/** Creates the job. The caller runs its rounds. */
export function followChart(
  hub: Using<'cluster' | 'evidence' | 'keys' | 'pools' | 'replicas' | 'wakeups'>,
  cluster: OwnCluster,
  paths: HubPaths,
): ChartJob {
  const { db, vault, clock, log } = hub;
  const { fleetCopy } = chartPaths(paths);
  let applied: Applied = { problems: [] };
  let readProblems: readonly string[] = [];
  let lastInputs = '';
  let dueAtMs = 0;

  const applyAndPublish = async (values: Values): Promise<void> => {
    const result = await applyValues(hub, values, applied, fleetCopy);
    // Publish the root after applying the values. The agent's pod starts as soon as the root exists, and then needs its
    // pool.
    const problems = [...result.problems, ...(await publishRoot(cluster, hub.identity.hubTrust))];
    const next = { ...result, problems };
    if (JSON.stringify(next) !== JSON.stringify(applied)) {
      await transact(db, (tx) => record.write(tx, vault, next));
      for (const problem of problems)
        log.warn('the hub cannot apply the values of its Helm chart; run `rollcall status`', { problem });
    }
    applied = next;
    dueAtMs = clock.monotonic() + (problems.length > 0 ? RETRY_MS : RECHECK_MS);
  };

  return {
    async round() {
      const values = await readValues(cluster).catch((error: unknown): undefined => {
        if (!isPlatformError(error) && !isRollcallError(error)) throw error;
        const { hasFleet, pool } = cluster.chart;
        const problem = `The hub cannot read the chart’s values: ${error.message}. ${errorTable.cluster_unreachable.hint}`;
        // A hub that was set up with commands needs no access to the API server.
        readProblems = hasFleet || pool ? [problem] : [];
      });
      if (values === undefined) return POLL_MS;
      readProblems = [];
      cluster.chart = values.chart;
      const current = JSON.stringify([values, hub.identity.hubTrust]);
      if (current !== lastInputs) {
        await keepCopy(values, fleetCopy);
        [lastInputs, dueAtMs] = [current, 0];
      }
      applied = (await record.find(db, vault)) ?? applied;
      if (clock.monotonic() >= dueAtMs && hub.replicas.lead() && hub.trust.problem === null)
        await applyAndPublish(values);
      return POLL_MS;
    },
    checks() {
      const problems = [...readProblems, ...applied.problems];
      return [{ code: 'chart', ok: problems.length === 0, hint: problems.join(' '), isWarning: true }];
    },
    reminders() {
      const extra = applied.problems.length === 0 && applied.fleet?.extra.join(', ');
      const prune = `The hub still has items that the chart’s \`fleet\` value does not list, such as ${extra}. To review and remove them: \`rollcall apply --file ${fleetCopy} --prune\``;
      return [...remindOfKeys(paths), ...(extra ? [prune] : [])];
    },
  };
}

async function readValues(cluster: OwnCluster): Promise<Values> {
  const { namespace, name } = cluster.chart;
  const files = await cluster.readMap(namespace, name);
  if (files === undefined) throw new PlatformError('not_found', `the ConfigMap ${name} does not exist`);
  return { chart: parseChart(files['chart.json'] ?? ''), fleet: files['fleet.yaml'] };
}

/**
 * Writes a copy of the fleet file for commands in the pod. If the file is invalid, the old copy is still removed,
 * because an operator might otherwise run `apply --prune` with an outdated file.
 */
async function keepCopy(values: Values, file: string): Promise<void> {
  removeFile(file);
  try {
    await replaceSmallFile(file, utf8(`${writeFleetFile(readFleet(values))}\n`), 0o600);
  } catch (error) {
    if (!isRollcallError(error, 'fleet_file_invalid')) throw error;
  }
}

/**
 * Returns a reminder for each key that an operator still has to copy or move out of the cluster. The commands use
 * `set -C`, so that a repeated export cannot truncate the only copy.
 */
function remindOfKeys(paths: HubPaths): string[] {
  return [
    [
      chartPaths(paths).uncopiedKek,
      'Copy the key-encryption key out of the cluster. No backup can be decrypted without it: `(umask 077; set -C; rollcall hub export kek > kek)` `rollcall hub export kek --confirm < kek`',
    ],
    [
      paths.offlineKey,
      'Move the root key to offline storage. Anyone who has it can impersonate the hub: `(umask 077; set -C; rollcall hub export root-key > root-key)` `rollcall hub export root-key --delete < root-key`',
    ],
    [
      certificateRootPath(paths.offlineKey),
      'Move the CA root to offline storage: `(umask 077; set -C; rollcall hub export ca-root > root-key.ca.pem)` `rollcall hub export ca-root --delete < root-key.ca.pem`',
    ],
  ].flatMap(([file = '', reminder = '']) => (exists(file) ? reminder : []));
}

/**
 * Keeps the hub-root file in a ConfigMap of each namespace that has agents, and returns the problems. Never replaces
 * the root of another hub, because new agents would trust this hub instead.
 */
async function publishRoot(cluster: OwnCluster, trust: HubRootFile): Promise<string[]> {
  const name = rootMapOf(cluster.chart);
  const text = encodeHubRootFile(trust);
  const problems: string[] = [];
  for (const namespace of cluster.chart.rootNamespaces) {
    try {
      const found = (await cluster.readMap(namespace, name))?.[ROOT_FILE];
      if (found !== undefined && !hasRoot(found, trust))
        problems.push(
          `The ConfigMap ${namespace}/${name} does not contain the hub root of this hub. If no other hub needs that ConfigMap, run \`kubectl delete configmap -n ${namespace} ${name}\`.`,
        );
      else if (found !== text) await cluster.writeMap(namespace, name, { [ROOT_FILE]: text });
    } catch (error) {
      if (!isPlatformError(error)) throw error;
      problems.push(
        `New agents need the ConfigMap ${namespace}/${name}, which the hub cannot write: ${error.message}.`,
      );
    }
  }
  return problems;
}

function hasRoot(text: string, { root }: HubRootFile): boolean {
  try {
    return equalBytes(parseHubRootFile(text).root, root);
  } catch {
    return false;
  }
}
