/** The certificate authority, and the start of its rotation. */
import { type Static, Type } from 'typebox';
import { count } from '../heartbeat/heartbeat.ts';
import { get, nothing, post } from '../schema/route.ts';
import { fingerprint, pem, sentence, time } from '../schema/text-kinds.ts';
import { rotationStatus, startRotationBody } from '../secrets/rotations.ts';

/** `key`: SHA-256 of the SubjectPublicKeyInfo. */
const certificateRow = Type.Object({ key: fingerprint(), expiresAt: time() });

/** The key of an intermediate that stays in a KMS. */
const kmsUri = sentence(500);

const authorityStatus = Type.Object({
  versions: Type.Array(
    Type.Object({
      version: count(1),
      issuing: Type.Boolean(),
      root: certificateRow,
      intermediate: certificateRow,
      kms: Type.Optional(kmsUri),
    }),
  ),
  /** The trusted roots. */
  bundle: pem(),
});
export type AuthorityStatus = Static<typeof authorityStatus>;

const authorityRequest = Type.Object({
  key: fingerprint(),
  trustDomain: sentence(255),
  request: pem(),
  kms: Type.Optional(kmsUri),
  /** The issuing key is in a KMS, but this one is in the hub. */
  leavesKms: Type.Optional(Type.Boolean()),
});
export type AuthorityRequest = Static<typeof authorityRequest>;

const { reason, exclude, deadline, auto } = startRotationBody.properties;

/** `chain`: the intermediate, then its root. */
const rotateBody = Type.Object({ chain: pem(), reason, exclude, deadline, auto });

export const authorityRoutes = {
  showAuthority: get('operator', '/v1/authority', 'viewer', 'Show the certificate authority', authorityStatus),
  requestAuthority: post(
    'operator',
    '/v1/authority/request',
    'admin',
    'Create the key of the next intermediate CA',
    nothing,
    authorityRequest,
  ),
  requestKmsAuthority: post(
    'operator',
    '/v1/authority/kms-request',
    'admin',
    'Choose a KMS key for the next intermediate CA',
    Type.Object({ kms: kmsUri }),
    authorityRequest,
  ),
  rotateAuthority: post(
    'operator',
    '/v1/authority/rotate',
    'admin',
    'Start a rotation to a signed intermediate CA',
    rotateBody,
    rotationStatus,
  ),
} as const;
