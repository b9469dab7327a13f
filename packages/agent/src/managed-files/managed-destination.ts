/** The destination for one secret in one managed file. */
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
  /** Follows no link, and gives the file to one caller at a time. Throws `managed_file_unusable`. */
  readonly withFile: <Result>(path: string, use: (file: OpenFile) => Promise<Result>) => Promise<Result>;
  /** Without it, the agent reads the file every second. */
  readonly watchFile?: WatchFile;
  /** The claims of all processes of `rollcall run` that have this secret. */
  readonly claimsOf: (secret: string) => readonly Claim[];
  readonly needsOfUnits?: (file: TokenFileConfig) => UnitNeeds;
  /** bcrypt is too slow without them. */
  readonly enableCompilers?: () => void;
}

interface FileRecord extends Learned {
  /** What the file had when the agent last left it. Absent during a write. */
  readonly holding?: number | undefined;
  /** Replaces `holding` from a pause until the next update, so that the operator's edit counts as no other tool's. */
  readonly holdingBeforePause?: number | undefined;
  readonly uid?: number | undefined;
  readonly isReloadDue: boolean;
  readonly writes?: number | undefined;
  readonly repairsAtMs: readonly number[];
  /** The reload is due only because of a repair. */
  readonly isOnlyRepaired?: boolean | undefined;
  /** The last reloads or restarts that followed only a repair. */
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
/** A wrapper holds requests while it waits for the file. */
const CHECK_MS = { usually: 1_000, beforeRestart: 100, whileWatched: limits.tokenFileCheckMs } as const;
/** A tool that writes in place has usually finished by then. It also bounds the rate of a fight with such a tool. */
const AFTER_CHANGE_MS = 500;
/** A disk can fill up while a program waits for its turn. */
const PROOF_MS = 2_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;

export function createManagedDestination(ports: TokenFilePorts & ManagedPorts, id: string): Destination {
  const { clock, log } = ports;
  const record = keepRecord(ports, `file-${id}.json`, EMPTY, (stored) => stored);
  let cached: (Inputs & { readonly content: Buffer; readonly editions: Editions }) | undefined;
  let proven: (Inputs & { readonly atMs: number }) | undefined;
  let latest: Holding | undefined;
  let hasWritten = false;
  let watch: FileWatch | undefined;
  let onChange: (() => void) | undefined;

  async function watchIfIdle({ path }: TokenFileConfig, held: Assignment | undefined): Promise<boolean> {
    watch ??= ports.watchFile?.(path, () => clock.after(AFTER_CHANGE_MS, () => onChange?.()));
    if (dependsOnlyOnFile(held)) return (await watch?.start()) === true;
    watch?.stop();
    return false;
  }

  const repairsWithin = (ms: number): number => record.get().repairsAtMs.filter((at) => clock.now() - at < ms).length;

  /** Returns how many restarts of the last hour count against the one that is due. Those for another version have no limit. */
  function countRepairRestarts(): number {
    const { isOnlyRepaired, repairRestartsAtMs = [] } = record.get();
    return isOnlyRepaired ? repairRestartsAtMs.filter((at) => clock.now() - at < HOUR_MS).length : 0;
  }

  function heldFor(config: TokenFileConfig): FileAssignment | undefined {
    const held = latest?.assignments.get(config.secret);
    return held && withSecondary(config, held);
  }

  function read(config: TokenFileConfig, { content, uid }: OpenFile, held: FileAssignment): Editions {
    // The owner of the folder could otherwise put a file with an old version there, and read the current one.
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

  async function update(
    config: TokenFileConfig,
    files: OpenFiles,
    restart: 'later' | 'now',
  ): Promise<Partial<TokenFileState>> {
    const file = files.primary;
    const held = heldFor(config);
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
    // These stop a rotation before any host switches to a version that the file could not take.
    if (facts.error !== undefined) throw facts.error;
    if (plan.action !== 'nothing') return state;
    await prove(config, listWritten(file, secondary), facts, plan);
    return { ...state, ...(await describeReads(config, file, facts)) };
  }

  /** Only for a file that the agent has changed, and whose reader it neither reloads nor restarts. */
  async function describeReads(
    { reload }: TokenFileConfig,
    file: OpenFile,
    { claims }: FileFacts,
  ): Promise<Pick<TokenFileState, 'reads'>> {
    const hasKnownReader = reload !== undefined || claims.some(({ kind }) => kind === 'reads');
    const reads = hasKnownReader || !record.get().writes ? undefined : await file.findReads?.();
    return reads === undefined || reads === 'read' ? {} : { reads };
  }

  /** At the connect, at each step of a rotation until the switch, and repeatedly while the write waits for a restart. */
  async function prove(
    config: TokenFileConfig,
    files: readonly OpenFile[],
    { held, byHolding }: FileFacts,
    plan: FilePlan,
  ): Promise<void> {
    const isOld =
      proven?.held !== held || (plan.holding !== wantedOf(held) && clock.monotonic() - proven.atMs >= PROOF_MS);
    if (proven?.config === config && !(isOld && awaitsChange(held, plan))) return;
    const bytes = Math.max(...[...byHolding.values()].map(({ content }) => content.length));
    for (const file of files) await file.assertReplaceable(bytes);
    proven = { config, held, atMs: clock.monotonic() };
  }

  function share({ path, approval }: TokenFileConfig): SharedFile {
    const { earlier, inferred, holding } = record.get();
    const left = [...(approval?.skipped ?? []), ...(cached?.editions.undecided.map(({ name }) => name) ?? [])];
    const places = approval?.places ?? cached?.editions.places ?? inferred ?? [];
    const hasHash = listHashPlaces(approval).length > 0;
    return { path, places, left, ...(hasHash && { holding }), salt: id, earlier: conceal(earlier, id) };
  }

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

  function listGaps(path: string): TokenFileGap[] {
    const lines = [...new Set(cached?.editions.undecided.map(({ line }) => line))];
    return [
      ...(repairsWithin(DAY_MS) > 0 ? [gapAt('file_reverted', path)] : []),
      ...(lines.length > 0 ? [gapAt('file_copy_undecided', `${path}, line ${lines.join(', ')}`)] : []),
    ];
  }

  /** The record comes first, so that the agent recognizes the new value after a crash. */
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
        proven = undefined;
        await record.update({ holding, isReloadDue, isOnlyRepaired, writes });
      }
    }
    hasWritten ||= isReplaced;
    return isReplaced;
  }

  /** Records that another tool has reverted the file. During a restart, its own program has probably done that. */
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
      const inFile = describeContent(heldFor(config));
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
      const mayRest = isWatched && found.state === 'reloaded' && (problem ?? warning) === undefined;
      const when = found.state === 'unwritten' ? 'beforeRestart' : mayRest ? 'whileWatched' : 'usually';
      return { status, hasWritten, warning, checkInMs: CHECK_MS[when] };
    },
    async beforeReload(config) {
      await withFiles(ports, config, (files) => update(config, files, 'now'));
    },
    storedVersion(config) {
      const held = heldFor(config);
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
