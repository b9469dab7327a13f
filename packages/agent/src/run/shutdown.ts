/**
 * Tells the hub which programs exit because their machine is shutting down, so that the hub can distinguish that from a
 * failure. systemd stops the programs and the agent in any order. So the agent checks for a shutdown whenever a program
 * exits, and when it is stopped itself. It also stores the ids of programs under `rollcall run` (the wrapper), and
 * reports them after the next boot in case the hub missed them.
 */
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import type { ProgramReport } from '@rollcall/protocol';
import { createWakeup, type ReportsPort } from '../reports/reports.ts';
import type { HeartbeatReports } from '../state/agent-state.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import { keepRecord } from '../token-files/keep-record.ts';
import type { RecordPorts } from '../token-files/token-file-record.ts';

export interface ShutdownPorts extends RecordPorts {
  readonly clock: Clock;
  readonly states: () => readonly Pick<TokenFileState, 'isRun' | 'programs'>[];
  readonly isMachineStopping: () => Promise<boolean>;
}

export interface Shutdown {
  readonly reports: ReportsPort;
  /**
   * Checks whether the machine is shutting down, if another program has stopped running. Await this before each report,
   * so that no exit reaches the hub without its reason.
   */
  readonly explainEnds: () => Promise<void>;
  /**
   * If the machine is shutting down, triggers a last heartbeat, and waits until the hub accepts it or `LAST_REPORT_MS`
   * has passed. Call this when the agent is asked to stop, and keep sending heartbeats until it resolves.
   */
  readonly announce: () => Promise<void>;
}

/**
 * How long the agent waits for the hub to accept its last heartbeat. An unreachable hub delays a shutdown by this long.
 */
export const LAST_REPORT_MS = 3_000;

const RUNNING: readonly string[] = ['starting', 'up', 'restarting'];

/** Loads the ids stored by the previous run, and returns the hooks that add `shutDown` to heartbeats. */
export async function watchShutdown(ports: ShutdownPorts): Promise<Shutdown> {
  const record = keepRecord<{ ids: readonly string[] }>(
    ports,
    'shutdown.json',
    { ids: [] },
    (_stored, changed) => changed,
  );
  await record.refresh();
  const changed = createWakeup();
  const lastReportAccepted = new AbortController();
  /** The ids of programs that an earlier shutdown stopped. Cleared once the hub has received them. */
  let fromEarlierBoot = record.get().ids;
  /** The programs that this shutdown stops, and whether each has a wrapper. */
  const ending = new Map<string, boolean>();
  /**
   * The programs that had failed or exited before the shutdown. They are not attributed to it, which would hide the
   * failure.
   */
  let down: ReadonlySet<string> = new Set();
  let isStopping = false;
  let sent: { readonly isWhole: boolean; readonly isLast: boolean } | undefined;

  const listPrograms = (): ProgramReport[] => ports.states().flatMap(({ programs = [] }) => programs);
  const listDown = (): string[] => listPrograms().flatMap(({ id, state }) => (RUNNING.includes(state) ? [] : id));
  /**
   * Returns whether the list of programs is complete. Between a write and the next poll, a token file of `rollcall run`
   * lists no programs.
   */
  const isWhole = (): boolean => ports.states().every(({ isRun, programs }) => !isRun || programs !== undefined);

  async function checkMachineStopping(): Promise<void> {
    if (await ports.isMachineStopping()) isStopping = true;
  }

  async function explainEnds(): Promise<void> {
    for (let isNew = true; isNew; ) {
      if (isStopping) return;
      const found = listDown();
      isNew = found.some((id) => !down.has(id));
      if (isNew) await checkMachineStopping();
      if (!isStopping) down = new Set(down.size === 0 || isWhole() ? found : [...down, ...found]);
    }
  }

  function recordEnding(): void {
    for (const { isRun, programs = [] } of ports.states())
      for (const { id } of programs) if (!down.has(id)) ending.set(id, isRun === true);
  }

  function take(): HeartbeatReports {
    changed.wake();
    if (!isStopping && fromEarlierBoot.length === 0) return {};
    if (isStopping) recordEnding();
    sent = { isWhole: ports.states().length > 0 && isWhole(), isLast: isStopping };
    return { shutDown: [...ending.keys(), ...fromEarlierBoot].slice(0, limits.tokenFilesPerHost) };
  }

  function taken(): void {
    if (sent?.isWhole !== true) return;
    fromEarlierBoot = [];
    if (sent.isLast) lastReportAccepted.abort();
  }

  async function announce(): Promise<void> {
    if (!ports.states().some(({ isRun, programs }) => isRun || programs)) return;
    if (!isStopping) await checkMachineStopping();
    if (isStopping) {
      recordEnding();
      changed.notify();
      await ports.clock.sleep(LAST_REPORT_MS, lastReportAccepted.signal);
    }
    // Store only wrapped programs. The id of a unit or command is in use again after the boot, but a new wrapper has a
    // new id.
    const wrapped = [...ending].flatMap(([id, isWrapped]) => (isWrapped ? id : []));
    await record.update({ ids: [...fromEarlierBoot, ...wrapped].slice(0, limits.tokenFilesPerHost) });
  }

  return { reports: { take, taken, news: changed.wait }, explainEnds, announce };
}
