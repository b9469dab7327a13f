/**
 * Keeps the token files current without delaying the heartbeats. It runs at start, when an assignment or the configuration changes,
 * and once a minute to find changes by others. `plan-token-file.ts` decides what to do.
 */
import { limits } from '@rollcall/core/limits';
import { backoffMs } from '@rollcall/core/liveness';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import { isIdentity, type TokenFileConfig } from '@rollcall/protocol';
import { type FindIdentity, stampOf } from '../identities/svid.ts';
import type { ReportsPort } from '../loop.ts';
import { problemLine } from '../problem-line.ts';
import { createWakeup, wakingReport } from '../reports.ts';
import { causeOf } from '../state/files-on-disk.ts';
import {
  attemptTokenFile,
  sweepTokenFile,
  type TokenFileState,
  uncheckedState,
  unrecordedState,
} from './attempt-token-file.ts';
import { permissionsFor } from './desired-token-file.ts';
import type { TokenFileRecord } from './plan-token-file.ts';
import type { Accounts, Processes, TokenFileStorage } from './ports.ts';
import { type Failure, failureOf, reloadProgram } from './reload-program.ts';
import { freshMemory, type Memory, needsTurn, nextWakeMs, PERMANENT, WAITING } from './token-file-memory.ts';
import { loadRecords, recordsToKeep, saveRecords, withRecord } from './token-file-record.ts';
import { withdrawUnconfigured } from './withdraw-token-file.ts';

export interface TokenFilePorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly files: TokenFileStorage;
  readonly accounts: Accounts;
  readonly processes: Processes;
  /** The state directory, which holds the records of what was written. */
  readonly directory: string;
  /** Identifies the hub that the assignments come from. */
  readonly hubRoot: Uint8Array;
  /** Called before each write to the state directory. Rejects while this agent may not write there. */
  readonly takeLock?: () => Promise<void>;
}

export type HeldAssignments = ReadonlyMap<string, Assignment>;

export interface TokenFiles {
  /** Sets the host's assignments. Every accepted version must already be on disk. */
  readonly hold: (held: HeldAssignments) => void;
  /** Notes that the hub has confirmed the assignments. Until then, a file with a newer version is not overwritten. */
  readonly confirm: () => void;
  /** Like `hold`, for certificates. */
  readonly holdIdentities: (find: FindIdentity) => void;
  /** Token files whose programs this host may restart now. Others wait for their turn. */
  readonly mayRestart: (names: readonly string[]) => void;
  readonly configure: (tokenFiles: readonly TokenFileConfig[]) => void;
  /** The state of every token file, in configuration order. The hub waits only for the files listed here. */
  readonly states: () => readonly TokenFileState[];
  /** Hurries a heartbeat when a program has loaded a certificate, because an authority rotation may wait for that. */
  readonly reports: ReportsPort;
  /** Runs until `signal` aborts. Finishes a write in progress; an interrupted reload stays due. */
  readonly run: (signal: AbortSignal) => Promise<void>;
}

