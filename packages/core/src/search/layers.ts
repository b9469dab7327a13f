/**
 * Decodes the content of a file layer by layer (gzip, base64, escape sequences, UTF-16, SQLite values), so that the
 * scan for copies of a secret can search every decoded form. Large content is processed in overlapping pieces.
 *
 * The scan decodes the file instead of searching for encoded forms of the token. The rule that only whole words match
 * (see `createWordSearch`) then applies to the decoded text, and also keeps a compromised hub from guessing the other
 * values in a Kubernetes Secret.
 */
import { constants, gunzipSync } from 'node:zlib';
import { limits } from '../limits.ts';
import { keepBase64Text } from './base64-text.ts';
import { decodeBase64, decodeEscapes, extractText, extractUtf16, findBase64, MIN_TEXT_BYTES } from './decoders.ts';
import { type Cuts, keepLongWords } from './long-words.ts';
import { extractSqliteValues } from './sqlite-values.ts';

/** The encodings that `visitLayers` decodes, under the names that a scan reports. */
export const searchedEncodings: readonly string[] = ['plain', 'json', 'url', 'xml', 'base64', 'gzip', 'utf16'];

/** The deepest nesting that is decoded. A Helm release has four layers: base64, base64, gzip, and base64 again. */
const MAX_LAYERS = 6;
/** The size of one piece. Decoding makes several copies of a piece, so this limits the memory in use. */
const PIECE_BYTES = 2_097_152;
/**
 * The overlap between consecutive pieces, which fits the longest token with every character escaped. It does not depend
 * on the tokens that are sought, so that the hub cannot influence where a piece ends.
 */
const OVERLAP_BYTES = 65_536;
/** The most bytes to decode per byte of the file, which keeps the time linear. Gzip has its own limit. */
const MAX_GROWTH = 32;
const GZIP_MAGIC = Buffer.from([0x1f, 0x8b, 0x08]);
const NEWLINE = Buffer.from('\n');

/**
 * The length, in base64, of the shortest gzip stream that can inflate to a long token. The filter for long words must
 * keep words of this length, however long the tokens are.
 */
const MIN_COMPRESSED_CHARACTERS = 19;

interface LayerOptions {
  /**
   * Set this only if all words that the caller seeks consist of visible ASCII and have at least this length. `visit`
   * then receives only the parts of each form that can contain such a word, separated by zero bytes.
   */
  readonly shortest?: number | undefined;
  /** Called with each piece of each layer, before the piece is filtered. */
  readonly onPiece?: ((piece: Buffer) => void) | undefined;
}

/** The state of one call to `visitLayers`. */
interface Unwrapping {
  /** The minimum word length for the filters, or `undefined` if the sought words are too short for filtering. */
  readonly shortest: number | undefined;
  readonly onPiece: LayerOptions['onPiece'];
  readonly visit: (piece: Buffer) => boolean;
  /** The remaining budget for decoded content, across all layers. */
  decodableBytes: number;
  /** The remaining budget for the output of gzip. */
  inflatableBytes: number;
  /** Whether a limit has left a part of the content undecoded. */
  isPartial: boolean;
}

/**
 * Calls `visit` with the content and with each decoded form of it, in overlapping pieces, until `visit` returns `true`.
 * A delimiter (a newline, or a zero byte when filtering) is added before and after each form.
 *
 * Returns `too_large` if a limit left a part of the content undecoded and `visit` never returned `true`. Otherwise
 * returns `read`.
 */
export function visitLayers(
  content: Buffer,
  visit: (piece: Buffer) => boolean,
  { shortest = 0, onPiece }: LayerOptions = {},
): 'read' | 'too_large' {
  const state: Unwrapping = {
    shortest: shortest < MIN_TEXT_BYTES ? undefined : Math.min(shortest, MIN_COMPRESSED_CHARACTERS),
    onPiece,
    visit,
    decodableBytes: PIECE_BYTES + MAX_GROWTH * content.length,
    inflatableBytes: limits.scanFileBytes,
    isPartial: false,
  };
  return visitLayer(state, content, 0) || !state.isPartial ? 'read' : 'too_large';
}

