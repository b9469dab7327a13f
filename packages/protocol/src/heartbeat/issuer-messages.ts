/** Issuers in heartbeats, and as operators see them. */
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import {
  ciphertext,
  digest,
  hostId,
  instance,
  name,
  participant,
  secretIn,
  sentence,
  time,
  word,
} from '../schema/text-kinds.ts';

export const issuerReports = Type.Array(
  Type.Object({
    secret: name(),
    /** The hub binds its next order to this. */
    nonce: instance(),
    /** The id of the order that the agent has. */
    order: Type.Optional(digest()),
    /** Encrypted with the reply key of that order. */
    report: Type.Optional(ciphertext()),
    /** The agent understands an order without versions, which follows the deletion of the secret. */
    canForget: Type.Optional(Type.Boolean()),
  }),
  { maxItems: limits.issuersPerHost },
);

/** The secrets whose issuer runs on this host. `order` is signed and encrypted, and absent if the agent has it. */
export const issuerOrders = Type.Array(Type.Object({ secret: name(), order: Type.Optional(Type.Unknown()) }));

export const issuerRow = Type.Object({
  host: hostId(),
  /** `postgres`, `command` or `manual`. Absent until the first report. */
  kind: Type.Optional(word()),
  reportedAt: Type.Optional(time()),
  /** Set while a rotation waits for its value. */
  requestedAt: Type.Optional(time()),
  problem: Type.Optional(sentence()),
  /** With `problem`: `issuer_silent`, `issuer_problem` or `unknown_credentials`. */
  problemCode: Type.Optional(word()),
  /** Why a step needs more time. */
  waitsFor: Type.Optional(sentence()),
  /** What will not work with another login, each with its remedy. */
  warnings: Type.Optional(Type.Array(sentence())),
  /** How many credentials work in the other system, although the hub does not know them. */
  unknownCredentials: Type.Optional(Type.Integer({ minimum: 1 })),
});
export type IssuerRow = Static<typeof issuerRow>;

export const setIssuerBody = Type.Object({
  host: hostId(),
  /** Imports a new secret with this value, for the participants in `usedBy`. */
  value: Type.Optional(secretIn(limits.importedTokenMaxCharacters)),
  usedBy: Type.Optional(Type.Array(participant(), { maxItems: limits.importedHosts })),
  weak: Type.Optional(Type.Boolean()),
  /** With `value`: replaces the imported secret of this name in the same transaction. */
  replace: Type.Optional(Type.Boolean()),
});
export type SetIssuerBody = Static<typeof setIssuerBody>;
