/** The destination for one secret in one managed file. */
import { RollcallError } from '@rollcall/core/errors';
import { fileIdOf } from '@rollcall/core/internal/managed-files';
import type { Claim } from '@rollcall/core/internal/run';
import { type Assignment, isDrop } from '@rollcall/core/seal';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { TokenFileState } from '../state/token-file-state.ts';
import { failureOf } from '../token-files/attempt-token-file.ts';
import type { Destination, Holding } from '../token-files/destination.ts';
import { keepRecord } from '../token-files/keep-record.ts';
import type { TokenFilePorts } from '../token-files/run-token-files.ts';
import { gapAt } from '../token-files/watch-readers.ts';
import { type Editions, type Learned, listEditions } from './edit-file.ts';
import { describeFile, type FileFacts, type FilePlan, planFile, RESTARTS_PER_HOUR, wantedOf } from './plan-file.ts';

export interface OpenFile {
  readonly content: Buffer;
  readonly uid: number;
  /** Throws if `replace` would lack the permission. */
  assertReplaceable(): Promise<void>;
  /** Resolves to false if someone else has changed the file meanwhile. */
  replace(content: Uint8Array): Promise<boolean>;
}

export interface ManagedPorts {
  /** Follows no link, and gives the file to one caller at a time. Throws `managed_file_unusable`. */
  readonly withFile: <Result>(path: string, use: (file: OpenFile) => Promise<Result>) => Promise<Result>;
  /** The claims of all processes of `rollcall run` that have this secret. */
  readonly claimsOf: (secret: string) => readonly Claim[];
}

interface FileRecord extends Learned {
  /** What the file had when the agent last left it. Absent during a write. */
  readonly holding?: number | undefined;
  readonly uid?: number | undefined;
  readonly isReloadDue: boolean;
  readonly repairsAtMs: readonly number[];
}

const EMPTY: FileRecord = {
  earlier: [],
  escapes: [],
  isReloadDue: false,
  repairsAtMs: [],
  holding: undefined,
  uid: undefined,
};
/** A wrapper holds requests while it waits for the file. */
const CHECK_MS = { usually: 1_000, beforeRestart: 100 } as const;
const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000];

export function createManagedDestination(ports: TokenFilePorts & ManagedPorts, id: string): Destination {
  const { clock, log } = ports;
  const record = keepRecord(ports, `file-${id}.json`, EMPTY, (stored) => stored);
  let cached: { readonly content: Buffer; readonly held: Assignment; readonly editions: Editions } | undefined;
  let latest: Holding | undefined;
  let hasWritten = false;

  const repairsWithin = (ms: number): number => record.get().repairsAtMs.filter((at) => clock.now() - at < ms).length;

  function read({ path }: TokenFileConfig, { content, uid }: OpenFile, held: Assignment): Editions {
    // The owner of the folder could otherwise put a file with an old version there, and read the current one.
    if (uid !== (record.get().uid ?? uid) && uid !== ports.processes.self.uid)
      throw new RollcallError('managed_file_unusable', { cause: `its owner is no longer user ${record.get().uid}` });
    if (cached?.held !== held || !cached.content.equals(content))
      cached = { content, held, editions: listEditions(path, content, held, record.get()) };
    return cached.editions;
  }

  async function update(
    config: TokenFileConfig,
    file: OpenFile,
    restart: 'later' | 'now',
  ): Promise<Partial<TokenFileState>> {
    const held = latest?.assignments.get(config.secret);
    if (held === undefined) return {};
    if (isDrop(held)) return { problem: 'token_file_dropped', cause: 'the file keeps its last value' };
    const { holding: left, uid = file.uid } = record.get();
    const reloads = config.reload !== undefined;
    const facts: FileFacts = {
      ...read(config, file, held),
      ...{ content: file.content, held, left, isConfirmed: latest?.isConfirmed === true },
      claims: ports.claimsOf(config.secret).filter((claim) => claim.id === fileIdOf(config.path)),
      restart: config.reload?.restart === undefined ? 'never' : restart,
    };
    const plan = planFile(facts);
    if (typeof plan === 'string') return { state: 'drifted', problem: plan };
    await file.assertReplaceable();
    if (plan.action !== 'nothing' && !(await write(file, plan, reloads))) return {};
    await record.update({ ...plan.learned, holding: plan.holding, uid });
    if (plan.action === 'repair') await noteRepair(config);
    // This stops a rotation before any host switches to a version that the file could not take.
    if (facts.error !== undefined) throw facts.error;
    return describeFile(facts, plan, reloads && record.get().isReloadDue, repairsWithin(HOUR_MS));
  }

  /** The record comes first, so that the agent recognizes the new value after a crash. */
  async function write(file: OpenFile, { learned, content }: FilePlan, reloads: boolean): Promise<boolean> {
    const { holding, isReloadDue } = record.get();
    await record.update({ ...learned, holding: undefined, isReloadDue: reloads });
    let isReplaced = false;
    try {
      isReplaced = await file.replace(content);
    } finally {
      if (!isReplaced) await record.update({ holding, isReloadDue });
    }
    hasWritten ||= isReplaced;
    return isReplaced;
  }

  function noteRepair({ path }: TokenFileConfig): Promise<void> {
    log.warn('another tool wrote an old version into a managed file, and the agent repaired it', { path });
    return record.update({ repairsAtMs: [...record.get().repairsAtMs, clock.now()].slice(-RESTARTS_PER_HOUR - 1) });
  }

  return {
    refresh: record.refresh,
    rest() {
      cached = undefined;
      void record.update(EMPTY);
    },
    async put(config, holding) {
      const { name, path, secret } = config;
      [latest, hasWritten] = [holding, false];
      const found: Partial<TokenFileState> = await ports
        .withFile(path, (file) => update(config, file, 'later'))
        .catch(failureOf);
      const { problem, cause = problem } = found;
      const status: TokenFileState = {
        ...{ name, path, secret, inPlace: true, state: 'unwritten', version: null, live: null },
        revision: holding.assignments.get(secret)?.revision ?? null,
        earlier: record.get().earlier,
        ...found,
        ...(problem && { cause: cause === problem ? path : `${path}: ${cause}` }),
        ...(repairsWithin(DAY_MS) > 0 && { gaps: [gapAt('file_reverted', path)] }),
      };
      const checkInMs = found.state === 'unwritten' ? CHECK_MS.beforeRestart : CHECK_MS.usually;
      return { status, hasWritten, warning: record.failure(), checkInMs };
    },
    async beforeReload(config) {
      await ports.withFile(config.path, (file) => update(config, file, 'now'));
    },
    storedVersion({ secret }) {
      const held = latest?.assignments.get(secret);
      return `${held && wantedOf(held)} ${record.get().repairsAtMs.at(-1)}`;
    },
    markLoaded: () => record.update({ isReloadDue: false }),
    isEmptied: () => false,
    checksTokens: () => false,
    ownerOf: async () => record.get().uid,
  };
}
