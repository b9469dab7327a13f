/** Answers a restored hub that asks for the certificates of this host's programs. */
import { encodeBase64url } from '@rollcall/core/bytes';
import type { ShownCertificates } from '../state/agent-state.ts';
import type { Certificates } from '../state/certificates.ts';

export function showCertificates(certificates: Certificates): ShownCertificates {
  return [...certificates].flatMap(([use, { current }]) => {
    const leaf = current?.chain[0];
    return use === 'client' || leaf === undefined ? [] : [{ use, certificate: encodeBase64url(leaf) }];
  });
}
