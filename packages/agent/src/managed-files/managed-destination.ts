/**
 * Keeps one secret current in one managed file: an operator's own file, in which the agent replaces the secret and
 * leaves the rest unchanged. The token file scheduler calls `put` repeatedly, and `beforeReload` just before it reloads
 * or restarts the file's program.
 *
 * Each update reads the file, computes its content for each accepted version (`edit-file.ts`), chooses one
 * (`plan-file.ts`), and writes it if it differs. A holding is one number that encodes the version in a file, or two
 * versions for a list of keys. A repair is a write that undoes another tool's change of the version. A record on the
 * agent's disk remembers what the agent wrote.
 */
import { RollcallError } from '@rollcall/core/errors';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { conceal, fileIdOf, type SharedFile } from '@rollcall/core/internal/managed-files';
import { type Claim, versionIn } from '@rollcall/core/internal/run';
import { limits } from '@rollcall/core/limits';
import { type Assignment, isDrop } from '@rollcall/core/seal';
import type { TokenFileConfig } from '@rollcall/protocol';
import { REPAIR_RESTARTS_PER_HOUR } from '@rollcall/restarts/internal/units';
import { loadBcrypt } from '@rollcall/run/internal/templates';
import { memoize } from '../reports/memoize.ts';
import type { InFile, TokenFileGap, TokenFileState } from '../state/token-file-state.ts';
import { failureOf } from '../token-files/attempt-token-file.ts';
import type { Destination, Holding } from '../token-files/destination.ts';
import type { FileWatch, WatchFile } from '../token-files/file-watch.ts';
import { keepRecord } from '../token-files/keep-record.ts';
import type { TokenFilePorts } from '../token-files/run-token-files.ts';
import { gapAt } from '../token-files/watch-readers.ts';
import { type Editions, type Learned, listEditions } from './edit-file.ts';
import { listHashPlaces } from './hash-search.ts';
import type { OpenFile } from './open-file.ts';
import {
  awaitsChange,
  dependsOnlyOnFile,
  describeFile,
  type FileFacts,
  type FilePlan,
  planFile,
  type UnitNeeds,
  wantedOf,
} from './plan-file.ts';
import { type FileAssignment, listOf } from './secondary.ts';
import {
  factsOfSecondary,
  listWritten,
  type OpenFiles,
  readSecondaryFile,
  replaceWithSecondary,
  type SecondaryFile,
  withFiles,
} from './secondary-file.ts';

export type { OpenFile };

export interface ManagedPorts {
  /**
   * Opens the file without following symbolic links, and passes it to `use`, one caller at a time. Throws
   * `managed_file_unusable`.
   */
  readonly withFile: <Result>(path: string, use: (file: OpenFile) => Promise<Result>) => Promise<Result>;
  /** Without it, the agent reads the file every second. */
  readonly watchFile?: WatchFile;
  /**
   * Returns the claims of all `rollcall run` processes with this secret. These state which version each uses or is
   * waiting for.
   */
  readonly claimsOf: (secret: string) => readonly Claim[];
  readonly needsOfUnits?: (file: TokenFileConfig) => UnitNeeds;
  /** Enables the JavaScript optimizing compilers, without which bcrypt is too slow. */
  readonly enableCompilers?: () => void;
}

interface FileRecord extends Learned {
  /** The holding that the file contained after the last update. Absent during a write or a pause. */
  readonly holding?: number | undefined;
  /**
   * Replaces `holding` from a pause until the next update, so that the operator's edit does not count as another
   * tool's.
   */
  readonly holdingBeforePause?: number | undefined;
  /** The file's owner at the first update. */
  readonly uid?: number | undefined;
  readonly isReloadDue: boolean;
  readonly writes?: number | undefined;
  readonly repairsAtMs: readonly number[];
  /** Whether the reload is due only because of a repair. */
  readonly isOnlyRepaired?: boolean | undefined;
  /** The times of the last reloads or restarts that were caused only by a repair. */
  readonly repairRestartsAtMs?: readonly number[] | undefined;
}

interface Inputs {
  readonly config: TokenFileConfig;
  readonly held: FileAssignment;
}

const withSecondary = memoize(
  ({ secondary }: TokenFileConfig, held: Assignment): FileAssignment => (secondary ? { ...held, secondary } : held),
);

const EMPTY: FileRecord = {
  earlier: [],
  escapes: [],
  contexts: undefined,
  inferred: undefined,
  isReloadDue: false,
  repairsAtMs: [],
  holding: undefined,
  holdingBeforePause: undefined,
  uid: undefined,
  writes: undefined,
  isOnlyRepaired: undefined,
  repairRestartsAtMs: undefined,
};
/**
 * The intervals at which the file is checked. It is short before a restart, because a wrapper holds requests while it
 * waits for the file.
 */
