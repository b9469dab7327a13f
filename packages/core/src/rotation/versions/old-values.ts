/**
 * Tracks whether the old value of a secret may still work, after a rotation to a value that an operator supplied, such
 * as a vendor's API key. The hub disables the old version, but only the operator can revoke its value in the system
 * that issued it. The hub reminds the operator until a test or the operator shows that the value no longer works.
 */
import { RollcallError } from '../../errors.ts';
import { isHealthCheck, isOfVendor } from '../evidence/checked-services.ts';
import { isExcluded, type Participant } from '../model/participant.ts';
import { isEvicted } from '../model/registry.ts';
import { isEnabled, type TokenVersion } from './disabled-versions.ts';

/**
 * - `unrevoked`: nothing shows that the value has stopped working, so the hub reminds the operator.
 * - `rejected`: each tested server rejects it. Rollcall may manage those servers, so a rollback stays possible.
 * - `revoked`: the system that issued it rejects it, or an operator has confirmed that.
 */
export const oldValueStates = ['unrevoked', 'rejected', 'revoked'] as const;

export interface OldValue {
  readonly version: number;
  readonly state: (typeof oldValueStates)[number];
}

export interface OldValueFacts {
  readonly participants: readonly Participant[];
  /** The secret is a vendor's key, or a login that an operator creates in another system. */
  readonly isIssuedByHand: boolean;
  /** The result of the issuer's test of the old version. Absent without an issuer. */
  readonly issuerTest?: 'refused' | 'unknown' | undefined;
}

/** How many values the hub remembers, besides those that are not revoked yet. */
const SETTLED_VALUES = 20;

/** Returns what the latest tests show about the value of the disabled `version`. */
export function evaluateOldValue(version: number, facts: OldValueFacts): OldValue['state'] {
  const { issuerTest } = facts;
  if (issuerTest !== undefined) return issuerTest === 'refused' ? 'revoked' : 'unrevoked';
  const { servers, unmanaged } = listServers(facts);
  if (servers.length === 0 || !servers.every((server) => rejects(server, version))) return 'unrevoked';
  return unmanaged.length === servers.length ? 'revoked' : 'rejected';
}

/**
 * Returns whether any server that Rollcall does not manage rejects `version`. A rollback cannot make that server accept
 * the version again, whatever the other tests show. An excluded check does not count, because Rollcall may manage its
 * server.
 */
export function isRejectedByUnmanaged(version: number, facts: OldValueFacts, excluded: readonly string[]): boolean {
  const excludedIds = new Set(excluded);
  return listServers(facts).unmanaged.some((server) => !isExcluded(server.id, excludedIds) && rejects(server, version));
}

/** Returns the tested servers, and those among them whose accepted versions Rollcall certainly does not control. */
function listServers({
  participants: all,
  isIssuedByHand,
}: OldValueFacts): Record<'servers' | 'unmanaged', Participant[]> {
  const participants = all.filter((one) => !isEvicted(one) && !one.isReleased);
  const servers = participants.filter((one) => one.kind === 'service' && !one.isGone && !isHealthCheck(one));
  const hasSecondary = participants.some(({ tokenFiles }) => tokenFiles?.some((file) => file.hasSecondary));
  // A check on a client may reach a front or a library, which accepts the versions that Rollcall gives it.
  const hasOwnVerifier =
    servers.some(({ check }) => check === undefined || check === 'front') ||
    participants.some(
      ({ verifies, kind, tokenFiles }) =>
        (kind === 'host' && verifies) || tokenFiles?.some((file) => file.checksTokens),
    );
  // Without a secondary or a verifier of Rollcall's own, only the operator can have made a server accept two versions.
  const mayBeManaged = hasSecondary || (hasOwnVerifier && !isIssuedByHand);
  const isUnmanaged = (server: Participant): boolean =>
    isOfVendor(server) || (server.check === 'two_versions' && !mayBeManaged);
  return { servers, unmanaged: servers.filter(isUnmanaged) };
}

/** Returns whether the server rejects the version and accepts another. One that accepts none may simply be broken. */
function rejects({ probe }: Participant, version: number): boolean {
  return probe?.randomRefused === true && probe.refuses.includes(version) && probe.accepts.length > 0;
}

/** Returns the list with this value, sorted by version. It drops the oldest values that need no reminder. */
export function withOldValue(values: readonly OldValue[], value: OldValue): OldValue[] {
  const all = [...values.filter(({ version }) => version !== value.version), value];
  const settled = all.filter(({ state }) => state !== 'unrevoked').sort((a, b) => b.version - a.version);
  return [...listUnrevoked(all), ...settled.slice(0, SETTLED_VALUES)].sort((a, b) => a.version - b.version);
}

/** Returns the values that the operator must still revoke. */
export function listUnrevoked<Value extends OldValue>(values: readonly Value[] = []): Value[] {
  return values.filter(({ state }) => state === 'unrevoked');
}

/**
 * Returns whether the version is disabled or destroyed, so that hosts no longer send it. It may be temporarily enabled.
 */
export function isRetiredVersion({ state }: Pick<TokenVersion, 'state'>): boolean {
  return state === 'disabled' || state === 'destroyed';
}

/**
 * Checks that `secret declare --revoked` may confirm this version as revoked. Throws `version_unknown`, or
 * `version_accepted` or `version_enabled` if the version is still in use.
 */
export function assertMayConfirmRevoked(versions: readonly TokenVersion[], wanted: number, nowMs: number): void {
  const version = versions.find((one) => one.version === wanted);
  if (version === undefined) throw new RollcallError('version_unknown', { version: wanted });
  if (isEnabled(version, nowMs)) throw new RollcallError('version_enabled', { version: wanted });
  if (isRetiredVersion(version)) return;
  const hint =
    'Confirm a revocation after the rotation that replaces the version has finished. `rollcall secret show NAME` lists the versions to revoke.';
  throw new RollcallError('version_accepted', { version: wanted, hint });
}
