/**
 * `POST /v1/challenge` and `POST /v1/certificates`: a host proves possession of its pinned key to get a certificate.
 */
import { type Static, Type } from 'typebox';
import {
  certificate,
  certificateUse,
  challengeId,
  ciphertext,
  hostId,
  kemBytes,
  proof,
  time,
  word,
} from './text-kinds.ts';

export const challengeBody = Type.Object({
  host: hostId(),
  /** What the proof will authorize. */
  purpose: Type.Union([Type.Literal('certificate'), Type.Literal('recovery'), Type.Literal('continuity')]),
  /** `x-wing` if the caller can answer for keys of both suites. Absent if it knows only X25519. */
  suite: Type.Optional(word()),
});
export type ChallengeBody = Static<typeof challengeBody>;

export const challengeAnswer = Type.Object({
  /** Unknown hosts get a challenge too, which is indistinguishable without the private key. */
  challenge: Type.Object({ id: challengeId(), purpose: word(), enc: kemBytes(), ct: ciphertext() }),
});
export type ChallengeAnswer = Static<typeof challengeAnswer>;

export const certificateBody = Type.Object({
  host: hostId(),
  /** The challenge id. */
  id: challengeId(),
  answer: proof(),
  /** PKCS #10 DER. */
  csr: certificate(),
  use: certificateUse(),
  /** The host's time, so that the hub never issues a certificate that the host considers invalid. */
  sentAt: time(),
});
export type CertificateBody = Static<typeof certificateBody>;

/** DER in base64url, leaf first, without the root. */
export const certificateChain = Type.Array(certificate(), { minItems: 1 });

export const certificateAnswer = Type.Object({ certificate: certificateChain });
export type CertificateAnswer = Static<typeof certificateAnswer>;
