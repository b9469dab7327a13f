/**
 * Schemas for the operator routes that create, show, scan for and change secrets. `secret-routes.ts` defines the
 * routes. Requests may contain secret values, but responses contain only metadata.
 *
 * A shared token is a secret that many hosts send to authenticate, and a verifier is a program that checks it. An
 * issuer is the part of an agent that creates database logins or API keys. The trust record is a file outside the hub's
 * database that keeps revocations, so that restoring a backup cannot undo them.
 */

import { faults } from '@rollcall/core/internal/faults';
import { oldValueStates } from '@rollcall/core/internal/old-values';
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { dependentRow } from '../fleet/dependent-row.ts';
import { revertedRow } from '../fleet/owners.ts';
import { count, coverageGaps, scanCovered, skippedPlace, tokenCopy } from '../heartbeat/heartbeat.ts';
import { issuerRow } from '../heartbeat/issuer-messages.ts';
import { storeRow } from '../heartbeat/stores.ts';
import { nullable } from '../schema/nullable.ts';
import {
  digest,
  hostId,
  instance,
  name,
  networkAddress,
  participant,
  secretIn,
  sentence,
  time,
  word,
} from '../schema/text-kinds.ts';
import { declaration, formatRisk, likelyUse } from './declaration.ts';
import { unconnectedCallers } from './unconnected-callers.ts';

const versionRow = Type.Object({
  version: count(1),
  scheme: word(),
  /** `next` means that the version is accepted, but not sent yet. */
  state: Type.Union([
    Type.Literal('current'),
    Type.Literal('next'),
    Type.Literal('previous'),
    /** Rejected, but the hub keeps its value, so that it can be enabled again. */
    Type.Literal('disabled'),
    /** A disabled version that is accepted again until `verifyUntil`. */
    Type.Literal('enabled'),
    Type.Literal('destroyed'),
  ]),
  createdAt: time(),
  verifyUntil: nullable(time()),
  /** The trust record rejects this version, although its state says otherwise. */
  revoked: Type.Optional(Type.Boolean()),
  /**
   * For a disabled or enabled version: a restore has lost the reason why this version, or a later one, was replaced.
   * The reason may have been a leak.
   */
  mayHaveLeaked: Type.Optional(Type.Boolean()),
  /** When the value of a disabled version is destroyed. Absent if only an operator destroys it. */
  destroyAt: Type.Optional(time()),
});

/**
 * A caller that sent a disabled version of a shared token. A host may still have accepted the request, if the host had
 * not yet learned that the version was disabled.
 */
export const refusedCaller = Type.Object({
  version: count(1),
  /** Who received the request: a replica of the hub, a host, or a service. */
  verifier: sentence(200),
  address: networkAddress(),
  userAgent: sentence(limits.userAgentCharacters),
  /** The host id that the caller claimed. It is not verified. */
  host: nullable(hostId()),
  count: count(1),
  since: time(),
  lastAt: time(),
  /**
   * A database refused this version's user although the version was valid, or the hub keeps an earlier password of that
   * user. The caller probably sent the password of an earlier version.
   */
  isVersionValid: Type.Optional(Type.Boolean()),
  /** The version cannot be enabled again, because it or a later version has leaked. */
  isLeaked: Type.Optional(Type.Boolean()),
  /** With `isVersionValid`: a disabled version with the same user, whose password the caller may be sending. */
  earlierVersion: Type.Optional(count(1)),
});
export type RefusedCallerRow = Static<typeof refusedCaller>;

/** Hosts that have not confirmed that they reject a version of a shared token which the hub rejects. */
export const unconfirmedRow = Type.Object({ secret: name(), version: count(1), hosts: Type.Array(hostId()) });
export type UnconfirmedRow = Static<typeof unconfirmedRow>;

/**
 * A current version that expires according to the trust record, although no rotation replaces it. This happens when a
 * restore from backup has lost that rotation.
 */
export const endingRow = Type.Object({
  secret: name(),
  version: count(1),
  /** When the hub starts to reject the version; `null` if it already does. */
  until: nullable(time()),
  /** What the operator must do. */
  next: Type.Enum(['adopt', 'rotate', 'rotate_after_leak']),
});
export type EndingRow = Static<typeof endingRow>;

/**
 * Services, as HOST/NAME, whose inner token equals a version of the secret. An inner token is a fixed token that a
 * proxy sends to the service behind it. Absent if there are none.
 */
export const innerTokens = Type.Optional(
  Type.Array(Type.Object({ version: count(1), isRetired: Type.Boolean(), services: Type.Array(sentence(200)) })),
);

/**
 * The revocation state of old versions whose successor an operator supplied, or whose revocation an operator confirmed.
 * Absent if there are none.
 */
export const oldValues = Type.Optional(
  Type.Array(Type.Object({ version: count(1), state: Type.Enum(oldValueStates) })),
);

