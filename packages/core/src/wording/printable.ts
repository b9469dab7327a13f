/** Escapes untrusted text, so that a host cannot control an operator's terminal or reorder the text of a page. */

/** C0 and C1 controls, line and paragraph separators, and the marks that reorder text (CVE-2021-42574). */
const UNPRINTABLE = /[\u0000-\u001f\u007f-\u009f\u061c\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/gu;

/** Replaces control characters, including newlines, with their code points. */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, (character) => `<${(character.codePointAt(0) ?? 0).toString(16).padStart(2, '0')}>`);
}
