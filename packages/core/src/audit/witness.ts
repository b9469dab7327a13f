/** What a host concludes when it has asked the hub for an audit checkpoint. */

import * as decode from '../decode.ts';
import { isRollcallError } from '../errors.ts';
import type { JsonValue } from '../json.ts';
import { SHA256_BYTES } from '../keys/sha256.ts';
import { limits } from '../limits.ts';
import {
  type AuditCheckpoint,
  type AuditTrust,
  type SignedAuditCheckpoint,
  verifyAuditCheckpoint,
} from './checkpoint.ts';
import { type AuditReset, verifyAuditReset } from './reset.ts';
import { type TreeHead, verifyConsistency } from './tree.ts';

/** `withheld`: the hub showed no valid audit checkpoint, or no proof for it. */
export const auditAlarms = ['rewritten', 'truncated', 'withheld'] as const;
export type AuditAlarm = (typeof auditAlarms)[number];

/** What a host stores. Times are by its own clock. */
export interface Witness {
  /** `signed` is absent from a reset until the next audit checkpoint. */
  readonly kept?: TreeHead & { readonly seenAtMs: number; readonly signed?: SignedAuditCheckpoint };
  readonly alarm?: { readonly reason: AuditAlarm; readonly atMs: number; readonly shown?: SignedAuditCheckpoint };
  /** When the last applied reset was signed. */
  readonly resetAtMs?: number;
}

/** The parts of a response that are valid. */
export interface AuditAnswer {
  readonly checkpoint?: AuditCheckpoint | undefined;
  readonly proof?: readonly Uint8Array[] | undefined;
  readonly reset?: AuditReset | undefined;
}

/** Never throws, because a damaged part must not cost the host the deliveries in the same response. */
export function readAuditAnswer(json: JsonValue | undefined, trust: AuditTrust): AuditAnswer {
  const answer = decode.object({
    checkpoint: decode.ifValid((signed) => verifyAuditCheckpoint(signed, trust)),
    proof: decode.ifValid(decode.list(decode.bytes(SHA256_BYTES), limits.auditProofHashes)),
    reset: decode.ifValid((signed) => verifyAuditReset(signed, trust.hubRoot)),
  });
  return decode.ifValid(answer)(json, 'audit') ?? {};
}

export function judgeAuditAnswer({ kept }: Witness, { checkpoint, proof }: AuditAnswer): AuditAlarm | 'consistent' {
  if (checkpoint === undefined) return 'withheld';
  if (kept === undefined) return 'consistent';
  if (checkpoint.size < kept.size) return 'truncated';
  const needed = checkpoint.size === kept.size ? [] : proof;
  if (needed === undefined) return 'withheld';
  return ifValid(() => verifyConsistency(kept, checkpoint, needed)) === undefined ? 'rewritten' : 'consistent';
}

/**
 * Returns the same object if nothing changes. A replica that lags can show a shorter log or none, so those verdicts
 * count only once the proof `isOverdue`. A proof ends only the alarm `withheld`; the other alarms need a reset.
 */
export function applyAuditVerdict(
  witness: Witness,
  verdict: AuditAlarm | 'consistent',
  { checkpoint }: AuditAnswer,
  { nowMs, isOverdue }: { readonly nowMs: number; readonly isOverdue: boolean },
): Witness {
  const { alarm, ...calm } = witness;
  if (alarm !== undefined && alarm.reason !== 'withheld') return witness;
  if (verdict === 'consistent') {
    const { kept } = witness;
    if (checkpoint === undefined || (alarm === undefined && kept?.signed?.note === checkpoint.signed.note))
      return witness;
    return { ...calm, kept: { ...checkpoint, seenAtMs: kept?.size === checkpoint.size ? kept.seenAtMs : nowMs } };
  }
  if (verdict === alarm?.reason || (verdict !== 'rewritten' && !isOverdue)) return witness;
  return { ...witness, alarm: { reason: verdict, atMs: nowMs, ...(checkpoint && { shown: checkpoint.signed }) } };
}

/** A reset works once, and not for what the host saw after the signing. Otherwise the hub could save it for later. */
export function applyAuditReset(witness: Witness, reset: AuditReset | undefined): Witness {
  const { kept, resetAtMs = 0 } = witness;
  if (reset === undefined || kept === undefined) return witness;
  if (reset.signedAtMs <= Math.max(kept.seenAtMs, resetAtMs)) return witness;
  return { kept: { size: reset.size, root: reset.root, seenAtMs: reset.signedAtMs }, resetAtMs: reset.signedAtMs };
}

function ifValid<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    return undefined;
  }
}
