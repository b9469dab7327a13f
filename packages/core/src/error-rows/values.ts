/** Errors of values and files that users supply. */
// biome-ignore format: one row, one line
export const valueRows = {
  // --- Invalid values
  malformed_json: [400, 2, 'Invalid JSON.', 'Check that this is the right file or body. It must be one JSON document without duplicate keys, with only integers below 2^53.'],
  malformed_host_id: [400, 2, 'Invalid host id.', 'Use 1 to 128 characters of A-Z a-z 0-9 . _ -, starting and ending with a letter or digit.'],
  malformed_host_pattern: [400, 2, 'Invalid host pattern.', 'Use host ids and ranges: web-[1-40],db-[01-12]. At most 10,000 hosts.'],
  malformed_participant: [400, 2, 'Invalid host or caller name.', 'Use a host id, `all` for every host, or caller:NAME for a caller that is not a host. A rotation can also exclude services: HOST/NAME or verifier:NAME.'],
  malformed_verifier_url: [400, 2, 'Invalid verifier URL.', 'Use https://, without a user name or password. For a service without TLS, run an agent on its host.'],
  malformed_secret_name: [400, 2, 'Invalid secret name.', 'Use 1 to 64 characters of a-z 0-9 -. The name `constructor` is reserved.'],
  malformed_auth_method: [400, 2, 'Unknown auth method.', 'Use shared-token, host-token or mtls.'],
  malformed_token: [400, 2, 'Invalid token.', 'Copy the whole token. Its prefix or its checksum is wrong.'],
  malformed_key: [400, 2, 'Invalid key.', 'A key must have the length that its algorithm (suite) requires, be canonically encoded, and contain no low-order point.'],
  malformed_time: [400, 2, 'Invalid time.', 'Use a duration (90s, 1h30m, 7d). An option that takes a time also accepts a date (2026-01-31), or a time with its zone (2026-01-31T14:00Z).'],
  malformed_file: [400, 2, 'The file has unexpected contents.', 'Check that this is the right file. For a hub-root file, copy hub-root.json from the data directory of the hub.'],
  byte_order_mark: [400, 2, 'The file starts with a UTF-8 byte-order mark.', 'Save the file without the mark, or upgrade Rollcall. Only older releases reject the mark.'],
  path_unusable: [400, 2, 'A path cannot be used.', 'Check the path, and the owner and mode of its directories.'],
  weak_secret: [400, 2, 'The value is too short for a secret.', 'A master key requires at least 32 bytes, and a shared token at least 22 characters. To import a shorter token that is already in use, add --weak.'],
  // --- Declarations
  declaration_invalid: [400, 2, 'Invalid declaration.', 'See `rollcall secret declare --help`.'],
  declaration_unsupported: [409, 1, 'The declaration does not apply to this kind of secret.', 'The master key cannot have a declaration. For a credential with an issuer or with fields, the use is always `sent`, and you cannot set a format.'],
  declaration_scheduled: [409, 1, 'The secret has a rotation schedule that could not run with this declaration.', 'Remove the schedule first: `rollcall rotation unschedule SECRET`.'],
  declaration_unconfirmed: [409, 1, 'With this --use, the hub destroys old versions 30 days after they were disabled. Data that needs those versions becomes unreadable.', 'If nothing needs the old versions, run `rollcall secret declare SECRET --use USE --yes`.'],
  declaration_ignored: [409, 1, 'The hub ignored the declaration, because its release is too old to support declarations.', 'Upgrade the hub, then run `rollcall secret declare SECRET`.'],
  format_invalid: [400, 2, 'Invalid format.', 'Use keep, rcf, uuid, hex:BYTES, base64:BYTES, base64url:BYTES, alphanumeric:LENGTH or chars:LENGTH:ALPHABET, with a size up to 512. A prefix goes first, as in whsec_+base64:24. See docs/reference/formats.md.'],
  format_guessable: [400, 2, 'Values of this format could be guessed.', 'A format must produce at least 120 random bits and 22 characters. Declare a longer format, such as `--format hex:32` or `--format alphanumeric:32`.'],
} as const;
