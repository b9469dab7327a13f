/** The dependents in the last report of a registered host. Reads only memory. */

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

/** Another agent may have taken over a store that is `orphaned` here: only `listDependents` knows. */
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

export function toSuccessor({ reports }: Deps, entry: HostEntry): Successor {
  const { id, status, inPoolSince, lastSeenAt, intervalMs } = entry;
  const reportedAtMs = reports.isDamaged(id) ? null : nullIfNever(lastSeenAt);
  return { isEvicted: status === 'evicted', joinedAtMs: inPoolSince, reportedAtMs, intervalMs };
}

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
    // A key needs no probe.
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

/** Why the host's report says nothing about the present. */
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
