/** Which folders of a package import from which. */
import { posix } from 'node:path';
import type { SourceFile } from './source-tree.ts';
import { type Node, parseModule, visit } from './syntax.ts';

export type Graph = ReadonlyMap<string, readonly string[]>;

/** What a file in `legacy` imports counts for the folders that use that file. */
export function readFolderGraph(files: readonly SourceFile[], { withTypes = false } = {}): Graph {
  const imports = new Map(files.map((file) => [file.path, importsOf(file, withTypes)]));
  const reach = (path: string): string[] =>
    (imports.get(path) ?? []).flatMap((target) => (isLegacy(target) ? reach(target) : [folderOf(target)]));
  const folders = Map.groupBy(
    [...imports.keys()].filter((path) => !isLegacy(path)),
    folderOf,
  );
  return new Map(
    [...folders].map(([folder, paths]) => [folder, [...new Set(paths.flatMap(reach))].filter((one) => one !== folder)]),
  );
}

function isLegacy(path: string): boolean {
  return path.includes('/legacy/');
}

/**
 * An index and a file at the top of a package each stand alone, since they gather other folders.
 * The hub's database, with its migrations, and its adapters are one level each. So is an agent's `main.ts`.
 */
function folderOf(path: string): string {
  if (/\/(?:src\/[^/]+|index\.ts)$|^packages\/agent\/.*\/main\.ts$/.test(path)) return path;
  return /^packages\/hub\/src\/(?:database|adapters)/.exec(path)?.[0] ?? posix.dirname(path);
}

function importsOf({ path, text }: SourceFile, withTypes: boolean): string[] {
  const found: string[] = [];
  visit(parseModule(path, text).program, (node) => {
    const specifier = (node['source'] as Node | null | undefined)?.['value'];
    const isType = (node['importKind'] ?? node['exportKind']) === 'type';
    if (typeof specifier === 'string' && specifier.startsWith('.') && (withTypes || !isType))
      found.push(posix.join(posix.dirname(path), specifier));
  });
  return found;
}
