/** Reads YAML and JSON. */
import { isAlias, isMap, isScalar, isSeq, LineCounter, type Node, parseDocument } from 'yaml';
import { doubt, type Setting, type Unreadable } from './setting.ts';

/** Programs turn these into numbers, and so may use other digits than the file has. */
const RESPELLED = /^[-+]?(?:0[\d_]+|0[xob][\da-f_]+|[\d_]*\.\d*0|[\d.]+e[-+]?\d+|\d+(?:_\d+)+|\d{16,})$/i;
const MOST_NODES = 20_000;

export function readTree(text: string): Setting[] | Unreadable {
  const lineCounter = new LineCounter();
  const options = { lineCounter, uniqueKeys: false, prettyErrors: false, logLevel: 'error' } as const;
  const lineOf = (offset = 0): number => lineCounter.linePos(offset).line;
  try {
    const document = parseDocument(text, { ...options, schema: 'failsafe', customTags: ['null'] });
    const [error] = document.errors;
    // The parser's own message may quote a secret.
    if (error !== undefined) return { line: lineOf(error.pos[0]), problem: `invalid YAML or JSON (${error.code})` };
    let visited = 0;
    const visit = (given: unknown, path: readonly string[]): Setting[] => {
      visited += 1;
      if (visited > MOST_NODES) throw new RangeError('too many nodes');
      const node = isAlias(given) ? given.resolve(document) : (given as Node | null);
      const line = lineOf(node?.range?.[0]);
      if (node?.tag !== undefined && !node.tag.endsWith(':str'))
        return [{ path, reading: doubt(line, 'its tag makes the program compute the value') }];
      if (isSeq(node)) return node.items.flatMap((item, at) => visit(item, [...path, String(at)]));
      if (isMap(node)) {
        const isMerge = ({ key }: { readonly key: unknown }): boolean => String(key) === '<<';
        const own = node.items.flatMap((pair) =>
          isScalar(pair.key) && !isMerge(pair) ? visit(pair.value, [...path, String(pair.key)]) : [],
        );
        const keys = new Set(node.items.map(({ key }) => String(key)));
        const merged = node.items
          .filter(isMerge)
          .flatMap(({ value }) => (isSeq(value) ? value.items : [value]))
          .flatMap((one) => visit(one, path));
        return [...merged.filter((one) => !keys.has(one.path[path.length] ?? '')), ...own];
      }
      const value = isScalar(node) && typeof node.value === 'string' ? node.value : '';
      if (value.includes('\n')) return [{ path, reading: doubt(line, 'the value has a line break') }];
      const isNumber = isScalar(node) && node.type === 'PLAIN' && node.tag === undefined && RESPELLED.test(value);
      return [{ path, reading: isNumber ? doubt(line, 'programs read it as a number') : { line, value } }];
    };
    if (text.trimStart().startsWith('{') && hasSlashComment(document.contents))
      return { line: 1, problem: 'it has comments, which JSON does not allow' };
    return isMap(document.contents) ? visit(document.contents, []) : [];
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return { line: 1, problem: 'it is nested too deeply, or has too many aliases' };
  }
}

/** YAML takes `// "password": "old"` for a setting. */
function hasSlashComment(node: unknown): boolean {
  if (isScalar(node)) return node.type === 'PLAIN' && /\/[/*]/.test(String(node.value));
  if (isSeq(node)) return node.items.some(hasSlashComment);
  return isMap(node) && node.items.some(({ key, value }) => hasSlashComment(key) || hasSlashComment(value));
}
