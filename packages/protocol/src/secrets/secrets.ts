/** Secrets. Requests may contain values, but responses contain only metadata. */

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
  /** `next`: accepted, but not sent yet. */
  state: Type.Union([
    Type.Literal('current'),
    Type.Literal('next'),
    Type.Literal('previous'),
    /** Refused, but its value is kept, so that it can be enabled again. */
    Type.Literal('disabled'),
    /** Disabled, and accepted again until `verifyUntil`. */
    Type.Literal('enabled'),
    Type.Literal('destroyed'),
  ]),
  createdAt: time(),
  verifyUntil: nullable(time()),
  /** The trust record rejects this version, although its state says otherwise. */
  revoked: Type.Optional(Type.Boolean()),
  /** A restore has lost why hosts left this disabled or enabled version, or a later one. */
  mayHaveLeaked: Type.Optional(Type.Boolean()),
  /** When the value of a disabled version is destroyed. Absent if only an operator destroys it. */
  destroyAt: Type.Optional(time()),
});

/** A caller that sent a disabled version of a shared token. A host may have accepted it before it learned that. */
export const refusedCaller = Type.Object({
  version: count(1),
  /** Who received it: a replica of the hub, a host, or a service. */
  verifier: sentence(200),
  address: networkAddress(),
  userAgent: sentence(limits.userAgentCharacters),
  /** Claimed by the caller, not verified. */
  host: nullable(hostId()),
  count: count(1),
  since: time(),
  lastAt: time(),
  /** A database refused the user of this version while the version was valid, or the hub keeps an earlier password of it. */
  isVersionValid: Type.Optional(Type.Boolean()),
  /** The version cannot be enabled again, because it or a later one has leaked. */
  isLeaked: Type.Optional(Type.Boolean()),
  /** With `isVersionValid`: a disabled version with the same user, which the caller may have. */
  earlierVersion: Type.Optional(count(1)),
});
export type RefusedCallerRow = Static<typeof refusedCaller>;

/** Hosts that have not confirmed that they reject a version of a shared token which the hub rejects. */
export const unconfirmedRow = Type.Object({ secret: name(), version: count(1), hosts: Type.Array(hostId()) });
export type UnconfirmedRow = Static<typeof unconfirmedRow>;

/** A current version that the trust record ends, although no rotation replaces it. A restore has lost that rotation. */
export const endingRow = Type.Object({
  secret: name(),
  version: count(1),
  /** `null`: the hub already rejects it. */
  until: nullable(time()),
  /** What the operator must do. */
  next: Type.Enum(['adopt', 'rotate', 'rotate_after_leak']),
});
export type EndingRow = Static<typeof endingRow>;

/** Services, as HOST/NAME, whose inner token equals a version of the secret. Absent if there are none. */
export const innerTokens = Type.Optional(
  Type.Array(Type.Object({ version: count(1), isRetired: Type.Boolean(), services: Type.Array(sentence(200)) })),
);

/** Old versions whose successor an operator has supplied, or whose revocation an operator has confirmed. Absent if there are none. */
export const oldValues = Type.Optional(
  Type.Array(Type.Object({ version: count(1), state: Type.Enum(oldValueStates) })),
);

