/** The audit checkpoint and the alarm in the state on disk. */
import { auditAlarms, parseSignedAuditCheckpoint, type Witness } from '@rollcall/core/audit';
import { encodeBase64url } from '@rollcall/core/bytes';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonObject } from '@rollcall/core/json';

const ROOT_BYTES = 32;

export function encodeWitness({ kept, alarm, resetAtMs }: Witness): JsonObject {
  return {
    ...(kept && { kept: { ...kept, root: encodeBase64url(kept.root), seenAtMs: toStored(kept.seenAtMs) } }),
    ...(alarm && { alarm: { ...alarm, atMs: toStored(alarm.atMs) } }),
    ...(resetAtMs === undefined ? {} : { resetAtMs }),
  };
}

/** A wrong clock must not make the state unwritable. */
function toStored(wallMs: number): number {
  return Math.max(0, Math.floor(wallMs));
}

const signed = decode.optional(parseSignedAuditCheckpoint);
const keptHead = decode.object(
  { size: decode.integer(0), root: decode.bytes(ROOT_BYTES), seenAtMs: decode.integer(0), signed },
  'audit.kept.',
);
const raisedAlarm = decode.object(
  { reason: decode.oneOf(auditAlarms), atMs: decode.integer(0), shown: signed },
  'audit.alarm.',
);

export const storedWitness: decode.Decoder<Witness> = decode.object(
  {
    kept: decode.optional(keptHead),
    alarm: decode.optional(raisedAlarm),
    resetAtMs: decode.optional(decode.integer()),
  },
  'audit.',
);
