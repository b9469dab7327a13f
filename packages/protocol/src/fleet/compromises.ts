/** The routes of `host compromised`. */
import { type Static, Type } from 'typebox';
import { revocation } from '../schema/revocation.ts';
import { get, post } from '../schema/route.ts';
import { hostId, name, networkAddress, sentence, time, word } from '../schema/text-kinds.ts';

const compromiseItem = Type.Object({
  /** `KIND:NAME`. */
  id: sentence(300),
  kind: word(),
  name: sentence(300),
  /** `open`: a person must act. `waiting`: for other items. `running`: it ends without a person. */
  state: Type.Enum(['open', 'waiting', 'running', 'done']),
  text: sentence(),
  next: Type.Optional(sentence()),
  /** For a host that joined in the same way. `status` is `gone` if it has left the registry. */
  join: Type.Optional(Type.Object({ at: time(), address: Type.Optional(networkAddress()), status: word() })),
});
export type CompromiseItem = Static<typeof compromiseItem>;

const compromiseRow = Type.Object({
  host: hostId(),
  reportedAt: time(),
  since: time(),
  items: Type.Array(compromiseItem),
});
export type CompromiseRow = Static<typeof compromiseRow>;

const compromiseBody = Type.Object({
  dryRun: Type.Optional(Type.Boolean()),
  /**
   * If a machine has joined under this id since the last report, `true` reports it, and `false` continues that report.
   * By default, only a request that decides about an open list continues.
   */
  again: Type.Optional(Type.Boolean()),
  /** From when the intruder may have had the host. By default, from its first join. */
  since: Type.Optional(time()),
  /** How long each secret keeps its old version once it can be rotated. */
  windowMs: Type.Optional(Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER })),
  trust: Type.Optional(Type.Array(hostId())),
  evict: Type.Optional(Type.Array(hostId())),
  /** Ids of items. */
  done: Type.Optional(Type.Array(sentence(300))),
});
export type CompromiseBody = Static<typeof compromiseBody>;

const compromiseAnswer = revocation(
  Type.Object({
    ...compromiseRow.properties,
    windowMs: Type.Integer(),
    /** In a dry run: the host has joined again since an earlier report. */
    hasRejoined: Type.Optional(Type.Boolean()),
    /** A machine has joined under this id since `reportedAt`, and the request leaves it and its secrets alone. */
    isSpared: Type.Optional(Type.Boolean()),
    /** Only `again: false` has spared that machine: the request decides nothing about an open list. */
    mayMeanNewMachine: Type.Optional(Type.Boolean()),
    /** In a dry run: the hub has no record of the host, but a restore may have lost it. */
    isUnknown: Type.Optional(Type.Boolean()),
    /** What the request did, or would do. */
    changes: Type.Object({
      evicted: Type.Array(hostId()),
      /** Names of pools. */
      revokedPoolTokens: Type.Array(name()),
      /** The hosts that need a new join token. */
      revokedJoinTokens: Type.Array(hostId()),
      rotated: Type.Array(name()),
    }),
  }),
);
export type CompromiseAnswer = Static<typeof compromiseAnswer>;

export const compromiseRoutes = {
  containHost: post(
    'operator',
    '/v1/hosts/:host/compromised',
    'operator',
    'Lock out a compromised host, and replace the secrets that it had',
    compromiseBody,
    compromiseAnswer,
  ),
  listCompromises: get(
    'operator',
    '/v1/compromises',
    'viewer',
    'List the compromised hosts that have unfinished items',
    Type.Object({ compromises: Type.Array(compromiseRow) }),
  ),
} as const;
