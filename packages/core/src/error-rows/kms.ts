/** Errors of keys in a KMS, and of archives of the audit log. */
// biome-ignore format: one row, one line
export const kmsRows = {
  // --- Keys in a KMS
  kms_uri_invalid: [400, 2, 'The URI does not identify a KMS key.', 'Use one of the forms in docs/operations/kms.md.'],
  kms_unavailable: [503, 1, 'The hub’s KMS is unreachable, too slow, or rate limiting requests.', 'Unseal Vault, or check the KMS, its quota and the hub’s network, then try again. If the KMS is permanently lost, see docs/operations/kms.md#if-the-kms-key-is-lost.', 'retry'],
  kms_refused: [503, 1, 'The hub’s KMS refused to use the key.', 'Check the credentials of the hub, and that the key exists and is enabled. If the key is lost, see docs/operations/kms.md#if-the-kms-key-is-lost.', 'retry'],
  kms_key_unsuitable: [400, 2, 'This KMS key cannot be used for the next intermediate CA certificate.', 'Create a new ECDSA P-256 or P-384 key, or a new version of one, and repeat `rollcall authority request --kms URI`.'],
  recovery_key_wrong: [400, 2, 'The recovery key cannot decrypt this file.', 'Use the recovery key that the hub had when the file was written. A hub without a KMS has no recovery key, so use your copy of its key-encryption key file instead.'],
  // --- Archives of the audit log
  audit_archive_too_recent: [403, 2, 'Remote operators cannot archive records of the last 7 days.', 'Use --before 7d or more, or run the command on the machine of the hub.'],
  audit_archive_outdated: [409, 1, 'The audit log no longer matches this archive, so the hub deleted nothing.', 'Another archive was created in the meantime, or the hub was restored. Repeat `rollcall audit archive FILE` with a new file.'],
} as const;