export function createTokenFiles(
  ports: TokenFilePorts,
  configured: readonly TokenFileConfig[],
  initial: HeldAssignments,
): TokenFiles {
  const { clock, log, files, hubRoot } = ports;
  let held = initial;
  let findIdentity: FindIdentity = () => undefined;
  let memories: readonly Memory[] = configured.map(freshMemory);
  let records: ReadonlyMap<string, TokenFileRecord> | undefined;
  let wake: () => void = () => undefined;
  let isDue = true;
  let isConfirmed = false;
  let turns: readonly string[] = [];
  const running = new Set<Promise<void>>();
  const loaded = createWakeup();
  const ids = new Map<string, number>();

  const due = () => {
    isDue = true;
    wake();
  };

  const remember = async (record: TokenFileRecord, { isOptional = false } = {}): Promise<void> => {
    const next = recordsToKeep(withRecord(records, record), memories);
    await saveRecords(files, ports.directory, next, ports.takeLock).catch((error: unknown) => {
      if (!isOptional) throw error;
    });
    records = next;
  };

  const cached = (kind: string, find: (name: string) => Promise<number | undefined>) => async (name: string) => {
    const id = ids.get(`${kind} ${name}`) ?? (await find(name));
    if (id !== undefined) ids.set(`${kind} ${name}`, id);
    return id;
  };
  const accounts: Accounts = {
    userId: cached('user', ports.accounts.userId),
    groupId: cached('group', ports.accounts.groupId),
  };
  const { uid } = ports.processes.self;
  const attemptPorts = { files, accounts, hubRoot, random: ports.random, uid, remember, usableTemplates: new Map() };

  const isWaiting = (config: TokenFileConfig) => needsTurn(config) && !turns.includes(config.name);

  async function pass(signal: AbortSignal): Promise<void> {
    try {
      records ??= await loadRecords(files, ports.directory);
    } catch (error) {
      for (const memory of memories) note(memory, unrecordedState(memory.config, error));
      return;
    }
    for (const memory of memories) {
      if (signal.aborted) return;
      await handleReloadOutcome(memory);
      await attempt(memory);
      startReload(memory, signal);
    }
    await withdrawUnconfigured({ ...attemptPorts, log }, records.values(), memories, held);
  }

  async function attempt(memory: Memory): Promise<void> {
    const { config } = memory;
    const mayWrite = clock.monotonic() >= memory.retryAtMs;
    const identity = findIdentity(config.secret);
    const at = { held: held.get(config.secret), identity, record: records?.get(config.name), mayWrite, isConfirmed };
    const attempted = await attemptTokenFile(attemptPorts, config, at);
    if (attempted === 'later') return;
    const status = typeof identity === 'object' ? { ...attempted.status, stamp: identity.digest } : attempted.status;
    const hasFailed = status.problem !== undefined && !PERMANENT.has(status.problem);
    memory.failures = hasFailed ? memory.failures + 1 : 0;
    memory.retryAtMs = hasFailed ? clock.monotonic() + backoffMs(memory.failures - 1, ports.random) : 0;
    if (attempted.hasWritten) {
      log.info('a token file was written', { tokenFile: config.name, of: config.secret, version: status.version });
      memory.reload.retryAtMs = 0;
    }
    if (!memory.isSwept) await sweepTokenFile(attemptPorts, config.path, records?.get(config.name));
    memory.isSwept = true;
    const problem = isWaiting(config) ? WAITING : memory.reload.problem;
    note(memory, status.state === 'unreloaded' && problem !== undefined ? { ...status, ...problem } : status);
  }

  /** Starts a reload that is due, in the background so that it does not delay other token files. */
  function startReload({ config, status, reload }: Memory, signal: AbortSignal): void {
    const directory = directoryOf(records?.get(config.name));
    if (status?.state !== 'unreloaded' || config.reload === undefined || isWaiting(config)) return;
    if (reload.runningFor !== undefined || clock.monotonic() < reload.retryAtMs) return;
    reload.runningFor = directory;
    const reloading = runReload(config.reload, config, signal).then((failure) => {
      delete reload.runningFor;
      running.delete(reloading);
      reload.outcome = { directory, failure };
      due();
    });
    running.add(reloading);
  }

  async function runReload(
    reload: NonNullable<TokenFileConfig['reload']>,
    config: TokenFileConfig,
    signal: AbortSignal,
  ): Promise<Failure | undefined> {
    try {
      const { permissions } = await permissionsFor(attemptPorts, config, records?.get(config.name));
      await reloadProgram(ports, { ...config, reload }, { ownerId: permissions.uid, signal });
      if (isIdentity(config.secret)) await clock.sleep(limits.identityReloadSettleMs, signal);
      return undefined;
    } catch (error) {
      return failureOf(error);
    }
  }

  /** A reload counts only for the content that was current when it started. */
  async function handleReloadOutcome({ config, reload }: Memory): Promise<void> {
    const { outcome } = reload;
    if (outcome === undefined) return;
    delete reload.outcome;
    const failure = outcome.failure ?? (await recordReload(config.name, outcome.directory));
    if (failure === 'superseded') return;
    if (failure === undefined) {
      delete reload.problem;
      reload.failures = 0;
      log.info('reloaded the program of a token file', {
        tokenFile: config.name,
        by: config.reload?.by,
      });
      return;
    }
    reload.problem = failure;
    reload.failures += 1;
    reload.retryAtMs = clock.monotonic() + backoffMs(reload.failures - 1, ports.random);
  }

  /** If the record cannot be written, the program may be reloaded again after the agent restarts, which is harmless. */
  async function recordReload(name: string, directory: string): Promise<'superseded' | undefined> {
    const record = records?.get(name);
    if (record === undefined || directoryOf(record) !== directory) return 'superseded';
    await remember({ ...record, isReloadDue: false }, { isOptional: true });
    return undefined;
  }

  /** Logs a problem when it appears, changes or ends. */
  function note(memory: Memory, status: TokenFileState): void {
    const before = memory.status;
    memory.status = status;
    const isNews = before?.state !== status.state || before.stamp !== status.stamp;
    if (isNews && status.state === 'reloaded' && status.stamp !== undefined) loaded.notify();
    if (before?.problem === status.problem) return;
    const fields = { tokenFile: status.name, state: status.state };
    if (status.problem === undefined) log.info('a token file has recovered', fields);
    else log.warn(...problemLine(status.problem, { ...fields, cause: status.cause }));
  }

  return {
    hold: (next) => {
      if (next === held) return;
      held = next;
      for (const memory of memories) memory.retryAtMs = 0;
      due();
    },
    confirm: () => {
      if (isConfirmed) return;
      isConfirmed = true;
      due();
    },
    holdIdentities: (find) => {
      findIdentity = find;
      for (const memory of memories) {
        const stamp = stampOf(find(memory.config.secret));
        if (stamp === memory.stamp) continue;
        memory.stamp = stamp;
        memory.retryAtMs = 0;
        due();
      }
    },
    mayRestart: (next) => {
      if (next.join() === turns.join()) return;
      turns = next;
      due();
    },
    configure: (next) => {
      for (const { config } of memories) {
        if (!next.some(({ name, path }) => name === config.name && path === config.path)) {
          log.info('a token file is no longer configured; its files stay until their token is disabled', {
            tokenFile: config.name,
            path: config.path,
          });
        }
      }
      ids.clear();
      memories = next.map((config) => {
        const same = memories.find((memory) => JSON.stringify(memory.config) === JSON.stringify(config));
        return same ?? freshMemory(config);
      });
      due();
    },
    states: () => memories.map(({ config, status }) => status ?? uncheckedState(config)),
    reports: wakingReport(loaded),
    run: async (signal) => {
      signal.addEventListener('abort', due, { once: true });
      while (!signal.aborted) {
        isDue = false;
        // A bug here must not stop the heartbeats.
        await pass(signal).catch((error: unknown) => {
          log.error('the agent failed unexpectedly to update token files; report this bug', { cause: causeOf(error) });
        });
        if (!isDue && !signal.aborted) await sleep(nextWakeMs(memories, clock.monotonic(), isWaiting));
      }
      await Promise.all(running);
    },
  };

  async function sleep(ms: number): Promise<void> {
    const woken = new AbortController();
    wake = () => woken.abort();
    await clock.sleep(ms, woken.signal);
    wake = () => undefined;
  }
}

/** The link's target, or an empty string after the files were removed. */
function directoryOf(record: TokenFileRecord | undefined): string {
  return record?.written?.directory ?? '';
}
