/** Which versions of each secret the hub accepts at one moment, and the verifiers for them. */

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

/** Throws `store_unreadable` if a row is damaged or an accepted version has no value. */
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

/** The versions that are accepted now. The result is valid until `untilMs`. */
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

/** An unknown secret has the version 0. */
export function stateOf(rows: SecretRows | undefined, accepted: readonly number[]): SecretState {
  const current = rows?.versions.find(({ state }) => state === 'current')?.version ?? 0;
  const staying = rows?.rotation !== undefined && isRunning(rows.rotation) ? stayingVersion(rows.rotation) : current;
  return { current, staying, accepted };
}

/** When versions of this secret stop being accepted. */
export function endsOf({ versions, rotation }: SecretRows, trust: RefusedValues): readonly number[] {
  const deadlineMs = rotation?.terms.deadlineMs;
  const ends = typeof deadlineMs === 'number' ? [deadlineMs] : [];
  // A plain loop, because this runs before each refusal, and most versions have no end.
  for (const { enabledUntilMs, digest } of versions) {
    const expiryMs = trust.expiryOf(digest);
    if (enabledUntilMs !== null) ends.push(enabledUntilMs);
    if (expiryMs !== undefined) ends.push(expiryMs);
  }
  return ends;
}

export function refusedOf(versions: readonly VersionRecord[], trust: RefusedValues): readonly number[] {
  return versions.filter(({ value }) => value !== undefined && trust.refuses(value)).map(({ version }) => version);
}

/** The version that the hub answers with 503, because an unconfirmed clock has passed its deadline after a leak. */
export function undecidedOf(rotation: Rotation | undefined, clock: HubClock): number | undefined {
  return rotation?.reason === 'leak' && clock.mayHavePassed(rotation.terms.deadlineMs) ? rotation.from : undefined;
}

/** Outside a rotation, returns the current version followed by any re-enabled version. */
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

/** `version` must be accepted. */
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

/** A digest, so that the time of a lookup reveals nothing about an accepted token. */
export function lookupKeyOf(token: string): string {
  return hash('sha256', token.trim(), 'binary');
}
