/**
 * Verifies the proof with which a machine joins using a join token, a short-lived token that lets each listed host
 * register once. A join method only checks the proof and identifies the host. `join-host.ts` decides whether to admit
 * it.
 */
import { createHash } from 'node:crypto';
import { equalBytes } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { type JoiningClaim, verifyJoinProof } from '@rollcall/core/keys';
import { findOperator } from '../../access/operators/operators.ts';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnavailable } from '../../database/trust-row.ts';
import { findClaimedHost } from '../../fleet/hosts/host-rows.ts';
import { readUnusedIncarnation } from '../../fleet/hosts/unused-incarnation.ts';
import {
  findJoinToken,
  issuingOperatorOf,
  isTokenCurrent,
  type JoinTokenRecord,
  spendJoinToken,
} from '../../fleet/join-tokens/join-tokens.ts';
import type { Basics } from '../../hub.ts';

export interface JoinMethod {
  /** The auth method in audit records. */
  readonly name: 'join-token';
  /**
   * Verifies the proof, and returns the host that it identifies, without writing anything. Throws `unauthenticated` for
   * a wrong proof, and takes equally long whether or not the host exists.
   */
  verify(hub: Basics, tx: Tx, request: JoinRequest, nowMs: number): Promise<JoiningHost>;
}

/** What a machine sends to join, decoded but not verified. */
export type JoinRequest = JoiningClaim & { readonly proof: Uint8Array };

export interface JoiningHost {
  readonly id: string;
  /** `false` if the proof is genuine, but has expired or was revoked. */
  readonly isValid: boolean;
  /** Present if a machine has already joined as this host with the same credential. */
  readonly earlierUse?: { readonly atMs: number | null; readonly isSameKey: boolean };
  /** Records this use, in the transaction that admits the host. */
  readonly spend: () => Promise<void>;
}

/** The join method for join tokens. */
export const byJoinToken: JoinMethod = {
  name: 'join-token',
  async verify(hub, tx, request, nowMs) {
    const host = await awaitOrUnavailable(findClaimedHost(tx, hub.vault, request.host));
    const token = await awaitOrUnavailable(findJoinToken(tx, hub.vault, request.host));
    // Without a token, verify the proof with a random key, so that the response time does not reveal which hosts exist.
    verifyJoinProof(token?.key ?? hub.random(32), request, request.proof);
    if (host === undefined || token === undefined) throw new RollcallError('unauthenticated');

    const usedBy = createHash('sha256')
      .update(request.hostPublicKey)
      .update(request.csr === undefined ? '' : createHash('sha256').update(request.csr).digest())
      .digest();
    const spend = async () => {
      await spendJoinToken(tx, hub.vault, token.id, { at: nowMs, by: usedBy });
    };
    const isCurrent = isTokenCurrent(token, host, await awaitOrUnavailable(readUnusedIncarnation(tx, hub.vault)));
    if (token.state === 'used') {
      const isSameKey = token.used_by !== null && equalBytes(token.used_by, usedBy);
      return { id: host.id, isValid: isCurrent, earlierUse: { atMs: token.used_at, isSameKey }, spend };
    }
    const isValid = isCurrent && token.expires_at > nowMs && (await isCreatorAccepted(hub, tx, token));
    return { id: host.id, isValid, spend };
  },
};

/**
 * Returns `false` if the operator who issued the token has been removed. Removing an operator deletes their join
 * tokens, so this only matters if someone puts such a row back in the database.
 */
async function isCreatorAccepted({ vault, trust }: Basics, tx: Tx, token: JoinTokenRecord): Promise<boolean> {
  const name = issuingOperatorOf(token);
  if (name === null) return true;
  const issuer = await awaitOrUnavailable(findOperator(tx, vault, name));
  return issuer !== undefined && !trust.refusesOperator(issuer.token_digest);
}
