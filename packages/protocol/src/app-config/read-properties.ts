/** Reads Java properties. Quotes, `#` and spaces after the separator are part of a value. */
import { readScalar, type Setting } from './setting.ts';

/** A comment, or a line with those that a final backslash joins to it. */
const LOGICAL_LINE = /[ \t\f]*[#!].*\n?|((?:[^\\\n]|\\[\s\S]?)*)\n?/g;
const PROPERTY = /^[ \t\f]*((?:[^\\\s=:]|\\.)+)[ \t\f]*[=:]?[ \t\f]*(.*)$/;
const CONTROLS: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', f: '\f' };

/** Returns the settings of the file. Any text is a valid properties file. */
export function readProperties(text: string): Setting[] {
  const settings: Setting[] = [];
  let line = 1;
  for (const [whole, written = ''] of text.replaceAll(/\r\n?/g, '\n').matchAll(LOGICAL_LINE)) {
    const [, key, value = ''] = PROPERTY.exec(written.replaceAll(/\\\n[ \t\f]*/g, '')) ?? [];
    const note = /^["']|\s#/.test(value) && {
      note: 'Java keeps quotes and # as part of the value, so they are imported',
    };
    if (key !== undefined)
      settings.push({ path: [decode(key)], reading: { ...readScalar(line, decode(value), false), ...note } });
    line += whole.split('\n').length - 1;
  }
  return settings;
}

function decode(text: string): string {
  return text.replaceAll(/\\(?:u([\da-fA-F]{4})|(.))/g, (_all, code: string | undefined, one: string) =>
    code === undefined ? (CONTROLS[one] ?? one) : String.fromCharCode(Number.parseInt(code, 16)),
  );
}
