/**
 * Converts what the hub knows about hosts into items for a secret's map, the graph of everything that sends, checks or
 * stores the secret. It covers agents, the copies that scans have found, and "dependents": the services, token files,
 * stores and issuers that rely on the secret. Each item has a state, such as `warn`, and a short note.
 */

import type { Dependent } from '../dependents/dependent.ts';
import { findScanGap } from '../rotation/evidence/host-scan.ts';
import { type CoverageGap, type HostScan, type Probe, serviceId } from '../rotation/model/participant.ts';
import type { IssuerEvidence } from '../secret-kinds/issued-login/dated-report.ts';
import { issuerId } from '../secret-kinds/issued-login/evidence.ts';
import { nameCopy } from '../units/container-places.ts';
import { databases } from '../wording/issuer.ts';
import { type MapItem, ORDINARY, type Remark } from './model.ts';

export interface MappedHost {
  readonly id: string;
  readonly pool: string | null;
  /** The problem code that explains why the host's last report is not current, or `undefined` if it is current. */
  readonly silence: string | undefined;
  /** The versions in the current assignment of the host. */
  readonly wanted: { readonly send: number | null; readonly accept: readonly number[] } | undefined;
  /** Whether the host has had enough time to apply that assignment. */
  readonly isDue: boolean;
}

export interface ServiceFacts {
  readonly probe: Probe | null;
  readonly reportsUsage: boolean;
  readonly gaps?: readonly CoverageGap[] | undefined;
}

/** The note that the map shows for each problem code. */
const notes: ReadonlyMap<string | null, string> = new Map([
  ['any_token_accepted', 'Accepts any token'],
  ['dependents_forgotten', 'The list is incomplete'],
  ['host_not_joined', 'Host has not joined'],
  ['host_offline', 'Host is offline'],
  ['host_suspended', 'Host is suspended'],
  ['issuer_gone', 'Its host is gone'],
  ['issuer_problem', 'Reports a failure'],
  ['issuer_silent', 'Does not report'],
  ['probe_missing', 'Not probed'],
  ['report_missing', 'Host has not reported'],
  ['service_missing', 'No longer reported'],
  ['service_not_probed', 'Not probed yet'],
  ['service_vanished', 'Its host is gone'],
  ['store_orphaned', 'No agent updates it'],
  ['store_unreadable', 'Its record is damaged'],
  ['verifier_idle', 'Probed only in rotations'],
  ['version_accepted', 'Accepts a disabled version'],
  ['version_rejected', 'Rejects the version in use'],
]);

/** Returns the item of a token file or a store. A health problem takes precedence over an outdated version. */
export function holderItem(dependent: Dependent, host: MappedHost | undefined): MapItem {
  const { kind, uri, path, name, version } = dependent;
  const remark = evaluateHealth(dependent, host) ?? evaluateVersion(version, host);
  return itemAt(
    dependent.host,
    dependent.pool,
    kind === 'store' ? 'store' : 'file',
    uri ?? path ?? name,
    listOf(version),
    remark,
  );
}

/**
 * Returns the item of a service, with the versions that its probe found accepted. A healthy service gets a warning if
 * it rejects a version that its host should accept by now.
 */
export function serviceItem(
  dependent: Dependent,
  host: MappedHost | undefined,
  facts: ServiceFacts | undefined,
): MapItem {
  const { name, health } = dependent;
  const isReporting = facts?.reportsUsage === true && !facts.gaps?.length;
  const rejected = facts?.probe?.refuses.find((version) => host?.wanted?.accept.includes(version));
  const remark: Remark =
    evaluateHealth(dependent, host) ??
    (rejected !== undefined && host?.isDue ? { state: 'warn', note: `Rejects v${rejected}` } : ORDINARY);
  return Object.assign(itemAt(dependent.host, dependent.pool, 'service', name, sorted(facts?.probe?.accepts), remark), {
    verifier: dependent.host === null ? name : serviceId(dependent.host, name),
    hidesCallers: !isReporting || health === 'unknown',
  });
}

/**
 * Returns the item of an agent's listener, its optional HTTPS port. The item is always marked as hiding callers,
 * because a listener reports only the callers of a version that is being retired.
 */
export function listenerItem(host: MappedHost, probe: Probe | null): MapItem {
  const problem = host.silence ?? (probe === null ? 'service_not_probed' : undefined);
  const ofProbe: Remark = probe?.randomRefused ? ORDINARY : { state: 'bad', note: noteOf('any_token_accepted') };
  const item = itemAt(
    host.id,
    host.pool,
    'service',
    'Agent listener',
    sorted(probe?.accepts),
    problem === undefined ? ofProbe : unseen(problem),
  );
  return { ...item, verifier: host.id, hidesCallers: true };
}

/**
 * Returns the item of an issuer, which stands for the database or other system whose credentials it creates. The issuer
 * does not test the `retiring` version, because a test would count as a use. That version is therefore shown as
 * accepted until it is refused, provided that some other version is accepted.
 */
