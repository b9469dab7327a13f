/**
 * Stores the last report of each host: what its heartbeat said about its listener (the agent's optional HTTPS port),
 * its token files, its services, and the deliveries that it refused. Rotations and status commands read the reports
 * from memory. A report is written to the database only when it changes, and other replicas load it from there.
 */

import { type PodDirectory, PodNames } from '@rollcall/core/internal/callers';
import type { WrapperNotes } from '@rollcall/core/internal/run';
import type { CoverageGap, Probe, Revision } from '@rollcall/core/rotation';
import type { SharedTables } from '../../continuity/replicas/updates.ts';
import { upsertRows } from '../../database/batches.ts';
import type { HostReportsTable } from '../../database/schema.ts';
import { shareTransactions } from '../../database/shared-transaction.ts';
import { openRow, readOrUnreadable, sealRow } from '../../database/trust-row.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import { hasToken } from '../assignments/assignment-entries.ts';
import { keepUnreportedStores } from './orphan-records.ts';
import type { TokenFileReport } from './token-file-report.ts';

export interface HostReport {
  /** The listener that verifies the host's tokens; `null` if the host has none. */
  readonly listener: 'open' | 'closed' | null;
  /** When the host last had a listener, if it has none now. */
  readonly hadListenerUntilMs: number | null;
  /** The results of the host probing its own listener, by secret, with the revision that was probed. */
  readonly probes: Readonly<Record<string, Probe & { readonly revision: number }>>;
  readonly tokenFiles: readonly TokenFileReport[];
  /** The programs on the host that verify a shared token. */
  readonly services: readonly ReportedService[];
  /** Deliveries that the host refused, with the revision that was due. */
  readonly refused: readonly RefusedDelivery[];
  /** Shared tokens for which the host had a later revision than the hub. Absent if there were none. */
  readonly ahead?: readonly AheadReport[];
  /** The epoch of each revision whose number the hub may use again, as after a restore. Absent if there is none. */
  readonly epochs?: readonly { readonly secret: string; readonly epoch: number }[];
  /** Set if the report comes from a restored database. Contains the epoch that began with the restore. */
  readonly predatesEpoch?: number;
  /** For each shared token that the host verifies: the versions that its listener or its programs may accept. */
  readonly mayAccept?: readonly { readonly secret: string; readonly versions: readonly number[] }[];
  readonly pods?: PodDirectory;
  /** Set if the host's scans report which running systemd units read a copy of a secret. */
  readonly seesUnits?: true;
  readonly connectedUnits?: number;
  /** The tests of new database logins that have not passed. */
  readonly logins?: readonly {
    readonly secret: string;
    readonly version: number;
    readonly refusal?: string;
    readonly untested?: string;
  }[];
}

export interface AheadReport extends Revision {
  readonly secret: string;
  /** The host sent the report with its client certificate, which an attacker with the master key cannot get. */
  readonly verified: boolean;
  /** The master key version of the host token that came with the report, if any. */
  readonly master?: number;
  /**
   * The versions in one of the host's token files. The digests use the host's key for the master key version `master`.
   */
  readonly file?: VersionDigest & { readonly alsoAccepts?: VersionDigest };
  /**
   * The tokens of this revision, which the host has sent back to the hub, encrypted with the reply key of `request`.
   * The reply proves that the sender has the host key.
   */
  readonly returned?: { readonly request: string; readonly reply: string; readonly send: number };
}

export interface VersionDigest {
  readonly version: number;
  readonly digest: string;
}

export type { TokenFileReport };

export interface ReportedService {
  readonly name: string;
  readonly secret: string;
  /** Which tokens the service accepted, and for which revision. */
  readonly probe: (Probe & { readonly revision: number }) | null;
  /**
   * While `probe` is `null`, the last probe, if it refused a version. This preserves the time of that refusal across a
   * restart of the service.
   */
  readonly lastRefusal?: Probe;
  readonly problem: string | null;
  readonly innerVersion?: number;
  readonly wrapper?: WrapperNotes;
  /** What its check command covers, if it has one. */
  readonly check?: string;
  readonly setCommand?: { readonly revision: number; readonly state: string; readonly cause?: string | undefined };
  /** Whether the agent learns who calls the service. */
  readonly reportsUsage: boolean;
  /** The host no longer reports this service, but did so during the running rotation. */
  readonly isGone: boolean;
  readonly gaps?: readonly CoverageGap[];
}

interface RefusedDelivery {
  readonly secret: string;
  readonly reason: string;
  readonly revision: number | null;
}

/** The report of a host that has nothing to report. All such hosts share this object. */
export const emptyReport: HostReport = {
  listener: null,
  hadListenerUntilMs: null,
  probes: {},
  tokenFiles: [],
  services: [],
  refused: [],
};

/** How long after an agent's last heartbeat the hub assumes that its running pods still have the same addresses. */
const PODS_KNOWN_MS = 60_000;

const EMPTY_TEXT = JSON.stringify(emptyReport);

