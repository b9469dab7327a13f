/**
 * Drops the words that are base64 of neither text nor gzip, without decoding them. Long names in programs use the same alphabet,
 * and are far more common. The filter sees no token.
 *
 * Four characters encode three bytes, and the highest bit of each byte is zero in ASCII and in UTF-16 of ASCII. So each character
 * rules out some positions in its group of four, and a few characters of other data rule out all four alignments.
 */

const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';
/** For each position in a group, the bit that becomes the highest bit of a byte. */
const HIGHEST_BITS = [0b100000, 0b001000, 0b000010, 0];
/** The base64 of gzip's magic number. */
const GZIP_START = 'H4sI';
const ANY_POSITION = 0b1111;
/** Wrapped lines have white space between them. */
const IGNORED = 0xff;

/** For each byte, a bit for each position in a group that it can have in the base64 of text. */
const POSITIONS = Uint8Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  if (/\s/.test(character)) return IGNORED;
  const value = ALPHABET.indexOf(character.replace('-', '+').replace('_', '/'));
  return value === -1 ? 0 : HIGHEST_BITS.reduce((bits, bit, at) => (value & bit ? bits : bits | (1 << at)), 0);
});

/** Returns those parts between zero bytes that may contain base64 of gzip, or of at least `shortest` bytes of text. */
export function keepBase64Text(words: Buffer, shortest: number): string {
  // The first and the last byte of a text may stem from characters that are cut off.
  const characters = Math.floor(((shortest - 2) * 4) / 3) - 1;
  const parts = new Map<number, number>();
  const keepAll = (find: (from: number) => number): void => {
    for (let at = find(0); at !== -1; ) {
      const zero = words.indexOf(0, at + 1);
      const to = zero === -1 ? words.length : zero;
      parts.set(words.lastIndexOf(0, at) + 1, to);
      at = find(to);
    }
  };
  keepAll((from) => findText(words, from, characters));
  keepAll((from) => words.indexOf(GZIP_START, from, 'latin1'));
  return [...parts].map(([from, to]) => words.toString('latin1', from, to)).join('\0');
}

/** Returns a position in the next `characters` bytes that may be base64 of text, or -1. It reads backward, and so skips most bytes. */
function findText(words: Buffer, start: number, characters: number): number {
  const last = words.length - characters;
  for (let from = start; from <= last; ) {
    let at = from + characters - 1;
    let possible = ANY_POSITION;
    for (; at >= from; at -= 1) {
      const positions = POSITIONS[words[at] as number] as number;
      if (positions === IGNORED) continue;
      // The previous character has the previous position, and the last one of a group precedes the first.
      possible = ((possible >> 1) | (possible << 3)) & positions;
      if (possible === 0) break;
    }
    if (at < from) return from;
    from = at + 1;
  }
  return -1;
}
