/** What each certificate of a host contains, and its verification. */
import { hash } from 'node:crypto';
import { equalBytes } from '@rollcall/core/bytes';
import type { CsrUse } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { assertLeaf, type LeafReason } from './assert-leaf.ts';
import type { LeafUsage } from './extensions.ts';
import { isDnsName } from './issue-certificate.ts';
import type { ParsedCertificate } from './parse-certificate.ts';
import { listenerId, trustDomainId } from './spiffe-id.ts';
import { type ChainReason, type ChainRequest, isWithinDates, verifyChain } from './verify-chain.ts';

export type HostUntrustedReason = ChainReason | LeafReason | 'dates' | 'other_key';

export interface HostChainRequest extends ChainRequest {
  readonly host: string;
  readonly use: CsrUse;
  readonly nowMs: number | 'any_time';
  readonly spkiDer?: Uint8Array;
}

export function profileOf(
  trustDomain: string,
  host: string,
  use: CsrUse,
): { readonly uri: string; readonly usage: LeafUsage } {
  if (use === 'listener') return { uri: listenerId(trustDomain, host), usage: 'serverAuth' };
  if (use === 'caller') return { uri: `${trustDomainId(trustDomain)}/host/${host}/caller`, usage: 'clientAuth' };
  if (use === 'client') return { uri: `${trustDomainId(trustDomain)}/host/${host}`, usage: 'clientAuth' };
  return { uri: `${trustDomainId(trustDomain)}/${use}`, usage: 'both' };
}

/**
 * Proxies authorize by the common name, so it must not name another host or a service. A host id has no slash or colon.
 * A digest replaces an id that is too long, or that looks like a name of `dnsNamesOf`: HAProxy would accept it as one.
 */
export function commonNameOf(trustDomain: string, host: string, use: CsrUse): string {
  if (use.startsWith('service/')) return `/${use}`;
  const isLookalike = ['host', 'service'].some((kind) => host.toLowerCase().endsWith(`.${kind}.${trustDomain}`));
  const isUsable = host.length <= limits.commonNameCharacters && !isLookalike;
  return isUsable ? host : `sha256:${hash('sha256', host).slice(0, 40)}`;
}

/**
 * Names a server for clients that cannot check a SPIFFE id. Two ids never share a name, so an id is not converted to
 * fit. It gets a placeholder instead, because clients fall back to the common name if there is no DNS name.
 */
export function dnsNamesOf(trustDomain: string, host: string, use: CsrUse): readonly string[] {
  if (use === 'client' || use === 'caller') return [];
  const prefix = use === 'listener' ? `${host}.host` : `${use.slice('service/'.length)}.service`;
  const name = `${prefix}.${trustDomain}`;
  return [isDnsName(name) ? name : 'unnamed.invalid'];
}

/**
 * Requires a chain to a root of the bundle, the profile of `use`, validity at `nowMs`, and the key `spkiDer` if given.
 * Returns the leaf.
 */
export function judgeHostCertificate(
  request: HostChainRequest,
  refuse: (reason: HostUntrustedReason, cause?: unknown) => Error,
): ParsedCertificate {
  const path = verifyChain(request, refuse);
  const [leaf] = path;
  const { uri, usage } = profileOf(request.trustDomain, request.host, request.use);
  assertLeaf(leaf, { id: uri, usage }, refuse);
  if (request.spkiDer !== undefined && !equalBytes(leaf.spkiDer, request.spkiDer)) throw refuse('other_key');
  if (request.nowMs !== 'any_time' && !isWithinDates(path, request.nowMs)) throw refuse('dates');
  return leaf;
}
