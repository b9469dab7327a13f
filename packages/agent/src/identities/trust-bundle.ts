/** The trust bundle that the hub has signed: the roots to trust, and the intermediate that certificates must come from. */

import { isDeepStrictEqual } from 'node:util';
import { encodeBase64url, equalBytes } from '@rollcall/core/bytes';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonObject } from '@rollcall/core/json';
import type { CsrUse, ListedIssuer } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { parseCertificate } from '@rollcall/x509';
import type { AgentState } from '../state/agent-state.ts';
import { bundleMark, type DurableState } from '../state/durable-state.ts';

export const TRUST_BUNDLE = 'trust-bundle';

/** Applies the statement `{id, bundle, issuer}`. Certificates stay until their replacements are stored. */
export function applyTrustBundle(durable: DurableState, body: JsonObject): DurableState {
  const bundle = bundleMark(body, 'body');
  const roots = bundleRoots(body['bundle'], 'bundle');
  return isDeepStrictEqual([bundle, roots], [durable.bundle, durable.roots]) ? durable : { ...durable, bundle, roots };
}

export function sequenceOf(body: JsonObject): number | undefined {
  const sequence = decode.anyObject(body['bundle'], 'bundle')['spiffe_sequence'];
  return typeof sequence === 'number' ? sequence : undefined;
}

/** The bundle id for a heartbeat. An empty id makes the hub send its bundle again, and blocks an authority rotation. */
export function bundleToReport({ statements, diskProblem, durable: { bundle, hubKeySerial } }: AgentState): string {
  // A restart would lose a bundle or a certificate that is only in memory.
  if (bundle === undefined || diskProblem !== undefined) return '';
  // An attacker with a replaced hub key may have signed other roots under the right id.
  return (statements.get(TRUST_BUNDLE)?.serial ?? hubKeySerial) < hubKeySerial ? '' : bundle.id;
}

/** After a restore, programs keep a certificate of a lost authority until their peers trust the restored one. */
export function isFromOtherAuthority(durable: DurableState, use: CsrUse): boolean {
  const { bundle, certificates } = durable;
  const issuer = certificates.get(use)?.current?.chain[1];
  if (bundle === undefined || issuer === undefined || equalBytes(issuer, bundle.issuer)) return false;
  const listed = listLostIssuers(durable).find(({ certificate }) => certificate === encodeBase64url(issuer));
  return use === 'client' || listed?.root === undefined || listed.lost === 'replaced';
}

/** The roots with which programs verify their peers. The agent verifies the hub with `roots` alone. */
export function rootsForPrograms(durable: DurableState): readonly Uint8Array[] {
  const listed = new Set(listLostIssuers(durable).flatMap(({ root }) => root ?? []));
  if (listed.size === 0) return durable.roots;
  for (const root of durable.roots) listed.delete(encodeBase64url(root));
  return [...durable.roots, ...[...listed].map((root) => Buffer.from(root, 'base64url'))];
}

/** A restored hub sends its bundle before its list. In between, any issuer of the former list may be lost. */
function listLostIssuers({
  revocations: list,
  bundle,
  statements,
  hubKeySerial,
}: DurableState): readonly ListedIssuer[] {
  if (list === undefined || list.hubKeySerial < hubKeySerial) return [];
  const awaitsList = list.bundle !== bundle?.id && list.epoch < (statements.get(TRUST_BUNDLE)?.epoch ?? 0);
  return awaitsList ? list.issuers : list.issuers.filter(({ lost }) => lost !== undefined);
}

const bundleKey = decode.object({
  use: decode.oneOf(['x509-svid']),
  x5c: decode.nonEmpty(decode.list(decode.map(decode.text(limits.certificateMaxBytes), parseRoot), 1)),
});

/** The CA certificates of a SPIFFE bundle, in DER. */
export const bundleRoots: decode.Decoder<readonly Uint8Array[]> = decode.map(
  decode.field('keys', decode.nonEmpty(decode.list(bundleKey, limits.trustBundleRoots))),
  (keys) => keys.flatMap(({ x5c }) => x5c),
);

/** RFC 7517 §4.7: standard base64, padded. An invalid root would be stored, and make the agent reject every hub. */
function parseRoot(text: string): Uint8Array {
  const bytes = Buffer.from(text, 'base64');
  const der = Uint8Array.from(bytes);
  if (bytes.toString('base64') !== text || !parseCertificate(der).isCa) throw decode.malformed('x5c');
  return der;
}
