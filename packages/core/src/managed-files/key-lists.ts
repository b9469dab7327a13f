/** Where a file takes the other version of a key, or the secondary of a token. */
import { leadOf } from './find-words.ts';
import type { Span } from './layers.ts';
import type { ValueList } from './secondary.ts';

/** Where a list takes its first key from Rollcall, and what must surround that key. */
export interface Opening extends Span {
  readonly open: string;
  readonly close: string;
}

/** `lead` is the line before the first key. Returns `undefined` if a second key would break that line. */
export function separatorAfter(lead: string, list: ValueList | undefined): string | undefined {
  if (list?.format === 'comma') return ',';
  const [, quote] = (list?.format === 'json' ? /\[\s*(\\?")$/ : /(["'])$/).exec(lead) ?? [];
  return quote && (list?.format === 'json' ? `${quote},${quote}` : ' ');
}

/** Returns the text between two versions when the line of this value is repeated for the second one. */
export function separatorOfLines(text: string, { from, to }: Span): string {
  const [rest = ''] = text.slice(to).split('\n', 1);
  // The last line may have no line ending to repeat.
  const newline = !text.includes('\n', to) && text.includes('\r\n') ? '\r\n' : '\n';
  return `${rest}${newline}${leadOf(text, from).replace(/^\xef\xbb\xbf/, '')}`;
}

/** The quote with which this line begins its value, if any. */
export function quoteOf(lead: string): string {
  return /=(["']?)/.exec(lead)?.[1] ?? '';
}

/** The start of the list's own variable. Its keys stay. An empty list with commas and no quotes gets those of the key. */
export function findOpening(text: string, { variable, format }: ValueList, keyQuote: string): Opening | undefined {
  if (format === 'single') return findEmptySetting(text, variable ?? '', keyQuote);
  const line = `^(?:\xef\xbb\xbf)?[ \\t]*(?:export )?${variable}=(["']?)(.*?)\\1(?:[ \\t]+#.*|[ \\t]*)$`;
  const found = [...text.matchAll(new RegExp(line, 'gmd'))].at(-1);
  const [, own = '', keys = ''] = found ?? [];
  const [from = 0, to = 0] = found?.indices?.[2] ?? [];
  if (found === undefined || /^["']|^null$/.test(keys)) return undefined;
  const inner = own === '"' ? '\\"' : '"';
  if (keys === '' || keys === '[]') {
    const added = own ? '' : keyQuote;
    if (format === 'comma') return { from, to, open: added, close: added };
    // A shell would remove the quotes of JSON, and end the value at a space.
    const [open, close] = format === 'json' ? [`'["`, `"]'`] : ["'", "'"];
    return { from: from - own.length, to: to + own.length, open, close };
  }
  if (format === 'json')
    return /^\[\s*\\?"/.test(keys) ? { from: from + 1, to: from + 1, open: inner, close: `${inner},` } : undefined;
  return format === 'comma' || own ? { from, to: from, open: '', close: format === 'comma' ? ',' : ' ' } : undefined;
}

/** Finds where the value belongs in a setting that is empty, such as `NAME=`, `name: ""` or `"name": "",`. */
function findEmptySetting(text: string, variable: string, keyQuote: string): Opening | undefined {
  const name = `["']?${variable.replaceAll('.', '\\.')}["']?`;
  const value = `(?:[ \\t]*[=: \\t][ \\t]*(["'])()\\1[,;]?|([ \\t]*[=:][ \\t]?)())`;
  const line = `^(?:\xef\xbb\xbf)?[ \\t]*(?:export )?${name}${value}(?:[ \\t]+#.*|[ \\t]*)$`;
  const found = [...text.matchAll(new RegExp(line, 'gmd'))].at(-1);
  const [at] = found?.indices?.[2] ?? found?.indices?.[4] ?? [];
  if (found === undefined || at === undefined) return undefined;
  const unquotedAfter = found[3];
  if (unquotedAfter === undefined) return { from: at, to: at, open: '', close: '' };
  // YAML needs a space after the colon.
  return { from: at, to: at, open: (unquotedAfter.endsWith(':') ? ' ' : '') + keyQuote, close: keyQuote };
}
