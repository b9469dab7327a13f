/**
 * The hub's in-memory cache of all secrets, with their versions, newest rotations, policies and declarations. It lets
 * the hub verify tokens without disk access. The cache is loaded only from the database: by a background job, and
 * before any write transaction that would otherwise see an outdated cache. Every verification checks deadlines against
 * the hub's clock, so a version expires on time without a reload.
 */

import { hash } from 'node:crypto';
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import type { Cutover } from '@rollcall/core/internal/cutover';
import type { MasterVersion as MasterKey } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { isRunning, type Rotation, retiringVersion, type SecretState } from '@rollcall/core/rotation';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import { EVERY_HOST, readLastChange } from '../../database/changes.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db } from '../../database/schema.ts';
import { createSharedRun } from '../../database/shared-run.ts';
import { beforeWrites, readSnapshot } from '../../database/transaction.ts';
import { awaitOrUnreadable, type Tables } from '../../database/trust-row.ts';
import { loadCutovers } from '../cutovers/cutover-record.ts';
import { type LiveDeclaration, loadDeclarations, UNDECLARED } from '../policy/declarations.ts';
import { type LivePolicies, loadPolicies } from '../policy/policy.ts';
import {
  type AcceptedVersions,
  endsOf,
  lookupKeyOf,
  type PresentedToken,
  prepareAccepted,
  readSecret,
  refusedOf,
  type SecretRows,
  stateOf,
  toPresented,
  undecidedOf,
} from './accepted-versions.ts';
import { type LeakedToken, loadLeakedTokens } from './leaked-tokens.ts';
import { type MasterVersionRecord, toMasterKey } from './master-versions.ts';
import { redactorOf } from './redactor.ts';
import { readRowMarks } from './row-marks.ts';
import { listSecretNames, MASTER, type RefusedValues, type VersionRecord } from './secrets.ts';

export type { PresentedToken } from './accepted-versions.ts';

/**
 * The cache of secrets. If the database becomes unreadable, cached versions stay valid for `limits.cachedAcceptanceMs`,
 * and after that, verification throws `unavailable`. It also throws `unavailable` for a leaked version that has expired
 * only according to an unconfirmed wall clock.
 */
export interface LiveSecrets {
  /** Reads the secrets from the database. A damaged secret is listed in `unreadable`, and does not fail the reload. */
  reload(): Promise<void>;
  /** Reloads the secrets if they have changed. Call it before refusing a token, which may be newer than the cache. */
  catchUp(): Promise<void>;
  /** Call before setting the clock back. Until the next reload, versions that have expired by now stay expired. */
  freezeTime(): void;
  /** Monotonic time of the last sync with the database. */
  readonly asNewAtMs: number;
  /** Returns the master key version from which the host's token was derived. Throws `unauthenticated`. */
  verifyBearer(host: string, incarnation: number, presented: string): { readonly version: number };
  /**
   * Returns the secret and version of an accepted shared token. Throws `unauthenticated` for any other value, or
   * `unavailable` if the value could belong to a damaged secret.
   */
  verifyToken(presented: string): PresentedToken;
  /** Returns whether the version is accepted now. Throws `unavailable` if the hub cannot tell. */
  isAccepted(secret: string, version: number): boolean;
  /** Returns the version with its role if it is accepted, and otherwise `undefined`, also if the hub cannot tell. */
  acceptedToken(secret: string, version: number): PresentedToken | undefined;
  /** Whether the secret has an issuer, even if that record is damaged. */
  isIssued(secret: string): boolean;
  policies(): LivePolicies;
  /** The newest cutover of each secret that has had one. */
  cutovers(): ReadonlyMap<string, Cutover>;
  /**
   * Returns what operators have declared about the secret. A write transaction sees every declaration that was
   * committed before it began.
   */
  declaration(secret: string): LiveDeclaration;
  /**
   * Returns a digest that changes when a version, a rotation or the list of issuers changes, and when a version
   * expires. Returns `null` while a secret is unreadable, or while an unconfirmed clock leaves a deadline undecided.
   */
  stamp(): string | null;
  /** Returns whether any version of any secret has this value, or had it before it was destroyed. */
  isKnownToken(presented: string): boolean;
  /** Returns the version of a shared token with this value, even if it is disabled or destroyed. */
  findToken(presented: string): VersionOf | undefined;
  /** Removes tokens from a text that a caller has chosen. */
  redact(text: string): string;
  stateOf(secret: string): SecretState;
  /** The accepted versions, which are not sorted by number. Empty if the secret has been unreadable for too long. */
  accepts(secret: string): readonly number[];
  /** Returns a version with its value. Throws `store_unreadable` if the version is unknown or destroyed. */
  read(secret: string, version: number): VersionRecord & { readonly value: NonNullable<VersionRecord['value']> };
  /** The versions whose values are kept, although they are not accepted. */
  disabled(secret: string): readonly number[];
  /** All versions of a secret, including destroyed ones. */
  versions(secret: string): readonly VersionRecord[];
  /** The newest leaked versions of each secret that has any. */
  leaked(): ReadonlyMap<string, readonly LeakedToken[]>;
  /** The key material for deriving host credentials. Throws `store_unreadable` if the value does not exist. */
  masterKey(version: number): MasterKey;
  /** The master key version in this state, accepted or not, if its value still exists. */
  masterVersion(state: 'current' | 'previous'): MasterVersionRecord | undefined;
  /** The names of the shared tokens. */
  tokens(): readonly string[];
  /** The secret's newest rotation, running or finished, or `undefined` if it has none. */
  rotation(secret: string): Rotation | undefined;
  /** The version that the running rotation is retiring; `null` outside a rotation. */
  retiring(secret: string): number | null;
  /** The versions that the trust record rejects, regardless of the database. */
  refused(secret: string): readonly number[];
  /** The names of secrets with a corrupt row. */
  unreadable(): readonly string[];
  /** The names of secrets whose value can be guessed. */
  weak(): readonly string[];
}

