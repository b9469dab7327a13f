/** Signed releases and their rollout to agents. */
import { type Static, Type } from 'typebox';
import { count } from '../heartbeat/heartbeat.ts';
import { nullable } from '../schema/nullable.ts';
import { get, nothing, post, put } from '../schema/route.ts';
import { digits, fingerprint, hostId, releaseData, signature, word } from '../schema/text-kinds.ts';

const releaseName = Type.Object({ version: word(), platform: word() });

/** A piece of the compressed executable. Pieces keep each request within the usual limits of size and time. */
const releasePiece = Type.Object({
  manifest: Type.Object({
    ...releaseName.properties,
    bytes: count(1),
    sha256: fingerprint(),
    packedBytes: count(1),
    packedSha256: fingerprint(),
    signature: signature(),
  }),
  offset: count(),
  data: releaseData(),
});
export type ReleasePiece = Static<typeof releasePiece>;

/** `hosts`: `null` means all hosts. */
const rolloutBody = Type.Object({ version: word(), hosts: nullable(Type.Array(hostId(), { minItems: 1 })) });
export type RolloutBody = Static<typeof rolloutBody>;

const rolloutAnswer = Type.Object({ rollout: nullable(rolloutBody) });

const releaseStatus = Type.Object({
  ...rolloutAnswer.properties,
  releases: Type.Array(releaseName),
  /** Every host in the registry, with the version and the error code that it last reported. */
  hosts: Type.Array(Type.Object({ host: hostId(), version: nullable(word()), problem: nullable(word()) })),
});
export type ReleaseStatus = Static<typeof releaseStatus>;

export const releaseRoutes = {
  downloadRelease: {
    ...get('fleet', '/v1/release', 'host', 'Download a chunk of the release being rolled out', releasePiece),
    query: Type.Object({ ...releaseName.properties, offset: digits() }),
  },
  releaseStatus: get('operator', '/v1/releases', 'viewer', 'Show releases and the version of each host', releaseStatus),
  uploadRelease: post(
    'operator',
    '/v1/releases',
    'admin',
    'Upload a chunk of a release',
    releasePiece,
    Type.Object({ isComplete: Type.Boolean() }),
  ),
  /** `:name` is a version. */
  removeRelease: post(
    'operator',
    '/v1/releases/:name/remove',
    'admin',
    'Delete a release',
    nothing,
    Type.Object({ removed: Type.Array(releaseName) }),
  ),
  startRollout: put('operator', '/v1/rollout', 'admin', 'Ask agents to upgrade', rolloutBody, rolloutAnswer),
  stopRollout: post(
    'operator',
    '/v1/rollout/stop',
    'operator',
    'Stop asking agents to upgrade',
    nothing,
    rolloutAnswer,
  ),
} as const;
