/**
 * Derives a host's dependents (the services, programs and stores that rely on a secret) and their health from the
 * host's last report. Reads only memory. If the host is suspended or offline, or has not reported since it rejoined,
 * the health is `unknown`.
 */

import {
  type Condition,
  type Dependent,
  evaluateService,
  evaluateTokenFile,
  HEALTHY,
  type Successor,
  toDependent,
} from '@rollcall/core/internal/dependents';
import { describePrograms } from '@rollcall/core/internal/run';
import { isHostFresh } from '@rollcall/core/liveness';
import { type HostEntry, nullIfNever } from '../../fleet/registry/host-entry.ts';
import type { Hub } from '../../hub.ts';
import { assignmentOf, hasToken } from '../assignments/assignment-entries.ts';
import type { HostReport, TokenFileReport } from '../evidence/host-reports.ts';
import { storeOf } from '../evidence/orphan-records.ts';

type Deps = Pick<Hub, 'clock' | 'reports'>;

/**
 * Returns the dependents in the host's last report, for one secret or for all. A store that is `orphaned` here may have
 * been taken over by another agent, which only `listDependents` can tell.
 */
export function reportedDependents(hub: Deps, entry: HostEntry, secret?: string): Dependent[] {
  const report = hub.reports.last(entry.id)?.report;
  if (report === undefined) return [];
  const isWanted = (one: { readonly secret: string }) =>
    (secret ?? one.secret) === one.secret && isAttended(entry, one.secret);
  const wanted = { tokenFiles: report.tokenFiles.filter(isWanted), services: report.services.filter(isWanted) };
  const silence = evaluateSilence(hub, entry);
  const programs = listPrograms(entry, wanted);
  return [
    ...(silence ? programs.map((one) => silenced(one, silence)) : programs),
    ...reportedStores(hub, entry, secret),
  ];
}

/**
 * Returns the stores in the host's last report. A store is orphaned if the host is evicted or no longer has its secret.
 */
export function reportedStores(hub: Deps, entry: HostEntry, secret?: string): Dependent[] {
  const stores: Dependent[] = [];
  for (const file of hub.reports.last(entry.id)?.report.tokenFiles ?? []) {
    const store = (secret ?? file.secret) === file.secret ? storeOf(entry, file) : undefined;
    if (store === undefined) continue;
    const storeVersion = file.store?.storeVersion;
    const found = { ...store, ...(storeVersion && { storeVersion }), secret: file.secret, ...evaluateFile(file) };
    const silence = evaluateSilence(hub, entry);
    if (isAttended(entry, file.secret)) stores.push(silence ? silenced(found, silence) : found);
    else stores.push(toDependent(file.secret, { ...store, sinceMs: nullIfNever(entry.lastSeenAt) ?? 0 }));
  }
  return stores;
}

/**
 * Describes a registered host for `isSettledBy`, which decides whether its reports replace an earlier host's orphans.
 */
export function toSuccessor({ reports }: Deps, entry: HostEntry): Successor {
  const { id, status, inPoolSince, lastSeenAt, intervalMs } = entry;
  const reportedAtMs = reports.isDamaged(id) ? null : nullIfNever(lastSeenAt);
  return { isEvicted: status === 'evicted', joinedAtMs: inPoolSince, reportedAtMs, intervalMs };
}

/** Returns whether this host's agent still maintains its dependents of the secret. */
function isAttended(entry: HostEntry, secret: string): boolean {
  return entry.status !== 'evicted' && hasToken(entry, secret);
}

function listPrograms(
  entry: HostEntry,
  { tokenFiles, services }: Pick<HostReport, 'tokenFiles' | 'services'>,
): Dependent[] {
  const { id: host, pool } = entry;
  const files = new Map(tokenFiles.map((file) => [file.name, file]));
  const found: Dependent[] = [];
  for (const { secret, name, probe, problem, isGone } of services) {
    if (isGone) continue;
    const file = files.get(name);
    const wanted = assignmentOf(entry, secret)?.wanted;
    files.delete(name);
    const seen = {
      probe: probe?.revision === wanted?.revision ? probe : null,
      problem,
      file: file ? evaluateFile(file) : HEALTHY,
    };
    const version = Math.max(0, ...(probe?.accepts ?? []));
    const condition = evaluateService(seen, wanted ?? { send: null, accept: [] });
    found.push({ secret, kind: 'service', name, host, pool, ...(version > 0 && { version }), ...condition });
  }
  for (const file of files.values()) {
    const { secret, name, path, holds, store } = file;
    // A program that receives a list of keys needs no probe, so it does not count as a service.
    const checksTokens = file.checksTokens === true && file.hasList === undefined;
    if (store !== undefined) continue;
    const condition: Condition =
      checksTokens && file.problem === null ? { health: 'unknown', problem: 'probe_missing' } : evaluateFile(file);
    const kind = checksTokens ? 'service' : 'program';
    // The version that a service sends does not say which it accepts.
    found.push({
      secret,
      kind,
      name,
      ...(path && { path }),
      host,
      pool,
      ...(!checksTokens && holds !== null && { version: holds }),
      ...condition,
    });
  }
  return found;
}

/** Returns the health of a token file, taking into account whether its programs have crashed or stopped. */
function evaluateFile({ problem, cause, store, programs = [] }: TokenFileReport): Condition {
  const condition = evaluateTokenFile(problem, cause ?? store?.cause);
  const crashed = programs.filter(({ state }) => state === 'crashed');
  const stopped = programs.filter(({ state }) => state === 'stopped');
  if (crashed.length === 0 && stopped.length > 0 && condition.health !== 'failing')
    return { health: 'unknown', problem: 'run_not_running', cause: describePrograms(stopped) };
  if (crashed.length === 0 || condition.health === 'failing') return condition;
  return { health: 'failing', problem: 'run_not_running', cause: describePrograms(crashed) };
}

type Silence = Pick<Dependent, 'problem' | 'sinceMs'>;

/** Returns why the host's last report may be outdated, or `undefined` if it is current. */
function evaluateSilence({ clock, reports }: Deps, entry: HostEntry): Silence | undefined {
  const sinceMs = nullIfNever(entry.lastSeenAt);
  const because = (problem: string): Silence => ({ problem, ...(sinceMs !== null && { sinceMs }) });
  if (entry.status === 'suspended') return because('host_suspended');
  if (!isHostFresh(entry, clock.monotonic())) return because('host_offline');
  return reports.last(entry.id)?.incarnation === entry.incarnation ? undefined : because('report_missing');
}

function silenced({ cause: _outdated, ...dependent }: Dependent, silence: Silence): Dependent {
  return { ...dependent, health: 'unknown', ...silence };
}
