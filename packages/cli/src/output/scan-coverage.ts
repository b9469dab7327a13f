/** Says what a scan of hosts has searched: on request, and where that limits the finding. */
import { searchedEncodings } from '@rollcall/core/search';
import { countOf } from '@rollcall/core/wording';
import type { ScanAnswer } from '@rollcall/protocol';
import { formatNames, indented, type View } from './page.ts';

/** `hasCopies` hides the paths, because only a scan that finds nothing is taken as proof. */
export function formatCoverage(
  { hosts }: ScanAnswer,
  view: View,
  { isVerbose, hasCopies }: Readonly<Record<'isVerbose' | 'hasCopies', boolean>>,
): string[] {
  const all = hosts.flatMap(({ covered, isPending }) => (isPending ? [] : (covered ?? [])));
  if (all.length === 0) return [];
  const total = (kind: 'files' | 'processes'): number => all.reduce((sum, covered) => sum + covered[kind], 0);
  const counts = `Searched ${countOf(total('processes'), 'process', 'processes')}, and ${countOf(total('files'), 'file')}`;
  const paths = [...new Set(all.flatMap((covered) => covered.paths))];
  const places =
    paths.length === 0
      ? [`${counts}.`]
      : [`${counts} in:`, ...indented(isVerbose ? paths.join(', ') : formatNames(paths), view, 2)];
  const encodings = all.map((covered) => covered.encodings).reduce((a, b) => a.filter((name) => b.includes(name)));
  const missing = searchedEncodings.filter((name) => !encodings.includes(name));
  const notes = [
    ...(isVerbose ? ['Not searched: node_modules, .cache and git objects', `Encodings: ${encodings.join(', ')}`] : []),
    ...(missing.length === 0 ? [] : [`Not every agent searched these encodings: ${missing.join(', ')}`]),
  ];
  const lines = [...(isVerbose || !hasCopies ? places : []), ...notes.flatMap((note) => indented(note, view, 0))];
  return lines.length === 0 ? [] : ['', ...lines];
}
