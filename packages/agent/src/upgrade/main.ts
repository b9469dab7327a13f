/**
 * The entry point of the agent process, which `rollcall agent start` calls. It runs the agent, and upgrades it to the
 * releases that the hub offers (docs/design/packaging.md#agent-upgrades):
 * 1. At startup, if an earlier upgrade has stored a newer version, the process replaces itself with that version.
 * 2. While the agent runs, it "stages" an offered release: it downloads it, verifies its signature and unpacks it.
 * 3. The agent stops, and the new version runs a "trial" in a child process, where a heartbeat must succeed.
 * 4. If the trial passes, the process replaces itself with the new version. Otherwise, the old version resumes.
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { Clock, Log } from '@rollcall/core/ports';
import { isNewerVersion, parseReleaseKeys, type ReleaseManifest, verifyUpgrade } from '@rollcall/core/release';
import { type UpgradeOffer, version } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { createLog } from '@rollcall/protocol/adapters/log';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { createTlsTransport } from '../adapters/hub/tls-transport.ts';
import { readReleaseKeyFile } from '../adapters/system/read-input-file.ts';
import { saveMemoryWhileIdle } from '../adapters/system/save-memory.ts';
import { deferHangUps, stopOnSignals } from '../adapters/system/signals.ts';
import { resolveDirectory, systemFiles } from '../adapters/system/system-files.ts';
import { UpgradeDirectory, type UpgradeState } from '../adapters/upgrade/upgrade-directory.ts';
import { handOver, runTrial, serveTrial, upgradeStage } from '../adapters/upgrade/upgrade-process.ts';
import { releaseRequest } from '../hub/hub-requests.ts';
import { bearerToSend } from '../loop/next-action.ts';
import { type AgentOptions, runAgent } from '../main.ts';
import type { AgentState } from '../state/agent-state.ts';
import { assertPrivate, causeOf } from '../state/files-on-disk.ts';
import { download } from './download.ts';
import { createOffers, type Offers } from './offers.ts';

export interface AgentProcessOptions extends AgentOptions {
  /** The file with the public keys that releases must be signed with. Without it, the agent never upgrades itself. */
  readonly releaseKeyFile?: string;
}

interface Upgrader {
  readonly clock: Clock;
  readonly log: Log;
  readonly directory: UpgradeDirectory;
  readonly offers: Offers;
  /** The manifest of the last successful upgrade, if there has been one. */
  readonly current: ReleaseManifest | undefined;
  readonly keyFile: string | undefined;
  readonly signal: AbortSignal;
}

/** A verified release on disk that is ready for its trial. */
interface Staged {
  readonly offer: UpgradeOffer;
  readonly manifest: ReleaseManifest;
  readonly executable: string;
}

const running = { version, platform: `${process.platform}-${process.arch}` };

/**
 * Runs the agent, and resolves after SIGTERM or SIGINT. Rejects if the agent fails, for example at startup. After a
 * successful upgrade it never returns, because the new executable replaces this process under the same process ID. In
 * the child process of a trial, it runs only the trial.
 */
