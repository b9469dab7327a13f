/** Reads a Caddyfile with its snippets and imports. The global block has no name, and a site is named by its first address. */
import { dirname, resolve } from 'node:path';
import {
  assertShallow,
  type Directive,
  directiveOf,
  isGenerated,
  type ReadFiles,
  rootOf,
  type SourceFile,
  unreadable,
  type Word,
  wordsOf,
} from './site.ts';

const WORD = /#[^\n]*|<<([\w-]+)\r?\n.*?\n\s*\1|"(?:\\.|[^"\\])*"|`[^`]*`|\\\r?\n|\n|\S+/gs;

export async function readCaddy([main = '']: readonly string[], read: ReadFiles, shared: string): Promise<Directive> {
  const snippets = new Map<string, Directive>();
  const expand = async (from: Directive, into: Directive, given: readonly string[], depth: number): Promise<void> => {
    assertShallow(from, depth);
    for (const written of from.children) {
      const [name = '', ...args] = [written.name, ...written.args].map((word) =>
        word.replaceAll(/\{args[.[](\d+)\]?\}/g, (all, at: string) => given[Number(at)] ?? all),
      );
      const directive: Directive = { ...written, name, args, parent: into, children: [] };
      if (/^\(.+\)$/.test(name)) snippets.set(name.slice(1, -1), written);
      else if (name === 'import' && into.name !== 'map') await expandImport(directive, into, depth + 1);
      else {
        into.children.push(directive);
        await expand(written, directive, given, depth + 1);
      }
    }
  };
  const expandImport = async (directive: Directive, into: Directive, depth: number): Promise<void> => {
    const [target = '', ...given] = directive.args;
    const snippet = snippets.get(target);
    const path = resolve(dirname(directive.file), target);
    if (snippet !== undefined) await expand(snippet, into, given, depth);
    else if (isGenerated(path, shared)) into.children.push({ ...directive, args: [path] });
    else for (const file of await read(path)) await expand(parse(file), into, given, depth);
  };
  const root = rootOf(main);
  for (const file of await read(main)) {
    const tree = parse(file);
    // The only site of a file needs no braces.
    const at = tree.children.findIndex(({ name }) => !/^(?:$|import$|\()/.test(name));
    const first = tree.children[at];
    if (first?.children.length === 0) first.children.push(...tree.children.splice(at + 1));
    await expand(tree, root, [], 0);
  }
  return root;
}

function parse(file: SourceFile): Directive {
  const root = rootOf(file.path);
  if (/^\s*\{\s*"/.test(file.text)) throw unreadable(root, 'this is JSON, and not a Caddyfile');
  let block = root;
  const words: Word[] = [];
  for (const word of wordsOf({ ...file, text: `${file.text}\n` }, WORD)) {
    const isListOfAddresses = block === root && words.at(-1)?.raw.endsWith(',') === true;
    if (/^\\\s+$/.test(word.raw) || (word.raw === '\n' && isListOfAddresses)) continue;
    if (!['{', '}', '\n'].includes(word.raw)) words.push(word);
    else if (words.length > 0 || word.raw === '{') {
      const directive = directiveOf(words.splice(0), word, block);
      block.children.push(directive);
      if (word.raw === '{') block = directive;
    }
    if (word.raw !== '}') continue;
    if (block.parent === undefined) throw unreadable(word, 'unexpected }');
    block = block.parent;
  }
  if (block !== root) throw unreadable(block, 'this block is never closed');
  return root;
}