export const secretRow = Type.Object({
  name: name(),
  versions: Type.Array(versionRow),
  /** Shared tokens only: the hosts and callers to which the token is assigned. */
  usedBy: Type.Optional(Type.Array(participant())),
  /** The value is short enough to guess. */
  weak: Type.Optional(Type.Boolean()),
  ...declaration.properties,
  likelyUse,
  formatRisk,
  /** The stored declaration is damaged. Hosts receive no new version until an operator declares the use again. */
  isDeclarationDamaged: Type.Optional(Type.Boolean()),
  /** Hosts that have newer tokens than the hub knows, as after a restore. Absent if there are none. */
  ahead: Type.Optional(Type.Array(hostId())),
  /** With `ahead`: whether these are more than half of the active hosts that have the secret. */
  isMajorityAhead: Type.Optional(Type.Boolean()),
  /** Hosts that have not reported since a restore. Absent if there are none. */
  unreported: Type.Optional(Type.Array(hostId())),
  ending: Type.Optional(endingRow),
  oldValues,
  issuer: Type.Optional(issuerRow),
  /**
   * A temporary move: programs use a second login, while the original `login` has the password of this enabled version.
   */
  detour: Type.Optional(
    Type.Object({
      version: count(1),
      login: sentence(),
      /**
       * The version works only after this rotation has finished, and then for `forMs`. Until then, its `verifyUntil` is
       * the earliest time at which it can expire.
       */
      waitsFor: Type.Optional(Type.Object({ rotation: word(), forMs: count(1) })),
    }),
  ),
  /** Only after choosing an issuer: the id of the canceled rotation, which was waiting for its new value. */
  canceled: Type.Optional(word()),
  /** The stores, such as secret managers, to which agents write the secret. Absent if there are none. */
  stores: Type.Optional(Type.Array(storeRow)),
  /** The services, stores and issuers that rely on the secret. Only in the response for a single shared token. */
  dependents: Type.Optional(Type.Array(dependentRow)),
  /** Only in the list of secrets: the unhealthy dependents, the most urgent first. Identical ones share an entry. */
  faults: Type.Optional(
    Type.Array(
      Type.Object({ fault: Type.Enum(faults), first: dependentRow, hosts: Type.Array(hostId()), count: count(1) }),
    ),
  ),
  innerTokens,
  /** Hosts that have gone back to an older version. Absent if there are none. */
  reverted: Type.Optional(Type.Array(revertedRow)),
  /** Shared tokens only: hosts that may still accept a version that the hub rejects. Absent if there are none. */
  unconfirmed: Type.Optional(Type.Array(unconfirmedRow)),
  /**
   * While an old version is enabled: the token files whose programs may not have loaded the current version. Absent if
   * there are none.
   */
  outdatedFiles: Type.Optional(
    Type.Array(
      Type.Object({
        host: hostId(),
        name: name(),
        path: Type.Optional(sentence(limits.placeCharacters)),
        problem: word(),
      }),
    ),
  ),
  /** Shared tokens only: the last accepted use by each caller that a service has reported, newest first. */
  recentCallers: Type.Optional(Type.Array(Type.Omit(refusedCaller, ['count', 'since', 'isLeaked']))),
  /** Shared tokens only: the callers that sent a disabled version, newest first. */
  refusedCallers: Type.Optional(Type.Array(refusedCaller)),
});
export type SecretRow = Static<typeof secretRow>;

export const listSecretsAnswer = Type.Object({ secrets: Type.Array(secretRow) });

/**
 * `value` is base64url; the hub generates one if it is absent. `scheme` applies to the master key, `weak` and `usedBy`
 * to shared tokens.
 */
export const createSecretBody = Type.Object({
  name: name(),
  value: Type.Optional(secretIn(Math.ceil((limits.masterMaxBytes * 4) / 3))),
  scheme: Type.Optional(
    Type.Union([
      Type.Object({ name: Type.Literal('hkdf') }),
      Type.Object({
        name: Type.Literal('hmac-sha256'),
        info: Type.Record(name(), Type.String({ maxLength: 128, kind: 'word' })),
      }),
    ]),
  ),
  weak: Type.Optional(Type.Boolean()),
  /**
   * Replaces the imported secret of this name in the same transaction. Allowed only if no host still has that secret.
   */
  replace: Type.Optional(Type.Boolean()),
  /** The environment variable from which the value was imported. `rollcall run` sets this variable by default. */
  variable: Type.Optional(Type.String({ kind: 'word', maxLength: 64, pattern: '^[A-Za-z_][A-Za-z0-9_]*$' })),
  usedBy: Type.Optional(Type.Array(participant(), { maxItems: limits.importedHosts })),
  ...declaration.properties,
});
export type CreateSecretBody = Static<typeof createSecretBody>;

export const enableVersionBody = Type.Object({ version: count(1), forMs: count(1) });

/** The request that makes a restored hub take over the tokens that hosts use: the fields of a host's `tokens.json`. */
export const adoptTokensBody = Type.Object({
  send: count(1),
  accept: Type.Array(Type.Object({ version: count(1), token: secretIn(limits.importedTokenMaxCharacters) }), {
    minItems: 1,
    maxItems: limits.acceptedVersions,
  }),
  /** Check the tokens, and change nothing. */
  dryRun: Type.Optional(Type.Boolean()),
});
export type AdoptTokensBody = Static<typeof adoptTokensBody>;

