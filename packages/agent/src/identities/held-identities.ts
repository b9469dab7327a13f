/** The certificates that the agent keeps for other programs. */

import { hash } from 'node:crypto';
import { concatBytes, utf8 } from '@rollcall/core/bytes';
import { type CsrUse, isServiceIdentity } from '@rollcall/core/keys';
import { isIdentity } from '@rollcall/protocol';
import { profileOf } from '@rollcall/x509';
import type { AgentState, Moment } from '../state/agent-state.ts';
import type { DurableState } from '../state/durable-state.ts';
import { peerChecksOf } from './peer-checks.ts';
import type { HeldIdentity } from './svid.ts';
import { rootsForPrograms } from './trust-bundle.ts';

type Holder = Pick<AgentState, 'durable' | 'identities'>;

export function findIdentity({ durable, identities }: Holder, identity: string): HeldIdentity {
  if (!isIdentity(identity)) return undefined;
  if (isUnassigned(identity, identities)) return 'unassigned';
  const { certificates, trustDomain, host } = durable;
  const current = certificates.get(useOf(identity))?.current;
  if (current === undefined) return undefined;
  const { privateKey, chain } = current;
  const id = profileOf(trustDomain, host, useOf(identity)).uri;
  const bundle = rootsForPrograms(durable);
  const checks = durable.revocations && peerChecksOf(durable.revocations);
  const digest = hash('sha256', concatBytes(...chain, ...bundle, utf8(checks?.digest ?? '')), 'hex');
  return { id, privateKey, chain, bundle, checks, digest };
}

/** The service certificates to keep current. Until the hub has listed the identities, these are the stored ones. */
export function serviceUses({ durable, identities }: Holder): readonly CsrUse[] {
  return identities?.map(useOf) ?? [...durable.certificates.keys()].filter((use) => isServiceIdentity(`/${use}`));
}

/** Whether a token file needs this certificate. A reload can change this. */
export function hasFileFor(use: CsrUse, { tokenFiles = [] }: Pick<Moment, 'tokenFiles'>): boolean {
  return tokenFiles.some(({ secret }) => secret === `/${use}`);
}

/** Deletes the keys of identities that are no longer assigned. Returns the same object if there are none. */
export function withoutUnassigned(durable: DurableState, identities: Holder['identities']): DurableState {
  const kept = [...durable.certificates].filter(([use]) => !isUnassigned(`/${use}`, identities));
  return kept.length === durable.certificates.size ? durable : { ...durable, certificates: new Map(kept) };
}

function isUnassigned(identity: string, identities: Holder['identities']): boolean {
  return isServiceIdentity(identity) && identities?.includes(identity) === false;
}

export function useOf(identity: string): CsrUse {
  return identity.slice(1) as CsrUse;
}
