/**
 * Asks hosts for the scans that are due, in their heartbeat responses, and records the results. In a scan, an agent
 * searches files and processes for copies of its secrets. A scan's id is a timestamp, and a result satisfies every
 * request with the same or an earlier id.
 *
 * A scan is due in three cases: an operator or a rotation phase has requested it, the accept phase needs to find the
 * systemd units that read a copy, or the last result must be checked again (see `findRecheck`).
 */

import { awaitsReaders, readersDueMs } from '@rollcall/core/internal/unverified';
import { type Rotation, scanDueMs } from '@rollcall/core/rotation';
import type { ScanReport } from '@rollcall/protocol';
import {
  field,
  type Part,
  type ReceivedHeartbeat,
  type RecordedHeartbeat,
} from '../../fleet/hosts/received-heartbeat.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { Using } from '../../hub.ts';
import { AFTER_RESTART, scansCountFromMs } from '../evidence/restart-wait.ts';
import { policyOf } from '../policy/policy.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { sendFingerprints } from './leaked-versions.ts';
import { listUnconnected } from './unconnected-readers.ts';

/** Returns whether the phase finishes only after every host that has the token was scanned. */
function needsSearch({ secrets }: Using<'evidence'>, { secret, phase }: Rotation): boolean {
  return kindOfSecret(secrets, secret).searchedIn.includes(phase);
}

/** Returns whether the phase needs a scan of this host, and is no longer waiting for a restart on it. */
function needsSearchNow(hub: Using<'evidence'>, host: HostEntry, rotation: Rotation): boolean {
  return needsSearch(hub, rotation) && scansCountFromMs(hub, host, rotation) !== AFTER_RESTART;
}

const RECHECK_HEARTBEATS = 30;
/** Shorter, because a store's outage resolves by itself, and the hub must learn that before it alerts an operator. */
const OUTAGE_RECHECK_HEARTBEATS = 6;

/** Requests a recent scan from all hosts that have the secret, if the rotation's phase needs one. */
export function askForScans(hub: Using<'evidence'>, rotation: Rotation): void {
  if (needsSearch(hub, rotation)) hub.scans.ask(rotation.secret, scanDueMs(rotation, hub.clock.now()));
}

/** Loads the scan requests that other replicas have stored, and keeps those of running rotations. */
export function reloadScanRequests({ scans, secrets }: Using<'evidence'>): Promise<void> {
  return scans.reloadRequests((secret) => secrets.retiring(secret) !== null);
}

/**
 * Returns the id of the scan that the host must run now, if any. A phase that waits for a restart on the host postpones
 * only its own request, and not those of other secrets or of an operator.
 */
export function findDueScan(hub: Using<'evidence'>, host: HostEntry): number | undefined {
  return hub.scans.due(host, (secret, askedAtMs) => {
    const rotation = hub.secrets.rotation(secret);
    const fromMs = scansCountFromMs(hub, host, rotation);
    if (fromMs !== AFTER_RESTART) return Math.max(askedAtMs, fromMs);
    const isAskedByPhase = rotation !== undefined && askedAtMs === scanDueMs(rotation, askedAtMs);
    return isAskedByPhase ? 0 : askedAtMs;
  });
}

/** Returns the JSON fragment that requests a scan in a heartbeat response, or an empty string if none is due. */
export function requestScan(hub: Using<'evidence'>, heartbeat: RecordedHeartbeat): Part {
  const { sender } = heartbeat;
  const due = findDueScan(hub, sender.entry);
  if (due === undefined) return requestRecheck(hub, heartbeat, sender.entry.assignments);
  const forReaders = findReaderScan(hub, sender.entry, sender.entry.assignments, hub.scans.of(sender.entry));
  return toRequest(hub, heartbeat, Math.max(due, forReaders ?? due));
}

function toRequest(hub: Using<'evidence'>, heartbeat: RecordedHeartbeat, id: number | undefined): string {
  return id === undefined ? '' : field('scan', id) + sendFingerprints(hub, heartbeat);
}

/**
 * Like `requestScan`, for a host that has completed every requested scan. Only its `rotating` secrets can need another
 * scan as time passes.
 */
export function requestRecheck(
  hub: Using<'evidence'>,
  heartbeat: RecordedHeartbeat,
  rotating: HostEntry['assignments'],
): string {
  return toRequest(hub, heartbeat, findRecheck(hub, heartbeat.sender.entry, rotating));
}

/**
 * Returns the id of a scan that the host must run although nobody has requested it, or `undefined`. The cases are:
 * - The accept phase needs a scan (see `findReaderScan`).
 * - The last scan had findings, and the host has a new managed file or connected unit. The file was probably one of the
 *   copies, and the last scan saw the unit as unconnected, so the host scans again immediately.
 * - The last scan found a copy, failed (as during a store's outage), or ran before the token reached the host. The host
 *   then scans again, less often as time passes. This applies to unattended rotations, where no operator requests a
 *   scan, and to hosts with findings and managed files, whose programs may have restarted since.
 */
