/** A restored hub may send a CRL that lacks revocations, for example while its KMS is down. An agent cannot merge CRLs. */
import type { ListedIssuer } from '@rollcall/core/keys';
import { readCrlSerials } from '@rollcall/x509/internal/crl';
import type { HeldRevocations } from '../state/durable-state.ts';

/** The issuers of `next`. Each keeps its former CRL if the new one only forgets certificates that are still revoked. */
export function keepStricterCrls(held: HeldRevocations, next: HeldRevocations): readonly ListedIssuer[] {
  const revoked = new Set(next.revoked.map(([serial]) => serial));
  // Within an epoch, a revocation that is not final leaves the list because its host is back.
  const lifted = held.revoked.filter(([serial, , isFinal]) => !isFinal && !revoked.has(serial));
  return next.issuers.map((issuer) => {
    const former = held.issuers.find(({ certificate }) => certificate === issuer.certificate);
    if (former === undefined || former.crl === issuer.crl) return issuer;
    const had = readCrlSerials(Buffer.from(former.crl, 'base64url'));
    const has = readCrlSerials(Buffer.from(issuer.crl, 'base64url'));
    const forgets = issuer.crl === '' || next.revoked.some(([serial]) => had(serial) && !has(serial));
    const adds = next.revoked.some(([serial]) => has(serial) && !had(serial));
    const lifts = issuer.crl !== '' && held.epoch === next.epoch && lifted.some(([serial]) => had(serial));
    return forgets && !adds && !lifts ? { ...issuer, anchor: former.anchor, crl: former.crl } : issuer;
  });
}
