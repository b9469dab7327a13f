/** The trust bundle that the hub has signed: the roots to trust, and the intermediate that certificates must come from. */

import { isDeepStrictEqual } from 'node:util';
import { encodeBase64url, equalBytes } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { type JsonObject, type JsonValue, readArray, readMember, readObject, readText } from '@rollcall/core/json';
import type { CsrUse, ListedIssuer } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { parseCertificate } from '@rollcall/x509';
import type { AgentState } from '../state/agent-state.ts';
import { type DurableState, parseBundleMark } from '../state/durable-state.ts';

export const TRUST_BUNDLE = 'trust-bundle';

/** Applies the statement `{id, bundle, issuer}`. Certificates stay until their replacements are stored. */
export function applyTrustBundle(durable: DurableState, body: JsonObject): DurableState {
  const bundle = parseBundleMark(body);
  const roots = readBundle(readMember(body, 'bundle'));
  return isDeepStrictEqual([bundle, roots], [durable.bundle, durable.roots]) ? durable : { ...durable, bundle, roots };
}

export function sequenceOf(body: JsonObject): number | undefined {
  const sequence = readMember(readObject(readMember(body, 'bundle'), 'bundle'), 'spiffe_sequence');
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

export function readBundle(value: JsonValue | undefined): readonly Uint8Array[] {
  const keys = readArray(readMember(readObject(value, 'bundle'), 'keys'), 'keys', limits.trustBundleRoots);
  if (keys.length === 0) throw new RollcallError('malformed_json', { what: 'keys' });
  return keys.map((item) => {
    const key = readObject(item, 'keys');
    if (readMember(key, 'use') !== 'x509-svid') throw new RollcallError('malformed_json', { what: 'use' });
    const [certificate, ...more] = readArray(readMember(key, 'x5c'), 'x5c', limits.certificateChain);
    if (more.length > 0) throw new RollcallError('malformed_json', { what: 'x5c' });
    const der = decodeBase64(readText(certificate, 'x5c', limits.certificateMaxBytes));
    // An invalid root would be stored permanently and make the agent reject every hub.
    if (!parseCertificate(der).isCa) throw new RollcallError('malformed_json', { what: 'x5c' });
    return der;
  });
}

/** RFC 7517 §4.7: standard base64, padded. */
function decodeBase64(text: string): Uint8Array {
  const bytes = Buffer.from(text, 'base64');
  if (bytes.toString('base64') !== text) throw new RollcallError('malformed_json', { what: 'x5c' });
  return Uint8Array.from(bytes);
}
