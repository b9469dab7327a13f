/**
 * Tells a file of settings from one that may contain data, such as a record into which someone has pasted a secret.
 * It looks for evidence of settings, so a format that it does not know counts as data until an operator names the file.
 */
import type { Copy } from './copies.ts';
import { isNamedAsCredential } from './doubts.ts';
import { isInComment } from './find-user.ts';
import { leadOf } from './find-words.ts';
import { sectionsAt } from './names.ts';

/** A quoted field of such a file can span lines, and contain any text. */
const RECORD_FORMAT = /\.(?:[ct]sv|jsonl|ndjson|sql|eml|mbox)$/i;
const VARIABLE = /^(?:export\s+)?[A-Z_][A-Z\d_]*=/;
/** A name and its separator, as in `token = "`, `token "`, `"token": "` and `<token>`. */
const NAME = /^[\s"'{<$-]*[A-Za-z_][\w.-]*["']?\s*(?:=>?|[:> ])\s*["']?$/;
const END_OF_SETTING = /^["']?\s*(?:[,;})]*|<\/[\w.-]+>)\s*(?:#.*)?$/;
/** The fields before the password in a line of .pgpass. */
const PGPASS = /^(?:[^\s:,]+:){4}$/;
const CREDENTIAL_WORD = /pass|pwd|token|secret|key|auth|salt/i;
/** A line that begins with a number, or that has a further field before the name. */
const ROW = /^\s*["']?\d|^\s*[^\s=:({][^=:({]*[,;|\t]\s*["']?\w/;
/** A secret, and the second one that its server accepts. */
const MOST_BARE_LINES = 2;
const MOST_COMPARED_NAMES = 100;

/** Returns whether the file may contain data, which Rollcall rewrites only if an operator names it. `copies` are those in the file. */
export function mayBeData(path: string, copies: readonly Copy[]): boolean {
  if (path.startsWith('/etc/')) return false;
  if (RECORD_FORMAT.test(path)) return true;
  return copies.some((copy) => !copy.isComment && !isInScript(copy) && (!isSetting(copy) || isRepeatedField(copy)));
}

function isInScript({ layer }: Copy): boolean {
  return layer.text.startsWith('#!');
}

function isSetting(copy: Copy): boolean {
  const { text } = copy.layer;
  const lead = leadOf(text, copy.from).replace(/^\xef\xbb\xbf/, '');
  const [rest = ''] = text.slice(copy.to).split(/[\r\n]/, 1);
  if (`${lead}${rest}`.trim() === '') return text.trim().split(/[\r\n]+/).length <= MOST_BARE_LINES;
  if (VARIABLE.test(lead) || (PGPASS.test(lead) && rest === '')) return true;
  if (NAME.test(lead) && END_OF_SETTING.test(rest)) return true;
  return !ROW.test(lead) && (isNamedAsCredential(copy) || CREDENTIAL_WORD.test(copy.setting));
}

/** A setting appears once in its section, whereas each record of a list has the same fields. */
function isRepeatedField({ layer: { text }, from, setting }: Copy): boolean {
  const name = (setting.split(' ').at(-1) ?? '').replaceAll(/\W/g, '\\$&');
  const keys = text.matchAll(new RegExp(`(?<![\\w./-])${name}["']?\\s*[=:>]`, 'g'));
  const section = sectionsAt(text, from).join('.');
  const nearest = [...keys]
    .map(({ index }) => index)
    .sort((a, b) => Math.abs(a - from) - Math.abs(b - from))
    .slice(0, MOST_COMPARED_NAMES);
  return nearest.filter((at) => !isInComment(text, at) && sectionsAt(text, at).join('.') === section).length > 1;
}