export async function runAgentProcess(given: AgentProcessOptions): Promise<void> {
  deferHangUps();
  let options = upgradeStage() === 'start' ? given : withoutStandardInput(given);
  if (upgradeStage() === 'trial') return serveTrial(version, (orphaned) => connectOnce(options, orphaned));
  const clock = createSystemClock();
  const log = createLog(given.logLevel ?? 'info');
  const stateDir = await resolveDirectory(given.stateDir);
  const { current, tried } = await startNewest(stateDir, given.releaseKeyFile, log);
  saveMemoryWhileIdle();
  const offers = createOffers({ clock, log, random: systemRandom }, tried);
  const stopping = new AbortController();
  const { signal } = stopping;
  // The handlers are installed only once the agent runs. Until then, a signal must terminate the process immediately,
  // for example while it waits for standard input.
  let signals: ReturnType<typeof stopOnSignals> | undefined;
  const onRunning = () => {
    if (signals !== undefined) return;
    signals = stopOnSignals();
    signals.signal.addEventListener('abort', () => stopping.abort());
  };
  const upgrader = {
    clock,
    log,
    directory: new UpgradeDirectory(stateDir),
    offers,
    current,
    keyFile: given.releaseKeyFile,
    signal,
  };
  const readConfig = given.reload;
  if (readConfig !== undefined) {
    // After a failed trial, the agent resumes with the settings that reloads have applied.
    const reload = async (): Promise<AgentOptions> => {
      const next = await readConfig();
      const { logLevel = 'info', tokenFiles = [], units = [], scanPaths, scanProcesses } = next;
      const { scanPaths: _replaced, ...fixed } = options;
      options = {
        ...fixed,
        logLevel,
        tokenFiles,
        units,
        scanProcesses,
        ...(scanPaths === undefined ? {} : { scanPaths }),
      };
      return next;
    };
    options = { ...options, reload };
  }
  try {
    while (!signal.aborted) {
      const staged = await runUntilStaged(options, upgrader, onRunning);
      if (staged === undefined) return;
      await install(staged, upgrader).catch((error: unknown) => offers.fail(staged.offer, error));
      options = withoutStandardInput(options);
    }
  } finally {
    signals?.release();
  }
}

/**
 * Replaces this process with the stored upgrade if that is newer. Otherwise returns the stored upgrade state. An
 * unusable upgrade is only logged, because the host must stay connected.
 */
async function startNewest(stateDir: string, keyFile: string | undefined, log: Log): Promise<UpgradeState> {
  const directory = new UpgradeDirectory(stateDir);
  let state: UpgradeState = {};
  try {
    if (keyFile === undefined) return state;
    state = await directory.read();
    if (state.current === undefined || !isNewerVersion(state.current.version, version)) return state;
    // Another user must not be able to replace the file between its verification and its start.
    assertPrivate(stateDir, await systemFiles.stat(stateDir), process.getuid?.() ?? 0);
    handOver(await directory.verify(verifyUpgrade(state.current, await readKeys(keyFile), running)), 'start');
  } catch (error) {
    const details = isRollcallError(error) ? error.details : {};
    log.error(
      'the agent cannot start the upgraded version and runs the installed one; see docs/operations/upgrade.md',
      { ...details, code: causeOf(error) },
    );
  }
  return state;
}

/** Runs the agent for a trial, until the hub answers a heartbeat or `orphaned` aborts. Returns whether it answered. */
async function connectOnce(options: AgentOptions, orphaned: AbortSignal): Promise<boolean> {
  const connected = new AbortController();
  const onState = ({ lastAnswer }: AgentState) => {
    if (lastAnswer !== undefined) connected.abort();
  };
  await runAgent(options, {
    signal: AbortSignal.any([connected.signal, orphaned]),
    onState,
    isHandingOver: () => true,
  });
  return connected.signal.aborted;
}

/**
 * Runs the agent, and stages an offered release in the background. When a release is ready, stops the agent and returns
 * the release. Returns `undefined` if the agent stops without one. A retry of the same rollout continues its download.
 */