function findRecheck(
  hub: Using<'evidence'>,
  host: HostEntry,
  assignments: HostEntry['assignments'],
): number | undefined {
  const last = hub.scans.of(host);
  const forReaders = findReaderScan(hub, host, assignments, last);
  if (last === undefined || forReaders !== undefined) return forReaders;
  const { tokenFiles = [], connectedUnits = 0 } = hasFindings(last) ? hub.reports.of(host.id, host.incarnation) : {};
  const managedFiles = tokenFiles.filter(({ inPlace }) => inPlace).length;
  if (managedFiles > (last.managedFiles ?? 0) || connectedUnits > (last.connectedUnits ?? Infinity)) return last.id + 1;
  for (const { secret, wanted } of assignments) {
    const rotation = hub.secrets.rotation(secret);
    if (rotation === undefined) continue;
    const rescansAutomatically = policyOf(hub, secret).unattended || managedFiles > 0;
    if (!rescansAutomatically || !needsSearchNow(hub, host, rotation)) continue;
    const hasCopy = [...last.copies, ...(last.suspects ?? [])].some(
      (copy) => copy.secret === secret && copy.version === hub.secrets.retiring(secret),
    );
    const hasFailed = !last.isComplete || last.skipped.some(({ reason }) => reason === 'unreadable');
    const lackedToken = last.covered?.secrets?.includes(secret) === false;
    if (!hasCopy && !hasFailed && !lackedToken) continue;
    const receivedAtMs = Math.floor(wanted?.ackedAt ?? 0);
    if (lackedToken && receivedAtMs > last.id) return receivedAtMs;
    const id = idAfterPause(hub, last, rotation, { hasCopy, lackedToken });
    if (id !== undefined) return id;
  }
  return undefined;
}

function hasFindings({ copies, hashes, suspects }: ScanReport): boolean {
  return (copies[0] ?? hashes?.[0] ?? suspects?.[0]) !== undefined;
}

/**
 * Returns the id of the scan that the accept phase needs from a host with systemd, or `undefined`. The host scans once,
 * and again if it found an unconnected daemon or missed something. The latest id serves all rotations, because a scan
 * satisfies all earlier ids.
 */
function findReaderScan(
  hub: Using<'evidence'>,
  host: HostEntry,
  assignments: HostEntry['assignments'],
  last: ScanReport | undefined,
): number | undefined {
  let latest: number | undefined;
  for (const { secret } of assignments) {
    const rotation = hub.secrets.rotation(secret);
    if (rotation === undefined || !awaitsReaders(rotation) || needsSearch(hub, rotation)) continue;
    if (!hub.reports.of(host.id, host.incarnation).seesUnits) return undefined;
    const id = findDueInAccept(hub, rotation, last);
    if (id !== undefined) latest = Math.max(id, latest ?? id);
  }
  return latest;
}

function findDueInAccept(hub: Using<'evidence'>, rotation: Rotation, last: ScanReport | undefined): number | undefined {
  const { secret, from, phaseStartedAtMs } = rotation;
  if (last === undefined || last.id < readersDueMs(rotation)) return phaseStartedAtMs;
  const hasCopy = listUnconnected(last, secret).some(({ copy }) => copy.version === from);
  const lackedToken = last.covered?.secrets?.includes(secret) === false;
  const isOpen = hasCopy || lackedToken || !last.isComplete;
  return isOpen ? idAfterPause(hub, last, rotation, { hasCopy, lackedToken }) : undefined;
}

/**
 * Returns the id for a repeated scan once the pause after the last one is over, and `undefined` before that. The id
 * advances only in whole pauses, so that it stays the same while the host is scanning.
 */
function idAfterPause(
  hub: Using<'evidence'>,
  last: ScanReport,
  rotation: Rotation,
  cause: Readonly<Record<'hasCopy' | 'lackedToken', boolean>>,
): number | undefined {
  const pauseMs = pauseAfter(last, rotation, hub.settings.heartbeatMs, cause);
  const pauses = Math.floor((hub.clock.now() - last.id) / pauseMs);
  return pauses > 0 ? last.id + Math.floor(pauses * pauseMs) : undefined;
}

function pauseAfter(
  last: ScanReport,
  rotation: Rotation,
  heartbeatMs: number,
  { hasCopy, lackedToken }: Readonly<Record<'hasCopy' | 'lackedToken', boolean>>,
): number {
  const metOutage = last.skipped.some(({ place }) => place.endsWith(' (unreachable)'));
  // A path may never become readable, so the pause doubles with each such search.
  const backoffMs = lackedToken ? 0 : (last.id - scanDueMs(rotation, last.id)) / (hasCopy || metOutage ? 8 : 1);
  const heartbeats = metOutage ? OUTAGE_RECHECK_HEARTBEATS : RECHECK_HEARTBEATS;
  return Math.max(heartbeats * heartbeatMs, backoffMs);
}

/**
 * Stores the scan result in a heartbeat, if there is one. Limits its id to the current time, so that a host cannot
 * satisfy future requests in advance.
 */
export function recordScan({ scans }: Using<'evidence'>, { sender, body: { scan }, time }: ReceivedHeartbeat): void {
  if (scan === undefined) return;
  scans.write(sender.entry, { ...scan, id: Math.min(scan.id, time.nowMs) });
}
