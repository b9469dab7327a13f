/** Whether stored data may need a secret. Reads only the cache. */

import { decodeUtf8 } from '@rollcall/core/bytes';
import { findLikelyUse, type LikelyUse } from '@rollcall/core/internal/declaring';
import { type DataNeed, judgeDataNeed } from '@rollcall/core/internal/uses';
import { fieldsOf } from '@rollcall/core/issuers';
import type { Hub } from '../../hub.ts';
import { MASTER } from './secrets.ts';

export function dataNeedOf(hub: Pick<Hub, 'secrets'>, secret: string): DataNeed {
  return judgeDataNeed(hub.secrets.declaration(secret), likelyUseOf(hub, secret));
}

/** Judges every version, because a rotation may have replaced a value that looked like a key with a token. */
function likelyUseOf({ secrets }: Pick<Hub, 'secrets'>, secret: string): LikelyUse | undefined {
  const { use, expiries, variable } = secrets.declaration(secret);
  if (secret === MASTER || (use ?? expiries) !== undefined || secrets.isIssued(secret)) return undefined;
  const texts = secrets.versions(secret).flatMap(({ value }) => (value && decodeUtf8(value.reveal())) ?? []);
  if (texts.some((text) => fieldsOf(text) !== undefined)) return undefined;
  if (variable === null) return 'key';
  return texts.map((text) => findLikelyUse(secret, variable, text)).find(Boolean);
}
