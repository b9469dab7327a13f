/**
 * Lists every key of `meta`, the hub's key-value table. A key is either a fixed name for a fact about the whole hub, or
 * `KIND ID`, where the id is usually a secret's name or a rotation's id. The rows of a secret or rotation are deleted
 * together with it. `records.ts` provides typed access to the values.
 */

export type MetaKey = KeyOfHub | `${KeyedKind} ${string}`;

/**
 * The first word of a key that contains an id. `lifted` records a resumed host or a re-enabled version, and its id is a
 * change number. The id of `compromise` is a host id.
 */
export type KeyedKind = (typeof kindsOfSecret)[number] | (typeof kindsOfRotation)[number] | 'lifted' | 'compromise';

/** The kinds of rows whose id is the name of a secret. */
export const kindsOfSecret = [
  /** Unverified items that operators have accepted. */
  'accepted',
  /**
   * The Kubernetes Secrets from which the hub may adopt the secret's value. This row can exist before the secret does.
   */
  'adoption',
  /** This kind and the next two are caller lists of releases up to 0.4.0. See `legacy/caller-lists.ts`. */
  'callers',
  'lost_callers',
  'recent_callers',
  /** The state of the secret's newest cutover. */
  'cutover',
  /** The secret's declared use and format. */
  'declaration',
  /** The evidence of hosts that have left their pools. */
  'departures',
  /** Stores and services that depend on the secret, but that no agent reports any more. */
  'orphans',
  /** Copies of the secret that a scan has found and an operator has dismissed. */
  'dismissed',
  /** Digests by which agents recognize the secret's destroyed versions in a store. */
  'destroyed_tokens',
  /** The versions of the secret that an evicted host or an attacker may know. */
  'exposure',
  'issuer',
  /** For a key: since when no program has written with the version that is being retired, and who may re-encrypt. */
  'key_ending',
  /** Fingerprints by which the scan recognizes the secret's leaked versions. */
  'leaked_tokens',
  /** A version number. Lower versions may have leaked during a period whose history was lost in a restore. */
  'lost_history',
  /** Whether the old values that an operator has replaced are revoked. */
  'old_values',
  'owners',
  'policy',
  /** How often hosts have returned to the old version during the secret's newest rotation. */
  'returns',
  /** The secret's callers and their call histories. */
  'rhythms',
  /** The schedule for rotations. */
  'rotation_schedule',
  /** When an operator last requested a scan. */
  'scan',
  /** The schedule for rehearsals. */
  'schedule',
  /** The last rotation that the schedule started. */
  'scheduled_run',
  /** Present if release 0.6.0 or later created the secret. See `legacy/old-setups.ts`. */
  'strict_readers',
  /** The environment variable that the secret was imported from. */
  'variable',
  /** The secret's verifiers that have no agent. */
  'verifiers',
] as const;

/** The kinds of rows whose id is the id of a rotation. */
export const kindsOfRotation = [
  /** The hosts that the rotation's deadline locked out. */
  'cut_off',
  /** The pool hosts that left or expired during the rotation. */
  'departed_hosts',
  /** The evidence for the phases that have finished so far. It is stored only until the rotation finishes. */
  'phase_ends',
  /** The terms and the report of a rehearsal. */
  'rehearsal',
  /** Present if the rotation had already finished before it was rolled back. */
  'reopened',
  /** Present if an operator supplied the new value. */
  'supplied',
  /** For a finished rotation: the reasons why it is not verified, if there are any. */
  'verification',
] as const;

/** The keys of the rows that describe the hub as a whole. */
export type KeyOfHub =
  | 'trust_domain'
  | 'kek_fingerprint'
  | 'epoch'
  /**
   * A number above all incarnations that a restore may have lost. Absent until the first restore. See
   * `fleet/hosts/unused-incarnation.ts`.
   */
  | 'unused_incarnation'
  /** The highest counters that any purged host had. See `fleet/pools/purged-hosts.ts`. */
  | 'purged_hosts'
  /** The last restore, for readmitting pool hosts that the backup lacked. See `fleet/pools/lost-hosts.ts`. */
  | 'lost_hosts'
  | 'clock'
  | 'job_lease'
  | 'hub_root'
  | 'listen'
  /** The id of the recording period, written on clean shutdown. See `secrets/evidence/evidence.ts`. */
  | 'recorder'
  /** Present once the hub has written a trust record file, so that it can detect a missing file. */
  | 'trust_record'
  /** Rejections that the database had lost, from the trust records of the replicas. */
  | 'shared_trust_record'
  /** Verifier URLs and assignments that operators have removed. See `continuity/trust-changes/removed-grants.ts`. */
  | 'removed_grants'
  | 'rollout'
  /** The values from the Helm chart that the hub has applied. */
  | 'chart'
  /** The shared tokens that existed at an upgrade from 0.2.0 or earlier. See `legacy/upgraded-secrets.ts`. */
  | 'upgraded_secrets'
  /** Present if a release later than 0.3.0 created the hub. See `legacy/old-hub.ts`. */
  | 'strict_dependents'
  /** The certificate revocation list. See `keys/revocations/live-revocations.ts`. */
  | 'revocations'
  /** Present once the hub has issued a JWT-SVID. */
  | 'jwts_issued'
  /** Whether a verifier without an agent may have fetched the JWT-SVID key. See `keys/authority/issued-jwts.ts`. */
  | 'jwt_key_fetches'
  /** The time by which all certificates that a restore may have lost have expired. */
  | 'lost_certificates_until'
  /** The size and the newest hashes of the audit log's tree. */
  | 'audit_tree'
  /** The last audit reset, as the hub root signed it. */
  | 'audit_reset'
  /** How far the audit log is archived. */
  | 'audit_archive'
  /** The events that the notification webhook has announced, and those that it has not delivered yet. */
  | 'webhook'
  /** The certificate chain for the hub's next TLS key. See `keys/certificates/server-certificate.ts`. */
  | 'spare_certificate'
  /** The private key of the next intermediate CA, or its location in a KMS. The value is encrypted. */
  | 'authority_request';
