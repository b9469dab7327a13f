/** Whether stored data may need a secret. Reads only the cache. */

import { decodeUtf8 } from '@rollcall/core/bytes';
import { findLikelyUse, type LikelyUse } from '@rollcall/core/internal/declaring';
import type { DataNeed } from '@rollcall/core/internal/uses';
import { fieldsOf } from '@rollcall/core/issuers';
import type { Hub } from '../../hub.ts';
import { kindOfSecret } from './live-kind.ts';
import { MASTER } from './secrets.ts';

export function dataNeedOf(hub: Pick<Hub, 'secrets'>, secret: string): DataNeed {
  if (kindOfSecret(hub.secrets, secret).keepsVersions) return 'declared';
  // Any likely use counts, because programs also encrypt with keys that are named after sessions.
  return likelyUseOf(hub, secret) === undefined ? 'none' : 'likely';
}

/** Whether the hub would rotate the secret as a token only because nobody has said what it is for. */
export function isUndeclared(secrets: Hub['secrets'], secret: string): boolean {
  return (
    secret !== MASTER && secrets.declaration(secret).use === undefined && kindOfSecret(secrets, secret).source === 'hub'
  );
}

/** Judges every version, because a rotation may have replaced a value that looked like a key with a token. */
function likelyUseOf({ secrets }: Pick<Hub, 'secrets'>, secret: string): LikelyUse | undefined {
  if (!isUndeclared(secrets, secret)) return undefined;
  const { variable } = secrets.declaration(secret);
  const texts = secrets.versions(secret).flatMap(({ value }) => (value && decodeUtf8(value.reveal())) ?? []);
  if (texts.some((text) => fieldsOf(text) !== undefined)) return undefined;
  if (variable === null) return 'key';
  return texts.map((text) => findLikelyUse(secret, variable, text)).find(Boolean);
}