export const secretRow = Type.Object({
  name: name(),
  versions: Type.Array(versionRow),
  /** Shared tokens only. */
  usedBy: Type.Optional(Type.Array(participant())),
  /** The value is short enough to guess. */
  weak: Type.Optional(Type.Boolean()),
  ...declaration.properties,
  likelyUse,
  formatRisk,
  /** Hosts get no new version until the use is declared again. */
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
  /** Programs use a second login while this enabled version has `login`. */
  detour: Type.Optional(
    Type.Object({
      version: count(1),
      login: sentence(),
      /** The version works only when this rotation has ended, and then for this long. Its `verifyUntil` is the earliest end. */
      waitsFor: Type.Optional(Type.Object({ rotation: word(), forMs: count(1) })),
    }),
  ),
  /** Only after choosing an issuer: the id of the rotation that was waiting for its value. */
  canceled: Type.Optional(word()),
  /** Absent if no agent keeps the secret in a store. */
  stores: Type.Optional(Type.Array(storeRow)),
  /** Only in the response for one shared token. */
  dependents: Type.Optional(Type.Array(dependentRow)),
  /** Only in the list of secrets: the unhealthy dependents, the most urgent first. Equal ones share an entry. */
  faults: Type.Optional(
    Type.Array(
      Type.Object({ fault: Type.Enum(faults), first: dependentRow, hosts: Type.Array(hostId()), count: count(1) }),
    ),
  ),
  innerTokens,
  /** Absent if no host has reverted. */
  reverted: Type.Optional(Type.Array(revertedRow)),
  /** Shared tokens only. Absent if no host may still accept a version that the hub rejects. */
  unconfirmed: Type.Optional(Type.Array(unconfirmedRow)),
  /** While a version is enabled: token files whose programs may not have the current one. Absent if there are none. */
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
  /** Shared tokens only, newest first. */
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
  /** Replaces the imported secret of this name in the same transaction. No host may still have it. */
  replace: Type.Optional(Type.Boolean()),
  /** The environment variable that had the value. `rollcall run` sets it by default. */
  variable: Type.Optional(Type.String({ kind: 'word', maxLength: 64, pattern: '^[A-Za-z_][A-Za-z0-9_]*$' })),
  usedBy: Type.Optional(Type.Array(participant(), { maxItems: limits.importedHosts })),
  ...declaration.properties,
});
export type CreateSecretBody = Static<typeof createSecretBody>;

export const enableVersionBody = Type.Object({ version: count(1), forMs: count(1) });

/** The fields of a host's `tokens.json`. */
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
  /** The host of the issuer, and the versions that the other system may still accept. */
  stillValid: Type.Optional(Type.Object({ issuer: hostId(), versions: Type.Array(count(1)) })),
});

export const participantsBody = Type.Object({
  add: Type.Optional(Type.Array(participant(), { maxItems: limits.importedHosts })),
  remove: Type.Optional(Type.Array(participant(), { maxItems: limits.importedHosts })),
});
export type ParticipantsBody = Static<typeof participantsBody>;

const { secret: _secret, ...copyFields } = tokenCopy.properties;

/** Copies of a shared token on the hosts that have it. */
export const scanAnswer = Type.Object({
  secret: name(),
  /** The version that stays in use after the running rotation, so that its copies do no harm; `null`: no rotation runs. */
  stayingVersion: nullable(count(1)),
  /** False for a key, a fixed value, or what an issuer or vendor creates: the fleet's services do not check it in requests. */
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
      /** Daemons that may read a managed file, if they only cause a warning. Otherwise they are in `copies`. */
      suspects: Type.Optional(Type.Array(Type.Object({ ...copyFields, dismissed: nullable(sentence(200)) }))),
      more: count(),
      unread: count(),
      skipped: Type.Array(Type.Object({ ...skippedPlace.properties, dismissed: nullable(sentence(200)) })),
      /** The search finished in time, and left no gap and no unreadable path that is not dismissed. */
      isComplete: Type.Boolean(),
      isTimedOut: Type.Optional(Type.Boolean()),
      /** Both are absent if the host has not searched yet, or its agent is too old to say. */
      covered: Type.Optional(scanCovered),
      gaps: Type.Optional(coverageGaps),
      /** Leaked versions with a fingerprint, for which the last search of this host did not look. Absent if there are none. */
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

/** `place`: the path of a file, or the id of a process. */
export const dismissBody = Type.Object({
  host: hostId(),
  place: sentence(limits.placeCharacters),
  reason: sentence(200),
});
export type DismissBody = Static<typeof dismissBody>;

/** Lets a client recognize copies of a token without learning the token. */
export const tokenDigestsAnswer = Type.Object({
  /** Different in every response. */
  key: instance(),
  /** The HMAC-SHA256 and length of each encoding of a version. */
  words: Type.Array(
    Type.Object({
      version: count(1),
      bytes: count(1),
      digest: digest(),
      /** Eight bits of a rolling hash, which spare the client most HMACs. */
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
  /** Must have no side effects and require a valid token. */
  url: networkAddress(),
  /** The header that carries the token. */
  header: word(),
});
export type VerifierRow = Static<typeof verifierRow>;

export const verifiersBody = Type.Object({ add: Type.Optional(verifierRow), remove: Type.Optional(name()) });
export type VerifiersBody = Static<typeof verifiersBody>;

export const listVerifiersAnswer = Type.Object({ verifiers: Type.Array(verifierRow) });
