/**
 * Performs one reload or restart of the program that reads a token file, which is a directory or store to which the
 * agent writes a secret. `schedule-reloads.ts` calls this when the reload is due and allowed. The steps are:
 * 1. For a unit that is restarted, record whether it runs a daemon, and which units systemd restarts with it.
 * 2. Run each `drain_command`, which takes the program out of service.
 * 3. Perform the writes that were deferred until now, and reload or restart the program.
 * 4. For a unit that is restarted, check that it and its tied units stay up.
 *
 * A managed file (`inPlace`) is one of the operator's own files, in which the agent replaces only the secret.
 */
import { hash } from 'node:crypto';
import type { Clock, Log } from '@rollcall/core/ports';
import { isIdentity, type TokenFileReload } from '@rollcall/protocol';
import { URGENT_DRAIN_MS } from '@rollcall/restarts/internal/engine';
import { drainProgram, type Failure, failureOf, type ReloadPorts, reloadProgram } from './reload-program.ts';
import { describeUnknownGroup, findGroup, startGroup } from './restart-group.ts';
import { explainFailedStart, findStopped, restartUnit, runsDaemon } from './restart-unit.ts';
import type { DaemonRecord } from './stopped-daemons.ts';
import type { Memory } from './token-file-memory.ts';

/**
 * How long the agent waits after a reload for a certificate. A reload signal returns before the program has read its
 * files, and peers must not rely on the new files until it has.
 */
export const IDENTITY_RELOAD_SETTLE_MS = 2_000;

const URGENCY_CHECK_MS = 1_000;

export interface RunReloadPorts extends ReloadPorts {
  readonly clock: Clock;
  readonly log: Log;
}

interface Circumstances {
  /** Aborts when the agent is stopping. */
  readonly signal: AbortSignal;
  /**
   * Returns whether the program uses a revoked token, so that a failed drain must not prevent the restart. This is a
   * function, because a rotation's deadline can pass while the drain runs.
   */
  readonly isUrgent: () => boolean;
}

export interface Reloaded {
  readonly failure: Failure | undefined;
  /** The duration of the drain and the reload, excluding the time for which the agent watched the unit afterward. */
  readonly tookMs?: number;
}

/**
 * Reloads or restarts the program that reads all of `files`, which must not be empty. Uses the reload settings of the
 * file with the longest timeout. Never throws: the result's `failure` is `undefined` on success. If all files are
 * managed files of a unit that should stay stopped, this only writes them.
 */
export async function runReload(
  ports: RunReloadPorts & { readonly daemonOf: (unit: string) => DaemonRecord },
  files: readonly Memory[],
  when: Circumstances,
): Promise<Reloaded> {
  const { clock } = ports;
  const { signal } = when;
  const file = files.reduce((longest, one) => (timeoutOf(one) > timeoutOf(longest) ? one : longest));
  const { config } = file;
  const { reload } = config;
  if (reload === undefined) return { failure: undefined };
  const isManaged = files.every((one) => one.config.inPlace);
  if (reload.by === 'unit' && isManaged && (await staysStopped(ports, reload)))
    return { failure: await writeFiles(files).then(() => undefined, failureOf) };
  const needsHealthCheck = reload.by === 'unit' && (reload.restart !== undefined || isManaged);
  const unit = needsHealthCheck ? reload.unit : undefined;
  // This must come before the drain, which may stop the program.
  const verify = unit === undefined ? undefined : await prepareRestart(ports, unit, files, when);
  if (typeof verify === 'object') return { failure: verify };
  const startedMs = clock.monotonic();
  const undrained = await drain(ports, files, when);
  if (undrained !== undefined) return { failure: undrained };
  let tookMs: number | undefined;
  const perform = async (): Promise<void> => {
    await writeAndReload(ports, files, file, { ...when, reload });
    tookMs = Math.ceil(clock.monotonic() - startedMs);
    if (isIdentity(config.secret)) await clock.sleep(IDENTITY_RELOAD_SETTLE_MS, signal);
  };
  try {
    const failure = verify === undefined ? await perform().then(() => undefined) : await verify(perform);
    return { failure, ...(tookMs !== undefined && { tookMs }) };
  } catch (error) {
    const failure = failureOf(error);
    const asksSystemd = unit !== undefined && failure.problem === 'token_file_reload_failed' && !signal.aborted;
    return { failure: (asksSystemd ? await explainFailedStart(ports, unit) : undefined) ?? failure };
  }
}

/**
 * Performs the deferred writes of `files`, and then runs the reload or restart that is configured for `file`. Rejects
 * with a `RollcallError`.
 */
async function writeAndReload(
  ports: RunReloadPorts,
  files: readonly Memory[],
  file: Memory,
  { reload, signal, isUrgent }: Circumstances & { readonly reload: TokenFileReload },
): Promise<void> {
  const { config, loop } = file;
  // A failed lookup of the owner must not prevent the reload, or the program could keep a revoked token.
  const ownerId = await loop.destination.ownerOf(config).catch(() => undefined);
  for (const one of files)
    await one.loop.destination.beforeReload?.(one.config).catch((error: unknown) => {
      // A failed write cancels the restart, because a restart with the unchanged file would repeat forever. The
      // exceptions are an urgent restart, and a drained program, which must be started again.
      if (!isUrgent() && files.every((other) => other.config.reload?.restart?.drain === undefined)) throw error;
    });
  await reloadProgram(ports, { ...config, reload }, { ownerId, signal, timeouts: file.reload.timeouts });
}

