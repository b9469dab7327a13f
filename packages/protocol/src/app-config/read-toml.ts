/** Reads TOML. */
import { parse, TomlError } from 'smol-toml';
import { doubt, type Setting, TOO_DEEP, type Unreadable } from './setting.ts';

/** Returns the settings of the file, or the line and the reason if it cannot be parsed. */
export function readToml(text: string): Setting[] | Unreadable {
  const findLine = createLineFinder(text);
  const visit = (value: unknown, path: readonly string[]): Setting[] => {
    if (isTable(value)) return Object.entries(value).flatMap(([key, inner]) => visit(inner, [...path, key]));
    if (Array.isArray(value) && value.some(isTable)) return value.flatMap((item) => visit(item, path));
    const written = Array.isArray(value) ? '' : String(value);
    const line = findLine(path.at(-1) ?? '', written);
    if (typeof value === 'object') return [{ path, reading: doubt(line, 'it is a list or a date') }];
    const reading = written.includes('\n') ? doubt(line, 'the value has a line break') : { line, value: written };
    return [{ path, reading }];
  };
  try {
    return visit(parse(text, { integersAsBigInt: true }), []);
  } catch (error) {
    if (error instanceof RangeError) return TOO_DEEP;
    if (!(error instanceof TomlError)) throw error;
    // The parser's own message quotes the line.
    return { line: error.line, problem: 'invalid TOML' };
  }
}

function isTable(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Date);
}

/** smol-toml reports no positions, so the result looks for a line that assigns the key, preferably with this value. */
function createLineFinder(text: string): (key: string, value: string) => number {
  const assignments = text.split('\n').flatMap((written, at) => {
    const keys = written.trimStart().startsWith('#') ? [] : [...written.matchAll(/(?<![\w-])([\w-]+)["']?\s*=/g)];
    return keys.map(([, key]) => ({ key, written, line: at + 1 }));
  });
  const byKey = Map.groupBy(assignments, ({ key }) => key);
  return (key, value) => {
    const open = byKey.get(key) ?? [];
    const at = open.findIndex(({ written }) => written.includes(value));
    return open.splice(Math.max(0, at), 1)[0]?.line ?? 0;
  };
}
