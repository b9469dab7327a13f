/** Tests with handshakes whether a front could serve every caller of a server's TLS port with one private key. */

import type { X509Certificate } from 'node:crypto';
import type { Handshake, Offer } from '@rollcall/run/internal/tls';
import type { ConfigWords } from './config-words.ts';

/** Completes a handshake with the server's port at one of its addresses. */
export type Shake = (host: string, offer: Offer) => Promise<Handshake>;

/** `name` is the server name for the front's own requests. `callers` says which handshake has shown the obstacle. */
export type Survey =
  | { readonly kind: 'usable'; readonly certificate: X509Certificate; readonly name: string | undefined }
  | { readonly kind: 'client_certificate' | 'several_keys'; readonly callers: string }
  | { readonly kind: 'no_handshake' }
  | { readonly kind: 'http3' };

interface Result {
  readonly host: string;
  readonly offer: Offer;
  readonly handshake: Handshake;
}

const PROTOCOLS = ['h2', 'http/1.1'];
const UNKNOWN_NAME = 'rollcall.invalid';
const AT_ONCE = 8;
/** A server can have a certificate for each type of key, and other settings for each version. */
const VARIANTS: readonly Omit<Offer, 'protocols'>[] = [
  { maxVersion: 'TLSv1.2' },
  { signatures: ['rsa_pss_rsae_sha256', 'rsa_pkcs1_sha256'] },
  { signatures: ['ecdsa_secp256r1_sha256', 'ecdsa_secp384r1_sha384', 'ecdsa_secp521r1_sha512'] },
];

/** The first of `hosts` gets the front's own requests. */
export async function surveyTls(
  shake: Shake,
  hosts: readonly string[],
  { ownNames, names }: Pick<ConfigWords, 'ownNames' | 'names'>,
): Promise<Survey> {
  const results: Result[] = [];
  const tryOffers = async (offers: readonly Omit<Offer, 'protocols'>[]): Promise<void> => {
    const all = hosts.flatMap((host) => offers.map((offer) => ({ host, offer: { ...offer, protocols: PROTOCOLS } })));
    for (let at = 0; at < all.length; at += AT_ONCE) {
      const batch = all.slice(at, at + AT_ONCE);
      results.push(
        ...(await Promise.all(batch.map(async (one) => ({ ...one, handshake: await shake(one.host, one.offer) })))),
      );
    }
  };
  await tryOffers([undefined, UNKNOWN_NAME, ...names].map((name) => ({ name })));
  const certified = results.flatMap((result) => listNames(certificateOf(result)));
  await tryOffers([...new Set(certified)].filter((name) => !names.includes(name)).map((name) => ({ name })));
  const own = chooseOwn(
    results.filter(({ host }) => host === hosts[0]),
    ownNames,
  );
  if (own !== undefined) await tryOffers(VARIANTS.map((variant) => ({ ...variant, name: own.offer.name })));
  return evaluateResults(results, own);
}

/** Prefers a name that the certificate covers and that stands beside the secret, because that site checks the token. */
function chooseOwn(results: readonly Result[], ownNames: readonly string[]): Result | undefined {
  const agreed = results.filter((result) => certificateOf(result) !== undefined);
  const covered = agreed.filter((one) => one.offer.name && certificateOf(one)?.checkHost(one.offer.name));
  return (
    covered.find(({ offer }) => ownNames.includes(offer.name ?? '')) ??
    agreed.find(({ offer }) => offer.name === undefined) ??
    covered[0] ??
    agreed[0]
  );
}

function evaluateResults(results: readonly Result[], own: Result | undefined): Survey {
  const asking = results.find(({ handshake }) => handshake.kind === 'client_certificate');
  if (asking !== undefined) return { kind: 'client_certificate', callers: describeCallers(asking) };
  const certificate = own && certificateOf(own);
  if (own === undefined || certificate === undefined) return { kind: 'no_handshake' };
  const other = results.find((result) => certificateOf(result)?.publicKey.equals(certificate.publicKey) === false);
  if (other !== undefined) return { kind: 'several_keys', callers: describeCallers(other) };
  return { kind: 'usable', certificate, name: own.offer.name };
}

function certificateOf({ handshake }: Result): X509Certificate | undefined {
  return handshake.kind === 'agreed' ? handshake.terms.chain[0] : undefined;
}

function listNames(certificate: X509Certificate | undefined): string[] {
  const names = certificate?.subjectAltName?.match(/(?<=(?:^|, )DNS:)[\w*.-]{1,253}(?=,|$)/g) ?? [];
  return names.map((name) => name.replace('*', 'any'));
}

function describeCallers({ host, offer: { name, maxVersion, signatures } }: Result): string {
  if (signatures !== undefined)
    return `callers that support only ${signatures[0]?.startsWith('rsa') ? 'RSA' : 'ECDSA'}`;
  if (maxVersion !== undefined) return 'callers with TLS 1.2';
  if (name === undefined) return `callers of ${host} without a server name`;
  return name === UNKNOWN_NAME ? 'callers with an unknown server name' : `callers of ${name}`;
}
