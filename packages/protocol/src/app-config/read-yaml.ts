/** Reads YAML. The settings of all documents count, because Spring keeps each profile in a document of its own. */
import { type Document, isAlias, isMap, isScalar, isSeq, LineCounter, type Node, parseAllDocuments } from 'yaml';
import { doubt, readScalar, type Setting, TOO_DEEP, type Unreadable } from './setting.ts';

const MOST_NODES = 20_000;

/** Returns the settings of the file, or the line and the reason if it cannot be parsed. */
export function readYaml(text: string): Setting[] | Unreadable {
  const lineCounter = new LineCounter();
  const options = { lineCounter, uniqueKeys: false, prettyErrors: false, logLevel: 'error' } as const;
  const lineOf = (offset = 0): number => lineCounter.linePos(offset).line;
  let visited = 0;
  const visit = (document: Document, given: unknown, path: readonly string[]): Setting[] => {
    visited += 1;
    if (visited > MOST_NODES) throw new RangeError('too many nodes');
    const node = isAlias(given) ? given.resolve(document) : (given as Node | null);
    const line = lineOf(node?.range?.[0]);
    if (node?.tag !== undefined && !node.tag.endsWith(':str'))
      return [{ path, reading: doubt(line, 'its tag makes the program compute the value') }];
    if (isSeq(node)) return node.items.flatMap((item, at) => visit(document, item, [...path, String(at)]));
    if (isMap(node)) {
      const isMerge = ({ key }: { readonly key: unknown }): boolean => String(key) === '<<';
      const own = node.items.flatMap((pair) =>
        isScalar(pair.key) && !isMerge(pair) ? visit(document, pair.value, [...path, String(pair.key)]) : [],
      );
      const keys = new Set(node.items.map(({ key }) => String(key)));
      const merged = node.items
        .filter(isMerge)
        .flatMap(({ value }) => (isSeq(value) ? value.items : [value]))
        .flatMap((one) => visit(document, one, path));
      return [...merged.filter((one) => !keys.has(one.path[path.length] ?? '')), ...own];
    }
    const value = isScalar(node) && typeof node.value === 'string' ? node.value : '';
    return [{ path, reading: readScalar(line, value, isScalar(node) && node.type === 'PLAIN' && !node.tag) }];
  };
  try {
    const documents = parseAllDocuments(text, { ...options, schema: 'failsafe', customTags: ['null'] });
    const [error] = documents.flatMap(({ errors }) => errors);
    // The parser's own message may quote a secret.
    if (error !== undefined) return { line: lineOf(error.pos[0]), problem: `invalid YAML (${error.code})` };
    return documents.flatMap((document) => (isMap(document.contents) ? visit(document, document.contents, []) : []));
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return TOO_DEEP;
  }
}