async function runUntilStaged(
  options: AgentOptions,
  upgrader: Upgrader,
  onRunning: () => void,
): Promise<Staged | undefined> {
  const { offers } = upgrader;
  const done = new AbortController();
  const signal = AbortSignal.any([upgrader.signal, done.signal]);
  let state: AgentState;
  let staged: Staged | undefined;
  let staging: Promise<void> | undefined;
  let partial = { rollout: '', pieces: [] as Uint8Array[] };
  const attempt = async (offer: UpgradeOffer) => {
    if (partial.rollout !== offer.rollout) partial = { rollout: offer.rollout, pieces: [] };
    try {
      staged = await stage(offer, partial.pieces, () => state, { ...upgrader, signal });
      done.abort();
    } catch (error) {
      if (!signal.aborted) offers.fail(offer, error);
      if (offers.hasGivenUp()) partial.pieces = [];
    }
    staging = undefined;
  };
  const onState = (next: AgentState) => {
    onRunning();
    state = next;
    const offer = next.failures === 0 && !signal.aborted ? next.lastAnswer?.upgrade : undefined;
    if (offer !== undefined && offers.isDue(offer)) staging ??= attempt(offer);
  };
  try {
    await runAgent(options, {
      signal,
      onState,
      isHandingOver: () => !upgrader.signal.aborted,
      report: () => offers.report(),
    });
  } finally {
    done.abort();
    await staging;
  }
  return staged;
}

/**
 * Downloads, verifies and unpacks the offered release. `pieces` contains the parts that were already downloaded. Throws
 * `release_not_newer`, `release_key_missing`, `unauthenticated`, and the errors of those steps.
 */
async function stage(
  offer: UpgradeOffer,
  pieces: Uint8Array[],
  state: () => AgentState,
  upgrader: Upgrader,
): Promise<Staged> {
  const { clock, log, directory, current, signal } = upgrader;
  if (!isNewerVersion(offer.version, version)) throw new RollcallError('release_not_newer');
  const keys = await readKeys(upgrader.keyFile);
  // Use a separate connection, so that heartbeats do not wait for the download.
  const transport = createTlsTransport({ clock, log });
  const requestPiece = (offset: number) => {
    const bearer = bearerToSend(state(), {
      wallMs: clock.now(),
      monotonicMs: clock.monotonic(),
      random: systemRandom,
    });
    if (bearer === undefined) throw new RollcallError('unauthenticated');
    const query = { ...running, version: offer.version, offset: String(offset) };
    return transport.request(releaseRequest(state(), bearer.key, query), signal);
  };
  try {
    await directory.keepOnly(current);
    const assertRoom = (manifest: ReleaseManifest) => directory.assertRoom(manifest);
    const manifest = await download({ clock, keys, running, requestPiece, assertRoom }, offer.version, pieces);
    await directory.unpack(manifest, pieces);
    const executable = await directory.verify(manifest);
    signal.throwIfAborted();
    // Record the attempt before the trial, so that a release that crashes the whole host is not tried in a loop.
    await directory.write({ current, tried: offer.rollout });
    return { offer, manifest, executable };
  } finally {
    transport.close();
  }
}

/**
 * Runs the trial of a staged release. If it passes, records the release as current, and replaces this process with it
 * unless the agent is stopping. If it fails, deletes the release and throws `upgrade_rolled_back`.
 */
async function install({ manifest, executable }: Staged, { log, directory, current, signal }: Upgrader): Promise<void> {
  const versions = { from: version, to: manifest.version };
  log.info('trying the new version', versions);
  try {
    await runTrial(executable, manifest.version, signal);
  } catch (error) {
    await directory.keepOnly(current);
    throw isRollcallError(error) ? error : new RollcallError('upgrade_rolled_back', { reason: causeOf(error) });
  }
  await directory.write({ current: manifest });
  await directory.keepOnly(manifest);
  log.info('upgraded', versions);
  if (!signal.aborted) handOver(executable, 'restart');
}

async function readKeys(file: string | undefined): Promise<readonly Uint8Array[]> {
  if (file === undefined) throw new RollcallError('release_key_missing');
  return parseReleaseKeys(await readReleaseKeyFile(file));
}

/**
 * Returns the options without those whose value is `-`. Standard input can be read only once, and the agent has already
 * stored what it needs from it.
 */
function withoutStandardInput(options: AgentOptions): AgentOptions {
  const entries = Object.entries(options).filter(([, value]) => value !== '-');
  return { ...Object.fromEntries(entries), stateDir: options.stateDir };
}
