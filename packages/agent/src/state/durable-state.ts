/**
 * Defines, encodes and parses the agent's state that survives a restart: the host's identity, trust roots, host keys
 * and assignments. It is a single value so that it is written atomically. `persist.ts` writes it, and `load.ts` reads
 * it.
 *
 * A host key is the key pair to which the hub encrypts this host's secrets. An assignment lists the versions of a
 * secret that the host should accept and send. A statement is a message that the hub has signed.
 */

import { encodeBase64url } from '@rollcall/core/bytes';
import * as decode from '@rollcall/core/internal/decode';
import type { ListKind } from '@rollcall/core/internal/signed-lists';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { parseHostId, parseRevocationList, parseSecretName, type RevocationList } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { type Assignment, encodeAssignment, HostKeyPair, isHostKeySuite, parseAssignment } from '@rollcall/core/seal';
import { certificateDer, encodeCertificates, parseCertificates, requestDer } from './certificates.ts';
import { encodeWitness, storedWitness } from './witness.ts';

/** What a host needs to rejoin its pool, the named group of hosts that it joined. */
export type Membership = ReturnType<typeof poolMembership>;
export const poolMembership = decode.object({
  pool: parseSecretName,
  /** The hub's signed proof that this host belongs to the pool. It is opaque to the agent. */
  ticket: decode.text(limits.statementMaxBytes),
  /** Tells the hub whether the ticket is current. */
  stamp: decode.optional(decode.text(200)),
  /**
   * Why the host is currently not a member. `stopped`: it left when its agent stopped. `forgotten`: the hub has told it
   * to join again.
   */
  away: decode.ifOneOf(['stopped', 'forgotten']),
});

const keyBytes = decode.bytes(32);
const nonceBytes = decode.bytes(16);
const hexDigest = decode.matching(/^[0-9a-f]{64}$/, 64);

export const hubAddresses = decode.list(decode.text(limits.hubAddressCharacters), limits.hubAddresses);

/** Identifies the trust bundle (the set of trusted CA roots) that the hub has signed. */
export const bundleMark = decode.object({
  // Heartbeats repeat the id, and the hub would reject one with other characters.
  id: parseSecretName,
  /** The certificate of the intermediate CA that issues certificates. */
  issuer: certificateDer,
});

/** Time of the last accepted statement of one kind. The agent accepts only later statements. */
export type StatementTime = Omit<ReturnType<typeof statementTime>, 'kind'>;
const statementTime = decode.object(
  {
    kind: parseSecretName,
    /** The serial of the hub key that signed the statement. */
    serial: decode.integer(),
    epoch: decode.integer(0),
    timeMs: decode.integer(0),
    /** The sequence number of a trust bundle. */
    sequence: decode.ifValid(decode.integer(Number.MIN_SAFE_INTEGER)),
  },
  'statements.',
);

/**
 * A join request that has not completed yet. It is stored before it is sent, so that the agent repeats the same request
 * after a crash.
 */
export type PendingJoin = ReturnType<typeof pendingJoin>;
const pendingJoin = decode.object(
  {
    /** SHA-256 of the token's text. */
    token: hexDigest,
    hubs: hubAddresses,
    instance: nonceBytes,
    proof: keyBytes,
    /** The fingerprint of the key that the proof covers, if that is not the current key. */
    hostKey: decode.optional(hexDigest),
    /** The listener certificate request that the proof covers, if any. Its key is in `certificates`. */
    csr: decode.optional(requestDer),
  },
  'joining.',
);

const hostKeyPair = decode.map(decode.object({ suite: decode.unchecked, private: keyBytes }, 'hostKeys.'), (key) => {
  if (!isHostKeySuite(key.suite)) throw decode.malformed('hostKeys.suite');
  return new HostKeyPair(key.suite, key.private);
});

/** The hub key and the epoch of the statement that signed a list. */
const signer = { hubKeySerial: decode.integer(), epoch: decode.integer() };
const signedList = decode.optional(
  decode.object({ ...signer, sequence: decode.integer(), json: decode.text(limits.responseMaxBytes) }),
);

/** The hub's latest revocation list. It never expires, and stays in force until a newer one replaces it. */
export type HeldRevocations = RevocationList & decode.Decoded<typeof signer>;
const heldRevocations: decode.Decoder<HeldRevocations> = (value, what) => ({
  ...parseRevocationList(value),
  ...decode.object(signer)(value, what),
});

