/** Reads INI files. They have no standard, so a value that programs read in different ways is in doubt. */
import type { EnvVariable } from '@rollcall/core/keys';
import { doubt, type Setting, type Unreadable } from './setting.ts';

const HEADING = /^\[\[?([^[\]]+)\]\]?\s*(?:[#;].*)?$/;
/** Includes Python's `name: value` and PHP-FPM's `env[NAME] = value`. */
const ASSIGNMENT = /^([\w"'][\w"'.[\] \t-]*)(?:=|:(?=\s))(.*)$/;
const LONG_QUOTE = /^(?:"""|'''|`)/;
const STRING = /"(?:[^"\\]|\\.)*"|'[^']*'/g;

/** Returns the settings of the file, or the line and the reason if it cannot be parsed. */
export function readIni(text: string): Setting[] | Unreadable {
  const lines = text.split(/\r\n?|\n/);
  const settings: Setting[] = [];
  let section: string[] = [];
  for (let at = 0; at < lines.length; at += 1) {
    const written = (lines[at] ?? '').trim();
    const line = at + 1;
    const heading = HEADING.exec(written)?.[1];
    if (heading !== undefined) section = [heading];
    // The settings below it would count for the section above it.
    else if (written.startsWith('[')) return { line, problem: 'the heading of a section is incomplete' };
    const [, key, rest = ''] = ASSIGNMENT.exec(written) ?? [];
    if (key === undefined) continue;
    const value = rest.trim();
    const end = findLastLine(lines, at, value);
    if (end === undefined) return { line, problem: 'a quote or bracket is never closed' };
    const reading = end > at ? doubt(line, 'the value spans several lines') : readValue(value, line);
    settings.push({ path: [...section, key], reading });
    at = end;
  }
  return settings;
}

/** The further lines of a value contain no settings. */
function findLastLine(lines: readonly string[], at: number, value: string): number | undefined {
  const quote = LONG_QUOTE.exec(value)?.[0];
  if (quote !== undefined) {
    if (value.includes(quote, quote.length)) return at;
    for (let end = at + 1; end < lines.length; end += 1) if (lines[end]?.includes(quote)) return end;
    return undefined;
  }
  if (value !== '[') return isContinued(lines[at] ?? '', lines[at + 1] ?? '') ? at + 1 : at;
  // TOML from a pipe looks like INI, and its lists may have several lines.
  for (let end = at, depth = 0; end < lines.length; end += 1) {
    const bare = (end === at ? value : (lines[end] ?? '')).replaceAll(STRING, '').replace(/#.*/, '');
    depth += bare.split(/[[{]/).length - bare.split(/[\]}]/).length;
    if (depth <= 0) return end;
  }
  return undefined;
}

/** Python continues a value in a line that is indented further. */
function isContinued(line: string, next: string): boolean {
  return next.search(/\S/) > line.search(/\S/) && /^[^#;[][^=]*$/.test(next.trim());
}

/** Gitea and Grafana take everything between backticks or triple quotes. Outside them, INI has no common rules. */
function readValue(written: string, line: number): EnvVariable {
  const [, , exact] = /^("""|`)(.*)\1(?:\s+[#;].*)?$/.exec(written) ?? [];
  if (exact !== undefined) return { line, value: exact };
  const [, quote, value] = /^(["']?)((?:(?!\s[#;])[^"'`\\#;])*)\1(?:\s+[#;].*)?$/.exec(written) ?? [];
  if (value === undefined) return doubt(line, 'programs read its quotes, backslashes, # or ; in different ways');
  if (value.includes('%%')) return doubt(line, 'Python reads %% as %, and other programs do not');
  const rest = written.slice(value.length + 2 * (quote ?? '').length);
  if (quote === '' && /^\s+[#;]+[^\s#;]\S*$/.test(rest))
    return doubt(line, 'some programs read the text after the space as a comment, and others as part of the value');
  if (quote !== '')
    return { line, value, note: 'the quotes are not imported, but Python’s configparser would keep them' };
  const note = 'the comment is not imported, but Python’s configparser would keep it as part of the value';
  return { line, value: value.trim(), ...(rest !== '' && { note }) };
}
