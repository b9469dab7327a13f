/**
 * Implements Rollcall's two-level certificate authority. The root's key stays offline, in a root file. It signs an
 * intermediate certificate for a key of the hub (the Rollcall server), which then issues the leaf certificates. The hub
 * verifies an intermediate with `judgeIntermediate` before it uses it.
 */
import { encodeHex, equalBytes } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Random } from '@rollcall/core/ports';
import {
  type Authority,
  createAuthority,
  type Issuer,
  type KeyPairPort,
  restoreAuthority,
} from './create-authority.ts';
import type { ParsedCertificate } from './parse-certificate.ts';
import { decodePem, encodePem } from './pem.ts';
import {
  authorityKeyIdentifier,
  basicConstraints,
  encodeCommonName,
  keyUsage,
  randomSerial,
  signCertificate,
  subjectAltName,
  subjectKeyIdentifier,
} from './sign-certificate.ts';
import { trustDomainId } from './spiffe-id.ts';
import { fitValidity } from './validity.ts';
import { assertAuthority, isWithinDates, verifyChain } from './verify-chain.ts';

interface Signing {
  readonly random: Random;
  readonly nowMs: number;
}

/**
 * Returns a new self-signed root for the trust domain, with a unique name and the standard root lifetime. It is
 * backdated as far as any certificate can be. Throws like `createAuthority`.
 */
export function createRoot(
  request: Signing & { readonly trustDomain: string; readonly generateKeyPair: KeyPairPort },
): Authority {
  const commonName = uniqueName('root', request.random);
  return createAuthority({
    ...request,
    commonName,
    lifetimeMs: limits.rootLifetimeMs,
    backdateMs: limits.certificateBackdateMaxMs,
  });
}

/**
 * Returns an intermediate certificate for the public key `spkiDer`, in DER. The intermediate can sign only leaves, and
 * never outlives the root. Throws `unusable_authority` if the root lacks a key id, is not valid now, or expires too
 * soon.
 */
export function signIntermediate(
  root: Issuer,
  spkiDer: Uint8Array,
  { random, nowMs, lifetimeMs = limits.intermediateLifetimeMs }: Signing & { readonly lifetimeMs?: number },
): Uint8Array {
  const { subjectDer, subjectKeyId } = root.certificate;
  if (subjectKeyId === undefined) throw new RollcallError('unusable_authority', { reason: 'no_key_id' });
  const { notBeforeMs, notAfterMs } = fitValidity(root.certificate, {
    nowMs,
    lifetimeMs,
    minLifetimeMs: limits.intermediateMinLifetimeMs,
    // A leaf cannot be valid before its issuer is, and a host whose clock is behind needs a backdated leaf.
    backdateMs: limits.certificateBackdateMaxMs,
  });
  return signCertificate(
    {
      serial: randomSerial(random),
      issuerDer: subjectDer,
      subjectDer: encodeCommonName(uniqueName('intermediate', random)),
      notBeforeMs,
      notAfterMs,
      spkiDer,
      extensions: [
        basicConstraints({ isCa: true, pathLength: 0 }),
        keyUsage('keyCertSign', 'cRLSign'),
        authorityKeyIdentifier(subjectKeyId),
        subjectKeyIdentifier(spkiDer),
        subjectAltName({ uris: [trustDomainId(root.trustDomain)] }),
      ],
    },
    root.signer,
  );
}

/** Returns a common name with a random suffix, because some verifiers try only the first CA with a matching name. */
function uniqueName(role: string, random: Random): string {
  return `Rollcall ${role} ${encodeHex(random(4))}`;
}

const CONSTRAINTS_HINT =
  'Sign the request again without constraints. If the root has constraints, use `rollcall authority sign REQUEST --new-root FILE --trust-domain DOMAIN`.';

/**
 * Verifies that hosts would accept leaves that are issued under `chain`, and returns its two parsed certificates. The
 * chain must consist of an intermediate for the key `spkiDer`, followed by its self-signed root. Both must be valid
 * now, and the intermediate must neither outlive the root nor expire within `limits.intermediateMinLifetimeMs`.
 * Otherwise throws `authority_chain_invalid` with `details.reason`.
 */
export function judgeIntermediate(
  chain: readonly Uint8Array[],
  {
    trustDomain,
    spkiDer,
    nowMs,
  }: { readonly trustDomain: string; readonly spkiDer: Uint8Array; readonly nowMs: number },
): { readonly intermediate: ParsedCertificate; readonly root: ParsedCertificate } {
  const refuse = (reason: string) =>
    new RollcallError('authority_chain_invalid', {
      reason,
      ...(reason === 'unsupported_constraints' && { hint: CONSTRAINTS_HINT }),
    });
  if (chain.length !== 2) throw refuse('not_two_certificates');
  const bundle = chain.slice(1);
  const [intermediate] = verifyChain({ chain, bundle, trustDomain }, refuse);
  const [root] = verifyChain({ chain: bundle, bundle, trustDomain }, () => refuse('root_not_self_signed'));
  if (!equalBytes(intermediate.spkiDer, spkiDer)) throw refuse('other_key');
  assertAuthority(intermediate, 0, trustDomain, refuse);
  assertAuthority(root, 1, trustDomain, refuse);
  if (intermediate.uris.length === 0) throw refuse('issuer_trust_domain');
  if (!isWithinDates([intermediate, root], nowMs)) throw refuse('dates');
  if (intermediate.notAfterMs > root.notAfterMs) throw refuse('outlives_root');
  if (intermediate.notAfterMs - nowMs < limits.intermediateMinLifetimeMs) throw refuse('expires_too_soon');
  return { intermediate, root };
}

/** Returns the content of the offline root file: the root's unencrypted private key and its certificate, in PEM. */
export function encodeRootFile(root: Authority): string {
  return encodePem('PRIVATE KEY', root.privateKeyPkcs8) + root.certificatePem;
}

/** Returns the root in the text of a root file. Throws `root_file_invalid` with `details.reason` if it is unusable. */
export function parseRootFile(text: string): Authority {
  const [certificateDer] = decodePem('CERTIFICATE', text);
  const [privateKeyPkcs8] = decodePem('PRIVATE KEY', text);
  if (certificateDer === undefined || privateKeyPkcs8 === undefined)
    throw new RollcallError('root_file_invalid', { reason: 'not_pem' });
  try {
    return restoreAuthority({ certificateDer, privateKeyPkcs8 });
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error;
    throw new RollcallError('root_file_invalid', { reason: error.details['reason'] ?? error.code });
  }
}