export type VersionOf = Pick<VersionRecord, 'secret' | 'version'>;

interface CachedSecret {
  /** The last rows read successfully, if any. */
  readonly rows: SecretRows | undefined;
  /** Monotonic time since which this secret has been unreadable; `null` if it is readable. */
  readonly unreadableSince: number | null;
  /** See `readRowMarks`. Absent if the secret is unreadable. */
  readonly mark?: string | undefined;
}

interface Stamp {
  readonly digest: string;
  /** The rotations whose leaked version is still accepted. */
  readonly leaks: readonly Rotation[];
}

/** Creates an empty cache. Call `reload` before using it. */
export function createLiveSecrets(
  deps: Tables & { readonly clock: HubClock; readonly trust: RefusedValues },
): LiveSecrets {
  const { db, vault, clock, trust } = deps;
  let cached: ReadonlyMap<string, CachedSecret> = new Map();
  let issued: ReadonlySet<string> = new Set();
  let policies: LivePolicies = { bySecret: new Map(), shortestPeriodMs: Number.POSITIVE_INFINITY };
  let cutovers: ReadonlyMap<string, Cutover> = new Map();
  let declarations: ReadonlyMap<string, LiveDeclaration> = new Map();
  let leaked: ReadonlyMap<string, readonly LeakedToken[]> = new Map();
  let names: readonly string[] = [];
  let damaged: readonly string[] = [];
  let byDigest: ReadonlyMap<string, VersionRecord> | undefined;
  let loadedChange = 0;
  let asNewAtMs = Number.NEGATIVE_INFINITY;
  /** Monotonic time since which the database has been unreadable; `null` if it is readable. */
  let unreadableSince: number | null = Number.NEGATIVE_INFINITY;
  let prepared: AcceptedVersions | undefined;
  let redactor = redactorOf([]);
  let frozenAtMs: number | undefined;

  const readOne = async (tx: Db, name: string, mark: string | undefined): Promise<CachedSecret> => {
    const before = cached.get(name);
    if (mark !== undefined && before?.mark === mark) return before;
    const rows = await awaitOrUnreadable(readSecret(tx, vault, name));
    if (rows !== 'unreadable') return { rows, unreadableSince: null, mark };
    return { rows: before?.rows, unreadableSince: before?.unreadableSince ?? asNewAtMs };
  };

  const reload = async (from = db) => {
    const beganAtMs = clock.monotonic();
    const frozenBefore = frozenAtMs;
    try {
      await readSnapshot(from, async (tx) => {
        const version = await readLastChange(tx, EVERY_HOST);
        await trust.readLiftedBans(tx);
        const next = new Map<string, CachedSecret>();
        const marks = await readRowMarks(tx);
        for (const name of await listSecretNames(tx)) next.set(name, await readOne(tx, name, marks.get(name)));
        const withIssuer = await keyedRecord('issuer').listIds(tx);
        const nextPolicies = await loadPolicies(tx, vault);
        const nextCutovers = await loadCutovers(tx, vault);
        const nextDeclarations = await loadDeclarations(tx, vault);
        const nextLeaked = await loadLeakedTokens(tx, vault);
        const followTime = await clock.prepareToFollow(tx);
        // Swap only after reading everything, so that no request is refused during a reload.
        followTime();
        cached = next;
        redactor = redactorOf(rows(), redactor);
        names = [...next.keys()].filter((name) => name !== MASTER);
        issued = new Set(withIssuer);
        policies = nextPolicies;
        cutovers = nextCutovers;
        declarations = nextDeclarations;
        leaked = nextLeaked;
        damaged = [...next].flatMap(([name, secret]) => (secret.unreadableSince === null ? [] : [name]));
        byDigest = undefined;
        loadedChange = version;
        prepared = undefined;
      });
      // A reload that began before `freezeTime` may have read the old deadlines.
      if (frozenAtMs === frozenBefore) frozenAtMs = undefined;
      prepared = undefined;
      asNewAtMs = beganAtMs;
      unreadableSince = null;
    } catch (error) {
      unreadableSince ??= asNewAtMs;
      throw error;
    }
  };

  /** Persists the time before an expired version is refused, so that a restart cannot revive the version. */
  const saveTimeAfterExpiry = async () => {
    const now = clock.now();
    const deadlines = rows().flatMap((secret) => endsOf(secret, trust));
    if (deadlines.some((ms) => ms > clock.savedMs && ms <= now)) await clock.save(db);
  };

  const isTooOld = (since: number | null) => since !== null && clock.monotonic() - since >= limits.cachedAcceptanceMs;
  const isUnknown = (secret: string) =>
    isTooOld(unreadableSince) || isTooOld(cached.get(secret)?.unreadableSince ?? null);

  const rows = () => [...cached.values()].flatMap((secret) => secret.rows ?? []);

  const findVersion = (presented: string): VersionRecord | undefined => {
    byDigest ??= new Map(
      rows().flatMap(({ versions }) => versions.map((one) => [encodeHex(one.digest), one] as const)),
    );
    return byDigest.get(encodeHex(vault.digest(utf8(presented))));
  };

  const prepareNow = (): AcceptedVersions => {
    const now = frozenAtMs ?? clock.now();
    if (prepared === undefined || now >= prepared.untilMs) prepared = prepareAccepted(rows(), now, trust);
    return prepared;
  };

  const isUndecided = (secret: string, version: number): boolean =>
    undecidedOf(cached.get(secret)?.rows?.rotation, clock) === version;

  const assertDecided = (secret: string, version: number): void => {
    if (isUndecided(secret, version)) throw new RollcallError('unavailable', { because: 'hub_time_unconfirmed' });
  };

  const stamps = new WeakMap<AcceptedVersions, Stamp>();
  const computeStamp = ({ versions }: AcceptedVersions): Stamp => ({
    digest: hash(
      'sha256',
      JSON.stringify([...cached].map(([name, { mark }]) => [mark, versions.get(name), issued.has(name)])),
    ),
    leaks: rows().flatMap(({ rotation }) =>
      rotation?.reason === 'leak' && versions.get(rotation.secret)?.includes(rotation.from) ? [rotation] : [],
    ),
  });

  trust.onAdopted(reload);
  beforeWrites(db, async (tx) => {
    if ((await readLastChange(tx, EVERY_HOST)) !== loadedChange) await reload(tx);
  });

  return {
    reload: () => reload(),

    leaked: () => leaked,

    freezeTime() {
      frozenAtMs ??= clock.now();
    },

    catchUp: createSharedRun(async () => {
      const beganAtMs = clock.monotonic();
      const isWhole = unreadableSince === null && damaged.length === 0;
      if (!isWhole || frozenAtMs !== undefined || (await readLastChange(db, EVERY_HOST)) !== loadedChange)
        await reload();
      else asNewAtMs = beganAtMs;
      await saveTimeAfterExpiry();
    }),

    get asNewAtMs() {
      return asNewAtMs;
    },

    verifyBearer(host, incarnation, presented) {
      if (isUnknown(MASTER)) throw unreadable(MASTER);
      const verified = prepareNow().verifyBearer(host, incarnation, presented);
      assertDecided(MASTER, verified.version);
      return verified;
    },

    verifyToken(presented) {
      if (isTooOld(unreadableSince)) throw unreadable('tokens');
      const found = prepareNow().tokens.get(lookupKeyOf(presented));
      if (found !== undefined && !isUnknown(found.secret)) {
        assertDecided(found.secret, found.version);
        return found;
      }
      // If a shared token is damaged, the presented value may be that token, so do not report it as wrong.
      const isWhole = damaged.every((name) => name === MASTER);
      throw isWhole ? new RollcallError('unauthenticated') : unreadable('tokens');
    },

    isAccepted(secret, version) {
      if (isUnknown(secret)) throw unreadable(secret);
      assertDecided(secret, version);
      return (prepareNow().versions.get(secret) ?? NONE).includes(version);
    },

    acceptedToken(secret, version) {
      const found = cached.get(secret)?.rows;
      if (found === undefined || isUnknown(secret) || isUndecided(secret, version)) return undefined;
      return prepareNow().versions.get(secret)?.includes(version) ? toPresented(found, version) : undefined;
    },

    isIssued: (secret) => issued.has(secret),

    policies: () => policies,

    cutovers: () => cutovers,

    declaration: (secret) => declarations.get(secret) ?? UNDECLARED,

    stamp() {
      if (unreadableSince !== null || damaged.length > 0) return null;
      const accepted = prepareNow();
      const stamp = stamps.get(accepted) ?? computeStamp(accepted);
      stamps.set(accepted, stamp);
      return stamp.leaks.some(({ secret, from }) => isUndecided(secret, from)) ? null : stamp.digest;
    },

    isKnownToken: (presented) => findVersion(presented) !== undefined,

    findToken(presented) {
      const found = findVersion(presented.trim());
      return found?.secret === MASTER ? undefined : found;
    },

    redact: (text) => redactor.redact(text),

    stateOf: (secret) => stateOf(cached.get(secret)?.rows, prepareNow().versions.get(secret) ?? NONE),

    accepts(secret) {
      if (isUnknown(secret)) return NONE;
      const versions = prepareNow().versions.get(secret) ?? NONE;
      return versions.some((version) => isUndecided(secret, version))
        ? versions.filter((version) => !isUndecided(secret, version))
        : versions;
    },

    read(secret, version) {
      const found = cached.get(secret)?.rows?.versions.find((candidate) => candidate.version === version);
      if (found?.value === undefined) {
        throw new RollcallError('store_unreadable', { table: 'secret_versions', row: `${secret}/${version}` });
      }
      return { ...found, value: found.value };
    },

    disabled(secret) {
      const accepted = prepareNow().versions.get(secret) ?? NONE;
      const kept = (cached.get(secret)?.rows?.versions ?? []).filter(({ value }) => value !== undefined);
      return kept.map(({ version }) => version).filter((version) => !accepted.includes(version));
    },

    versions: (secret) => cached.get(secret)?.rows?.versions ?? [],

    masterKey(version) {
      const found = prepareNow().masterVersions.find((candidate) => candidate.version === version);
      if (found !== undefined) return toMasterKey(found);
      throw new RollcallError('store_unreadable', { table: 'secret_versions', row: `${MASTER}/${version}` });
    },

    masterVersion: (state) => prepareNow().masterVersions.find((version) => version.state === state),

    tokens: () => names,

    rotation: (secret) => cached.get(secret)?.rows?.rotation,

    retiring(secret) {
      const rotation = cached.get(secret)?.rows?.rotation;
      return rotation === undefined || !isRunning(rotation) ? null : retiringVersion(rotation);
    },

    refused: (secret) => refusedOf(cached.get(secret)?.rows?.versions ?? [], trust),

    unreadable: () => damaged,

    weak: () => [...cached].flatMap(([name, { rows }]) => (rows?.secret.weak === true ? [name] : [])),
  };
}

const NONE: readonly number[] = [];

function unreadable(secret: string): RollcallError {
  return new RollcallError('unavailable', {
    because: secret === MASTER ? 'master_key_unreadable' : 'tokens_unreadable',
  });
}
