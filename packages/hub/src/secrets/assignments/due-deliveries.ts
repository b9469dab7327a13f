/**
 * Builds the deliveries for a heartbeat response. A delivery carries an assignment (the versions of a secret that a
 * host should accept and send, with their values), encrypted to the host's pinned key. It is due while the host reports
 * an older revision than the hub has issued.
 *
 * Deliveries are computed for each response and are not queued, so a lost response loses nothing.
 */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { deriveHostKeys, deriveSsoSeed, ed25519PublicKey, SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { mayGetDeliveries } from '@rollcall/core/pins';
import { classifyAssignment } from '@rollcall/core/rotation';
import { type Assignment, type Envelope, type HostPublicKey, sealDelivery } from '@rollcall/core/seal';
import type { HeartbeatBody } from '@rollcall/protocol';
import { readOrUnreadable } from '../../database/trust-row.ts';
import { field, type Part, postpone, type ReceivedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { mayReceiveSecrets, readRecipient } from '../../fleet/hosts/sealed-channel.ts';
import type { HostTrust } from '../../fleet/registry/host-entry.ts';
import type { Basics, Caches, Hub, Using } from '../../hub.ts';
import { wouldMisread } from '../../legacy/old-readers.ts';
import { dataNeedOf } from '../versions/data-need.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { MASTER } from '../versions/secrets.ts';
import type { AssignmentEntry } from './assignment-entries.ts';
import type { AssignmentRecord } from './assignments.ts';
import { chooseDeliveries } from './choose-deliveries.ts';
import { findLaterVersions, isWithheld, type WithholdingHub } from './withhold-tokens.ts';

const NONE: readonly never[] = [];

type DeliveryHub = WithholdingHub & Pick<Hub, 'hubKey' | 'random'>;

/** The JSON fragment for an empty list of deliveries. Every heartbeat response must contain the field. */
export const NO_DELIVERIES = ',"deliveries":[]';

/**
 * Returns the `deliveries` field of a heartbeat response, as a JSON fragment or a promise of one. If preparing the
 * deliveries fails, logs that and returns an empty list, so that a later heartbeat retries. Fails with `unavailable` if
 * the host's pinned key is damaged.
 */
export function sendDeliveries(hub: Using<'evidence' | 'keys'>, heartbeat: ReceivedHeartbeat): Part {
  const { entry } = heartbeat.sender;
  const { held } = heartbeat.body;
  if (!getsDeliveries(hub, heartbeat)) return NO_DELIVERIES;
  let chosen: ReadonlySet<string>;
  try {
    const all = listDue(hub, entry, held);
    if (all.length === 0) return NO_DELIVERIES;
    chosen = chooseDeliveries(
      hub,
      entry,
      heartbeat.body,
      all.map(({ wanted }) => wanted).filter((wanted) => findLaterVersions(hub, heartbeat.body, wanted) === undefined),
    );
  } catch (error) {
    return postponeDeliveries(hub, entry, error);
  }
  return dueDeliveries(hub, entry, held, chosen).then(
    (due) => field('deliveries', due) || NO_DELIVERIES,
    (error: unknown) => postponeDeliveries(hub, entry, error),
  );
}

/** Returns whether the credential with which the host authenticated allows it to receive deliveries. */
function getsDeliveries({ secrets }: Caches, { sender: { entry, version, hostToken } }: ReceivedHeartbeat): boolean {
  const other = hostToken === null ? 'none' : 'random';
  return mayGetDeliveries(
    { token: version === null ? other : 'derived', hasUsedDerivedToken: entry.provenVersion !== null },
    () => secrets.isAccepted(MASTER, entry.proofs.grantedVersion),
  );
}

function postponeDeliveries(hub: Basics, entry: HostTrust, error: unknown): string {
  if (entry.pinState === 'unreadable') throw error;
  postpone(hub, 'the hub cannot prepare a delivery', entry.id, error);
  return NO_DELIVERIES;
}

/**
 * Returns the host's due deliveries, encrypted to its pinned key. `held` contains the revision of each secret that the
 * host reports, and `only` restricts the secrets. Rejects if the pinned key is damaged, or if it must be read and the
 * database does not respond.
 */
export async function dueDeliveries(
  hub: DeliveryHub,
  entry: HostTrust,
  held: HeartbeatBody['held'],
  only?: ReadonlySet<string>,
): Promise<readonly Envelope[]> {
  const due = listDue(hub, entry, held, only);
  if (due.length === 0) return NONE;
  const cached = due.map((assignment) => reusable(hub, entry, assignment));
  if (cached.every((sealed) => sealed !== undefined)) return cached;

  const recipient = await readRecipient(hub, entry);
  if (recipient === undefined) return NONE;
  return listDue(hub, entry, held, only).flatMap(
    (assignment) => reusable(hub, entry, assignment) ?? sealAndCache(hub, entry, assignment, recipient) ?? [],
  );
}

type Due = AssignmentEntry & { readonly wanted: AssignmentRecord };

/**
 * Returns the assignments that the host lacks and may receive. Also frees the expired cached deliveries of the other
 * assignments, because each is larger than the rest of its entry.
 */
function listDue(
  hub: DeliveryHub,
  entry: HostTrust,
  held: HeartbeatBody['held'],
  only?: ReadonlySet<string>,
): readonly Due[] {
  if (entry.pinState === 'unreadable') throw new RollcallError('unavailable', { because: 'pin_unreadable' });
  if (!mayReceiveSecrets(entry)) return NONE;
  const due: Due[] = [];
  for (const assignment of entry.assignments) {
    const { secret, wanted, delivery } = assignment;
    if (wanted === undefined || only?.has(secret) === false) continue;
    const isBehind = classifyAssignment(held[secret], wanted) === 'behind';
    if (isBehind && isDeliverable(hub, entry, wanted) && !isWithheld(hub, wanted, held[secret]))
      due.push(assignment as Due);
    else if (delivery !== null && reusable(hub, entry, assignment) === undefined) assignment.delivery = null;
  }
  return due;
}

function isDeliverable(hub: DeliveryHub, { id }: HostTrust, wanted: AssignmentRecord): boolean {
  return !hasRevokedToken(hub, wanted) && (wanted.accept.length === 0 || !wouldMisread(hub, id, wanted.secret));
}

/**
 * Returns whether the assignment contains a token that the trust record rejects. An assignment in a restored database
 * can contain a token that was disabled after the backup.
 */
function hasRevokedToken({ secrets }: DeliveryHub, { secret, accept }: AssignmentRecord): boolean {
  if (!versionRulesOf(secret).isShared) return false;
  // Try this cheap check first, because querying the trust record computes a digest of each version.
  if (accept.every((version) => secrets.accepts(secret).includes(version))) return false;
  return secrets.refused(secret).some((version) => accept.includes(version));
}

/**
 * Returns the cached delivery if it is still valid for this host, or `undefined`. The cache lets the hub encrypt an
 * unchanged assignment at most once a minute.
 */
function reusable(hub: DeliveryHub, entry: HostTrust, assignment: AssignmentEntry): Envelope | undefined {
  const ready = assignment.delivery;
  const isReady = ready !== null && ready.incarnation === entry.incarnation && ready.recipient === entry.pinFingerprint;
  // Hosts reject the old hub key as soon as they have seen the new one.
  const isSigned = ready?.sealed.hubKey.serial === hub.hubKey.serial;
  return isReady && isSigned && hub.clock.monotonic() - ready.sealedAt < limits.resealMs ? ready.sealed : undefined;
}

/**
 * Encrypts and caches a delivery. Returns `undefined` if a value is unreadable, so that other deliveries can proceed.
 */
function sealAndCache(
  hub: DeliveryHub,
  entry: HostTrust,
  assignment: Due,
  recipient: HostPublicKey,
): Envelope | undefined {
  try {
    const sealed = seal(hub, entry, assignment.wanted, recipient);
    const sealedAt = hub.clock.monotonic();
    assignment.delivery = { incarnation: entry.incarnation, recipient: entry.pinFingerprint, sealedAt, sealed };
    return sealed;
  } catch (error) {
    if (isRollcallError(error, 'store_unreadable')) return undefined;
    throw error;
  }
}

function seal(hub: DeliveryHub, entry: HostTrust, wanted: AssignmentRecord, recipient: HostPublicKey): Envelope {
  const { secret, epoch, revision, accept, send, issuedAt } = wanted;
  const value = (version: number) =>
    versionRulesOf(secret).isShared ? hub.secrets.read(secret, version).value : hostKeys(hub, entry, version);
  const assignment = {
    secret,
    epoch,
    revision,
    accept: accept.map((version) => ({ version, value: value(version) })),
    send,
    ...refusedBy(hub, wanted),
    ...(accept.length > 0 && describeKey(hub, secret)),
    issuedAt: new Date(issuedAt).toISOString(),
  } as Assignment;
  return sealDelivery({ host: entry.id, assignment, recipient, hubKey: hub.hubKey, random: hub.random });
}

/**
 * Returns the fields that tell the agent that the secret is a key, and how programs list its versions. Throws
 * `store_unreadable` if the declaration is damaged, because programs would otherwise lose their list of keys.
 */
function describeKey({ secrets }: DeliveryHub, secret: string): Pick<Assignment, 'isKey' | 'list' | 'mayEncrypt'> {
  const declared = secrets.declaration(secret);
  if (declared.isUnreadable)
    throw new RollcallError('store_unreadable', { table: 'meta', row: `declaration ${secret}` });
  const mayEncrypt = dataNeedOf({ secrets }, secret) !== 'none';
  if (!kindOfSecret(secrets, secret).takes.includes('list')) return mayEncrypt ? { mayEncrypt } : {};
  return { isKey: true, mayEncrypt, ...(declared.keyList && { list: declared.keyList }) };
}

/**
 * Returns the disabled versions that the host must recognize and reject, with their values. Omits destroyed versions,
 * because the rotation that needed proof of their rejection has finished.
 */
function refusedBy({ secrets }: DeliveryHub, { secret, refuse }: AssignmentRecord): Partial<Assignment> {
  const named = refuse.flatMap((version) => {
    const found = readOrUnreadable(() => secrets.read(secret, version));
    return found === 'unreadable' ? [] : [{ version, value: found.value }];
  });
  return named.length === 0 ? {} : ({ refuse: named } as Partial<Assignment>);
}

/**
 * Caches the public single sign-on key of each master key version. Computing it for every host would account for a
 * tenth of the cost of a rotation.
 */
const ssoKeys = new WeakMap<SecretBytes, Uint8Array>();

/**
 * Returns what a host receives in place of the master key: its own derived keys, and the fleet's public single sign-on
 * key.
 */
function hostKeys({ secrets }: DeliveryHub, { id, incarnation }: HostTrust, version: number) {
  const source = secrets.masterKey(version);
  const { value } = secrets.read(MASTER, version);
  const sso = ssoKeys.get(value) ?? ed25519PublicKey(deriveSsoSeed(source.master));
  ssoKeys.set(value, sso);
  const keys = Object.entries(deriveHostKeys(source, id, incarnation));
  return {
    incarnation,
    keys: Object.fromEntries(keys.map(([purpose, key]) => [purpose, new SecretBytes('host-key', key)])),
    sso: [sso],
  };
}
