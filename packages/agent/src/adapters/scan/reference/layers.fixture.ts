/**
 * Unwraps the content of a file, layer by layer. The search decodes the file instead of encoding the token, so the rule
 * that only whole words match also protects the other secrets in a Kubernetes Secret.
 */
import { constants, gunzipSync } from 'node:zlib';
import { limits } from '@rollcall/core/limits';
import {
  decodeBackslashes,
  decodeBase64,
  decodeUrlAndXml,
  extractText,
  extractUtf16,
  findBase64,
} from './decoders.fixture.ts';
import { extractSqliteValues } from './sqlite-values.fixture.ts';

/** What `visitLayers` decodes, as a scan reports it. */
export const searchedEncodings: readonly string[] = ['plain', 'json', 'url', 'xml', 'base64', 'gzip', 'utf16'];

/** A Helm release has four: base64, base64, gzip, and the base64 of its Secrets. */
const MAX_LAYERS = 6;
/** Decoding makes several copies of a piece, so this bounds the memory. */
const PIECE_BYTES = 2_097_152;
/** Holds the longest token with every character escaped. It is fixed, so that a hub cannot move the end of a piece. */
const OVERLAP_BYTES = 65_536;
/** Decoded bytes per byte of the file, so that the time is linear for any content. Gzip has its own limit. */
const MAX_GROWTH = 32;
const GZIP_MAGIC = Buffer.from([0x1f, 0x8b, 0x08]);
const NEWLINE = Buffer.from('\n');

interface Unwrapping {
  readonly visit: (piece: Buffer) => boolean;
  decodableBytes: number;
  inflatableBytes: number;
  isPartial: boolean;
}

/**
 * Calls `visit` with the content and with each decoded form of it, in overlapping pieces, until it returns `true`. A
 * newline is added before and after each form. `too_large`: a limit left a part of the content undecoded.
 */
export function visitLayers(content: Buffer, visit: (piece: Buffer) => boolean): 'read' | 'too_large' {
  const state: Unwrapping = {
    visit,
    decodableBytes: PIECE_BYTES + MAX_GROWTH * content.length,
    inflatableBytes: limits.scanFileBytes,
    isPartial: false,
  };
  return visitLayer(state, content, 0) || !state.isPartial ? 'read' : 'too_large';
}

function visitLayer(state: Unwrapping, content: Buffer, depth: number): boolean {
  if (content.length === 0) return false;
  state.decodableBytes -= content.length;
  if (depth > MAX_LAYERS || state.decodableBytes < 0) {
    state.isPartial = true;
    return false;
  }
  const inflated = inflate(state, content);
  if (inflated !== undefined) return visitLayer(state, inflated, depth + 1);
  for (let from = 0; ; from += PIECE_BYTES - OVERLAP_BYTES) {
    const piece = content.subarray(from, from + PIECE_BYTES);
    const isLast = from + PIECE_BYTES >= content.length;
    if (state.visit(Buffer.concat([...(from === 0 ? [NEWLINE] : []), piece, ...(isLast ? [NEWLINE] : [])])))
      return true;
    if (visitDecoded(state, piece, depth, isLast)) return true;
    if (isLast) break;
  }
  const values = extractSqliteValues(content);
  // The values repeat the content, which has already used the budget for their layers.
  state.decodableBytes += 4 * values.length;
  return visitLayer(state, values, depth + 1);
}

function visitDecoded(state: Unwrapping, piece: Buffer, depth: number, isLast: boolean): boolean {
  let text = extractText(piece).toString('latin1');
  // Twice, for JSON in JSON and a URL in a URL. Each step is searched, because a token may itself look like an escape.
  for (const decode of [decodeBackslashes, decodeUrlAndXml, decodeBackslashes, decodeUrlAndXml]) {
    const decoded = decode(text);
    if (decoded.length < text.length && state.visit(Buffer.from(`\n${decoded}\n`, 'latin1'))) return true;
    text = decoded;
  }
  const values = findBase64(text);
  const compressed = values.filter((value) => value.startsWith(GZIP_MAGIC.toString('base64')));
  // The next piece cannot resume a compressed value that begins before the overlap.
  if (!isLast && compressed.some(({ length }) => length > OVERLAP_BYTES / 2)) state.isPartial = true;
  const visitInner = (inner: Buffer | undefined) => inner !== undefined && visitLayer(state, inner, depth + 1);
  return (
    visitInner(extractUtf16(piece)) ||
    visitInner(decodeBase64(values)) ||
    compressed.some((value) => visitInner(inflate(state, Buffer.from(value, 'base64'))))
  );
}

/** Deflate cannot compress by more than this factor. */
const MAX_GZIP_RATIO = 1_032;

/** Also reads a file that is still being written. `undefined`: the content is not gzip, or is damaged or too large. */
function inflate(state: Unwrapping, content: Buffer): Buffer | undefined {
  if (!content.subarray(0, GZIP_MAGIC.length).equals(GZIP_MAGIC)) return undefined;
  if (state.inflatableBytes <= 0) {
    state.isPartial = true;
    return undefined;
  }
  try {
    const inflated = gunzipSync(content, {
      finishFlush: constants.Z_SYNC_FLUSH,
      maxOutputLength: state.inflatableBytes,
    });
    state.inflatableBytes -= inflated.length;
    state.decodableBytes += 4 * inflated.length;
    return inflated;
  } catch (error) {
    // The error does not say how much was inflated, so count the most that is possible.
    state.inflatableBytes -= MAX_GZIP_RATIO * content.length;
    state.isPartial ||= error instanceof RangeError;
    return undefined;
  }
}
