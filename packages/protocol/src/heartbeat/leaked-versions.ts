/** What a host needs to search for leaked versions whose values are destroyed. */
import { limits } from '@rollcall/core/limits';
import { Type } from 'typebox';
import { digest, name } from '../schema/text-kinds.ts';
import { count } from './host-reports.ts';

export const leakedVersions = Type.Object({
  /** The key of the checksums and digests. */
  key: digest(),
  fingerprints: Type.Array(
    Type.Object({ secret: name(), version: count(1), bytes: count(1), checksum: count(), digest: digest() }),
    { maxItems: limits.fingerprintsPerHost },
  ),
});
