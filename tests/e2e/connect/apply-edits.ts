/** Changes a proxy's configuration as the output of `service add` tells a person to. */
import { readFileSync, writeFileSync } from 'node:fs';
import type { Edit } from '@rollcall/protocol/internal/proxies';

/** Goes by the printed words alone. `backend` answers the one question that they can leave open. */
export function applyEdits(edits: readonly Edit[], backend?: { readonly file: string; readonly name: string }): void {
  const linesOf = (file: string): string[] => readFileSync(file, 'utf8').split('\n');
  const placed = edits
    .filter(({ state }) => state === 'missing')
    .map(({ where, lines }) => {
      const [, file = backend?.file ?? '', line] = /^(\S+):(\d+): /.exec(where) ?? [];
      const at = line === undefined ? linesOf(file).indexOf(`backend ${backend?.name}`) : Number(line) - 1;
      return {
        file,
        at: at + (/: above |instead of/.test(where) ? 0 : 1),
        replaced: Number(where.includes('instead of')),
        lines,
      };
    });
  for (const { file, at, replaced, lines } of placed.sort((a, b) => b.at - a.at || b.replaced - a.replaced))
    writeFileSync(
      file,
      linesOf(file)
        .toSpliced(at, replaced, ...lines)
        .join('\n'),
    );
}
