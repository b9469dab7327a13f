/** Every key of the table `meta`, by what it belongs to. The rows of a secret or a rotation are deleted with it. */

export type MetaKey = KeyOfHub | `${KeyedKind} ${string}`;

/** `lifted` is a resumed host or an enabled version, keyed by change number. `compromise` is keyed by host id. */
export type KeyedKind = (typeof kindsOfSecret)[number] | (typeof kindsOfRotation)[number] | 'lifted' | 'compromise';

/** Keyed by the name of a secret. */
export const kindsOfSecret = [
  /** Unverified items that operators have accepted. */
  'accepted',
  /** The Kubernetes Secrets that may have it. This row can exist before the secret. */
  'adoption',
  /** See `legacy/caller-lists.ts` for these three. */
  'callers',
  'lost_callers',
  'recent_callers',
  /** The state of its newest cutover. */
  'cutover',
  /** Its use and its format. */
  'declaration',
  /** The evidence of hosts that have left their pools. */
  'departures',
  /** Stores and services that depend on it, and that no agent reports any more. */
  'orphans',
  /** Copies that an operator has dismissed. */
  'dismissed',
  /** Digests by which agents recognize its destroyed versions in a store. */
  'destroyed_tokens',
  /** Which of its versions an evicted host or an attacker may know. */
  'exposure',
  'issuer',
  /** For a key: since when nothing writes with its retiring version, and who may re-encrypt. */
  'key_ending',
  /** Fingerprints by which the scan recognizes its leaked versions. */
  'leaked_tokens',
  /** Versions below this number may have leaked in a period that a restore has lost. */
  'lost_history',
  /** Whether the old values that an operator has replaced are revoked. */
  'old_values',
  'owners',
  'policy',
  /** How often hosts have returned to the old version in its newest rotation. */
  'returns',
  /** The record of its callers. */
  'rhythms',
  /** When it is rotated. */
  'rotation_schedule',
  /** When an operator last requested a scan. */
  'scan',
  /** When it is rehearsed. */
  'schedule',
  /** The last rotation that its schedule started. */
  'scheduled_run',
  /** See `legacy/old-setups.ts`. */
  'strict_readers',
  /** The environment variable that it was imported from. */
  'variable',
  /** Its verifiers without an agent. */
  'verifiers',
] as const;

/** Keyed by the id of a rotation. */
export const kindsOfRotation = [
  /** The hosts that its deadline locked out. */
  'cut_off',
  /** The pool hosts that left or expired while it ran. */
  'departed_hosts',
  /** The evidence of its phases so far, until it ends. */
  'phase_ends',
  /** The terms and the report of a rehearsal. */
  'rehearsal',
  /** Present if it had finished before its rollback. */
  'reopened',
  /** Present if an operator has supplied its new value. */
  'supplied',
  /** Once it is done: the reasons why it is not verified, if any. */
  'verification',
] as const;

export type KeyOfHub =
  | 'trust_domain'
  | 'kek_fingerprint'
  | 'epoch'
  /** See `fleet/hosts/unused-incarnation.ts`. Absent until the first restore. */
  | 'unused_incarnation'
  /** See `fleet/pools/purged-hosts.ts`. */
  | 'purged_hosts'
  /** See `fleet/pools/lost-hosts.ts`. */
  | 'lost_hosts'
  | 'clock'
  | 'job_lease'
  | 'hub_root'
  | 'listen'
  /** The id of the recording period, written on clean shutdown. See `secrets/evidence/evidence.ts`. */
  | 'recorder'
  | 'trust_record'
  /** Rejections that the database had lost, from the trust records of the replicas. */
  | 'shared_trust_record'
  /** See `continuity/trust-changes/removed-grants.ts`. */
  | 'removed_grants'
  | 'rollout'
  /** What the hub has applied of the Helm chart's values. */
  | 'chart'
  /** See `legacy/upgraded-secrets.ts`. */
  | 'upgraded_secrets'
  /** See `legacy/old-hub.ts`. */
  | 'strict_dependents'
  /** See `keys/revocations/live-revocations.ts`. */
  | 'revocations'
  /** Present once the hub has issued a JWT-SVID. */
  | 'jwts_issued'
  /** See `keys/authority/issued-jwts.ts`. */
  | 'jwt_key_fetches'
  /** When the certificates that a restore may have lost have expired. */
  | 'lost_certificates_until'
  /** The size and the newest hashes of the audit log's tree. */
  | 'audit_tree'
  /** The last audit reset, as the hub root signed it. */
  | 'audit_reset'
  /** How far the audit log is archived. */
  | 'audit_archive'
  /** Announced and undelivered events. */
  | 'webhook'
  /** See `keys/certificates/spare-certificate.ts`. */
  | 'spare_certificate'
  /** The key of the next intermediate, or its place in a KMS; encrypted. */
  | 'authority_request';
