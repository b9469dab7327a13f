/**
 * Parses the JSON bodies of the hub's responses to the agent. Each exported parser takes the raw body, ignores unknown
 * fields, and throws `hub_answer_unusable` if the structure is invalid. The callers verify the signed and encrypted
 * parts, and validate the fields that are marked `unchecked`.
 */

import { RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { MAX_ORDER } from '@rollcall/core/internal/run';
import { listKinds } from '@rollcall/core/internal/signed-lists';
import { parseJson } from '@rollcall/core/json';
import { parseHostId, parseSecretName, parseServiceIdentity } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { PinState } from '@rollcall/protocol';
import type { StatedTime } from '../clock/clock.ts';
import { bundleRoots } from '../identities/trust-bundle.ts';
import { certificateChain } from '../state/certificates.ts';
import { poolMembership } from '../state/durable-state.ts';

const deliveries = decode.anyList(limits.deliveriesPerAnswer);
const statements = decode.anyList(limits.statementsPerAnswer);
const membership = decode.optional(poolMembership);
const secretNames = decode.list(parseSecretName, limits.secretsPerHost);
const serviceIdentities = decode.listOrEmpty(parseServiceIdentity, limits.identitiesPerHost);
const tokenFileNames = decode.listOrEmpty(decode.text(limits.tokenFileNameBytes), limits.tokenFilesPerHost);
/** An id that the agent echoes in its heartbeats. The hub would reject a heartbeat whose id has other characters. */
const repeatedId = decode.matching(/^[\w.:-]+$/, 64);

const pinStates: { readonly [State in PinState]: State } = {
  none: 'none',
  unknown: 'unknown',
  not_accepted: 'not_accepted',
  pinned: 'pinned',
  pending: 'pending',
  unusable: 'unusable',
};

/**
 * The state of the pin, which is the hub's record of this host's public key, and the hub's instructions for that key.
 */
const pinAnswer = decode.object(
  {
    state: decode.oneOf(Object.values(pinStates)),
    /** The fingerprint of the pinned key. */
    fingerprint: decode.optional(decode.text(64)),
    rotate: decode.ifTrue,
    eraseFormer: decode.ifTrue,
    nextSuite: decode.ifOneOf(['x-wing']),
  },
  'pin.',
);

const reencryptionOrder = decode.object({
  secret: decode.text(64),
  program: decode.text(64),
  order: decode.where(decode.integer(), (order) => order <= MAX_ORDER),
});
const turnHolder = decode.object({ id: decode.text(64), host: decode.text(limits.hostIdCharacters) });
const trialRestart = decode.object({ program: decode.text(64), id: repeatedId });
const secretVariable = decode.object({
  secret: decode.text(limits.secretNameCharacters),
  variable: decode.ifValid(decode.matching(/^[A-Za-z_]\w*$/, 64)),
});

const heartbeatAnswer = decode.object({
  nextHeartbeatMs: decode.map(decode.integer(), (ms) =>
    Math.min(limits.heartbeatMaxMs, Math.max(limits.heartbeatMinMs, ms)),
  ),
  pin: pinAnswer,
  time: decode.unchecked,
  timeUnconfirmed: decode.flag,
  sendInventory: decode.ifTrue,
  sendPods: decode.ifTrue,
  deliveries,
  certify: decode.flag,
  statements,
  membership,
  stores: decode.unchecked,
  issuers: decode.unchecked,
  adoptions: decode.unchecked,
  lostTokens: decode.unchecked,
  revocations: decode.unchecked,
  lockouts: decode.unchecked,
  names: decode.unchecked,
  audit: decode.unchecked,
  showLists: (asked) => (Array.isArray(asked) ? listKinds.filter((kind) => asked.includes(kind)) : undefined),
  showCertificates: decode.ifTrue,
  scan: decode.optional(decode.integer()),
  leaked: decode.unchecked,
  lease: decode.optional(decode.object({ fencingNumber: decode.integer(), timeoutMs: decode.integer() }, 'lease.')),
  upgrade: decode.optional(decode.object({ rollout: repeatedId, version: repeatedId }, 'upgrade.')),
  /** The service identities that are assigned to this host. `undefined` if the hub is not sure and sends `null`. */
  identities: (value, what) => (value === null ? undefined : serviceIdentities(value, what)),
  /** Token files whose programs may restart now. */
  restart: tokenFileNames,
  /** The subset of `restart` whose programs must restart even if draining them fails. */
  urgentRestart: tokenFileNames,
  /**
   * The ids of the programs that have a restart slot, and so may restart now. Absent if the hub grants no such slots.
   */
  turns: decode.optional(tokenFileNames),
  turnHolders: decode.optional(decode.list(turnHolder, limits.tokenFilesPerHost)),
  trials: decode.optional(decode.list(trialRestart, limits.tokenFilesPerHost)),
  cutovers: decode.optional(tokenFileNames),
  reencrypt: decode.optional(decode.list(reencryptionOrder, limits.tokenFilesPerHost)),
  variables: decode.map(decode.listOrEmpty(secretVariable, limits.tokenFilesPerHost), (all) =>
    all.length === 0 ? undefined : new Map(all.map(({ secret, variable }) => [secret, variable ?? null])),
  ),
  readsProofs: decode.flag,
  issued: decode.unchecked,
  testLogins: decode.optional(decode.object({ secrets: secretNames, withinMs: decode.integer(0) })),
});

/** Parses the response to a heartbeat. The interval until the next heartbeat is clamped to the allowed range. */
export const parseHeartbeatAnswer = parserOf(
  decode.map(heartbeatAnswer, ({ pin, time, timeUnconfirmed, readsProofs, issued, ...answer }) => ({
    ...answer,
    time: readTime(time, !timeUnconfirmed),
    pin: pin.state,
    ...(pin.fingerprint !== undefined && { pinned: pin.fingerprint }),
    ...(pin.rotate && { rotateKey: true }),
    ...(pin.eraseFormer && { eraseFormerKeys: true }),
    ...(pin.nextSuite && { nextSuite: pin.nextSuite }),
    // Only a hub that reads proofs lists the host's secrets that have an issuer.
    ...(readsProofs && { issued: secretNames(issued ?? [], 'issued') }),
  })),
);

/** Returns the hub's time, or `undefined` if it is unreadable, so that the rest of the response is still applied. */
function readTime(text: unknown, isConfirmed: boolean): StatedTime | undefined {
  const hubMs = typeof text === 'string' ? Date.parse(text) : Number.NaN;
  return Number.isNaN(hubMs) ? undefined : { hubMs, isConfirmed };
}

const joinAnswer = decode.object({
  /** The id that the hub derived from a JWT. */
  host: decode.optional(parseHostId),
  trustDomain: decode.text(255),
  bundle: bundleRoots,
  membership,
  deliveries,
  certify: decode.flag,
  /** Present if a certificate was requested and issued. */
  certificate: decode.optional(certificateChain),
});

/** Parses the response to a join, which registers this host with the hub. */
export const parseJoinAnswer = parserOf(decode.map(joinAnswer, ({ bundle, ...rest }) => ({ ...rest, roots: bundle })));

/** Parses the response to a request for the hub's signed time. */
export const parseTimeAnswer = parserOf(decode.object({ signedTime: decode.unchecked, statements }));

/** Returns the encrypted challenge. Only decrypting it shows whether it is meant for this host. */
export const parseChallengeAnswer = parserOf(decode.field('challenge', decode.anyObject));

/** Parses the response to a proof that this host possesses its host key. */
export const parseKeyProofAnswer = parserOf(
  decode.object({ attempt: decode.bytes(16), fingerprint: decode.text(64), deliveries, membership }),
);

/** Returns the issued certificate chain in DER, with the leaf first. */
export const parseCertificateAnswer = parserOf(decode.field('certificate', certificateChain));

/** Returns the CA roots in the hub's trust bundle. */
export const parseTrustBundle = parserOf(bundleRoots);

/** Returns a parser that decodes a JSON body, and throws `hub_answer_unusable` if the body is invalid. */
function parserOf<T>(decoder: decode.Decoder<T>): (body: Uint8Array) => T {
  return (body) => {
    try {
      return decoder(parseJson(body), 'answer');
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      const what = error.details['what'];
      const reason = typeof what === 'string' ? what : error.code;
      throw new RollcallError('hub_answer_unusable', { reason }, { cause: error });
    }
  };
}
