/**
 * How a file escapes a value. Rollcall knows no file format: it notes how each punctuation mark of the value is written,
 * and writes it that way again. It refuses any other mark that could end a string or start a command.
 */

/** By character. */
export type Escapes = Readonly<Record<string, string>>;

export interface Spelled {
  readonly from: number;
  readonly to: number;
  readonly escapes: Escapes;
}

const ALPHANUMERIC = /[A-Za-z\d]/;
const HARMLESS_IN_URL = /[\w.~-]/;
const HARMLESS = /[\w.~+/=:@-]/;
const NAMED: Readonly<Record<string, readonly string[]>> = {
  '&': ['&amp;'],
  '<': ['&lt;'],
  '>': ['&gt;'],
  '"': ['&quot;'],
  "'": ['&apos;', "'\\''", `'"'"'`],
};

/** A text has one character for each byte, so that it is written back as it was. */
export function toBytes(text: string): string {
  return Buffer.from(text).toString('latin1');
}

/** Each occurrence of the value, also inside a longer word. */
export function findSpelled(text: string, value: string): Spelled[] {
  const marks = [...new Set(toBytes(value))].filter((one) => !ALPHANUMERIC.test(one));
  const pattern = toBytes(value).replaceAll(/[^A-Za-z\d]/g, (mark, at: number, whole: string) => {
    const name = `m${marks.indexOf(mark)}`;
    return whole.indexOf(mark) < at ? `\\k<${name}>` : `(?<${name}>${formsOf(mark).map(literally).join('|')})`;
  });
  return [...text.matchAll(new RegExp(pattern, 'g'))].map(({ 0: found, index: from, groups = {} }) => ({
    from,
    to: from + found.length,
    escapes: Object.fromEntries(marks.map((mark, at) => [mark, groups[`m${at}`] ?? mark])),
  }));
}

/** The mark itself comes last, because it begins some of the others. */
function formsOf(mark: string): string[] {
  const coded = [hexOf(mark), hexOf(mark).toLowerCase()].flatMap((hex) => [
    ...['%%', '\\%', '%', '\\u00', '\\x'].map((start) => start + hex),
    `&#x${hex};`,
  ]);
  const doubled = `$%'"`.includes(mark) ? [mark + mark] : [];
  return [...coded, `&#${mark.charCodeAt(0)};`, ...(NAMED[mark] ?? []), `\\${mark}`, ...doubled, mark];
}

/** `percent` is set within a URL, and begins an escape there. Returns `undefined` for a mark that cannot be written. */
export function spell(value: string, escapes: Escapes, percent?: string): string | undefined {
  const start = /(\\?%+)[\da-f]{2}/i.exec(Object.values(escapes).join(' '))?.[1] ?? percent;
  const characters = [...toBytes(value)].map((one) => {
    const isHarmless = (start === undefined ? HARMLESS : HARMLESS_IN_URL).test(one);
    return escapes[one] ?? (isHarmless ? one : start && start + hexOf(one));
  });
  return characters.includes(undefined) ? undefined : characters.join('');
}

function literally(text: string): string {
  return text.replaceAll(/\W/g, (mark) => `\\x${hexOf(mark)}`);
}

function hexOf(mark: string): string {
  return mark.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0');
}
