/**
 * Computes which versions of each secret the hub accepts at a given time, and the lookup structures for verifying them.
 * A version is accepted if its state and the rotation's phase allow it, its deadline has not passed, and the trust
 * record (a file outside the database that survives a restore) does not reject it. `live-secrets.ts` caches the
 * results.
 */

import { hash } from 'node:crypto';
import { decodeUtf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import {
  hasRoomForEnabled,
  isEnabled,
  isRunning,
  isWindowOpen,
  liveMasterVersions,
  oldTokenVerifies,
  type Rotation,
  replicaAccepts,
  retiringVersion,
  type SecretState,
  stayingVersion,
} from '@rollcall/core/rotation';
import { type BearerVerifier, createBearerVerifier, createTokenVerifier, type TokenRole } from '@rollcall/core/verify';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { Db } from '../../database/schema.ts';
import type { Vault } from '../../database/vault.ts';
import { findRotation } from '../rotation/rotations.ts';
import { type MasterVersionRecord, toMasterKey, withDeadlines } from './master-versions.ts';
import {
  findSecret,
  listVersions,
  MASTER,
  type RefusedValues,
  type SecretRecord,
  type VersionRecord,
} from './secrets.ts';

export interface PresentedToken {
  readonly secret: string;
  readonly version: number;
  /** The role of the version when the request arrived. */
  readonly kind: TokenRole;
}

export interface SecretRows {
  readonly secret: SecretRecord;
  readonly versions: readonly VersionRecord[];
  /** The secret's latest rotation. */
  readonly rotation: Rotation | undefined;
}

/**
 * Reads a secret with its versions and its newest rotation. Throws `store_unreadable` if the secret's row is missing, a
 * row is damaged, or an accepted version has no value.
 */
export async function readSecret(db: Db, vault: Vault, name: string): Promise<SecretRows> {
  const secret = await findSecret(db, vault, name);
  if (secret === undefined) throw new RollcallError('store_unreadable', { table: 'secrets', row: name });
  const versions = await listVersions(db, vault, name);
  const rows = { secret, versions, rotation: await findRotation(db, vault, name) };
  // Validate at time 0, so that expired versions are checked too.
  if (name !== MASTER) assertUsable(rows, acceptedTokens(rows, 0));
  return rows;
}

export interface AcceptedVersions {
  /** The accepted versions of each secret. */
  readonly versions: ReadonlyMap<string, readonly number[]>;
  readonly masterVersions: readonly MasterVersionRecord[];
  readonly verifyBearer: BearerVerifier;
  /** The accepted versions of all secrets but the master key, by `lookupKeyOf` their values. */
  readonly tokens: ReadonlyMap<string, PresentedToken>;
  /** When the next deadline passes. */
  readonly untilMs: number;
}

/**
 * Returns the versions that are accepted at `nowMs`. The result is valid until its `untilMs`, or until the rows change.
 */
export function prepareAccepted(secrets: readonly SecretRows[], nowMs: number, trust: RefusedValues): AcceptedVersions {
  const versions = new Map<string, readonly number[]>();
  const tokens = new Map<string, PresentedToken>();
  let masterVersions: readonly MasterVersionRecord[] = [];
  let untilMs = Number.POSITIVE_INFINITY;
  for (const rows of secrets) {
    const { name } = rows.secret;
    const isTrusted = (version: number): boolean => {
      const value = rows.versions.findLast((one) => one.version === version)?.value;
      return value === undefined || !trust.refuses(value);
    };
    if (name === MASTER) {
      masterVersions = withDeadlines(rows.versions, rows.rotation);
      const accepted = liveMasterVersions(masterVersions, nowMs).map(({ version }) => version);
      versions.set(name, accepted.filter(isTrusted));
    } else {
      const accepted = acceptedTokens(rows, nowMs).filter(isTrusted);
      versions.set(name, accepted);
      for (const version of accepted)
        tokens.set(lookupKeyOf(textOf(name, rows.versions, version)), toPresented(rows, version));
    }
    for (const endMs of endsOf(rows, trust)) if (isWindowOpen(endMs, nowMs)) untilMs = Math.min(untilMs, endMs);
  }
  const live = masterVersions.filter(({ version }) => versions.get(MASTER)?.includes(version));
  return {
    versions,
    masterVersions,
    verifyBearer: createBearerVerifier(live.map(toMasterKey)),
    tokens,
    untilMs,
  };
}

/**
 * Returns the secret's current version, the version that will remain in use after its running rotation, and the
 * accepted versions. An unknown secret has the version 0.
 */
export function stateOf(rows: SecretRows | undefined, accepted: readonly number[]): SecretState {
  const current = rows?.versions.find(({ state }) => state === 'current')?.version ?? 0;
  const staying = rows?.rotation !== undefined && isRunning(rows.rotation) ? stayingVersion(rows.rotation) : current;
  return { current, staying, accepted };
}

/** Returns the times at which versions of this secret stop being accepted, including times in the past. */
export function endsOf({ versions, rotation }: SecretRows, trust: RefusedValues): readonly number[] {
  const deadlineMs = rotation?.terms.deadlineMs;
  const ends = typeof deadlineMs === 'number' ? [deadlineMs] : [];
  // Use a plain loop, because this runs before each refusal, and most versions do not expire.
  for (const { enabledUntilMs, digest } of versions) {
    const expiryMs = trust.expiryOf(digest);
    if (enabledUntilMs !== null) ends.push(enabledUntilMs);
    if (expiryMs !== undefined) ends.push(expiryMs);
  }
  return ends;
}

/** Returns the numbers of the versions whose values the trust record rejects. */
export function refusedOf(versions: readonly VersionRecord[], trust: RefusedValues): readonly number[] {
  return versions.filter(({ value }) => value !== undefined && trust.refuses(value)).map(({ version }) => version);
}

/**
 * Returns the leaked old version if its deadline has passed only according to a clock that is not confirmed, and
 * otherwise `undefined`. The hub neither accepts nor rejects this undecided version, and responds to it with 503.
 */
export function undecidedOf(rotation: Rotation | undefined, clock: HubClock): number | undefined {
  return rotation?.reason === 'leak' && clock.mayHavePassed(rotation.terms.deadlineMs) ? rotation.from : undefined;
}

/**
 * Returns the versions that the database accepts: those of the running rotation's phase, or else the current version
 * followed by any version that is temporarily enabled.
 */
function acceptedTokens({ versions, rotation }: SecretRows, nowMs: number): readonly number[] {
  const running = rotation !== undefined && isRunning(rotation) ? rotation : null;
  if (running !== null && !hasRoomForEnabled(running, nowMs)) {
    return replicaAccepts(running, oldTokenVerifies(running, nowMs));
  }
  const current = versions.filter(({ state }) => state === 'current');
  const enabled = versions.filter((version) => isEnabled(version, nowMs));
  return [...current, ...enabled].map(({ version }) => version);
}

function assertUsable({ secret, versions }: SecretRows, accepted: readonly number[]): void {
  const [current, next] = accepted.map((version) => ({ version, value: textOf(secret.name, versions, version) }));
  if (current === undefined)
    throw new RollcallError('store_unreadable', { table: 'secret_versions', row: secret.name });
  createTokenVerifier({ current, ...(next === undefined ? {} : { next }), weak: secret.weak, allowsSpaces: true });
}

/** Describes a version with its current role. The version must be an accepted one. */
export function toPresented(rows: SecretRows, version: number): PresentedToken {
  return { secret: rows.secret.name, version, kind: roleOf(rows, version) };
}

function roleOf({ versions, rotation }: SecretRows, version: number): TokenRole {
  if (rotation === undefined || !isRunning(rotation))
    return versions.find(({ state }) => state === 'current')?.version === version ? 'current' : 'retiring';
  if (rotation.phase === 'planned' || rotation.phase === 'accept') return version === rotation.to ? 'next' : 'current';
  return version === retiringVersion(rotation) ? 'retiring' : 'current';
}

function textOf(secret: string, versions: readonly VersionRecord[], version: number): string {
  const value = versions.find((candidate) => candidate.version === version)?.value;
  const text = value === undefined ? undefined : decodeUtf8(value.reveal());
  if (text === undefined) {
    throw new RollcallError('store_unreadable', { table: 'secret_versions', row: `${secret}/${version}` });
  }
  return text;
}

/**
 * Returns the key for looking up a token. It is a digest, so that a lookup's duration reveals nothing about a token.
 */
export function lookupKeyOf(token: string): string {
  return hash('sha256', token.trim(), 'binary');
}
