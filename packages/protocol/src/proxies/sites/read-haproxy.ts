/** Reads HAProxy's configuration files into sections with their lines. */
import { type Directive, directiveOf, type ReadFiles, rootOf, type SourceFile, wordsOf } from './site.ts';

const WORD = /#.*|(?:\\.|"(?:\\.|[^"\\\n])*"|'[^'\n]*'|[^\s#"'\\])+/g;
const SECTION =
  /^(?:global|defaults|frontend|backend|listen|userlist|peers|resolvers|mailers|cache|program|ring|http-errors|log-forward|fcgi-app|crt-store)$/;

export async function readHaproxy(paths: readonly string[], read: ReadFiles): Promise<Directive> {
  const root = rootOf(paths[0] ?? '');
  for (const path of paths) for (const file of await read(path)) addSections(root, file);
  return root;
}

function addSections(root: Directive, file: SourceFile): void {
  for (const words of Map.groupBy(wordsOf(file, WORD), ({ line }) => line).values()) {
    const parent = SECTION.test(words[0]?.raw ?? '') ? root : (root.children.at(-1) ?? root);
    parent.children.push(directiveOf(words, root, parent));
  }
}
