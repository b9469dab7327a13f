/** The audit checkpoint and the alarm in the state on disk. */
import { auditAlarms, parseSignedAuditCheckpoint, type Witness } from '@rollcall/core/audit';
import { encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { type JsonObject, type JsonValue, readBytes, readInteger, readMember, readObject } from '@rollcall/core/json';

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

export function parseWitness(json: JsonValue): Witness {
  const witness = readObject(json, 'audit');
  const [kept, alarm, resetAtMs] = ['kept', 'alarm', 'resetAtMs'].map((name) => readMember(witness, name));
  return {
    ...(kept === undefined ? {} : { kept: parseKept(readObject(kept, 'audit.kept')) }),
    ...(alarm === undefined ? {} : { alarm: parseAlarm(readObject(alarm, 'audit.alarm')) }),
    ...(resetAtMs === undefined ? {} : { resetAtMs: readInteger(resetAtMs, 'audit.resetAtMs') }),
  };
}

function parseKept(kept: JsonObject): NonNullable<Witness['kept']> {
  const signed = readMember(kept, 'signed');
  return {
    size: readInteger(readMember(kept, 'size'), 'audit.kept.size', 0),
    root: readBytes(readMember(kept, 'root'), 'audit.kept.root', ROOT_BYTES),
    seenAtMs: readInteger(readMember(kept, 'seenAtMs'), 'audit.kept.seenAtMs', 0),
    ...(signed === undefined ? {} : { signed: parseSignedAuditCheckpoint(signed) }),
  };
}

function parseAlarm(alarm: JsonObject): NonNullable<Witness['alarm']> {
  const reason = auditAlarms.find((known) => known === readMember(alarm, 'reason'));
  if (reason === undefined) throw new RollcallError('malformed_json', { what: 'audit.alarm.reason' });
  const shown = readMember(alarm, 'shown');
  return {
    reason,
    atMs: readInteger(readMember(alarm, 'atMs'), 'audit.alarm.atMs', 0),
    ...(shown === undefined ? {} : { shown: parseSignedAuditCheckpoint(shown) }),
  };
}
