/** What depends on a secret. */
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { nullable } from '../schema/nullable.ts';
import { hostId, name, participant, sentence, time, word } from '../schema/text-kinds.ts';

export const dependentRow = Type.Object({
  secret: name(),
  /** A service checks the secret, a program sends it, a store hands it out, and the issuer creates it. */
  kind: Type.Union([Type.Literal('service'), Type.Literal('program'), Type.Literal('store'), Type.Literal('issuer')]),
  name: participant(),
  /** The host may no longer be registered. `null` for a verifier URL, and for what a full or damaged list lacks. */
  host: nullable(hostId()),
  pool: nullable(name()),
  /** Of a managed file, whose name is generated. */
  path: Type.Optional(sentence(limits.placeCharacters)),
  /** Where a store is. */
  uri: Type.Optional(sentence(limits.placeCharacters)),
  /** `pending` passes by itself. `unknown`: no recent evidence. `orphaned`: no agent is responsible for it any more. */
  health: Type.Union([
    Type.Literal('healthy'),
    Type.Literal('pending'),
    Type.Literal('failing'),
    Type.Literal('unknown'),
    Type.Literal('orphaned'),
  ]),
  problem: nullable(word()),
  cause: Type.Optional(sentence()),
  /** The newest version that it is proven to have. */
  version: Type.Optional(Type.Integer({ minimum: 1 })),
  /** Since when it is `unknown` or `orphaned`. */
  since: Type.Optional(time()),
  /** How many dependents the row `unlisted` stands for. */
  count: Type.Optional(Type.Integer({ minimum: 1 })),
  /** A vanished service that stops no rotation, by its pool's rule or an acceptance. */
  isAccepted: Type.Optional(Type.Boolean()),
});
export type DependentRow = Static<typeof dependentRow>;
