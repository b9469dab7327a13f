/**
 * The markers with which `rollcall service pause` freezes token files. Each paused path has one file in the state directory,
 * which contains the name of the paused program. Only the command writes them.
 */
import { hash } from 'node:crypto';
import type { Files } from '@rollcall/core/ports';
import { systemCode } from '../state/files-on-disk.ts';

/** Returns the name under which the token file at `path` is paused, or `undefined` if it is not paused. */
export type PausedAs = (path: string) => string | undefined;

/** The text of each marker, by the marker's own path. */
export type Markers = ReadonlyMap<string, string>;

const MARKER_NAME = /^[\da-f]{32}$/;
const MAX_BYTES = 8_192;

/** Returns the path of the marker that pauses the token file at `path`. */
export function markerPathOf(stateDir: string, path: string): string {
  return `${stateDir}/paused/${hash('sha256', path).slice(0, 32)}`;
}

/** Reads all markers. An unreadable marker has an empty text, and still pauses its file. Rejects if it cannot list them. */
export async function readMarkers(files: Pick<Files, 'list' | 'read'>, stateDir: string): Promise<Markers> {
  const directory = `${stateDir}/paused`;
  const names = await files.list(directory).catch((error: unknown) => {
    if (systemCode(error) === 'ENOENT') return [];
    throw error;
  });
  const markers = new Map<string, string>();
  for (const name of names.filter((one) => MARKER_NAME.test(one))) {
    const bytes = await files.read(`${directory}/${name}`, MAX_BYTES).catch(() => new Uint8Array());
    markers.set(`${directory}/${name}`, Buffer.from(bytes).toString().trim());
  }
  return markers;
}

/** Returns the name under which `markers` pause the token file at `path`, or `undefined` if they do not. */
export function findPause(markers: Markers, stateDir: string, path: string): string | undefined {
  const text = markers.size === 0 ? undefined : markers.get(markerPathOf(stateDir, path));
  return text === '' ? path : text;
}