export interface HostReports {
  /**
   * Returns this incarnation's last report, or `emptyReport` if there is none. Services from an earlier incarnation are
   * marked as gone until the host reports them again.
   */
  of(host: string, incarnation: number): HostReport;
  /** Returns the host's last report from any incarnation, or `undefined` if there is none. */
  last(host: string): { readonly incarnation: number; readonly report: HostReport } | undefined;
  /** Returns whether the stored report is damaged and the host has not reported again yet. */
  isDamaged(host: string): boolean;
  /** Returns a lookup from addresses to pod names. It uses only reports from active hosts that have the secret. */
  podNames(secret: string): PodNames;
  /**
   * Replaces the host's report if it has changed. A store that is missing from the new report remains a dependent of
   * its secret.
   */
  write(host: string, incarnation: number, report: HostReport): Promise<void>;
}

export interface NamingPods {
  readonly reports: Pick<HostReports, 'podNames'>;
}

/**
 * Loads the stored reports, and returns a cache that follows other replicas' changes. `onChange` is called whenever a
 * report is loaded or replaced.
 */
export async function createHostReports({
  db,
  vault,
  updates,
  registry,
  clock,
  namesPods,
  onChange,
}: SharedTables & {
  readonly onChange?: (host: string, before: HostReport | undefined, after: HostReport) => void;
  readonly namesPods: () => boolean;
  readonly clock?: { now(): number };
  readonly registry?: { onDeparted(drop: (id: string) => void): void; get?(id: string): HostEntry | undefined };
}): Promise<HostReports> {
  const byHost = new Map<
    string,
    { readonly incarnation: number; readonly report: HostReport; readonly text: string }
  >();
  const damaged = new Set<string>();
  const withPods = new Set<string>();
  registry?.onDeparted((host) => {
    withPods.delete(host);
    byHost.delete(host);
    damaged.delete(host);
  });
  const keep = (host: string, incarnation: number, report: HostReport, text: string): void => {
    onChange?.(host, byHost.get(host)?.report, report);
    byHost.set(host, { incarnation, report, text });
    if (report.pods !== undefined) withPods.add(host);
    damaged.delete(host);
  };
  await updates.follow('host_reports', (row) => {
    const opened = readOrUnreadable(() => openRow<HostReportsTable>(vault, 'host_reports', row));
    // The report `null` stands for one that is unknown, as in a converted database.
    if (opened === 'unreadable' || opened.report === 'null') {
      damaged.add(row.host);
      return;
    }
    const { host, incarnation, report: text } = opened;
    // An earlier version of the hub did not store all fields.
    const report = text === EMPTY_TEXT ? emptyReport : { ...emptyReport, ...(JSON.parse(text) as HostReport) };
    keep(host, incarnation, report, text);
  });
  // Share transactions, because a rotation changes the reports of all hosts within one heartbeat interval, and one
  // transaction for each would saturate the database connection.
  const store = shareTransactions(db, async (tx, writes: readonly { row: HostReportsTable; after: HostReport }[]) => {
    for (const { row, after } of writes) {
      const entry = registry?.get?.(row.host);
      const before = byHost.get(row.host)?.report;
      if (entry !== undefined && before?.tokenFiles.some((file) => file.store !== undefined))
        await keepUnreportedStores(tx, vault, entry, { before, after, sinceMs: clock?.now() ?? 0 });
    }
    const newest = new Map(writes.map(({ row }) => [row.host, row]));
    await upsertRows(tx, 'host_reports', ['host'], [...newest.values()]);
    await updates.announce(tx, 'host_reports', [...newest.keys()]);
    return new Map(writes.map((write) => [write, 'done']));
  });
  return {
    of(host, incarnation) {
      const found = byHost.get(host);
      if (found === undefined) return emptyReport;
      const { report } = found;
      if (found.incarnation === incarnation) return report;
      const services = report.services.map((service) => ({ ...service, isGone: true }));
      return services.length === 0 ? emptyReport : { ...emptyReport, services };
    },
    last: (host) => byHost.get(host),
    isDamaged: (host) => damaged.has(host),
    podNames: (secret) =>
      new PodNames(
        (namesPods() ? [...withPods] : []).flatMap((host) => {
          const entry = registry?.get?.(host);
          const directory = byHost.get(host)?.report.pods;
          if (entry?.status !== 'active' || directory === undefined || !hasToken(entry, secret)) return [];
          const files = byHost.get(host)?.report.tokenFiles ?? [];
          const stores = files.flatMap((file) => (file.secret === secret ? (file.store?.uri ?? []) : []));
          return { directory, stores, untilMs: entry.lastSeenAt + PODS_KNOWN_MS };
        }),
      ),
    async write(host, incarnation, report) {
      const text = JSON.stringify(report);
      const before = byHost.get(host);
      const isSame =
        before === undefined ? text === EMPTY_TEXT : before.incarnation === incarnation && before.text === text;
      if (isSame && !damaged.has(host)) return;
      const row = sealRow<HostReportsTable>(vault, 'host_reports', { host, incarnation, report: text });
      await store({ row, after: report });
      keep(host, incarnation, report, text);
    },
  };
}
