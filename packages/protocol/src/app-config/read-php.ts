/** Reads the texts that a PHP configuration assigns to variables, constants and keys of arrays. It runs nothing. */
import type { EnvVariable } from '@rollcall/core/keys';
import { doubt, type Setting } from './setting.ts';

interface Token {
  readonly text: string;
  readonly line: number;
}

const TOKEN =
  /\/\*[\s\S]*?(?:\*\/|$)|(?:\/\/|#).*|'(?:[^'\\]|\\[\s\S])*'|"(?:[^"\\]|\\[\s\S])*"|\$?\w+|=>|[.=!<>?]=+|\n|\S/g;
/** Such a variable has all settings, so its name says nothing. */
const WHOLE = /^(?:config|conf|cfg|settings)$/i;

export function readPhp(text: string): Setting[] {
  const tokens = tokenize(text);
  const at = (index: number): string => tokens[index]?.text ?? '';
  const settings: Setting[] = [];
  /** The path of each open bracket. */
  const open: (readonly string[])[] = [];
  let assigned: readonly string[] | undefined;
  for (let index = 0; index < tokens.length; index += 1) {
    const outer = open.at(-1) ?? [];
    const [path, next] = readTarget(at, index, outer) ?? [];
    if (path === undefined || next === undefined) {
      if (/^[[(]$/.test(at(index))) open.push(assigned ?? outer);
      if (/^[\])]$/.test(at(index))) open.pop();
      if (at(index) !== 'array') assigned = undefined;
      continue;
    }
    if (at(index) === 'define') open.push(outer);
    const value = tokens[next];
    if (value !== undefined && /^['"\d]/.test(value.text))
      settings.push({ path: nameDatabase(path), reading: readValue(value, at(next + 1)) });
    [assigned, index] = [path, next - 1];
  }
  return settings;
}

function tokenize(text: string): Token[] {
  let line = 1;
  return (text.match(TOKEN) ?? []).flatMap((one) => {
    const token = { text: one, line };
    line += one.split('\n').length - 1;
    return /^(?:\n|\/[/*]|#)/.test(one) ? [] : token;
  });
}

/** `define('A',`, `'a' =>` or `$a['b'] =`, with the index of its value. */
function readTarget(
  at: (index: number) => string,
  start: number,
  outer: readonly string[],
): readonly [path: readonly string[], next: number] | undefined {
  const keyAt = (index: number): string | undefined => /^(['"])([\w.-]+)\1$/.exec(at(index))?.[2];
  const [constant, key] = [keyAt(start + 2), keyAt(start)];
  if (at(start) === 'define' && constant !== undefined && at(start + 3) === ',') return [[constant], start + 4];
  if (key !== undefined && at(start + 1) === '=>') return [[...outer, key], start + 2];
  if (!at(start).startsWith('$')) return undefined;
  const path = WHOLE.test(at(start).slice(1)) ? [] : [at(start).slice(1)];
  let index = start + 1;
  for (; at(index) === '[' && at(index + 2) === ']'; index += 3) path.push(keyAt(index + 1) ?? '');
  return at(index) === '=' ? [path, index + 1] : undefined;
}

function readValue({ text, line }: Token, after: string): EnvVariable {
  if (!/^[;,)\]]$/.test(after)) return doubt(line, 'the program computes it');
  if (text.startsWith("'")) return { line, value: text.slice(1, -1).replaceAll(/\\(['\\])/g, '$1') };
  return /[$\\]/.test(text) ? doubt(line, 'it has a variable or an escape') : { line, value: text.replaceAll('"', '') };
}

/** Debian's `$dbpass`, Nextcloud's `dbpassword` and MediaWiki's `$wgDBpassword` belong to a login. */
function nameDatabase(path: readonly string[]): string[] {
  return path.map((part) =>
    part
      .replace(/^(?:wg)?db(user|pass|password|name|host|server|port|type)$/i, 'db_$1')
      .replace(/^db_server$/, 'db_host'),
  );
}
