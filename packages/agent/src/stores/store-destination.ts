/** The destination for one store: reads it, writes if that is safe, reads it back, and retires earlier versions. */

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
/** How long it may do so again after it has returned the new one. Short, because someone may really put that version back. */
const RELAPSE_MS = 30_000;
/** How long a write without an answer may still take effect. */
const LATE_WRITE_MS = 60_000;
/** A tool that deletes a secret to create it again would fail if the agent were faster, and the other keys would be lost. */
const RECREATION_MS = 15_000;
/** While the agent waits for someone else, it checks less and less often, because stores charge for requests. */
const RECHECK_MS = { first: 1_000, last: 30_000 } as const;
/** The time of the last read is rounded down to this, so that few reads cause a write to disk. */
const READ_TIME_STEP_MS = 300_000;

/** What the store was proven to hold, or why there is no proof. */
type Outcome = StoredSecret | Unproven;

export function createStoreDestination(
  ports: TokenFilePorts & StorePorts,
  id: string,
  signal: AbortSignal,
): Destination {
  const { clock, log } = ports;
  const record = keepStoreRecord(ports, id);
  const hub = consultHub(ports);
  const retire = keepEarlierVersions(ports, record, signal);
  const follower = followStore(ports, signal);
  const usableTemplates = new Map<string, FilledTemplate>();
  const rendering = { ...ports, uid: ports.processes.self.uid, usableTemplates };
  const opened = new WeakMap<TokenFileConfig, OpenedStore>();
  let replaced: { readonly version: string | undefined; readonly untilMs: number } | undefined;
  let superseded: typeof replaced;
  let waitingSinceMs: number | undefined;
  let deletedAtMs: number | undefined;
  let hasWritten = false;
  let hasReloaded = false;
  let isUnsettled = false;
  /** The store had the wanted content before its latest change. */
  let wasProven = false;

  async function open(config: TokenFileConfig): Promise<OpenedStore> {
    const store = opened.get(config) ?? (await ports.openStore(config));
    opened.set(config, store);
    return store;
  }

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

  async function remember(config: TokenFileConfig, wanted: WantedContent, found?: StoredSecret): Promise<void> {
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

  function isAboutToChange(found: StoredSecret | undefined): boolean {
    if (deletedAtMs !== undefined && clock.monotonic() - deletedAtMs < RECREATION_MS) return true;
    return [replaced, superseded].some(
      (stale) => stale !== undefined && found?.version === stale.version && clock.monotonic() < stale.untilMs,
    );
  }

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
      const { over, sentAtMs = Number.NEGATIVE_INFINITY } = record.get().unfinished ?? {};
      if (over === nameOf(found) && Math.abs(clock.now() - sentAtMs) < LATE_WRITE_MS) return 'waiting';
      hub.forget();
      await remember(config, wanted, found);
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
    await remember(config, wanted, found);
    return synchronize(config, wanted, holding);
  }

  function explainLostWrite(): Unproven {
    if (record.get().otherWriter !== undefined) return 'exhausted';
    throw new RollcallError('store_refused', { cause: 'the store does not return what the agent wrote' });
  }

  /** A returned marker does not count against the bound, because no consumer can work with it. */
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
    if (plan(hub.about(secret, wanted, found)) === 'ask') hub.forget();
    const advice = hub.about(secret, wanted, found);
    return { decision: plan(advice), advice };
  }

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

  /** The record comes first, because the write can take effect although the agent crashes or gets no answer. */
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
      hub.forget();
      // A command has no versions by which to tell a stale read.
      if (version !== '') replaced = { version: found?.version, untilMs: clock.monotonic() + STALE_READ_MS };
    } catch (error) {
      if (isPlatformError(error) && error.kind !== 'unreachable')
        await record.update({ unfinished: { over, sentAtMs: before.unfinished?.sentAtMs } });
      throw error;
    }
  }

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

  /** Without a way to read, the record stands in for the store. */
  async function writeUnread(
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
      await remember(config, wanted);
    }
    return { version: '', entries: wanted.entries };
  }

  /** The token stays valid, and others read it from a secret manager. Verifiers lose it, like the readers of a directory. */
  async function drop(config: TokenFileConfig, holding: Holding): Promise<Partial<TokenFileState>> {
    const problem = isIdentity(config.secret) ? 'identity_not_assigned' : 'token_file_dropped';
    if (!(config.store && storeProviderOf(config.store).capabilities.servesVerifiers))
      return { problem, cause: 'the store keeps its last value' };
    if (record.get().stamp === '') return { problem };
    const outcome = await synchronize(config, withdrawnContent(config), holding);
    if (typeof outcome === 'string') return describeUnproven(outcome);
    return { problem, state: isReloadDue(config) ? 'unreloaded' : 'unwritten' };
  }

  /** An unusable template must not keep a disabled token valid at verifiers. Every other change waits for the repair. */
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

  async function update(
    config: TokenFileConfig,
    holding: Holding,
  ): Promise<Partial<TokenFileState> & Pick<Stored, 'warning'>> {
    const held = holding.assignments.get(config.secret);
    const desired = await desiredState(rendering, config, held ?? holding.identity, undefined);
    if (desired === undefined) return {};
    if (desired === 'dropped') return drop(config, holding);
    const { projection, fallback } = desired;
    if (fallback?.hasTemplate === false) {
      await revokeWithoutTemplate(config, projection, holding);
      throw fallback.error;
    }
    assertContent(config, projection);
    const wanted = wantedContent(config, projection, held, usableTemplates.get(config.path));
    const outcome = await (isWriteOnly(config) ? writeUnread : synchronize)(config, wanted, holding);
    if (typeof outcome === 'string') return describeUnproven(outcome);
    const sent = held?.accept.find(({ version }) => version === held.send)?.value;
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
      const ofConsumers = await consumers?.check(
        { version: outcome.version, keys, lists, ended, nowMs: clock.now() },
        signal,
      );
      const warning = findRival(record.get(), clock.now()) ?? ofConsumers;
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
      // After a reload, the outdated state would start the next one.
      if (!holding.mayWrite && !hasReloaded) return 'later';
      hasReloaded = false;
      hasWritten = false;
      isUnsettled = false;
      const { name, path, secret } = config;
      const { warning, ...found }: Awaited<ReturnType<typeof update>> = await update(config, holding)
        // Someone may have changed only another key.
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

export function isWriteOnly({ store }: TokenFileConfig): boolean {
  return store !== undefined && storeProviderOf(store).isWriteOnly?.(store) === true;
}

function isSendOnly({ sendOnly, store }: TokenFileConfig): boolean {
  return sendOnly ?? (store?.content !== undefined && Object.values(store.content).every((file) => file === 'send'));
}

function hasListOfTokens({ store }: TokenFileConfig): boolean {
  return Object.values(store?.content ?? {}).some((file) => file === 'accept' || withdrawn.content.has(file as never));
}

export function failureOfStore(error: unknown): Failure {
  if (isPlatformError(error)) return { problem: errorCodeOf(error), cause: error.message };
  return isRollcallError(error)
    ? failureOf(error)
    : { problem: 'store_refused', cause: `unexpected error: ${causeOf(error)}` };
}