const CHECK_MS = { usually: 1_000, beforeRestart: 100, whileWatched: limits.tokenFileCheckMs } as const;
/**
 * The delay between a change notification and the next read. A tool that writes in place has usually finished by then.
 * The delay also limits how fast the agent and such a tool can overwrite each other.
 */
const AFTER_CHANGE_MS = 500;
/**
 * How often `assertWritable` repeats its check while a program waits for its restart slot, because the disk can fill up
 * meanwhile.
 */
const WRITE_CHECK_MS = 2_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;

/**
 * Creates the destination for one managed file and secret. `id` identifies its record on disk. `put` returns failures
 * as part of the status, while `beforeReload` rejects with them. If the secret is removed from this host, the file
 * keeps its last value.
 */
export function createManagedDestination(ports: TokenFilePorts & ManagedPorts, id: string): Destination {
  const { clock, log } = ports;
  const record = keepRecord(ports, `file-${id}.json`, EMPTY, (stored) => stored);
  let cached: (Inputs & { readonly content: Buffer; readonly editions: Editions }) | undefined;
  let lastWriteCheck: (Inputs & { readonly atMs: number }) | undefined;
  let latest: Holding | undefined;
  let hasWritten = false;
  let watch: FileWatch | undefined;
  let onChange: (() => void) | undefined;

  /**
   * Watches the file for changes if only an edit can change its state, and otherwise stops watching. Returns whether it
   * is watched.
   */
  async function watchIfIdle({ path }: TokenFileConfig, held: Assignment | undefined): Promise<boolean> {
    watch ??= ports.watchFile?.(path, () => clock.after(AFTER_CHANGE_MS, () => onChange?.()));
    if (dependsOnlyOnFile(held)) return (await watch?.start()) === true;
    watch?.stop();
    return false;
  }

  const repairsWithin = (ms: number): number => record.get().repairsAtMs.filter((at) => clock.now() - at < ms).length;

  /**
   * Returns the number of restarts for repairs in the last hour, if the restart that is due is also only for a repair.
   * Otherwise returns 0, because restarts for another version have no limit.
   */
  function countRepairRestarts(): number {
    const { isOnlyRepaired, repairRestartsAtMs = [] } = record.get();
    return isOnlyRepaired ? repairRestartsAtMs.filter((at) => clock.now() - at < HOUR_MS).length : 0;
  }

  function assignmentFor(config: TokenFileConfig): FileAssignment | undefined {
    const held = latest?.assignments.get(config.secret);
    return held && withSecondary(config, held);
  }

  /**
   * Returns the file's content for each holding, cached while nothing changes. Throws `managed_file_unusable` if the
   * file has a new owner other than the agent's user, and the errors of `listEditions`.
   */
  function read(config: TokenFileConfig, { content, uid }: OpenFile, held: FileAssignment): Editions {
    // The owner of the directory could otherwise put their own file with an old version there, and receive the current
    // one.
    if (uid !== (record.get().uid ?? uid) && uid !== ports.processes.self.uid)
      throw new RollcallError('managed_file_unusable', { cause: `its owner is no longer user ${record.get().uid}` });
    if (cached?.held !== held || cached.config !== config || !cached.content.equals(content))
      cached = {
        config,
        held,
        content,
        editions: listEditions(config.path, content, held, record.get(), config.approval),
      };
    return cached.editions;
  }

  /**
   * Brings the file to the holding that is due, and returns its state. `restart` says whether the program's restart
   * begins now. Returns an empty object if the host has no assignment for the secret, or if someone changed the file
   * during the write.
   */
  async function update(
    config: TokenFileConfig,
    files: OpenFiles,
    restart: 'later' | 'now',
  ): Promise<Partial<TokenFileState>> {
    const file = files.primary;
    const held = assignmentFor(config);
    if (held === undefined) return {};
    if (isDrop(held)) return { problem: 'token_file_dropped', cause: 'the file keeps its last value' };
    const { holding: left, holdingBeforePause, uid = file.uid } = record.get();
    const reloads = config.reload !== undefined;
    if (listHashPlaces(config.approval).length > 0) await loadBcrypt(ports.enableCompilers);
    const editions = read(config, file, held);
    const secondary = readSecondaryFile(held, files, record.get().earlier);
    const facts: FileFacts = {
      ...editions,
      ...factsOfSecondary(secondary, editions, left),
      ...{ content: file.content, held, left, isConfirmed: latest?.isConfirmed === true },
      claims: ports.claimsOf(config.secret).filter((claim) => claim.id === fileIdOf(config.path)),
      units: ports.needsOfUnits?.(config),
      restart: config.reload?.restart === undefined ? 'never' : restart,
    };
    const plan = planFile(facts);
    if (typeof plan === 'string') return { state: 'drifted', problem: plan };
    if (plan.action !== 'nothing' && !(await write(files.primary, secondary, plan, reloads))) return {};
    // The operator may have changed the version without a reload.
    const isEditedInPause = reloads && plan.holding !== (holdingBeforePause ?? plan.holding);
    await record.update({
      ...{ ...plan.learned, holding: plan.holding, holdingBeforePause: undefined, uid },
      ...(isEditedInPause && { isReloadDue: true }),
    });
    if (plan.action === 'repair') await recordRepair(config, facts);
    const isReloadDue = reloads && record.get().isReloadDue;
    const state = describeFile(facts, plan, isReloadDue, countRepairRestarts());
    if (isReloadDue) return state;
    // These errors block a rotation before any host switches to a version that could not be written to this file.
    if (facts.error !== undefined) throw facts.error;
    if (plan.action !== 'nothing') return state;
    await assertWritable(config, listWritten(file, secondary), facts, plan);
    return { ...state, ...(await describeReads(config, file, facts)) };
  }

  /**
   * Reports if no process is known to have read the file since the agent changed it. This applies only if the agent
   * neither reloads nor restarts a reader, and no wrapper claims to read the file.
   */
  async function describeReads(
    { reload }: TokenFileConfig,
    file: OpenFile,
    { claims }: FileFacts,
  ): Promise<Pick<TokenFileState, 'reads'>> {
    const hasKnownReader = reload !== undefined || claims.some(({ kind }) => kind === 'reads');
    const reads = hasKnownReader || !record.get().writes ? undefined : await file.findReads?.();
    return reads === undefined || reads === 'read' ? {} : { reads };
  }

  /**
   * Throws if the files could not be replaced. The check runs for a new configuration, at each step of a rotation until
   * the switch, and repeatedly while the write waits for a restart.
   */
  async function assertWritable(
    config: TokenFileConfig,
    files: readonly OpenFile[],
    { held, byHolding }: FileFacts,
    plan: FilePlan,
  ): Promise<void> {
    const isOld =
      lastWriteCheck?.held !== held ||
      (plan.holding !== wantedOf(held) && clock.monotonic() - lastWriteCheck.atMs >= WRITE_CHECK_MS);
    if (lastWriteCheck?.config === config && !(isOld && awaitsChange(held, plan))) return;
    const bytes = Math.max(...[...byHolding.values()].map(({ content }) => content.length));
    for (const file of files) await file.assertReplaceable(bytes);
    lastWriteCheck = { config, held, atMs: clock.monotonic() };
  }

  /**
   * Describes the file for wrappers: which settings the agent writes, which it leaves alone, and salted digests of
   * earlier values.
   */
  function share({ path, approval }: TokenFileConfig): SharedFile {
    const { earlier, inferred, holding } = record.get();
    const left = [...(approval?.skipped ?? []), ...(cached?.editions.undecided.map(({ name }) => name) ?? [])];
    const places = approval?.places ?? cached?.editions.places ?? inferred ?? [];
    const hasHash = listHashPlaces(approval).length > 0;
    return { path, places, left, ...(hasHash && { holding }), salt: id, earlier: conceal(earlier, id) };
  }

  /**
   * Describes what the file contains and should contain. Returns `undefined` if the file's holding or the assignment is
   * unknown.
   */
  function describeContent(held: FileAssignment | undefined): InFile | undefined {
    const { holding, writes = 0, earlier } = record.get();
    if (cached === undefined || holding === undefined || held === undefined) return undefined;
    const { byHolding, copies } = cached.editions;
    const list = listOf(cached.held);
    const hasList = list !== undefined && (list.variable === undefined || copies.some(({ isList }) => isList));
    const shown = (one: number): number => (hasList ? one : versionIn(one));
    return {
      ...{ holding: shown(holding), wanted: shown(isDrop(held) ? holding : wantedOf(held)), writes, hasList },
      isFought: repairsWithin(HOUR_MS) > REPAIR_RESTARTS_PER_HOUR,
      found: { content: cached.content, copies },
      earlier,
      contentWith: (version) => byHolding.get(version)?.content,
    };
  }

  /**
   * Lists the warnings about this file: a repair within the last day, and copies of the secret that are neither
   * approved nor skipped.
   */
  function listGaps(path: string): TokenFileGap[] {
    const lines = [...new Set(cached?.editions.undecided.map(({ line }) => line))];
    return [
      ...(repairsWithin(DAY_MS) > 0 ? [gapAt('file_reverted', path)] : []),
      ...(lines.length > 0 ? [gapAt('file_copy_undecided', `${path}, line ${lines.join(', ')}`)] : []),
    ];
  }

  /**
   * Writes the planned content, and returns `false` if someone changed the file meanwhile. The record is updated first,
   * so that the agent recognizes the new value after a crash.
   */
  async function write(file: OpenFile, secondary: SecondaryFile, plan: FilePlan, reloads: boolean): Promise<boolean> {
    const { learned } = plan;
    const { holding, isReloadDue, isOnlyRepaired, writes = 0 } = record.get();
    const due = { isReloadDue: reloads, isOnlyRepaired: plan.holding === holding && (!isReloadDue || isOnlyRepaired) };
    await record.update({ ...learned, ...due, holding: undefined, writes: writes + 1 });
    let isReplaced = false;
    try {
      isReplaced = await replaceWithSecondary(file, secondary, plan);
    } finally {
      if (!isReplaced) {
        lastWriteCheck = undefined;
        await record.update({ holding, isReloadDue, isOnlyRepaired, writes });
      }
    }
    hasWritten ||= isReplaced;
    return isReplaced;
  }

  /**
   * Logs and records that another tool had reverted the file. Does nothing during a restart, because the file's own
   * program has then probably saved its old configuration.
   */
  async function recordRepair({ path }: TokenFileConfig, { units }: FileFacts): Promise<void> {
    if (units?.isRestarting) return;
    const hint = `To keep a manual edit, first run ${citeCommand('service pause', path)}.`;
    log.warn('another tool wrote an old version into a managed file, and the agent repaired it', { path, hint });
    return record.update({
      repairsAtMs: [...record.get().repairsAtMs, clock.now()].slice(-REPAIR_RESTARTS_PER_HOUR - 1),
    });
  }

  return {
    refresh: record.refresh,
    onChange(listener) {
      onChange = listener;
    },
    rest() {
      watch?.stop();
      cached = undefined;
      void record.update(EMPTY);
    },
    async recordPause() {
      const { holding } = record.get();
      watch?.stop();
      if (holding !== undefined) await record.update({ holding: undefined, holdingBeforePause: holding });
    },
    async put(config, holding) {
      const { name, path, secret } = config;
      [latest, hasWritten] = [holding, false];
      const isWatched = await watchIfIdle(config, holding.assignments.get(secret));
      const found: Partial<TokenFileState> = await withFiles(ports, config, (files) =>
        update(config, files, 'later'),
      ).catch(failureOf);
      const { problem, cause = problem } = found;
      const gaps = listGaps(path);
      const inFile = describeContent(assignmentFor(config));
      const status: TokenFileState = {
        ...{ name, path, secret, inPlace: true, state: 'unwritten', version: null, live: null },
        revision: holding.assignments.get(secret)?.revision ?? null,
        shared: share(config),
        ...(config.secondary && { hasSecondary: true }),
        isStuck: problem !== undefined,
        ...found,
        ...(inFile && { inFile }),
        ...(problem && { cause: cause === problem ? path : `${path}: ${cause}` }),
        ...(gaps.length > 0 && { gaps }),
      };
      const warning = record.failure();
      const mayPollSlowly = isWatched && found.state === 'reloaded' && (problem ?? warning) === undefined;
      const when = found.state === 'unwritten' ? 'beforeRestart' : mayPollSlowly ? 'whileWatched' : 'usually';
      return { status, hasWritten, warning, checkInMs: CHECK_MS[when] };
    },
    async beforeReload(config) {
      await withFiles(ports, config, (files) => update(config, files, 'now'));
    },
    storedVersion(config) {
      const held = assignmentFor(config);
      return `${held && wantedOf(held)} ${record.get().repairsAtMs.at(-1)}`;
    },
    markLoaded() {
      const { isReloadDue, isOnlyRepaired, repairRestartsAtMs = [] } = record.get();
      const restarts = [...repairRestartsAtMs, ...(isReloadDue && isOnlyRepaired ? [clock.now()] : [])];
      return record.update({ isReloadDue: false, repairRestartsAtMs: restarts.slice(-REPAIR_RESTARTS_PER_HOUR) });
    },
    isEmptied: () => false,
    checksTokens: () => false,
    ownerOf: async () => record.get().uid,
  };
}