/** Visits one layer and all layers inside it. Returns `true` if `visit` has stopped the search. */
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
    const cuts = { atStart: from > 0, atEnd: from + PIECE_BYTES < content.length };
    state.onPiece?.(piece);
    const { shortest } = state;
    const text = shortest === undefined ? visitAll(state, piece, cuts) : visitLongWords(state, piece, cuts, shortest);
    if (text === undefined || visitInner(state, piece, text, depth, cuts)) return true;
    if (!cuts.atEnd) break;
  }
  const values = extractSqliteValues(content);
  // The values repeat the content, which has already used the budget for their layers.
  state.decodableBytes += 4 * values.length;
  return visitLayer(state, values, depth + 1);
}

/**
 * Visits a piece and its unescaped forms. Returns the text in which to look for base64, or `undefined` if `visit` has
 * stopped the search.
 */
function visitAll(state: Unwrapping, piece: Buffer, { atStart, atEnd }: Cuts): string | undefined {
  if (state.visit(Buffer.concat([...(atStart ? [] : [NEWLINE]), piece, ...(atEnd ? [] : [NEWLINE])]))) return undefined;
  return visitUnescaped(state, extractText(piece).toString('latin1'));
}

/** Like `visitAll`, but skips the text that cannot contain a word of `shortest` bytes. */
function visitLongWords(state: Unwrapping, piece: Buffer, cuts: Cuts, shortest: number): string | undefined {
  const { literal, escaped } = keepLongWords(piece, shortest, cuts);
  if (literal.length > 0 && state.visit(literal)) return undefined;
  if (escaped.length === 0) return keepBase64Text(literal, shortest);
  const unescaped = state.visit(escaped) ? undefined : visitUnescaped(state, escaped.toString('latin1'));
  if (unescaped === undefined) return undefined;
  return `${keepBase64Text(literal, shortest)}\0${keepBase64Text(Buffer.from(unescaped, 'latin1'), shortest)}`;
}

/** Visits each unescaped form of a text. Returns the last form, or `undefined` if `visit` has stopped the search. */
function visitUnescaped(state: Unwrapping, escaped: string): string | undefined {
  let text = escaped;
  // Each escaping is decoded twice, for JSON inside JSON and a URL inside a URL. The result of every step is searched,
  // because a token may itself look like an escape sequence.
  for (const escaping of ['backslash', 'web', 'backslash', 'web'] as const) {
    const decoded = decodeEscapes(text, escaping);
    if (decoded.length < text.length && state.visit(Buffer.from(`\n${decoded}\n`, 'latin1'))) return undefined;
    text = decoded;
  }
  return text;
}

/** Visits the UTF-16 in a piece and the base64 in its unescaped text. Returns `true` if the search has stopped. */
function visitInner(state: Unwrapping, piece: Buffer, text: string, depth: number, { atEnd }: Cuts): boolean {
  const values = text.length > 1 ? findBase64(text) : [];
  const compressed = values.filter((value) => value.startsWith(GZIP_MAGIC.toString('base64')));
  // The next piece cannot resume a compressed value that begins before the overlap.
  if (atEnd && compressed.some(({ length }) => length > OVERLAP_BYTES / 2)) state.isPartial = true;
  const visitNext = (inner: Buffer | undefined) => inner !== undefined && visitLayer(state, inner, depth + 1);
  return (
    visitNext(extractUtf16(piece, state.shortest)) ||
    (values.length > 0 && visitNext(decodeBase64(values))) ||
    compressed.some((value) => visitNext(inflate(state, Buffer.from(value, 'base64'))))
  );
}

/** Deflate cannot compress by more than this factor. */
const MAX_GZIP_RATIO = 1_032;

/**
 * Decompresses gzip, including a file that is still being written. Returns `undefined` if the content is not gzip, is
 * damaged, or exceeds the remaining budget.
 */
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
