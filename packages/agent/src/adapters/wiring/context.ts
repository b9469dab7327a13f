/** What every part of a running agent gets, and what `serve.ts` needs from it. */
import type { Clock } from '@rollcall/core/ports';
import type { IssuerConfig, SocketConfig, TokenFileConfig, WorkloadSocketConfig } from '@rollcall/protocol';
import type { createLog, LogLevel } from '@rollcall/protocol/adapters/log';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import type { ReportsPort } from '../../reports/reports.ts';
import type { SearchedPlaces } from '../../scan/search.ts';
import type { AgentFlags } from '../../startup/read-given.ts';
import type { AgentState } from '../../state/agent-state.ts';
import type { StateDirectory } from '../../state/load.ts';
import type { LateLock } from '../state/late-lock.ts';

export interface AgentOptions extends AgentFlags {
  readonly stateDir: string;
  readonly logLevel?: LogLevel;
  readonly leaveOnStop?: boolean;
  readonly clockSyncCommand?: readonly string[];
  /** `HOST:PORT` of a listener for the hub and for callers with a shared token. By default there is no listener. */
  readonly listen?: string;
  /** Files with a shared token for other programs on this host. */
  readonly tokenFiles?: readonly TokenFileConfig[];
  readonly units?: readonly UnitConfig[];
  readonly workloadApi?: readonly WorkloadSocketConfig[];
  readonly issuers?: readonly IssuerConfig[];
  readonly daemonApi?: readonly SocketConfig[];
  /** Where the agent searches for copies of shared tokens, instead of the default directories. */
  readonly scanPaths?: readonly string[];
  readonly scanProcesses?: SearchedPlaces['processes'];
  readonly scanNamespaces?: readonly string[];
  readonly adoptNamespaces?: readonly string[];
  /** Rereads the configuration on SIGHUP or on a reload request. Without it, SIGHUP only logs a warning. */
  readonly reload?: () => Promise<AgentOptions>;
}

export interface Context {
  readonly options: AgentOptions;
  readonly place: StateDirectory;
  readonly lock: LateLock;
  readonly clock: Clock;
  readonly log: ReturnType<typeof createLog>;
  /** The loop's latest state. */
  readonly state: () => AgentState;
  /** Aborts when the loop ends. */
  readonly ending: AbortSignal;
}

/** Work that runs beside the loop. It learns from each state, and answers only through the next heartbeat. */
export interface Part {
  readonly reports: ReportsPort;
  readonly update: (state: AgentState) => void;
  /** Call after `ending` has aborted. */
  readonly close: () => Promise<void>;
}
