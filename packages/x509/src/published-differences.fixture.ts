/** Published cases in which Rollcall's verdict differs, with that verdict and the reason. */
export const differences: readonly (readonly [verdict: string, ids: RegExp])[] = [
  // Rollcall does not use CRLs, AIA, DNS names or common names, and has no setting for depth or distrust.
  ['accepted', /^crl::|^webpki::(cn::|san::|malformed-aia)|::underscore-dns$/],
  ['accepted', /::max-chain-depth-0-exhausted$|::(distrusted|unspecified-trust)-root$/],
  // The authority key id is only a hint. Name and signature decide.
  ['accepted', /::leaf-missing-aki$|^webpki::aki::root-with-aki-/],
  // BoringSSL's strict mode requires an extended key usage in the intermediate. RFC 5280 does not.
  ['accepted', /::target-eku-clientauth::clientauth-strict$/],
  // These are about the private key file, which a verifier does not see.
  ['accepted', /^parse-(go|java)-key-/],

  // In all other cases, Rollcall is stricter. It refuses name constraints and policies instead of enforcing them.
  ['unsupported_constraints', /::nc::|-nc-|^boringssl::polic/],
  ['unknown_critical_extension', /^boringssl::polic|msapplicationpolicies/],
  // One unreadable certificate spoils a bundle or a chain.
  ['unknown_critical_extension', /::unknown-critical-extension-unrelated-/],
  // A root must follow the same rules as an intermediate, and neither may have an extended key usage.
  ['issuer_not_authority', /^boringssl::(root-|intermediate-eku-)|::issuer-no-keyusage-extension$|^online::/],
  ['issuer_path_length', /::violates-pathlen-1-from-root::main$|::self-issued-certs-pathlen$/],
  // The root names another trust domain.
  ['issuer_trust_domain', /^verify-(go-chain|py-chain|rust-expired)-in-window$/],
  // Only ECDSA with P-256 or P-384.
  ['signature_algorithm', /^online::|::issuer-and-subject-not-byte-for-byte-equal::|^verify-rustls-spiffe-leaf$/],
  ['key_type', /^online::|-key-rsa2048$/],
  // Only a limited number of URIs, DNS names and addresses, in a short chain.
  ['subject_alt_name', /-email-|-san-mixed$|^online::/],
  ['too_large', /::many-names::/],
  ['chain_too_long', /::cve-2024-0567$/],
  // A leaf is never trusted directly, and has exactly the extensions of its profile.
  ['bundle_empty', /trusted_leaf/],
  ['basic_constraints', /::target-has-pathlen-but-not-ca::/],
  ['leaf_is_authority', /-leaf-bc-noncritical$|::target-not-end-entity::|::ca-as-leaf$/],
  ['extended_key_usage', /::target-eku-|::ee-without-eku$|^verify-rust-chain$/],
  // These certificates do not re-encode to the same bytes.
  ['not_canonical', /::intermediate-eku-(c2pamanifest|mlsclientauth)::/],
];
