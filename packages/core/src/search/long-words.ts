/**
 * A filter that speeds up the scan for copies of a secret. `visitLayers` uses it to drop text whose words are too short
 * to contain a token in any encoding. Most bytes are never read. The filter does not receive the token, so its timing
 * cannot reveal the token.
 *
 * - A **run** is a sequence of visible ASCII characters.
 * - A **joint** is white space after a run that a decoder may remove, as at the end of a continued line.
 * - A **word** is a sequence of runs with joints between them.
 */
import { MIN_WRAPPED_LINE, viewOf } from './decoders.ts';

export interface LongWords {
  /** The words that contain no `\`, `%` or `&`, between zero bytes. */
  readonly literal: Buffer;
  /** The other words, in the same form. */
  readonly escaped: Buffer;
}

/** The ends at which the text was cut from a longer text. No delimiter is added there, because a word may continue. */
export interface Cuts {
  readonly atStart: boolean;
  readonly atEnd: boolean;
}

const VISIBLE = 1;
const SPACE = 2;
const BEGINS_ESCAPE = 4;
/** Marks the characters that can end an escape sequence for a backslash or white space, at any level of escaping. */
const ENDS_ESCAPE = 8;
const BACKSLASH = 0x5c;

const CLASSES = Uint8Array.from({ length: 256 }, (_, byte) => {
  const flagIf = (pattern: RegExp, flag: number): number => (pattern.test(String.fromCharCode(byte)) ? flag : 0);
  return (
    flagIf(/[!-~]/, VISIBLE) |
    flagIf(/[\t\n\r ]/, SPACE) |
    flagIf(/[\\%&]/, BEGINS_ESCAPE) |
    flagIf(/[\\;nrt\da-fA-F]/, ENDS_ESCAPE)
  );
});

/** The highest bit of each of four bytes. The filter tests four bytes at once where it can. */
const HIGHEST_BITS = 0x80808080 | 0;

interface Output {
  readonly bytes: Buffer;
  readonly view: DataView;
  length: number;
}

/** The output buffers. They are reused, because a search calls the filter for every file. */
let outputs: Readonly<Record<keyof LongWords, Output>> | undefined;

/**
 * Returns the words of at least `shortest` bytes. Each word includes the lines that may continue it as wrapped base64,
 * even if the last line is short. The result points into shared buffers, which the next call overwrites. `shortest`
 * must be at least 4.
 */
export function keepLongWords(text: Buffer, shortest: number, cuts: Cuts): LongWords {
  const room = text.length + 8;
  if (outputs === undefined || outputs.literal.bytes.length < room)
    outputs = { literal: createOutput(2 * room), escaped: createOutput(2 * room) };
  const { literal, escaped } = outputs;
  literal.length = 0;
  escaped.length = 0;
  const view = viewOf(text);
  for (let from = findLongWord(text, view, 0, shortest); from !== -1; ) {
    const to = endWithWrappedLines(text, view, from);
    const output = includesEscape(text, view, from, to) ? escaped : literal;
    const needsLeadingDelimiter = output.length === 0 && (from > 0 || !cuts.atStart);
    if (needsLeadingDelimiter) output.bytes[output.length++] = 0;
    append(text, view, from, to, output);
    if (to < text.length || !cuts.atEnd) output.bytes[output.length++] = 0;
    from = findLongWord(text, view, to + 1, shortest);
  }
  return { literal: literal.bytes.subarray(0, literal.length), escaped: escaped.bytes.subarray(0, escaped.length) };
}

function createOutput(size: number): Output {
  const bytes = Buffer.allocUnsafeSlow(size);
  return { bytes, view: viewOf(bytes), length: 0 };
}

/**
 * Returns the start of the next word of at least `shortest` bytes, or -1 if there is none. It tests the last bytes of a
 * candidate first and reads backward, which lets it skip most of the text.
 */
function findLongWord(text: Buffer, view: DataView, start: number, shortest: number): number {
  const last = text.length - shortest;
  for (let from = start; from <= last; ) {
    let at = from + shortest - 1;
    const four = view.getInt32(at - 3, true);
    // In binary data, nearly any four bytes include one that is below a tab or is not ASCII.
    if ((((four - 0x09090909) | four) & HIGHEST_BITS) !== 0) {
      from = at - 2;
      continue;
    }
    for (;;) {
      at = skipVisibleBackward(text, view, from, at);
      if (at < from) return from;
      if (CLASSES[text[at] as number] !== SPACE) break;
      const runEnd = skipSpaceBackward(text, from, at);
      if (!isBeforeJoint(text, from, runEnd)) break;
      at = runEnd;
    }
    from = at + 1;
  }
  return -1;
}

