/** Recognizes a version that a token file names, but no longer has. */
import { tagOf } from '@rollcall/core/internal/managed-files';
import type { DisabledVersion } from '../plan.ts';

/** `digest` is the SHA-256 of a value, in hex. */
export function findDisabled(disabled: readonly DisabledVersion[], digest: string): number | undefined {
  return disabled.find(({ sha256, salt = '', tag }) => (tag ? tag === tagOf(digest, salt) : sha256 === digest))
    ?.version;
}
