/** Errors of granted names, revocation lists, JWT-SVIDs and sign-on tokens. */
// biome-ignore format: one row, one line
export const identityRows = {
  // --- Names and JWT-SVIDs
  name_invalid: [400, 2, 'The name is neither a DNS name nor an IP address.', 'Use a name such as db.example.com, {host}.example.com or 10.0.0.5, without a wildcard or a port. Use Punycode for other alphabets.'],
  name_reserved: [409, 2, 'The name belongs to the hub, or to a DNS zone that Rollcall reserves for the names of hosts and services.', 'Give the server a name or an address that the hub does not use.'],
  name_not_granted: [404, 1, 'The name is not granted to this host, identity or pool.', 'See `rollcall identity names`.'],
  too_many_names: [409, 2, 'A host, identity or pool can have at most 16 granted names.', 'Remove one with `rollcall identity remove-name HOLDER NAME`.'],
  jwt_svid_unavailable: [503, 3, 'The agent cannot get a JWT-SVID from the hub.', 'The agent’s log shows the cause. The hub must be reachable and up to date, and the host needs a certificate for the identity.', 'retry'],

  // --- Sign-on tokens
  sign_on_unavailable: [409, 3, 'The host has not confirmed a current sign-on key, so it could not verify a token.', 'Its agent must reach the hub first. See `rollcall host show HOST`.', 'retry'],
  sign_on_key_shared: [409, 3, 'The master key was imported and hosts already have it, so they could forge sign-on tokens.', 'Rotate the master key, and retire the imported version: docs/guides/rotate-the-master-key.md.'],
} as const;
