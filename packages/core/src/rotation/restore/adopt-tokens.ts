/**
 * After a restore, the hub can adopt the tokens of one online host. In every phase of a rotation, all verifiers accept
 * what that host sends, and that host accepts what all callers send. So every host can take its assignment at any time.
 * The host or its file may be compromised, so most hosts must confirm each version.
 */
import { RollcallError } from '../../errors.ts';
import { limits } from '../../limits.ts';
import { isRunning, type Rotation } from '../model/phases.ts';
import { isMajority } from './hosts-ahead.ts';

/** A version that the host accepts, compared with what the hub has under this number. */
export interface OfferedVersion {
  readonly version: number;
  readonly stored: 'unknown' | 'accepted' | 'expiring' | 'disabled' | 'destroyed' | 'other_value';
}

/** An active host that has the secret, online or not. */
export interface TokenHolder {
  readonly host: string;
  /** The offered version that it sends; `null`: another token. Absent if the host has proven neither. */
  readonly sends?: number | null;
  /** The other offered version that it accepts. */
  readonly alsoAccepts?: number | null;
  /** A newer version of an encryption key that the host has, and that the adoption would remove without a proof. */
  readonly newerKey?: number | undefined;
}

export interface Adoption {
  readonly send: number;
  readonly offered: readonly OfferedVersion[];
  /** The highest version number that the hub has stored. */
  readonly highest: number;
  readonly holders: readonly TokenHolder[];
  readonly rotations: readonly Pick<Rotation, 'reason' | 'phase' | 'to'>[];
}

export interface Confirmation {
  readonly version: number;
  readonly confirmed: string[];
  readonly unconfirmed: string[];
}

/** Returns which hosts confirm each version. Throws if the hub must not adopt the versions. */
export function decideAdoption({ send, offered, highest, holders, rotations }: Adoption): Confirmation[] {
  if (holders.every(({ sends }) => sends === undefined)) throw new RollcallError('no_host_ahead');
  for (const { version, stored } of offered) {
    if (rotations.some(({ reason, phase, to }) => reason === 'leak' && phase !== 'rolled_back' && version < to)) {
      throw new RollcallError('version_leaked', { version });
    }
    if (stored === 'destroyed') throw new RollcallError('version_destroyed', { version });
    if (stored === 'other_value') throw mismatch(`the hub has another value for version ${version}`);
    if (stored === 'disabled') throw mismatch(`the hub has disabled version ${version}`);
    if (stored === 'expiring') throw mismatch(`version ${version} has a deadline; rotate with --reason leak instead`);
    if (version > highest + limits.lostVersions) throw mismatch(`version ${version} is too high`);
  }
  if (rotations.some((rotation) => rotation.reason === 'leak' && isRunning(rotation))) {
    const hint =
      'Adopting would cancel a running leak rotation. Finish that rotation first: `rollcall rotation status`.';
    throw new RollcallError('rotation_running', { hint });
  }
  const confirmations = offered.map(({ version }) => confirmationOf(version, holders));
  for (const { version, confirmed, unconfirmed } of confirmations) {
    if (isMajority(confirmed.length, holders.length)) continue;
    throw new RollcallError('tokens_unconfirmed', { version, confirmed, unconfirmed });
  }
  const hosts = holders.filter(({ sends }) => sends === null).map(({ host }) => host);
  if (hosts.length > 0) throw mismatch('some hosts send another token', { hosts });
  if (!holders.some(({ sends }) => sends === send)) throw mismatch(`no host sends version ${send}`);
  assertKeepsNewerKey(holders);
  return confirmations;
}

/** Throws `tokens_unconfirmed` if a lost rotation reached only some hosts, which may have the only copy of its key. */
function assertKeepsNewerKey(holders: readonly TokenHolder[]): void {
  const version = holders.find(({ newerKey }) => newerKey !== undefined)?.newerKey;
  if (version === undefined) return;
  const having = holders.map(({ host, newerKey = null }): TokenHolder => ({ host, alsoAccepts: newerKey }));
  throw new RollcallError('tokens_unconfirmed', { ...confirmationOf(version, having) });
}

function confirmationOf(version: number, holders: readonly TokenHolder[]): Confirmation {
  const [confirmed, unconfirmed]: [string[], string[]] = [[], []];
  for (const { host, sends, alsoAccepts } of holders) {
    (sends === version || alsoAccepts === version ? confirmed : unconfirmed).push(host);
  }
  return { version, confirmed: confirmed.sort(), unconfirmed: unconfirmed.sort() };
}

function mismatch(reason: string, details: { readonly hosts?: readonly string[] } = {}): RollcallError {
  return new RollcallError('tokens_mismatch', { reason, ...details });
}
