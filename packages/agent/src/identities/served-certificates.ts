/** Reports which certificate each program really serves, because a reload can succeed without loading the new one. */
import { X509Certificate } from 'node:crypto';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import { CALLER_IDENTITY, type HeartbeatBody, isIdentity, type TokenFileConfig } from '@rollcall/protocol';
import type { ReportsPort } from '../reports/reports.ts';
import { createWakeup, joinReports, plainReport, wakingReport } from '../reports/reports.ts';
import type { AgentState } from '../state/agent-state.ts';
import { causeOf } from '../state/files-on-disk.ts';
import { findIdentity } from './held-identities.ts';

export type CertificateProbe = NonNullable<TokenFileConfig['certificateProbe']>;
export type Served = X509Certificate | { readonly cause: string };

type Report = NonNullable<HeartbeatBody['served']>[number];
type Finding = Pick<Report, 'result' | 'cause'>;

const PENDING: Finding = { result: 'pending' };
const REPEAT_MS = 60_000;
/** After a change, a program has this long to load its certificate before a failed probe counts. */
export const LOAD_MS = 5_000;
const WHILE_LOADING_MS = 1_000;

interface Ports {
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly state: () => Pick<AgentState, 'durable' | 'identities'>;
  readonly tokenFiles: () => readonly TokenFileConfig[];
  readonly sockets: readonly { readonly identity: string }[];
  readonly read: (probe: CertificateProbe) => Promise<Served>;
}

interface Watch {
  /** Changes with the bundle and the certificate. */
  readonly key: string;
  readonly sinceMs: number;
  dueAtMs: number;
  finding: Finding;
}

/** Taking a report starts the probes that are due, and never waits for them. */
export function watchServedCertificates({ clock, state, tokenFiles, sockets, read }: Ports): ReportsPort {
  const watches = new WeakMap<CertificateProbe, Watch>();
  const changed = createWakeup();

  const isServer = (identity: string): boolean =>
    isIdentity(identity) && identity !== CALLER_IDENTITY && findIdentity(state(), identity) !== 'unassigned';

  async function run(watch: Watch, probe: CertificateProbe, id: string, issuer: Uint8Array): Promise<void> {
    const isLoading = clock.monotonic() - watch.sinceMs < LOAD_MS;
    watch.dueAtMs = Number.POSITIVE_INFINITY;
    const found = await read(probe)
      .then((served) => evaluateServed(served, id, issuer))
      .catch((error: unknown): Finding => ({ result: 'failed', cause: causeOf(error) }));
    const isCurrent = found.result === 'current';
    watch.dueAtMs = clock.monotonic() + (isCurrent ? REPEAT_MS : isLoading ? WHILE_LOADING_MS : limits.probeAgainMs);
    if (isLoading && !isCurrent) return;
    const isNews = found.result !== watch.finding.result;
    watch.finding = found;
    if (isNews) changed.notify();
  }

  function report({ name, secret, certificateProbe: probe }: TokenFileConfig): Report {
    if (probe === undefined) return { name, result: 'unprobed' };
    const { bundle } = state().durable;
    const held = findIdentity(state(), secret);
    if (bundle === undefined || typeof held !== 'object') return { name, ...PENDING };
    const key = `${bundle.id} ${held.digest}`;
    const nowMs = clock.monotonic();
    const known = watches.get(probe);
    const watch = known?.key === key ? known : { key, sinceMs: nowMs, dueAtMs: nowMs, finding: PENDING };
    watches.set(probe, watch);
    if (nowMs >= watch.dueAtMs) void run(watch, probe, held.id, bundle.issuer);
    return { name, bundle: bundle.id, ...watch.finding };
  }

  const take = (): Pick<HeartbeatBody, 'served'> => {
    const served = tokenFiles()
      .filter(({ secret, audience }) => audience === undefined && isServer(secret))
      .map(report);
    if (sockets.some(({ identity }) => isServer(identity))) served.push({ name: 'workload-api', result: 'unprobed' });
    return served.length === 0 ? {} : { served };
  };
  return joinReports(wakingReport(changed), plainReport(take));
}

/** Any certificate of the identity from this issuer counts, so that a renewal is not reported as a problem. */
function evaluateServed(served: Served, id: string, issuer: Uint8Array): Finding {
  // The hub refuses a whole heartbeat with an invalid text.
  if ('cause' in served)
    return { result: 'failed', cause: served.cause.slice(0, limits.placeCharacters).replaceAll(/[^ -~]/g, '?') };
  if (!served.subjectAltName?.split(', ').includes(`URI:${id}`))
    return { result: 'failed', cause: 'the certificate belongs to another identity' };
  return { result: served.verify(new X509Certificate(issuer).publicKey) ? 'current' : 'outdated' };
}