export const adoptTokensAnswer = Type.Object({
  ...secretRow.properties,
  confirmations: Type.Array(
    Type.Object({ version: count(1), confirmed: Type.Array(hostId()), unconfirmed: Type.Array(hostId()) }),
  ),
});
export type AdoptTokensAnswer = Static<typeof adoptTokensAnswer>;

export const versionBody = Type.Object({ version: count(1) });

export const deleteSecretAnswer = Type.Object({
  name: name(),
  /** The host of the issuer, and the versions that the database or API may still accept. */
  stillValid: Type.Optional(Type.Object({ issuer: hostId(), versions: Type.Array(count(1)) })),
});

export const participantsBody = Type.Object({
  add: Type.Optional(Type.Array(participant(), { maxItems: limits.importedHosts })),
  remove: Type.Optional(Type.Array(participant(), { maxItems: limits.importedHosts })),
});
export type ParticipantsBody = Static<typeof participantsBody>;

const { secret: _secret, ...copyFields } = tokenCopy.properties;

/** The copies of a shared token that agents found in files and processes, on the hosts that have the token. */
export const scanAnswer = Type.Object({
  secret: name(),
  /**
   * The version that stays in use after the running rotation, so that its copies are harmless. `null` if no rotation is
   * running.
   */
  stayingVersion: nullable(count(1)),
  /**
   * False for secrets that the fleet's services do not check in requests: a key, a fixed value, or a credential that an
   * issuer or vendor creates.
   */
  isToken: Type.Optional(Type.Boolean()),
  hosts: Type.Array(
    Type.Object({
      host: hostId(),
      isOnline: Type.Boolean(),
      /** The hub has asked for a search and has no result yet. */
      isPending: Type.Boolean(),
      /** When the last completed search was requested. */
      searchedAt: nullable(time()),
      copies: Type.Array(Type.Object({ ...copyFields, dismissed: nullable(sentence(200)) })),
      hashes: Type.Optional(Type.Array(Type.Object({ ...copyFields, dismissed: nullable(sentence(200)) }))),
      /**
       * Daemons that may read a managed file (a user's file in which the agent replaces the secret), if such daemons
       * only cause a warning. Otherwise they are listed in `copies`.
       */
      suspects: Type.Optional(Type.Array(Type.Object({ ...copyFields, dismissed: nullable(sentence(200)) }))),
      more: count(),
      unread: count(),
      skipped: Type.Array(Type.Object({ ...skippedPlace.properties, dismissed: nullable(sentence(200)) })),
      /** The search finished in time and left no gaps, and an operator has dismissed every unreadable path. */
      isComplete: Type.Boolean(),
      isTimedOut: Type.Optional(Type.Boolean()),
      /**
       * `covered` and `gaps` are absent if the host has not searched yet, or if its agent is too old to report them.
       */
      covered: Type.Optional(scanCovered),
      gaps: Type.Optional(coverageGaps),
      /** Leaked versions that have a fingerprint, but that this host's last search did not cover. Absent if none. */
      unsearchedLeaks: Type.Optional(Type.Array(count(1))),
    }),
  ),
  /** Leaked versions that no host can search for. Absent if there are none. */
  unsearchable: Type.Optional(
    Type.Array(Type.Object({ version: count(1), reason: Type.Enum(['too_short', 'no_fingerprint']) })),
  ),
  innerTokens,
  unconnectedCallers,
  /** Active hosts that cannot search because the token is not assigned to them. Absent if there are none. */
  unassignedHosts: Type.Optional(count(1)),
});
export type ScanAnswer = Static<typeof scanAnswer>;

/** The request to dismiss a copy as unused. `place` is the path of a file, or the id of a process. */
export const dismissBody = Type.Object({
  host: hostId(),
  place: sentence(limits.placeCharacters),
  reason: sentence(200),
});
export type DismissBody = Static<typeof dismissBody>;

/** Lets a client recognize copies of a token without learning the token. */
export const tokenDigestsAnswer = Type.Object({
  /** The HMAC key, which is different in every response. */
  key: instance(),
  /** The HMAC-SHA256 and length of each encoding of a version. */
  words: Type.Array(
    Type.Object({
      version: count(1),
      bytes: count(1),
      digest: digest(),
      /** Eight bits of a rolling hash, which let the client skip most HMAC computations. */
      checksum: Type.Optional(count()),
    }),
  ),
  /** Versions without a digest, because they are short enough to be guessed. */
  guessable: Type.Array(count(1)),
});
export type TokenDigestsAnswer = Static<typeof tokenDigestsAnswer>;

/** A program without an agent that checks a shared token. */
export const verifierRow = Type.Object({
  name: name(),
  /** The URL that the hub probes. It must have no side effects, and must require a valid token. */
  url: networkAddress(),
  /** The header that carries the token. */
  header: word(),
});
export type VerifierRow = Static<typeof verifierRow>;

export const verifiersBody = Type.Object({ add: Type.Optional(verifierRow), remove: Type.Optional(name()) });
export type VerifiersBody = Static<typeof verifiersBody>;

export const listVerifiersAnswer = Type.Object({ verifiers: Type.Array(verifierRow) });
