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
const HARMLESS_IN_QUOTES = /[\w.~+/=:@!#$%^&*()|-]/;
const IN_SINGLE_QUOTES = /^\s*(?:export )?\w+='(?:\[")?$/;
const IN_URL = /(?<!jdbc:(?:mariadb|sqlserver)):\/\/[^\s"']*$/;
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

export interface Surroundings {
  readonly escapes: Escapes;
  /** The line before the value. */
  readonly lead: string;
  readonly path: string | undefined;
  /** Whether the file has had exactly this text. */
  readonly hadIt: (spelled: string) => boolean;
}

/** Returns `undefined` if a mark cannot be written safely. */
export function spell(value: string, { escapes, lead, path, hadIt }: Surroundings): string | undefined {
  const inUrl = IN_URL.test(lead) ? percentIn(path) : undefined;
  const percent = /(\\?%+)[\da-f]{2}/i.exec(Object.values(escapes).join(' '))?.[1] ?? inUrl;
  const harmless = path === undefined ? /./ : IN_SINGLE_QUOTES.test(lead) ? HARMLESS_IN_QUOTES : HARMLESS;
  const write = (one: string): string =>
    escapes[one] ?? (percent === undefined || HARMLESS_IN_URL.test(one) ? one : percent + hexOf(one));
  const characters = toBytes(value).split('');
  const spelled = characters.map(write).join('');
  const bare = characters.filter((one) => write(one) === one && !harmless.test(one));
  // In another order, the marks of the first value could mean something: `$(`.
  return bare.length === 0 || (hadIt(spelled) && bare.every((one) => one in escapes)) ? spelled : undefined;
}

/** For cron and systemd, a percent sign has a meaning of its own. */
function percentIn(path = ''): string {
  if (/\/crontab$|\/cron\.d\/|\/spool\/cron\//.test(path)) return '\\%';
  return /\.service$|\.service\.d\/.*\.conf$/.test(path) ? '%%' : '%';
}

function literally(text: string): string {
  return text.replaceAll(/\W/g, (mark) => `\\x${hexOf(mark)}`);
}

function hexOf(mark: string): string {
  return mark.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0');
}