/** Sets the highest bit of each byte that is not visible ASCII. */
function markInvisible(four: number): number {
  const low = four & 0x7f7f7f7f;
  // The first sum reaches 0x80 from 0x21 on, and the second at 0x7f. Neither carries into the next byte.
  return (four | ~(low + 0x5f5f5f5f) | (low + 0x01010101)) & HIGHEST_BITS;
}

/** Returns the last position up to `at` that is not visible, or `from - 1`. */
function skipVisibleBackward(text: Buffer, view: DataView, from: number, at: number): number {
  let back = at;
  for (; back - 3 >= from; back -= 4) {
    const invisible = markInvisible(view.getInt32(back - 3, true));
    if (invisible !== 0) return back - (Math.clz32(invisible) >> 3);
  }
  while (back >= from && ((CLASSES[text[back] as number] as number) & VISIBLE) !== 0) back -= 1;
  return back;
}

/** Returns the last position up to `at` that is not white space, or `from - 1`. */
function skipSpaceBackward(text: Buffer, from: number, at: number): number {
  let back = at;
  while (back >= from && CLASSES[text[back] as number] === SPACE) back -= 1;
  return back;
}

/**
 * Returns whether the run that ends with the byte at `last` may end in an escape sequence, which makes the white space
 * after it a joint. Bytes before `from` are not examined.
 */
function isBeforeJoint(text: Buffer, from: number, last: number): boolean {
  if (last < from || ((CLASSES[text[last] as number] as number) & ENDS_ESCAPE) === 0) return false;
  for (let at = last; at >= from; at -= 1) {
    const kind = CLASSES[text[at] as number] as number;
    if ((kind & BEGINS_ESCAPE) !== 0) return true;
    if ((kind & VISIBLE) !== 0) continue;
    // A continued line may split the escape itself.
    const previous = skipSpaceBackward(text, from, at);
    return previous >= from && text[previous] === BACKSLASH;
  }
  return false;
}

/** Returns the end of the word at `from`, and of the following words that may continue it as lines of base64. */
function endWithWrappedLines(text: Buffer, view: DataView, from: number): number {
  let wordFrom = from;
  for (let at = from; ; ) {
    const runEnd = skipVisible(text, view, at);
    at = runEnd;
    while (at < text.length && CLASSES[text[at] as number] === SPACE) at += 1;
    if (at === runEnd) return runEnd;
    if (isBeforeJoint(text, wordFrom, runEnd - 1)) continue;
    // After a line, a word with escapes may stand for nothing but white space.
    const mayBeContinued =
      runEnd - wordFrom >= MIN_WRAPPED_LINE || (wordFrom > from && includesEscape(text, view, wordFrom, runEnd));
    if (!mayBeContinued) return runEnd;
    wordFrom = at;
  }
}

/** Returns the first position from `from` on that is not visible. */
function skipVisible(text: Buffer, view: DataView, from: number): number {
  let at = from;
  for (const last = text.length - 4; at <= last; at += 4) {
    const invisible = markInvisible(view.getInt32(at));
    if (invisible !== 0) return at + (Math.clz32(invisible) >> 3);
  }
  while (at < text.length && ((CLASSES[text[at] as number] as number) & VISIBLE) !== 0) at += 1;
  return at;
}

/** Whether a range of ASCII contains `%`, `&` or a backslash. */
function includesEscape(text: Buffer, view: DataView, from: number, to: number): boolean {
  let marks = 0;
  let at = from;
  for (; at + 4 <= to; at += 4) {
    const four = view.getInt32(at, true);
    // Adding 0x80 - N sets the highest bit of each byte from N on. The ranges are 0x25 to 0x26, and 0x5c.
    marks |= ((four + 0x5b5b5b5b) & ~(four + 0x59595959)) | ((four + 0x24242424) & ~(four + 0x23232323));
  }
  let kinds = 0;
  for (; at < to; at += 1) kinds |= CLASSES[text[at] as number] as number;
  return (marks & HIGHEST_BITS) !== 0 || (kinds & BEGINS_ESCAPE) !== 0;
}

/** Below this length, a loop is faster than a call into Node. */
const NATIVE_COPY_BYTES = 256;

function append(text: Buffer, view: DataView, from: number, to: number, output: Output): void {
  const shift = output.length - from;
  output.length = to + shift;
  if (to - from >= NATIVE_COPY_BYTES || to + 4 > text.length) text.copy(output.bytes, from + shift, from, to);
  // This may copy three bytes too many, which the next bytes replace.
  else for (let at = from; at < to; at += 4) output.view.setInt32(at + shift, view.getInt32(at, true), true);
}
