/** Loads the code of issuers only once the configuration has one, which may be after a reload. */
import type { IssuerConfig } from '@rollcall/protocol';
import type { IssuerPorts, Issuers } from '../../issuers/run-issuers.ts';
import { createWakeup, joinReports, plainReport, type ReportsPort, wakingReport } from '../../reports/reports.ts';

type Ports = Omit<IssuerPorts, 'open' | 'random'>;

export interface LazyIssuers {
  start(ports: Ports, signal: AbortSignal): Promise<void>;
  /** Does nothing before `start`. */
  configure(): Promise<void>;
  running(): Issuers | undefined;
  readonly reports: ReportsPort;
}

export function createLazyIssuers(configured: () => readonly IssuerConfig[] | undefined): LazyIssuers {
  const heartbeat = createWakeup();
  let started: { readonly ports: Ports; readonly signal: AbortSignal } | undefined;
  let issuers: Issuers | undefined;
  const reports = (): ReportsPort => issuers?.reports ?? plainReport();
  const apply = async (): Promise<void> => {
    if (started === undefined || (issuers ?? configured()) === undefined) return;
    const { startIssuers } = await import('./system-issuers.ts');
    issuers ??= startIssuers(started.ports, [], started.signal);
    issuers.configure(configured() ?? []);
  };
  return {
    start(ports, signal) {
      started = { ports, signal };
      return apply();
    },
    async configure() {
      await apply();
      if (issuers !== undefined) heartbeat.notify();
    },
    running: () => issuers,
    reports: joinReports(wakingReport(heartbeat), {
      take: () => reports().take(),
      taken: (sent) => reports().taken(sent),
      news: () => reports().news(),
    }),
  };
}
