/**
 * The format of a state slot: a SHA-256 in hex, a newline, and canonical JSON with the format number, counter and
 * state. The digest detects torn or altered files.
 */
import { hash } from 'node:crypto';
import { decodeUtf8, utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { canonicalJson, type JsonValue, parseJson } from '@rollcall/core/json';

const STATE_FORMAT = 1;

export interface Slot {
  /** Increases with every write. The slot with the higher counter is active. */
  readonly counter: number;
  readonly state: JsonValue;
}

const DIGEST_CHARACTERS = 64;

export function encodeSlot({ counter, state }: Slot): Uint8Array {
  const body = `${canonicalJson({ format: STATE_FORMAT, counter, state })}\n`;
  return utf8(`${hash('sha256', body, 'hex')}\n${body}`);
}

/**
 * Throws `state_torn` if the bytes are damaged. An intact slot in a newer format throws `state_too_new` instead,
 * because falling back to the older slot would roll the host back.
 */
export function parseSlot(bytes: Uint8Array): Slot {
  const digest = decodeUtf8(bytes.subarray(0, DIGEST_CHARACTERS));
  const body = bytes.subarray(DIGEST_CHARACTERS + 1);
  if (bytes[DIGEST_CHARACTERS] !== 0x0a || digest !== hash('sha256', body, 'hex'))
    throw new RollcallError('state_torn');
  try {
    const content = parseJson(body);
    const format = decode.field('format', decode.integer())(content, 'slot');
    if (format !== STATE_FORMAT) throw new RollcallError('state_too_new', { format, known: STATE_FORMAT });
    return decode.object({ counter: decode.integer(), state: decode.anyObject })(content, 'slot');
  } catch (error) {
    throw isRollcallError(error, 'malformed_json') ? new RollcallError('state_torn', error.details) : error;
  }
}
