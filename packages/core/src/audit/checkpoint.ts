/**
 * Audit checkpoints: the size and root of the audit log as c2sp.org/tlog-checkpoint, in a c2sp.org/signed-note. The hub
 * key also signs deliveries and statements. Those contain a NUL byte and a note never does, so neither passes as the other.
 */
import { hash } from 'node:crypto';
import { concatBytes, equalBytes, utf8 } from '../bytes.ts';
import * as decode from '../decode.ts';
import { RollcallError } from '../errors.ts';
import type { JsonObject, JsonValue } from '../json.ts';
import { verifyEd25519 } from '../keys/ed25519.ts';
import { limits } from '../limits.ts';
import { encodeRecord, type HubKey, type HubKeyRecord, parseRecord, verifyHubKeyRecord } from '../seal/hub-key.ts';
import { withErrorCode } from '../with-error-code.ts';
import type { TreeHead } from './tree.ts';

export interface SignedAuditCheckpoint extends JsonObject {
  readonly note: string;
  readonly hubKey: HubKeyRecord;
}

export interface AuditCheckpoint extends TreeHead {
  readonly signed: SignedAuditCheckpoint;
}

/** The hub whose audit checkpoints count. */
export interface AuditTrust {
  readonly trustDomain: string;
  readonly hubRoot: Uint8Array;
  /** The lowest serial of a hub key to accept. */
  readonly hubKeySerial: number;
}

const ED25519_TYPE = Uint8Array.of(1);
const KEY_ID_BYTES = 4;
const NOTE = /^(([^\n]+)\n(0|[1-9]\d{0,14})\n([A-Za-z0-9+/]{43}=)\n)\n((?:— [^\s+]+ [A-Za-z0-9+/]+=*\n)+)$/;

export function signAuditCheckpoint(hubKey: HubKey, trustDomain: string, head: TreeHead): SignedAuditCheckpoint {
  const origin = originOf(trustDomain);
  const text = `${origin}\n${head.size}\n${encodeBase64(head.root)}\n`;
  const signature = concatBytes(keyId(origin, hubKey.public), hubKey.sign(utf8(text)));
  return { note: encodeNote(text, origin, signature), hubKey: hubKey.record };
}

/** Drops signatures of other keys, such as those of witnesses. Throws `audit_checkpoint_invalid`. */
export function verifyAuditCheckpoint(json: JsonValue | undefined, trust: AuditTrust): AuditCheckpoint {
  return withErrorCode('audit_checkpoint_invalid', () => {
    const signed = parseSignedAuditCheckpoint(json);
    const key = verifyHubKeyRecord(signed.hubKey, trust.hubRoot, trust.hubKeySerial).public;
    const [, text = '', origin, size, root = '', lines = ''] = NOTE.exec(signed.note) ?? [];
    if (origin !== originOf(trust.trustDomain)) throw invalid('note');
    const signature = lines
      .split('\n')
      .filter((line) => line.startsWith(`— ${origin} `))
      .map((line) => decodeBase64(line.slice(`— ${origin} `.length)))
      .find((bytes) => equalBytes(bytes.subarray(0, KEY_ID_BYTES), keyId(origin, key)));
    if (signature === undefined) throw invalid('signature');
    verifyEd25519(key, utf8(text), signature.subarray(KEY_ID_BYTES));
    const note = encodeNote(text, origin, signature);
    return { size: Number(size), root: decodeBase64(root), signed: { ...signed, note } };
  });
}

const signedCheckpoint = decode.object({
  note: decode.text(limits.auditNoteCharacters),
  hubKey: decode.map(parseRecord, (key) => encodeRecord(key.public, key.serial, key.rootSig)),
});

/** Checks only the syntax, and drops unknown members. */
export function parseSignedAuditCheckpoint(json: JsonValue | undefined): SignedAuditCheckpoint {
  return signedCheckpoint(json, 'checkpoint');
}

function encodeNote(text: string, origin: string, signature: Uint8Array): string {
  return `${text}\n— ${origin} ${encodeBase64(signature)}\n`;
}

/** Also the name of the key. */
function originOf(trustDomain: string): string {
  return `${trustDomain}/rollcall-audit`;
}

function keyId(name: string, publicKey: Uint8Array): Uint8Array {
  return hash('sha256', concatBytes(utf8(`${name}\n`), ED25519_TYPE, publicKey), 'buffer').subarray(0, KEY_ID_BYTES);
}

function encodeBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}

function decodeBase64(text: string): Uint8Array {
  const bytes = new Uint8Array(Buffer.from(text, 'base64'));
  if (encodeBase64(bytes) !== text) throw invalid('base64');
  return bytes;
}

function invalid(what: string): RollcallError {
  return new RollcallError('audit_checkpoint_invalid', { what });
}
