/**
 * Tests whether a front, the proxy before a server's port, could answer every caller of a TLS port with one private
 * key. It makes handshakes with different server names, TLS versions and signature algorithms, and compares the
 * certificates. `rollcall service connect` runs it before it connects a server that terminates TLS itself.
 */

import type { X509Certificate } from 'node:crypto';
import type { Handshake, Offer } from '@rollcall/run/internal/tls';
import type { ConfigWords } from './config-words.ts';

/** Completes a handshake with the server's port at one of its addresses. */
export type Shake = (host: string, offer: Offer) => Promise<Handshake>;

/**
 * The result for one port. `name` is the server name that the front sends in its own requests. `callers` describes the
 * handshake that revealed the obstacle.
 */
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
/**
 * Further offers to try. A server can have a certificate for each key type, and other settings for each TLS version.
 */
const VARIANTS: readonly Omit<Offer, 'protocols'>[] = [
  { maxVersion: 'TLSv1.2' },
  { signatures: ['rsa_pss_rsae_sha256', 'rsa_pkcs1_sha256'] },
  { signatures: ['ecdsa_secp256r1_sha256', 'ecdsa_secp384r1_sha384', 'ecdsa_secp521r1_sha512'] },
];

/**
 * Returns `usable` if every completed handshake presents the same public key, and otherwise the obstacle. Tries each of
 * `hosts` without a server name, with an unknown name, and with the names in the server's configuration and
 * certificates. The first of `hosts` is the address to which the front sends its own requests.
 */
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

/**
 * Selects the handshake that the front's own requests will imitate. Prefers a name that the certificate covers and that
 * appears beside the secret in the configuration, because that site is the one that checks the token.
 */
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

/** Returns the certificate's DNS names, with a concrete label in place of each wildcard. */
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
