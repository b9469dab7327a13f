/** What agents report about the stores that they write to, and what operators see of it. */
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { nullable } from '../schema/nullable.ts';
import { hostId, name, sentence, word } from '../schema/text-kinds.ts';

export const storeReport = Type.Object({
  uri: sentence(limits.placeCharacters),
  /** The store's own name for the version that the agent has read back. */
  storeVersion: Type.Optional(sentence(limits.placeCharacters)),
  /** What caused the problem of the token file, such as the store's error. */
  cause: Type.Optional(sentence(limits.placeCharacters)),
  /** The store has only the token to send. Older agents do not say. */
  sendOnly: Type.Optional(Type.Boolean()),
  /** Differs between stores that have the same URI, as in two clusters. */
  site: Type.Optional(sentence(32)),
});
export type StoreReport = Static<typeof storeReport>;

export const storeRow = Type.Object({
  host: hostId(),
  name: name(),
  ...storeReport.properties,
  /** The version of the secret that the store holds; `null`: not proven. */
  version: nullable(Type.Integer({ minimum: 1 })),
  problem: nullable(word()),
});
export type StoreRow = Static<typeof storeRow>;

/** Leaves out unknown fields, which the schema lets pass. */
export function copyStoreReport({ uri, storeVersion, cause, sendOnly, site }: StoreReport): StoreReport {
  return {
    uri,
    ...(storeVersion && { storeVersion }),
    ...(cause && { cause }),
    ...(sendOnly && { sendOnly }),
    ...(site && { site }),
  };
}
