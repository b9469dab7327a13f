/** The hub's settings for the keys of its hosts. */
import { limits } from '@rollcall/core/limits';
import type { ConfigOf } from './config-file.ts';
import { duration } from './config-kinds.ts';

export const hostKeyConfigTable = {
  hostKeyMaxAgeMs: {
    key: 'host_key.max_age',
    kind: duration,
    isLive: true,
    about: 'Age at which a host replaces its key, from 1d to 3650d; 90d by default.',
    example: '90d',
  },
  hostKeyOverlapMs: {
    key: 'host_key.overlap',
    kind: duration,
    isLive: true,
    about:
      'How long a host keeps its former keys after it replaces its key; 60d by default. Set it to at least the age of the oldest backup that you would restore. If the hub was created before 0.4.0, hosts keep four keys until you set this.',
    example: '60d',
  },
} as const;

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

export function findHostKeyProblems(config: ConfigOf<typeof hostKeyConfigTable>): string[] {
  const maxAgeMs = config.hostKeyMaxAgeMs ?? limits.hostKeyLifetimeMs;
  const overlapMs = config.hostKeyOverlapMs ?? limits.hostKeyOverlapMs;
  if (maxAgeMs < DAY_MS || maxAgeMs > 3_650 * DAY_MS) return ['host_key.max_age: must be between 1d and 3650d'];
  // A key is replaced up to a tenth of its age early, and each replacement starts the overlap again.
  if (overlapMs >= HOUR_MS && overlapMs * 10 <= maxAgeMs * 9) return [];
  return [
    'host_key.overlap: must be between 1h and 90% of host_key.max_age, and is 60d by default; set it to the age of the oldest backup that you would restore',
  ];
}
