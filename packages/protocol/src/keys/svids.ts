/** Revocation lists, granted names and JWT-SVIDs. The routes are merged into `routes`. */
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { trustBundle } from '../fleet/join.ts';
import { count } from '../heartbeat/host-reports.ts';
import { get, post } from '../schema/route.ts';
import {
  certificateUse,
  challengeId,
  fingerprint,
  hostId,
  networkAddress,
  proof,
  publicKey,
  sentence,
  shownOnce,
  time,
  word,
} from '../schema/text-kinds.ts';
import { AUDIENCE } from './audience.ts';

/** For each host, identity and pool. */
export const GRANTED_NAMES_MAX = 16;

const revocationsAnswer = Type.Object({
  certificates: Type.Array(
    Type.Object({ serial: word(), host: hostId(), use: certificateUse(), reason: word(), expiresAt: time() }),
  ),
  /** Revoked certificates that do not fit on the list, apart from those of hosts that have left a pool or rejoined. */
  omitted: count(),
  /** After a restore: until this time, certificates that the hub does not know may be valid. */
  incompleteUntil: Type.Optional(time()),
  /** `false` while the authority's key has not signed the current CRL. */
  isCrlCurrent: Type.Boolean(),
  /** The number of hosts whose programs have the current list. */
  current: count(),
  /** `state` is `offline`, `outdated`, `reloading` or `unreported`. */
  lacking: Type.Array(Type.Object({ host: hostId(), state: word() })),
});
export type RevocationsAnswer = Static<typeof revocationsAnswer>;

/** A host id, `/service/NAME` or `pool:NAME`. */
const holder = () => sentence(limits.hostIdCharacters);
const namesAnswer = Type.Object({ names: Type.Array(Type.Object({ holder: holder(), name: networkAddress() })) });
export type NamesAnswer = Static<typeof namesAnswer>;

const namesBody = Type.Object({
  holder: holder(),
  names: Type.Array(networkAddress(), { minItems: 1, maxItems: limits.certificateNames }),
});
export type NamesBody = Static<typeof namesBody>;

const jwtBody = Type.Object({
  host: hostId(),
  id: challengeId(),
  answer: proof(),
  use: certificateUse(),
  audience: Type.String({ kind: 'sentence', maxLength: 255, pattern: AUDIENCE.source }),
});
export type JwtBody = Static<typeof jwtBody>;

const jwtAnswer = Type.Object({ token: shownOnce(), lifetimeMs: count(1) });
export type JwtAnswer = Static<typeof jwtAnswer>;

const jwk = Type.Object({
  kty: Type.Literal('EC'),
  crv: word(),
  x: publicKey(),
  y: publicKey(),
  kid: fingerprint(),
  alg: word(),
  use: word(),
});
const jwks = Type.Object({ keys: Type.Array(jwk) });
const spiffeBundle = Type.Object({
  ...trustBundle.properties,
  keys: Type.Array(Type.Union([trustBundle.properties.keys.items, jwk])),
});
const discovery = Type.Object({
  issuer: networkAddress(),
  jwks_uri: networkAddress(),
  response_types_supported: Type.Array(word()),
  subject_types_supported: Type.Array(word()),
  id_token_signing_alg_values_supported: Type.Array(word()),
});

// biome-ignore format: one route, one line
export const svidRoutes = {
  showRevocations: get('operator', '/v1/revocations', 'viewer', 'List revoked certificates, and the hosts that do not have the revocation list', revocationsAnswer),
  listNames: get('operator', '/v1/names', 'viewer', 'List granted DNS names and IP addresses', namesAnswer),
  grantNames: post('operator', '/v1/names/add', 'admin', 'Grant DNS names and IP addresses', namesBody, namesAnswer),
  removeNames: post('operator', '/v1/names/remove', 'admin', 'Remove granted names', namesBody, namesAnswer),
  issueJwt: post('fleet', '/v1/jwts', 'self-proving', 'Get a JWT-SVID with a proof of the host key', jwtBody, jwtAnswer),
  jwks: get('fleet', '/v1/jwks', 'public', 'Get the keys that sign JWT-SVIDs', jwks),
  spiffeBundle: get('fleet', '/v1/spiffe-bundle', 'public', 'Get the roots and the keys that sign JWT-SVIDs', spiffeBundle),
  jwtDiscovery: get('fleet', '/.well-known/openid-configuration', 'public', 'Get the issuer of JWT-SVIDs', discovery),
} as const;
