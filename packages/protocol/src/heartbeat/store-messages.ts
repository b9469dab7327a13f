/** What an agent asks before it replaces a value that it did not leave in a store. */
import { limits } from '@rollcall/core/limits';
import { Type } from 'typebox';
import { digest, name, word } from '../schema/text-kinds.ts';
import { count } from './host-reports.ts';

export const storeQuestions = Type.Array(name(), { maxItems: limits.storeQuestions });

const retiredToken = Type.Object({
  version: count(1),
  length: count(1),
  digest: word(),
  isField: Type.Optional(Type.Literal(true)),
});

export const storeAnswers = Type.Array(
  Type.Object({
    secret: name(),
    /** The host has its latest assignment, and no restore leaves doubt about it. Otherwise the other fields are absent. */
    isCurrent: Type.Boolean(),
    /** The version that a running rotation leads to. */
    target: Type.Optional(count(1)),
    /** The key of the digests in `retired`. */
    key: Type.Optional(digest()),
    retired: Type.Optional(Type.Array(retiredToken, { maxItems: limits.retiredTokens })),
  }),
  { maxItems: limits.storeQuestions },
);
