/**
 * Decides whether the hub believes a heartbeat. Only the strongest credential that a host has used can report for it, so
 * a stolen weaker one cannot end a phase of a rotation.
 */

export interface Credentials {
  /** The host's own client certificate. An expired one counts, because the handshake still proves the private key. */
  readonly certificate: boolean;
  /** A host token that is derived from the master key, as opposed to a random one. */
  readonly derivedToken: boolean;
}

/** `used`: what the host has used in this incarnation, and may still use. */
export function judgeCredentials(presented: Credentials, used: Credentials): 'strongest' | 'no_certificate' | 'weaker' {
  if (used.certificate && !presented.certificate) return 'no_certificate';
  return used.derivedToken && !presented.derivedToken ? 'weaker' : 'strongest';
}
