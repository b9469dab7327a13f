/** Whether stored data may need a secret. Reads only the cache. */

import { decodeUtf8 } from '@rollcall/core/bytes';
import { findLikelyUse, type LikelyUse } from '@rollcall/core/internal/declaring';
import type { DataNeed } from '@rollcall/core/internal/uses';
import { fieldsOf } from '@rollcall/core/issuers';
import type { Hub } from '../../hub.ts';
import { kindOfSecret } from './kind-of.ts';
import { MASTER, type VersionRecord } from './secrets.ts';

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

type Variable = ReturnType<Hub['secrets']['declaration']>['variable'];

/** Each delivery asks, and a secret can keep many disabled versions. */
const judged = new WeakMap<object, { readonly variable: Variable; readonly use: LikelyUse | undefined }>();

function likelyUseOf({ secrets }: Pick<Hub, 'secrets'>, secret: string): LikelyUse | undefined {
  if (!isUndeclared(secrets, secret)) return undefined;
  const { variable } = secrets.declaration(secret);
  const versions = secrets.versions(secret);
  const known = judged.get(versions);
  if (known !== undefined && known.variable === variable) return known.use;
  const use = judge(secret, variable, versions);
  judged.set(versions, { variable, use });
  return use;
}

/** Judges every version, because a rotation may have replaced a value that looked like a key with a token. */
function judge(secret: string, variable: Variable, versions: readonly VersionRecord[]): LikelyUse | undefined {
  const texts = versions.flatMap(({ value }) => (value && decodeUtf8(value.reveal())) ?? []);
  if (texts.some((text) => fieldsOf(text) !== undefined)) return undefined;
  if (variable === null) return 'key';
  return texts.map((text) => findLikelyUse(secret, variable, text)).find(Boolean);
}