/**
 * Returns whether the unit is stopped and should not be started, because it reads its managed files at its next start
 * anyway. Returns `false` for a daemon that the agent itself has stopped, and for a `restart_unit` that may be a job.
 */
async function staysStopped(
  ports: RunReloadPorts & { readonly daemonOf: (unit: string) => DaemonRecord },
  { unit, restart }: Extract<TokenFileReload, { by: 'unit' }>,
): Promise<boolean> {
  const stopped = await findStopped(ports, unit);
  const record = ports.daemonOf(unit);
  await record.refresh();
  const { mustStayUp, isDaemon = false } = record.get();
  return stopped !== undefined && !mustStayUp && (stopped === 'daemon' || isDaemon || restart === undefined);
}

async function writeFiles(files: readonly Memory[]): Promise<void> {
  for (const { loop, config } of files) await loop.destination.beforeReload?.(config);
}

/**
 * Records the unit's state before a restart. Resolves to a function that restarts the unit and checks its health. The
 * unit may exit like a job only if the agent knows that it has not stopped a daemon.
 *
 * Resolves to a failure instead if systemd does not list the tied units, or if the unit already runs with these
 * versions and only a tied unit has failed. In the second case, it asks systemd to start the tied units again. An
 * urgent restart proceeds in both cases.
 */
async function prepareRestart(
  ports: RunReloadPorts & { readonly daemonOf: (unit: string) => DaemonRecord },
  unit: string,
  files: readonly Memory[],
  { isUrgent }: Circumstances,
): Promise<Failure | ((perform: () => Promise<void>) => Promise<Failure | undefined>)> {
  const record = ports.daemonOf(unit);
  await record.refresh();
  const { mustStayUp, group: earlier } = record.get();
  const group = await findGroup(ports, unit, earlier?.units ?? []);
  if (group === undefined && !isUrgent())
    return { problem: 'token_file_reload_failed', cause: describeUnknownGroup(unit) };
  const { units: tied, failed } = group ?? { units: earlier?.units ?? [] };
  const versions = hash('sha256', files.map(({ loop, config }) => loop.destination.storedVersion(config)).join('\n'));
  if (failed !== undefined && versions === earlier?.versions && !isUrgent()) {
    await startGroup(ports, tied);
    return {
      problem: 'token_file_reload_failed',
      cause: `restart_unit: ${unit} took down ${failed}, which has failed`,
    };
  }
  const isDaemon = mustStayUp || (await runsDaemon(ports, unit));
  if (isDaemon === true) await record.update({ mustStayUp: true, isDaemon });
  await record.update({ group: tied.length > 0 ? { units: tied, versions } : undefined });
  return async (perform) => {
    const mayBeJob = isDaemon === false;
    const failure = await restartUnit(ports, unit, { mayBeJob, perform, tied });
    await record.update({ mustStayUp: failure !== undefined && !mayBeJob, ...(!failure && { group: undefined }) });
    return failure;
  };
}

function timeoutOf({ config: { reload } }: Memory): number {
  return reload === undefined || reload.by === 'signal' ? 0 : reload.timeoutMs;
}

/**
 * Runs the drain command of each token file, one after another. Returns the failure that prevents the restart, or
 * `undefined` if the restart may proceed. If the restart is urgent or the agent is stopping, a failure is only logged.
 */
async function drain(
  ports: RunReloadPorts,
  files: readonly Memory[],
  { signal, isUrgent }: Circumstances,
): Promise<Failure | undefined> {
  const drained = files.filter(({ config }) => config.reload?.restart?.drain !== undefined);
  if (drained.length === 0) return undefined;
  const draining = new AbortController();
  void abortWhenUrgent(ports.clock, isUrgent, draining);
  try {
    for (const { config, reload } of drained) {
      const options = { signal: draining.signal, timeouts: reload.timeouts };
      const failure = await drainProgram(ports, config, options).then(() => undefined, failureOf);
      if (failure === undefined) continue;
      const isRevoked = isUrgent() || draining.signal.aborted;
      // A stopping agent proceeds, because the failed drain may have taken the program out of service, and the agent
      // cannot retry.
      if (!isRevoked && !signal.aborted) return failure;
      const reason = isRevoked ? 'it has a revoked token' : 'the agent is stopping';
      const fields = { tokenFile: config.name, code: failure.problem, cause: failure.cause };
      ports.log.warn(`the agent restarts a program whose drain failed, because ${reason}; fix drain_command`, fields);
    }
    return undefined;
  } finally {
    draining.abort();
  }
}

/** Aborts the drain `URGENT_DRAIN_MS` after the restart has become urgent. Returns early once the drain is over. */
async function abortWhenUrgent(clock: Clock, isUrgent: () => boolean, draining: AbortController): Promise<void> {
  const { signal } = draining;
  while (!signal.aborted && !isUrgent()) await clock.sleep(URGENCY_CHECK_MS, signal);
  if (!signal.aborted) await clock.sleep(URGENT_DRAIN_MS, signal);
  draining.abort();
}
