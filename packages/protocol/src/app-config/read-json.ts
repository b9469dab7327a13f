/** Reads JSON, with the comments and final commas that .NET allows. */
import { type Node, type ParseError, parseTree } from 'jsonc-parser';
import { LineCounter } from 'yaml';
import { readScalar, type Setting, TOO_DEEP, type Unreadable } from './setting.ts';

/** Returns the settings of the file, or the line and the reason if it cannot be parsed. */
export function readJson(text: string): Setting[] | Unreadable {
  const lines = new LineCounter();
  for (const { index } of text.matchAll(/^/gm)) lines.addNewLine(index);
  const visit = (node: Node | undefined, path: readonly string[]): Setting[] => {
    if (node === undefined) return [];
    const { type, offset, length, children = [] } = node;
    if (type === 'array') return children.flatMap((item, at) => visit(item, [...path, String(at)]));
    if (type === 'object')
      return children.flatMap(({ children: [key, value] = [] }) => visit(value, [...path, String(key?.value)]));
    const written = type === 'string' ? String(node.value) : type === 'null' ? '' : text.slice(offset, offset + length);
    return [{ path, reading: readScalar(lines.linePos(offset).line, written, type === 'number') }];
  };
  try {
    const errors: ParseError[] = [];
    const root = parseTree(text, errors, { allowTrailingComma: true });
    if (errors[0] !== undefined) return { line: lines.linePos(errors[0].offset).line, problem: 'invalid JSON' };
    return root?.type === 'object' ? visit(root, []) : [];
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return TOO_DEEP;
  }
}