export interface DurableState extends ReturnType<typeof durableState> {}
const durableState = decode.object({
  host: parseHostId,
  /** The hub's public root key, as raw Ed25519 bytes. The state is valid only for the hub with this root. */
  hubRoot: keyBytes,
  trustDomain: decode.text(255),
  /** The hub's base addresses, in the order in which they are tried. */
  hubs: hubAddresses,
  /** The addresses from the hub's latest statement that had any. */
  advertised: decode.optional(hubAddresses),
  /** The addresses of earlier lists, kept until the agent has reached the hub through `advertised`. */
  formerHubs: decode.optional(hubAddresses),
  /** SHA-256 SPKI hashes of the hub's known TLS keys: first from the operator, later from signed statements. */
  knownSpki: decode.list(keyBytes, limits.hubAddresses),
  /** The fleet's certificate authorities. Empty until first contact. */
  roots: decode.list(certificateDer, limits.trustBundleRoots),
  /** The trust bundle that `roots` came from. Absent until the hub has signed these roots. */
  bundle: decode.optional(bundleMark),
  /** The incarnation configured for a host that starts from a master key. An assignment overrides it. */
  incarnation: decode.optional(decode.integer()),
  /**
   * The host keys, with the current one first. An empty list is a parse error, so that a state without a key is not
   * mistaken for a host that needs a new one.
   */
  hostKeys: decode.nonEmpty(decode.list(hostKeyPair, limits.hostKeysPerHost)),
  /**
   * The number of completed recoveries and key rotations; 0 if absent. The hub detects a copied disk by its outdated
   * counter.
   */
  counter: decode.optional(decode.integer()),
  /**
   * An unfinished recovery or key rotation, which the hub may have counted already. `nextKey` is the fingerprint of a
   * key in `hostKeys`.
   */
  proving: decode.optional(decode.object({ attempt: nonceBytes, nextKey: decode.optional(hexDigest) }, 'proving.')),
  assignments: decode.map(decode.list(parseAssignment, limits.secretsPerHost), bySecret),
  /**
   * The secrets that have an issuer, such as database logins and API keys. The agent does not accept their values as
   * tokens from callers.
   */
  issued: decode.optional(decode.list(parseSecretName, limits.secretsPerHost)),
  /** Highest serial of a hub key that was accepted; 0 before the first. */
  hubKeySerial: decode.integer(0),
  statements: decode.map(decode.list(statementTime, limits.statementsPerAnswer), byKind),
  /** SHA-256 of each join token that was redeemed, oldest first. */
  redeemed: decode.list(hexDigest, limits.redeemedTokensKept),
  membership: decode.optional(poolMembership),
  joining: decode.optional(pendingJoin),
  certificates: parseCertificates,
  revocations: decode.optional(heldRevocations),
  /** The hub's latest lists with their signatures. A hub that was restored from a backup asks for them. */
  signedLists: decode.optional(
    decode.object({ revocations: signedList, lockouts: signedList } satisfies Record<ListKind, unknown>),
  ),
  /** What the agent has verified of the hub's audit log. */
  audit: decode.optional(storedWitness),
});

/**
 * Serializes the state, including its secrets and private keys. Throws if the result would not parse, so that an
 * unreadable state never replaces a readable one.
 */
export function encodeDurableState(state: DurableState): JsonObject {
  const encoded = {
    host: state.host,
    hubRoot: encodeBase64url(state.hubRoot),
    trustDomain: state.trustDomain,
    hubs: state.hubs,
    ...(state.advertised === undefined ? {} : { advertised: state.advertised }),
    ...(state.formerHubs === undefined ? {} : { formerHubs: state.formerHubs }),
    knownSpki: state.knownSpki.map(encodeBase64url),
    roots: state.roots.map(encodeBase64url),
    ...(state.bundle === undefined
      ? {}
      : { bundle: { id: state.bundle.id, issuer: encodeBase64url(state.bundle.issuer) } }),
    ...(state.incarnation === undefined ? {} : { incarnation: state.incarnation }),
    hostKeys: state.hostKeys.map((pair) => ({
      suite: pair.suite,
      private: encodeBase64url(pair.private.reveal()),
    })),
    ...(state.counter === undefined ? {} : { counter: state.counter }),
    ...(state.proving === undefined
      ? {}
      : { proving: { ...state.proving, attempt: encodeBase64url(state.proving.attempt) } }),
    assignments: [...state.assignments.values()].map(encodeAssignment),
    ...(state.issued === undefined ? {} : { issued: state.issued }),
    hubKeySerial: state.hubKeySerial,
    statements: [...state.statements].map(([kind, time]) => ({ kind, ...time })),
    redeemed: state.redeemed,
    ...(state.membership && { membership: state.membership }),
    ...(state.joining === undefined ? {} : { joining: encodeJoining(state.joining) }),
    certificates: encodeCertificates(state.certificates),
    ...(state.revocations === undefined ? {} : { revocations: state.revocations }),
    ...(state.signedLists === undefined ? {} : { signedLists: state.signedLists }),
    ...(state.audit === undefined ? {} : { audit: encodeWitness(state.audit) }),
  };
  parseDurableState(encoded);
  return encoded;
}

/** Parses the result of `encodeDurableState`. Throws on the first invalid field, without including its value. */
export function parseDurableState(value: JsonValue): DurableState {
  return durableState(value, 'state');
}

function encodeJoining({ token, hubs, instance, proof, hostKey, csr }: PendingJoin): JsonObject {
  return {
    token,
    hubs,
    instance: encodeBase64url(instance),
    proof: encodeBase64url(proof),
    ...(hostKey === undefined ? {} : { hostKey }),
    ...(csr === undefined ? {} : { csr: encodeBase64url(csr) }),
  };
}

/** Indexes the assignments by secret. Throws `malformed_json` if a secret appears twice. */
function bySecret(assignments: readonly Assignment[]): ReadonlyMap<string, Assignment> {
  const all = new Map(assignments.map((assignment) => [assignment.secret, assignment]));
  if (all.size !== assignments.length) throw decode.malformed('assignments');
  return all;
}

function byKind(times: readonly ReturnType<typeof statementTime>[]): ReadonlyMap<string, StatementTime> {
  return new Map(times.map(({ kind, ...time }) => [kind, time]));
}
