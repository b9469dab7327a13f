/**
 * The list of revoked certificates that the hub signs and distributes to hosts. This file has its format, the hub's
 * rules for which certificates are listed, and the rule by which a host merges a new list with the one that it has. A
 * "final" revocation is permanent, whereas others, such as that of a suspended host, can be lifted.
 */
import * as decode from '../decode.ts';
import type { JsonValue } from '../json.ts';
import { limits } from '../limits.ts';

/**
 * The maximum number of entries that the hub lists. It keeps `crl.pem` below `limits.tokenFileMaxBytes`, and a response
 * below half of its size limit.
 */
export const REVOKED_MAX = 4_000;
/** The kind of the hub's signed statement that carries a list. */
export const REVOCATIONS = 'revocations';
/**
 * How long an entry stays after its certificate has expired. A verifier whose clock is behind would still accept it.
 */
export const REVOKED_KEPT_MS: number = limits.certificateBackdateMaxMs;

/** One entry of the list. A final revocation is never lifted, so a host keeps it even if a restored hub has lost it. */
export type Revoked = readonly [serial: string, notAfterMs: number, isFinal: boolean];

/**
 * An intermediate CA and its CRL, as DER in base64url. `anchor` and `crl` are empty until the intermediate's key has
 * signed them.
 */
export type ListedIssuer = {
  readonly certificate: string;
  readonly anchor: string;
  readonly crl: string;
  /** The public key for verifying JWT-SVIDs, if it differs from the certificate's key. */
  readonly jwtKey?: string;
  /** The CA root's certificate. Absent in lists from hubs before 0.4. */
  readonly root?: string;
  /**
   * Set if the intermediate's key was lost in a restore. While it is `in_use`, some host may not trust the restored
   * authority yet.
   */
  readonly lost?: 'in_use' | 'replaced';
};

export type RevocationList = {
  readonly sequence: number;
  /** The id of the trust bundle that the issuers belong to. */
  readonly bundle: string;
  /** The trusted intermediates, oldest first. */
  readonly issuers: readonly ListedIssuer[];
  readonly revoked: readonly Revoked[];
};

/**
 * `left`: an ephemeral host has left its pool. `replaced`: the host has a higher incarnation, the counter that
 * invalidates its earlier credentials.
 */
export type RevocationReason = 'suspended' | 'evicted' | 'removed' | 'unassigned' | 'left' | 'replaced';

/**
 * Returns whether a healthy fleet causes this kind of revocation all the time. Such revocations are added in batches,
 * and only if the list has room.
 */
export function isRoutineRevocation({ reason }: Revocation): boolean {
  return reason === 'left' || reason === 'replaced';
}

/** The hub's record of an issued certificate. */
export interface IssuedTo {
  readonly serial: string;
  readonly host: string;
  readonly incarnation: number;
  readonly use: string;
  readonly authority: string;
  readonly notAfterMs: number;
}

export interface Revocation extends IssuedTo {
  readonly reason: RevocationReason;
  readonly isFinal: boolean;
}

/** The current state of the host to which a certificate was issued. */
export interface CertificateHolder {
  readonly status: string;
  readonly incarnation: number;
  /**
   * The service identities assigned to the host. `undefined` while the database may be an older copy, which can lack an
   * assignment.
   */
  readonly identities: readonly string[] | undefined;
  /** Whether the host's agent replaces a certificate that it finds on the list. */
  readonly readsList: boolean;
}

/**
 * Decides whether a certificate is revoked, given the state of its host. `listed` is the certificate's entry in the
 * current list. Returns its entry in the next list, or `undefined` if it is not revoked or its revocation is lifted.
 */
export function judgeRevocation(
  certificate: IssuedTo,
  holder: CertificateHolder | 'removed' | 'left',
  listed: Revocation | undefined,
): Revocation | undefined {
  const revoke = (reason: RevocationReason, isFinal: boolean): Revocation => ({ ...certificate, reason, isFinal });
  if (listed?.isFinal === true) return listed;
  if (holder === 'removed') return revoke('removed', true);
  if (holder === 'left') return listed ?? revoke('left', false);
  const { status, incarnation, identities, readsList } = holder;
  if (status === 'unreadable') return listed;
  if (status === 'evicted') return revoke('evicted', true);
  // A host that has certificates, but has yet to join, was removed and added again.
  if (status === 'invited') return revoke('removed', true);
  if (certificate.use.startsWith('service/')) {
    if (identities === undefined && listed !== undefined) return listed;
    if (identities?.includes(`/${certificate.use}`) === false) return revoke('unassigned', readsList);
  }
  if (status === 'suspended') return revoke('suspended', false);
  if (incarnation > certificate.incarnation) return listed ?? revoke('replaced', false);
  return incarnation === certificate.incarnation ? undefined : listed;
}

/**
 * Splits the revocations into the `REVOKED_MAX` that are listed and the rest. Routine revocations are omitted first,
 * and then those whose certificates expire soonest.
 */
export function boundRevocations(all: Iterable<Revocation>): { listed: Revocation[]; omitted: Revocation[] } {
  const isRoutine = (one: Revocation) => Number(isRoutineRevocation(one));
  const sorted = [...all].sort(
    (a, b) => isRoutine(a) - isRoutine(b) || b.notAfterMs - a.notAfterMs || (a.serial < b.serial ? -1 : 1),
  );
  return { listed: sorted.slice(0, REVOKED_MAX), omitted: sorted.slice(REVOKED_MAX) };
}

/**
 * Returns the certificates that a host refuses after it has received the list `next`: those in that list, and the final
 * revocations in its earlier list `held` that have not expired.
 */
export function mergeRevoked(held: readonly Revoked[], next: readonly Revoked[], nowMs: number): readonly Revoked[] {
  const final = held.filter(([, notAfterMs, isFinal]) => isFinal && notAfterMs + REVOKED_KEPT_MS > nowMs);
  const bySerial = new Map([...next, ...final].map((entry) => [entry[0], entry]));
  return [...bySerial.values()].slice(0, HELD_MAX);
}

/** The maximum number of entries that a host keeps. It keeps the file `revoked` below `limits.tokenFileMaxBytes`. */
const HELD_MAX = 7_000;

const der = decode.text(limits.tokenFileMaxBytes);

const listedIssuer: decode.Decoder<ListedIssuer> = decode.object({
  certificate: der,
  anchor: der,
  crl: der,
  jwtKey: decode.optional(der),
  root: decode.optional(der),
  lost: decode.ifOneOf(['in_use', 'replaced']),
});

const revokedEntry = decode.map(decode.anyList(3), ([serial, notAfterMs, isFinal]): Revoked => {
  if (!isSerial(serial)) throw decode.malformed('revoked');
  return [serial, decode.integer()(notAfterMs, 'revoked'), isFinal === true];
});

const revocationList = decode.object({
  sequence: decode.integer(),
  bundle: decode.text(64),
  issuers: decode.list(listedIssuer, limits.trustBundleRoots),
  revoked: decode.list(revokedEntry, HELD_MAX),
});

/** Validates the content of a list, without checking its signature. Throws `malformed_json`. */
export function parseRevocationList(value: JsonValue | undefined): RevocationList {
  return revocationList(value, REVOCATIONS);
}

/** Returns whether the value is a certificate's serial number in lowercase hex. */
export function isSerial(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{2,32}$/.test(value);
}
