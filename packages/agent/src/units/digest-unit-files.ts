/** Turns the files of a unit into digests that the agent's own writes do not change. */
import { hash } from 'node:crypto';
import { type Copy, outsideOf } from '@rollcall/core/internal/managed-files';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { Sighting } from './pending-edits.ts';

export interface ReadFile {
  readonly path: string;
  readonly content: Buffer;
  readonly stamp: string;
  readonly modifiedAtMs: number;
}

/** `managed` has all managed files of the host. `undefined` until the agent has found each secret in the present content. */
export function digestUnitFiles(
  files: readonly ReadFile[],
  managed: readonly Pick<TokenFileState, 'path' | 'inFile'>[],
): Omit<Sighting, 'loads'> | undefined {
  const digests: string[] = [];
  for (const { path, content } of files) {
    const found = managed.filter((one) => one.path === path).map(({ inFile }) => inFile?.found);
    if (!found.every((one) => one?.content.equals(content))) return undefined;
    const copies = inSharedLayers(found.flatMap((one) => one?.copies ?? []));
    digests.push(`${path} ${hash('sha256', outsideOf(content, copies))}`);
  }
  return {
    digest: hash('sha256', digests.join('\n')),
    stamp: files.map(({ stamp }) => stamp).join(),
    modifiedAtMs: Math.max(0, ...files.map(({ modifiedAtMs }) => modifiedAtMs)),
  };
}

/** The edits of one base64 value apply together only if they have the same layer. */
function inSharedLayers(copies: readonly Copy[]): Copy[] {
  const layers = new Map(copies.map(({ layer }) => [layer.within?.from, layer]));
  return copies.map((copy) => ({ ...copy, layer: layers.get(copy.layer.within?.from) ?? copy.layer }));
}
