/** What a secret is for, and what its values look like. */
import { formatRisks, likelyUses, uses } from '@rollcall/core/internal/declaring';
import { type Static, Type } from 'typebox';
import { sentence } from '../schema/text-kinds.ts';

/** In a request, omitted fields stay as they are, and `none` removes a list, a format or an expiry. */
export const declaration = Type.Object({
  use: Type.Optional(Type.Enum(uses)),
  /** With `signs`: how long a signature stays valid, such as `14d`. */
  lifetime: Type.Optional(sentence(40)),
  /** `comma`, `space` or `json`, optionally after `VARIABLE=`. */
  list: Type.Optional(sentence(80)),
  /** Of generated values, such as `keep` or `hex:32`. */
  format: Type.Optional(sentence(200)),
  /** Of the newest version of a vendor's key: a date, `never` or `unknown`. */
  expires: Type.Optional(sentence(40)),
});

export const declareBody = Type.Object({
  ...declaration.properties,
  /** Confirms that the hub may destroy the versions that it kept for the former use. */
  destroysOldVersions: Type.Optional(Type.Boolean()),
  /** Confirms that this old version is revoked in the system that issued it. */
  revoked: Type.Optional(Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER })),
});
export type DeclareBody = Static<typeof declareBody>;

/** The secret has no declared use, and its name or shape suggests a key. */
export const likelyUse = Type.Optional(Type.Enum(likelyUses));

/** The present value is hex or short, and generated versions have the default format. */
export const formatRisk = Type.Optional(Type.Enum(formatRisks));
