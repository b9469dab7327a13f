/**
 * Tells the hub which programs end because their machine shuts down. systemd stops them and the agent in any order, so the
 * agent asks whenever a program ends, and when it is stopped itself. What the hub misses, it hears after the next boot.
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
  /** Await this before each report, so that no end reaches the hub without its reason. */
  readonly explainEnds: () => Promise<void>;
  /** Call this when the agent is asked to stop, and keep sending heartbeats until it resolves. */
  readonly announce: () => Promise<void>;
}

/** An unreachable hub delays a shutdown by this long. */
export const LAST_REPORT_MS = 3_000;

const RUNNING: readonly string[] = ['starting', 'up', 'restarting'];

export async function watchShutdown(ports: ShutdownPorts): Promise<Shutdown> {
  const record = keepRecord<{ ids: readonly string[] }>(
    ports,
    'shutdown.json',
    { ids: [] },
    (_stored, changed) => changed,
  );
  await record.refresh();
  const changed = createWakeup();
  const heard = new AbortController();
  /** From an earlier boot, until the hub has them. */
  let earlier = record.get().ids;
  /** The programs that this shutdown ends, and whether each has a wrapper. */
  const ending = new Map<string, boolean>();
  /** A shutdown must not hide that these had failed or ended before it. */
  let down: ReadonlySet<string> = new Set();
  let isStopping = false;
  let sent: { readonly isWhole: boolean; readonly isLast: boolean } | undefined;

  const listPrograms = (): ProgramReport[] => ports.states().flatMap(({ programs = [] }) => programs);
  const listDown = (): string[] => listPrograms().flatMap(({ id, state }) => (RUNNING.includes(state) ? [] : id));
  /** Between a write and the next look, a run file names no programs. */
  const isWhole = (): boolean => ports.states().every(({ isRun, programs }) => !isRun || programs !== undefined);

  async function ask(): Promise<void> {
    if (await ports.isMachineStopping()) isStopping = true;
  }

  async function explainEnds(): Promise<void> {
    for (let isNew = true; isNew; ) {
      if (isStopping) return;
      const found = listDown();
      isNew = found.some((id) => !down.has(id));
      if (isNew) await ask();
      if (!isStopping) down = new Set(down.size === 0 || isWhole() ? found : [...down, ...found]);
    }
  }

  function recordEnding(): void {
    for (const { isRun, programs = [] } of ports.states())
      for (const { id } of programs) if (!down.has(id)) ending.set(id, isRun === true);
  }

  function take(): HeartbeatReports {
    changed.wake();
    if (!isStopping && earlier.length === 0) return {};
    if (isStopping) recordEnding();
    sent = { isWhole: ports.states().length > 0 && isWhole(), isLast: isStopping };
    return { shutDown: [...ending.keys(), ...earlier].slice(0, limits.tokenFilesPerHost) };
  }

  function taken(): void {
    if (sent?.isWhole !== true) return;
    earlier = [];
    if (sent.isLast) heard.abort();
  }

  async function announce(): Promise<void> {
    if (!ports.states().some(({ isRun, programs }) => isRun || programs)) return;
    if (!isStopping) await ask();
    if (isStopping) {
      recordEnding();
      changed.notify();
      await ports.clock.sleep(LAST_REPORT_MS, heard.signal);
    }
    // The id of a unit or command is in use again after the boot, but a new wrapper has a new id.
    const wrapped = [...ending].flatMap(([id, isWrapped]) => (isWrapped ? id : []));
    await record.update({ ids: [...earlier, ...wrapped].slice(0, limits.tokenFilesPerHost) });
  }

  return { reports: { take, taken, news: changed.wait }, explainEnds, announce };
}
