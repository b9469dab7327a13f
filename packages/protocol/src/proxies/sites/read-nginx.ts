/** Reads nginx.conf with the files that it includes. */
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

const WORD = /#[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[;{}]|(?:\\.|\$\{|[^\s;{\\])+/gs;
/** These hold data, and may include files with tokens. */
const TABLES = ['map', 'geo', 'types'];

export async function readNginx([main = '']: readonly string[], read: ReadFiles, shared: string): Promise<Directive> {
  const include = async (pattern: string, into: Directive, depth: number): Promise<void> => {
    for (const file of await read(pattern)) await parse(file, into, depth);
  };
  const parse = async (file: SourceFile, into: Directive, depth: number): Promise<void> => {
    const open: Directive[] = [];
    const words: Word[] = [];
    for (const word of wordsOf({ ...file, text: withoutLua(file.text) }, WORD)) {
      if (word.raw === '}') {
        if (words.length > 0 || open.pop() === undefined) throw unreadable(word, 'unexpected }');
      } else if (word.raw === ';' || word.raw === '{') {
        assertShallow(word, depth + open.length);
        const block = open.at(-1) ?? into;
        const directive = directiveOf(words.splice(0), word, block);
        if (word.raw === '{') open.push(directive);
        await add(directive, block, depth + open.length);
      } else words.push(word);
    }
    const unfinished = words[0] ?? open.at(-1);
    if (unfinished !== undefined) throw unreadable(unfinished, 'this directive is not terminated');
  };
  const add = async (directive: Directive, block: Directive, depth: number): Promise<void> => {
    if (TABLES.includes(block.name)) return;
    const path = resolve(dirname(main), directive.args[0] ?? '');
    if (directive.name !== 'include') block.children.push(directive);
    else if (isGenerated(path, shared)) block.children.push({ ...directive, args: [path] });
    else await include(path, block, depth + 1);
  };
  const root = rootOf(main);
  await include(main, root, 0);
  return root;
}

/** Empties blocks such as `content_by_lua_block`, and keeps the line numbers. */
function withoutLua(text: string): string {
  const words = new RegExp(WORD);
  let result = '';
  let copied = 0;
  let name = '';
  for (let word = words.exec(text); word !== null; word = words.exec(text)) {
    const [raw] = word;
    if (raw === '{' && name.endsWith('_by_lua_block')) {
      const start = words.lastIndex;
      words.lastIndex = start + lengthOfLua(text.slice(start));
      result += text.slice(copied, start) + text.slice(start, words.lastIndex).replaceAll(/[^\n]/g, '');
      copied = words.lastIndex;
    }
    if (/^[;{}]$/.test(raw)) name = '';
    else if (!raw.startsWith('#')) name ||= raw;
  }
  return result + text.slice(copied);
}

function lengthOfLua(text: string): number {
  let depth = 0;
  for (const { 0: raw, index } of text.matchAll(
    /(?:--)?\[(=*)\[.*?\]\1\]|--[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[{}]/gs,
  )) {
    depth += Number(raw === '{') - Number(raw === '}');
    if (depth < 0) return index;
  }
  return text.length;
}
