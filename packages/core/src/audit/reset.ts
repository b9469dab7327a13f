/**
 * An audit reset: an operator accepts that records were lost, and names the log that hosts follow from now on. The hub
 * root signs it, so the hub cannot make one.
 */
import { encodeBase64url, joinNul } from '../bytes.ts';
import * as decode from '../decode.ts';
import { RollcallError } from '../errors.ts';
import { ED25519_SIGNATURE_BYTES, verifyEd25519 } from '../keys/ed25519.ts';
import { SHA256_BYTES } from '../keys/sha256.ts';
import type { HubRoot } from '../seal/hub-key.ts';
import { withErrorCode } from '../with-error-code.ts';
import type { TreeHead } from './tree.ts';

export interface AuditReset extends TreeHead {
  /** The reset replaces only audit checkpoints that a host saw before this time. */
  readonly signedAtMs: number;
}

/** `SIZE.ROOT`, for an operator to carry to the hub root. */
export function encodeTreeHead({ size, root }: TreeHead): string {
  return `${size}.${encodeBase64url(root)}`;
}

/** Throws `audit_reset_invalid`. */
export function parseTreeHead(text: string): TreeHead {
  const [, size, root] = /^([1-9]\d{0,14})\.([\w-]{43})$/.exec(text) ?? [];
  return withErrorCode('audit_reset_invalid', () => ({
    size: Number(size),
    root: decode.bytes(SHA256_BYTES)(root, 'root'),
  }));
}

/** Returns `SIZE.ROOT.TIME.SIGNATURE`. */
export function signAuditReset(hubRoot: HubRoot, reset: AuditReset): string {
  return `${encodeTreeHead(reset)}.${reset.signedAtMs}.${encodeBase64url(hubRoot.sign(signedBytes(reset)))}`;
}

/** Throws `audit_reset_invalid`. */
export function verifyAuditReset(text: unknown, hubRoot: Uint8Array): AuditReset {
  const [, head, time, signature] = (typeof text === 'string' && /^(.{1,64})\.(\d{1,15})\.([\w-]+)$/.exec(text)) || [];
  if (head === undefined) throw new RollcallError('audit_reset_invalid');
  const reset = { ...parseTreeHead(head), signedAtMs: Number(time) };
  return withErrorCode('audit_reset_invalid', () => {
    verifyEd25519(hubRoot, signedBytes(reset), decode.bytes(ED25519_SIGNATURE_BYTES)(signature, 'signature'));
    return reset;
  });
}

/** "rollcall/audit-reset/v1" 0 SIZE.ROOT 0 time in milliseconds. */
function signedBytes(reset: AuditReset): Uint8Array {
  return joinNul('rollcall/audit-reset/v1', encodeTreeHead(reset), reset.signedAtMs);
}
