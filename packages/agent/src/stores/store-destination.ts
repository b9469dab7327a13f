/**
 * Keeps one store (a secret manager, a Kubernetes Secret or a command) in sync with the host's assignment, which lists
 * the versions of a secret to accept and send. The store's loop calls `put`, which does the following:
 * 1. Reads the store, and lets `plan-store.ts` decide whether a write is needed and safe. If the store has an
 *    unexpected value, that may require asking the hub.
 * 2. Records the intended write on disk, writes, and reads the store again to verify the result.
 * 3. Enables, disables or destroys the store's earlier versions, and checks the store's consumers (the workloads that
 *    read it) if the platform knows them.
 *
 * A repair is a write that restores content which another writer has reset. Repairs are rate-limited.
 */

import { hash } from 'node:crypto';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { SecretBytes } from '@rollcall/core/keys';
import { storeProviderOf } from '@rollcall/platforms/internal/stores';
import { errorCodeOf, isPlatformError, type SecretStore, type StoredSecret } from '@rollcall/platforms/secret-store';
import { isIdentity, type TokenFileConfig } from '@rollcall/protocol';
import { causeOf } from '../state/files-on-disk.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import { failureOf } from '../token-files/attempt-token-file.ts';
import { checksTokens, desiredState, permissionsFor } from '../token-files/desired-token-file.ts';
import type { Destination, Holding, Stored } from '../token-files/destination.ts';
import { type FilledTemplate, type Projection, withdrawn } from '../token-files/project-assignment.ts';
import type { Failure } from '../token-files/reload-program.ts';
import type { TokenFilePorts } from '../token-files/run-token-files.ts';
import { consultHub } from './consult-hub.ts';
import { keepEarlierVersions } from './earlier-versions.ts';
import { followStore } from './follow-store.ts';
import { afterRead, afterWrite, hasOnlyValidToken, isForVerifiers, isUndone } from './key-histories.ts';
import {
  type Advice,
  changesFor,
  describeVersion,
  isRecorded,
  keepsDisabledToken,
  nameOf,
  otherWriterOf,
  planStore,
  type StoreDecision,
  type Unproven,
  withContent,
  withSeenVersion,
} from './plan-store.ts';
import { describeRepairs, findRival, recentRepairs } from './repairs.ts';
import { displacedVersion, recordMarker, withDisplacedKeys } from './returned-marker.ts';
import { assertContent, type WantedContent, wantedContent, withdrawnContent, withRetired } from './store-content.ts';
import type { OpenedStore, StorePorts } from './store-ports.ts';
import { keepStoreRecord } from './store-record.ts';

/** How long a store may still return the version that a write has replaced. */
const STALE_READ_MS = 300_000;
/**
 * How long a store may return the replaced version again after it has returned the new one. This is short, because
 * someone may really have restored that version.
 */
const RELAPSE_MS = 30_000;
/** How long a write without an answer may still take effect. */
const LATE_WRITE_MS = 60_000;
/**
 * How long the agent waits before it recreates a deleted secret. A tool that deletes a secret to create it again would
 * fail if the agent were faster, and the tool's other keys would be lost.
 */
const RECREATION_MS = 15_000;
/** The range of intervals between checks while the agent waits. They grow, because stores charge for requests. */
const RECHECK_MS = { first: 1_000, last: 30_000 } as const;
/** The time of the last read is rounded down to this, so that few reads cause a write to disk. */
const READ_TIME_STEP_MS = 300_000;

/** The store's verified content, or the reason why the agent could not verify it. */
type Outcome = StoredSecret | Unproven;

/**
 * Creates the destination for one store. `id` selects the file in the state directory that records what the agent wrote
 * there. `signal` aborts the requests to the store.
 */