export function issuerItem(dependent: Dependent, evidence: IssuerEvidence | undefined, retiring?: number): MapItem {
  const { accepts = [], refuses = [] } = evidence ?? {};
  const isUntested = retiring !== undefined && accepts.length > 0 && ![...accepts, ...refuses].includes(retiring);
  const remark = evaluateHealth(dependent, undefined);
  const name = databases.get(evidence?.kind) ?? 'Other system';
  return {
    ...itemAt(
      dependent.host,
      null,
      'issuer',
      name,
      sorted(isUntested ? [...accepts, retiring] : accepts),
      remark ?? ORDINARY,
    ),
    verifier: issuerId(dependent.host ?? ''),
    hidesCallers: remark !== undefined || evidence?.usage?.gaps.length !== 0,
  };
}

/** Returns the item of the hub itself, as a service that accepts these versions. */
export function hubItem(verifier: string, accepted: readonly number[]): MapItem {
  return { ...itemAt(null, null, 'service', 'Rollcall hub', sorted(accepted), ORDINARY), verifier };
}

/** Returns the item of a host's agent. `version` is the version that the agent has proven to have, if any. */
export function agentItem(host: MappedHost, kind: 'host' | 'caller', version: number | undefined): MapItem {
  const remark = host.silence === undefined ? evaluateVersion(version, host) : unseen(host.silence);
  return itemAt(host.id, host.pool, kind, 'Rollcall agent', listOf(version), remark);
}

/** Returns the item of a caller that an operator has declared. It has no agent, so its version is unknown. */
export function declaredCallerItem(name: string): MapItem {
  return itemAt(null, null, 'caller', name, [], { state: 'unseen', note: 'Declared, without an agent' });
}

/**
 * Returns an item for each copy of the secret that the host's scan has found, and an item "Unknown copies" if the scan
 * is missing or incomplete. `arriving` is the version that the running rotation keeps. Files with that version get no
 * warning, because they do not block the rotation.
 */
export function scanItems(
  { id, pool, wanted }: MappedHost,
  scan: HostScan | undefined,
  arriving: number | undefined,
): MapItem[] {
  // The empty group name puts all such hosts into one node, regardless of their pools.
  const gap = (note: string): MapItem => ({
    kind: 'copy',
    name: 'Unknown copies',
    place: id,
    host: id,
    group: '',
    versions: [],
    state: 'unseen',
    note,
  });
  if (scan === undefined) return [gap('Not scanned')];
  const items = scan.copies.map(({ version, place, pid }): MapItem => {
    // A process with the current version gets no warning: it may have read a token file, and then loads the next
    // version when it restarts.
    const remark: Remark =
      pid === undefined
        ? { state: version === arriving ? 'ordinary' : 'warn', note: 'Rollcall does not update it' }
        : { state: version === wanted?.send ? 'ordinary' : 'warn', note: 'Keeps it until restarted' };
    return {
      ...itemAt(id, pool, 'copy', nameCopy(place, pid !== undefined), [version], remark),
      seenAtMs: scan.askedAtMs,
    };
  });
  const isTruncated = scan.more > 0 && scan.moreOf?.length !== 0;
  return isTruncated || findScanGap(scan) !== null || scan.gaps?.length
    ? [...items, gap('The scan is incomplete')]
    : items;
}

/** Returns the state and note for a dependent that is not healthy, or `undefined` for a healthy one. */
function evaluateHealth({ health, problem, isAccepted }: Dependent, host: MappedHost | undefined): Remark | undefined {
  if (health === 'healthy') return undefined;
  if (health === 'unknown' || isAccepted) return unseen(problem);
  if (health === 'pending') return { state: host?.isDue ? 'late' : 'ordinary', note: notes.get(problem) ?? 'Updating' };
  return { state: health === 'failing' ? 'bad' : 'warn', note: noteOf(problem) };
}

/** Returns a problem if the host has had time to switch, and `version` is unknown or is not the one it should send. */
function evaluateVersion(version: number | undefined, host: MappedHost | undefined): Remark {
  const sendsWantedVersion = version !== undefined && version === host?.wanted?.send;
  if (!host?.isDue || sendsWantedVersion) return ORDINARY;
  return version === undefined
    ? { state: 'unseen', note: 'Version not proven' }
    : { state: 'late', note: 'Has not switched' };
}

function itemAt(
  host: string | null,
  pool: string | null,
  kind: MapItem['kind'],
  name: string,
  versions: readonly number[],
  { state, note }: Remark,
): MapItem {
  const group = pool === null ? undefined : `pool ${pool}`;
  return { kind, name, place: host ?? '', host: host ?? undefined, group, versions, state, note };
}

function noteOf(problem: string | null): string {
  return notes.get(problem) ?? (problem ?? '').replaceAll('_', ' ').replace(/^./, (first) => first.toUpperCase());
}

const unseen = (problem: string | null): Remark => ({ state: 'unseen', note: noteOf(problem) });
const listOf = (version: number | undefined): number[] => (version === undefined ? [] : [version]);
const sorted = (versions: readonly number[] = []): readonly number[] =>
  versions.length < 2 ? versions : versions.toSorted((a, b) => a - b);
