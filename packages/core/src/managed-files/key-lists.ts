/** Where a file takes the other version of a key. */
import type { KeyList } from '../uses/key-list.ts';
import { isInComment } from './find-user.ts';
import { nameAt } from './places.ts';

/** `at` is the position of a copy. */
export function takesOther(text: string, at: number, list: KeyList | undefined): boolean {
  if (list === undefined || isInComment(text, at)) return false;
  return list.variable === undefined || nameAt(text, at) === list.variable;
}

/** `lead` is the line before the first key. Returns `undefined` if a second key would break that line. */
export function separatorAfter(lead: string, list: KeyList | undefined): string | undefined {
  if (list?.format === 'comma') return ',';
  const [, quote] = (list?.format === 'json' ? /\[\s*(\\?")$/ : /(["'])$/).exec(lead) ?? [];
  return quote && (list?.format === 'json' ? `${quote},${quote}` : ' ');
}

/** The value of the list's own variable, if the file sets that to nothing. `open` and `close` must surround a key there. */
export function findEmptyList(
  text: string,
  list: KeyList | undefined,
): { readonly from: number; readonly to: number; readonly open: string; readonly close: string } | undefined {
  const pattern = `(?<=^[ \\t]*(?:export )?${list?.variable}=)(["']?)(?:\\[\\])?\\1(?=[ \\t]*$|[ \\t]+#)`;
  const found = list?.variable === undefined ? null : new RegExp(pattern, 'm').exec(text);
  const [open, close] = list?.format === 'json' ? [`'["`, `"]'`] : ["'", "'"];
  return found ? { from: found.index, to: found.index + found[0].length, open, close } : undefined;
}
