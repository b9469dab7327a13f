/**
 * After a restore, the hub can adopt the tokens of one online host. In every phase of a rotation, all verifiers accept
 * what that host sends, and that host accepts what all callers send. So every host can take its assignment at any time.
 */
import { RollcallError } from '../errors.ts';
import type { Rotation } from './phases.ts';

/** A version that the host accepts, compared with what the hub has under this number. */
export interface OfferedVersion {
  readonly version: number;
  readonly stored: 'unknown' | 'accepted' | 'disabled' | 'destroyed' | 'other_value';
}

/** A token file of a host that is ahead. */
export interface AheadSender {
  readonly host: string;
  /** The offered version whose number and value the file has; `null` if it has none of them. */
  readonly sends: number | null;
}

/** Throws `no_host_ahead`, `tokens_mismatch`, `version_leaked` or `version_destroyed`. */
export function assertMayAdopt(
  send: number,
  offered: readonly OfferedVersion[],
  senders: readonly AheadSender[],
  rotations: readonly Pick<Rotation, 'reason' | 'phase' | 'to'>[],
): void {
  if (senders.length === 0) throw new RollcallError('no_host_ahead');
  for (const { version, stored } of offered) {
    if (rotations.some(({ reason, phase, to }) => reason === 'leak' && phase !== 'rolled_back' && version < to)) {
      throw new RollcallError('version_leaked', { version });
    }
    if (stored === 'destroyed') throw new RollcallError('version_destroyed', { version });
    if (stored === 'other_value') throw mismatch(`the hub has another value for version ${version}`);
    if (stored === 'disabled' && version === send) throw mismatch(`the hub has disabled version ${version}`);
  }
  const hosts = [...new Set(senders.filter(({ sends }) => sends === null).map(({ host }) => host))];
  if (hosts.length > 0) throw mismatch('some hosts send a token that is not in the file', { hosts });
  if (!senders.some(({ sends }) => sends === send)) throw mismatch(`no host sends version ${send}`);
}

function mismatch(reason: string, details: { readonly hosts?: readonly string[] } = {}): RollcallError {
  return new RollcallError('tokens_mismatch', { reason, ...details });
}
