/**
 * Parses YAML with error messages that are safe to show: they give a line number, but never quote the text, which may
 * contain a secret. `parseDocuments` reads Rollcall's own configuration files and fleet files (which declare the hub's
 * setup), and `parseYamlData` reads the files of other tools.
 */

import { limits } from '@rollcall/core/limits';
import { UNDECODED } from '@rollcall/core/text';
import { isMap, isNode, isScalar, type LineCounter, type Node, parseAllDocuments, parseDocument, visit } from 'yaml';
import { createAliasResolver } from './yaml-aliases.ts';

/** Matches a top-level key that only serves to define anchors, as in Docker Compose. */
const EXTENSION_KEY = /^x-/;

/**
 * Returns the root node of each document that is not empty, with aliases and merge keys resolved, and without top-level
 * `x-` keys. If the text is too large or invalid, or contains tags, duplicate keys or NUL bytes, it adds messages to
 * `problems` and returns no documents.
 */
export function parseDocuments({ file, text }: ConfigSource, lines: LineCounter, problems: string[]): Node[] {
  const before = problems.length;
  const report = (offset: number, problem: string): void =>
    void problems.push(`${file}:${lines.linePos(offset).line}: ${problem}`);
  if (text.length > limits.configFileMaxBytes) problems.push(`${file}: more than ${limits.configFileMaxBytes} bytes`);
  else if (text.includes('\0'))
    problems.push(`${file}:${lineOf(text, text.indexOf('\0'))}: contains a NUL byte; save it as plain text`);
  if (problems.length > before) return [];
  try {
    const tops = parseValid(text, lines, report);
    const resolve = createAliasResolver((node, problem) => report(node.range?.[0] ?? 0, problem));
    for (const top of tops) {
      checkNodes(top, report);
      resolve(top);
      if (isMap(top))
        top.items = top.items.filter(({ key }) => !(isScalar(key) && EXTENSION_KEY.test(key.source ?? '')));
    }
    return problems.length > before ? [] : tops.filter(hasContent);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    // Deep nesting overflows the stack.
    problems.push(`${file}: nested too deeply`);
    return [];
  }
}

function hasContent(top: Node): boolean {
  return isMap(top) ? top.items.length > 0 : !isScalar(top) || top.value !== null;
}

type Report = (offset: number, problem: string) => void;

function parseValid(text: string, lineCounter: LineCounter, report: Report): Node[] {
  const options = { lineCounter, uniqueKeys: false, prettyErrors: false, version: '1.2', merge: false } as const;
  const documents = parseAllDocuments(text, options);
  const errors = 'empty' in documents ? documents.errors : documents.flatMap((document) => document.errors);
  if (errors.length === 0) return [...documents].flatMap(({ contents }) => contents ?? []);
  const tab = text.search(/^ *\t[ \t]*[^\s#]/m);
  // Report only the tab, because after one the parser also misreads the indentation of correct lines.
  if (tab >= 0) report(tab, faultOf('TAB_AS_INDENT'));
  else for (const { pos, code } of errors) report(pos[0], faultOf(code));
  if (text.includes('\u00a0'))
    report(text.indexOf('\u00a0'), 'contains a no-break space; replace it with a normal space');
  return [];
}

function checkNodes(top: Node, report: Report): void {
  visit(top, (_key, node) => {
    if (!isNode(node)) return;
    const offset = node.range?.[0] ?? 0;
    if (node.tag !== undefined) report(offset, 'tags are not supported');
    else if (isScalar(node) && String(node.value).includes(UNDECODED)) report(offset, 'not UTF-8');
    for (const at of duplicateKeys(node)) report(at, 'duplicate key');
  });
}

/**
 * Parses a single YAML document of another tool. Returns its value, or the line and description of the first problem.
 * Every scalar except null stays a string, so that a host called `007` keeps its name.
 */
export function parseYamlData(
  text: string,
): { readonly value: unknown } | { readonly line: number; readonly problem: string } {
  try {
    const options = { uniqueKeys: false, prettyErrors: false, merge: true, logLevel: 'error' } as const;
    const document = parseDocument(text, { ...options, schema: 'failsafe', customTags: ['null'] });
    const [error] = document.errors;
    if (error !== undefined) return { line: lineOf(text, error.pos[0]), problem: faultOf(error.code) };
    let duplicate: number | undefined;
    visit(document, (_key, node) => {
      if (isNode(node)) duplicate ??= duplicateKeys(node)[0];
    });
    if (duplicate !== undefined) return { line: lineOf(text, duplicate), problem: 'duplicate key' };
    return { value: document.toJS() as unknown };
  } catch {
    return { line: 1, problem: 'nested too deeply, or has unknown or too many aliases' };
  }
}

/** Returns the offsets of repeated keys in a mapping. The parser's own check would take quadratic time. */
function duplicateKeys(node: Node): number[] {
  const seen = new Set<unknown>();
  return (isMap(node) ? node.items : []).flatMap(({ key }) => {
    if (!isScalar(key)) return [];
    if (seen.has(key.value)) return key.range?.[0] ?? 0;
    seen.add(key.value);
    return [];
  });
}

/** Messages by error code. They replace the parser's own messages, which may quote a secret from the file. */
const faults: Readonly<Record<string, string>> = {
  TAB_AS_INDENT: 'indent with spaces, not tabs',
  MULTIPLE_DOCS: 'more than one document',
  MULTILINE_IMPLICIT_KEY: 'missing value or incorrect indentation',
};

function faultOf(code: string): string {
  return faults[code] ?? `invalid YAML (${code})`;
}

function lineOf(text: string, offset: number): number {
  return text.slice(0, offset).split('\n').length;
}

export interface ConfigSource {
  /** Where the text comes from, for errors. */
  readonly file: string;
  readonly text: string;
}