export function createStoreDestination(
  ports: TokenFilePorts & StorePorts,
  id: string,
  signal: AbortSignal,
): Destination {
  const { clock, log } = ports;
  const record = keepStoreRecord(ports, id);
  const hubAdvice = consultHub(ports);
  const retire = keepEarlierVersions(ports, record, signal);
  const follower = followStore(ports, signal);
  const usableTemplates = new Map<string, FilledTemplate>();
  const rendering = { ...ports, uid: ports.processes.self.uid, usableTemplates };
  const opened = new WeakMap<TokenFileConfig, OpenedStore>();
  /** The store version that the last write replaced. Until `untilMs`, a read that returns it counts as stale. */
  let replaced: { readonly version: string | undefined; readonly untilMs: number } | undefined;
  /** The same version, for `RELAPSE_MS` after a read has returned a different one. */
  let superseded: typeof replaced;
  let waitingSinceMs: number | undefined;
  let deletedAtMs: number | undefined;
  let hasWritten = false;
  let hasReloaded = false;
  /** Whether the current `put` has left work unfinished, so that the next check should come soon. */
  let isUnsettled = false;
  /** Whether the store had the wanted content before its latest change. */
  let wasProven = false;

  async function open(config: TokenFileConfig): Promise<OpenedStore> {
    const store = opened.get(config) ?? (await ports.openStore(config));
    opened.set(config, store);
    return store;
  }

  /**
   * Reads the store, and updates the recorded history of its keys. Returns `undefined` if the secret does not exist.
   */
  async function read(config: TokenFileConfig): Promise<StoredSecret | undefined> {
    const { store, consumers } = await open(config);
    follower.follow(consumers);
    const { found, sinceMs = record.get().readAtMs ?? 0 } = await follower.read(() => store.read(signal));
    if (record.get().histories !== undefined) {
      deletedAtMs = found === undefined ? (deletedAtMs ?? clock.monotonic()) : undefined;
      const readAtMs = clock.now() - (clock.now() % READ_TIME_STEP_MS);
      await record.update({ histories: afterRead(config, record.get(), found, sinceMs), readAtMs });
    }
    return found;
  }

  /** Records `wanted` as the store's content, and marks a reload as due if it changed. `found` is the last read. */
  async function recordContent(config: TokenFileConfig, wanted: WantedContent, found?: StoredSecret): Promise<void> {
    const { reload, path: uri } = config;
    const { entries, stamp, tokenDigests } = wanted;
    const before = record.get();
    const keys = [...entries].map(([key, value]) => {
      const digest = hash('sha256', value);
      const known = before.keys.find((one) => one.key === key);
      const wasInPlace = hash('sha256', found?.entries.get(key) ?? '') === digest;
      if (wasInPlace && known?.digest === digest) return known;
      return { key, digest, changedAtMs: wasInPlace && known === undefined ? 0 : clock.now() };
    });
    const hasChanged = hasWritten || keys.some((one) => one.changedAtMs > 0 && !before.keys.includes(one));
    const hasSwitched = wanted.known.some(({ isAccepted, version }) => isAccepted && version < wanted.version);
    await record.update({
      keys,
      ...(opened.get(config)?.consumers && {
        histories: afterWrite(config, before, wanted, found, clock.now()),
        switchedAtMs: hasSwitched ? (before.switchedAtMs ?? clock.now()) : undefined,
      }),
      stamp,
      uri,
      tokenDigests,
      contents: withContent(before, wanted),
      unfinished: undefined,
      isReloadDue: reload !== undefined && (hasChanged || before.isReloadDue),
    });
  }

  /** Whether `found` should not be acted on yet, because the secret was just deleted or the read may be stale. */
  function isAboutToChange(found: StoredSecret | undefined): boolean {
    if (deletedAtMs !== undefined && clock.monotonic() - deletedAtMs < RECREATION_MS) return true;
    return [replaced, superseded].some(
      (stale) => stale !== undefined && found?.version === stale.version && clock.monotonic() < stale.untilMs,
    );
  }

  /** Reads the store, and writes `wanted` if the plan allows it. After a write, calls itself to verify the result. */
  async function synchronize(config: TokenFileConfig, wanted: WantedContent, holding: Holding): Promise<Outcome> {
    const { store } = await open(config);
    const found = await read(config);
    if (isAboutToChange(found)) return 'waiting';
    if (replaced?.version !== undefined) superseded = { ...replaced, untilMs: clock.monotonic() + RELAPSE_MS };
    replaced = undefined;
    const { decision, advice } = decide(config, wanted, found, holding);
    if (decision !== 'write' && decision !== 'repair') wasProven = decision === 'nothing';
    await recordRead(store, withRetired(wanted, advice?.retired ?? []), found);
    if (decision === 'nothing') {
      // A recent write that got no answer may still replace this content, so it does not count as verified yet.
      const { over, sentAtMs = Number.NEGATIVE_INFINITY } = record.get().unfinished ?? {};
      if (over === nameOf(found) && Math.abs(clock.now() - sentAtMs) < LATE_WRITE_MS) return 'waiting';
      hubAdvice.forget();
      await recordContent(config, wanted, found);
      return found ?? { version: '', entries: new Map() };
    }
    await record.update({ otherWriter: otherWriterOf(record.get(), found) });
    if (hasWritten) return explainLostWrite();
    if (decision !== 'write' && decision !== 'repair') return decision === 'ask' ? 'waiting' : decision;
    const { repairsAtMs = [] } = record.get();
    await recordLoss(config, decision === 'repair', found);
    await write(store, wanted, found).catch(async (error: unknown) => {
      // The read was stale, so there may have been nothing to repair.
      if (isPlatformError(error, 'conflict')) await record.update({ repairsAtMs });
      throw error;
    });
    await recordContent(config, wanted, found);
    return synchronize(config, wanted, holding);
  }

  /**
   * Handles a store that lacks the content that was just written. Returns `exhausted` if the store identifies another
   * writer, and otherwise throws `store_refused`.
   */
  function explainLostWrite(): Unproven {
    if (record.get().otherWriter !== undefined) return 'exhausted';
    throw new RollcallError('store_refused', { cause: 'the store does not return what the agent wrote' });
  }

  /**
   * Logs a warning if the store has lost the current value, and counts a repair against the limit. A marker (a
   * placeholder value) that was written again is logged but not counted, because no consumer can work with it.
   */
  async function recordLoss(
    { name }: TokenFileConfig,
    isRepair: boolean,
    found: StoredSecret | undefined,
  ): Promise<void> {
    if (isRepair) await record.update({ repairsAtMs: [...recentRepairs(record.get(), clock.now()), clock.now()] });
    else if (displacedVersion(record.get(), found) === undefined) return;
    log.warn('a store no longer contains the current value, so the agent writes it again; stop the other writer', {
      tokenFile: name,
    });
  }

  /** Plans the next step, and consults the hub if the plan requires it. Asks again if the hub's answer has expired. */
  function decide(
    config: TokenFileConfig,
    wanted: WantedContent,
    found: StoredSecret | undefined,
    { isConfirmed }: Holding,
  ): { readonly decision: StoreDecision; readonly advice?: Advice } {
    const { secret } = config;
    const circumstances = { isConfirmed, isUndone: wasProven && isUndone(config, record.get(), found) };
    const plan = (advice?: Advice): StoreDecision =>
      planStore(wanted, record.get(), found, { ...circumstances, nowMs: clock.now(), advice });
    const decision = plan();
    if (decision !== 'ask' || found === undefined) return { decision };
    if (plan(hubAdvice.about(secret, wanted, found)) === 'ask') hubAdvice.forget();
    const advice = hubAdvice.about(secret, wanted, found);
    return { decision: plan(advice), advice };
  }

  /** Records what a read has shown: the store's site, any marker, and which token this store version contains. */
  function recordRead(store: SecretStore, wanted: WantedContent, found: StoredSecret | undefined): Promise<void> {
    const before = record.get();
    const seen = store.setState && found && describeVersion(before, found, wanted);
    const site = store.site?.();
    return record.update({
      ...(site && { site: hash('sha256', site).slice(0, 16) }),
      ...recordMarker(before, found),
      versions: withSeenVersion(before.versions, seen, wanted),
      firstSeen: before.firstSeen ?? (Number(found?.version) || 0),
      repairsAtMs: recentRepairs(before, clock.now()),
    });
  }

  /**
   * Writes the changes to the store. The attempt is recorded first, because the write can take effect even if the agent
   * crashes or gets no answer.
   */
  async function write(store: SecretStore, wanted: WantedContent, found: StoredSecret | undefined): Promise<void> {
    const before = record.get();
    const over = nameOf(found);
    const displaced = displacedVersion(before, found);
    const restored =
      displaced === undefined ? undefined : withDisplacedKeys(wanted.entries, await store.read(signal, displaced));
    await record.update({ contents: withContent(before, wanted), unfinished: { over, sentAtMs: clock.now() } });
    try {
      const version = await store.write(restored ?? changesFor(wanted, before, found?.entries), found, signal);
      hasWritten = true;
      hubAdvice.forget();
      // A command store has no versions by which to recognize a stale read.
      if (version !== '') replaced = { version: found?.version, untilMs: clock.monotonic() + STALE_READ_MS };
    } catch (error) {
      if (isPlatformError(error) && error.kind !== 'unreachable')
        await record.update({ unfinished: { over, sentAtMs: before.unfinished?.sentAtMs } });
      throw error;
    }
  }

  /** Returns the status fields for content that could not be verified, and schedules an early check. */
  function describeUnproven(outcome: Unproven): Partial<TokenFileState> {
    isUnsettled = true;
    if (outcome === 'waiting') return {};
    const causes = {
      unconfirmed: 'the hub has not confirmed the current version',
      exhausted: describeRepairs(record.get()),
      modified: `${record.get().otherWriter ?? 'someone else'} wrote to the store`,
    };
    return {
      state: 'drifted',
      problem: outcome === 'modified' ? 'store_modified' : 'store_reverted',
      cause: causes[outcome],
    };
  }

  /** Updates a store that cannot be read. The record of the last write is taken to be the store's content. */
  async function updateWriteOnly(
    config: TokenFileConfig,
    wanted: WantedContent,
    { isConfirmed }: Holding,
  ): Promise<Outcome> {
    if (![...wanted.entries].every(([key, value]) => isRecorded(record.get(), key, value))) {
      if (!isConfirmed) return 'waiting';
      // A command that fails may still have stored the value, so a rollback must run it again.
      await record.update({ keys: [] });
      await (await open(config)).store.write(wanted.entries, undefined, signal);
      hasWritten = true;
      await recordContent(config, wanted);
    }
    return { version: '', entries: wanted.entries };
  }

  /**
   * Handles a secret that is no longer assigned to this host. A secret manager keeps its value, because the token stays
   * valid and others read it there. A store that serves verifiers (programs that check tokens) gets empty token lists,
   * as a token directory does.
   */
  async function drop(config: TokenFileConfig, holding: Holding): Promise<Partial<TokenFileState>> {
    const problem = isIdentity(config.secret) ? 'identity_not_assigned' : 'token_file_dropped';
    if (!(config.store && storeProviderOf(config.store).capabilities.servesVerifiers))
      return { problem, cause: 'the store keeps its last value' };
    if (record.get().stamp === '') return { problem };
    const outcome = await synchronize(config, withdrawnContent(config), holding);
    if (typeof outcome === 'string') return describeUnproven(outcome);
    return { problem, state: isReloadDue(config) ? 'unreloaded' : 'unwritten' };
  }

  /**
   * Writes the content without its unusable template, but only if that removes a disabled token, which verifiers must
   * not keep accepting. Every other change waits until the template is fixed.
   */
  async function revokeWithoutTemplate(
    config: TokenFileConfig,
    projection: Projection,
    holding: Holding,
  ): Promise<void> {
    if (config.sendOnly) return;
    const wanted = wantedContent(config, projection, holding.assignments.get(config.secret), undefined);
    const found = await (await open(config)).store.read(signal);
    if (found && keepsDisabledToken(wanted, record.get(), found.entries)) await synchronize(config, wanted, holding);
  }

  const isReloadDue = ({ reload }: TokenFileConfig) => reload !== undefined && record.get().isReloadDue;

  /**
   * Makes one attempt to update the store, and returns the resulting status fields. Throws if reading or writing fails.
   * A failure in a later step, such as retiring earlier versions, is returned as a problem.
   */
  async function update(
    config: TokenFileConfig,
    holding: Holding,
  ): Promise<Partial<TokenFileState> & Pick<Stored, 'warning'>> {
    const assignment = holding.assignments.get(config.secret);
    const desired = await desiredState(rendering, config, assignment ?? holding.identity, undefined);
    if (desired === undefined) return {};
    if (desired === 'dropped') return drop(config, holding);
    const { projection, fallback } = desired;
    if (fallback?.hasTemplate === false) {
      await revokeWithoutTemplate(config, projection, holding);
      throw fallback.error;
    }
    assertContent(config, projection);
    const wanted = wantedContent(config, projection, assignment, usableTemplates.get(config.path));
    const outcome = await (isWriteOnly(config) ? updateWriteOnly : synchronize)(config, wanted, holding);
    if (typeof outcome === 'string') return describeUnproven(outcome);
    const sent = assignment?.accept.find(({ version }) => version === assignment.send)?.value;
    const repairedAtMs = record.get().repairsAtMs?.at(-1);
    const proven = {
      state: isReloadDue(config) ? 'unreloaded' : 'reloaded',
      version: projection.version,
      live: sent instanceof SecretBytes ? sent : null,
      ...(outcome.version !== '' && { storeVersion: outcome.version }),
      ...(repairedAtMs !== undefined && { repairedAtMs, otherWriter: record.get().otherWriter }),
    } as const;
    try {
      const { store, consumers } = await open(config);
      if (holding.isConfirmed && !config.store?.keepsVersions)
        isUnsettled = !(await retire(config, store, wanted, outcome.version));
      const keys = new Map(record.get().histories);
      const ended = [...keys.keys()].filter((key) => hasOnlyValidToken(config, key, wanted));
      const lists = [...keys.keys()].filter((key) => isForVerifiers(config, key));
      const consumerWarning = await consumers?.check(
        { version: outcome.version, keys, lists, ended, nowMs: clock.now() },
        signal,
      );
      const warning = findRival(record.get(), clock.now()) ?? consumerWarning;
      return { ...proven, warning, ...(fallback && failureOf(fallback.error)) };
    } catch (error) {
      return { ...proven, ...failureOfStore(error) };
    }
  }

  return {
    refresh: record.refresh,
    onChange: follower.onChange,
    rest: () => follower.follow(undefined),
    async put(config, holding) {
      // Run despite the backoff after a reload, because the outdated status would start another reload.
      if (!holding.mayWrite && !hasReloaded) return 'later';
      hasReloaded = false;
      hasWritten = false;
      isUnsettled = false;
      const { name, path, secret } = config;
      const { warning, ...found }: Awaited<ReturnType<typeof update>> = await update(config, holding)
        // Retry once after a conflict, because the other writer may have changed only an unrelated key.
        .catch((error: unknown) => {
          if (!isPlatformError(error, 'conflict')) throw error;
          return update(config, holding);
        })
        .catch(failureOfStore);
      if (signal.aborted) return 'later';
      const revision = holding.assignments.get(secret)?.revision ?? null;
      const { site } = record.get();
      const status: TokenFileState = {
        name,
        path,
        secret,
        revision,
        version: null,
        live: null,
        state: 'unwritten',
        ...(isSendOnly(config) && { sendOnly: true }),
        ...(site && { site }),
        ...(opened.get(config)?.consumers && { restartsAtSwitch: true }),
        ...found,
      };
      const isWaiting = warning !== undefined || replaced !== undefined || isUnsettled;
      if (hasWritten || !isWaiting) waitingSinceMs = undefined;
      if (isWaiting) waitingSinceMs ??= clock.monotonic();
      const waitedMs = clock.monotonic() - (waitingSinceMs ?? 0);
      const pollMs = follower.pollMs();
      const checkInMs = isWaiting ? Math.min(pollMs ?? RECHECK_MS.last, RECHECK_MS.first + waitedMs / 10) : pollMs;
      return {
        status: isWriteOnly(config) ? { ...status, isWriteOnly: true } : status,
        hasWritten,
        warning: warning ?? record.failure(),
        ...(checkInMs !== undefined && { checkInMs }),
      };
    },
    storedVersion: () =>
      record
        .get()
        .keys.map(({ digest }) => digest)
        .join(),
    markLoaded() {
      hasReloaded = true;
      return record.update({ isReloadDue: false });
    },
    isEmptied: () => record.get().stamp === 'withdrawn' && record.get().isReloadDue,
    checksTokens: (config) => checksTokens(config, usableTemplates.get(config.path)) || hasListOfTokens(config),
    ownerOf: async (config) => (await permissionsFor(rendering, config, undefined)).permissions.uid,
  };
}

/** Whether the token file is a store that the agent can write but not read back. */
export function isWriteOnly({ store }: TokenFileConfig): boolean {
  return store !== undefined && storeProviderOf(store).isWriteOnly?.(store) === true;
}

function isSendOnly({ sendOnly, store }: TokenFileConfig): boolean {
  return sendOnly ?? (store?.content !== undefined && Object.values(store.content).every((file) => file === 'send'));
}

function hasListOfTokens({ store }: TokenFileConfig): boolean {
  return Object.values(store?.content ?? {}).some((file) => file === 'accept' || withdrawn.content.has(file as never));
}

/** Converts any error to the problem code and cause for a store's status. An unknown error becomes `store_refused`. */
export function failureOfStore(error: unknown): Failure {
  if (isPlatformError(error)) return { problem: errorCodeOf(error), cause: error.message };
  return isRollcallError(error)
    ? failureOf(error)
    : { problem: 'store_refused', cause: `unexpected error: ${causeOf(error)}` };
}
