/** Reads the scripts that the image of a database server runs at its first start. */
import { readdirSync } from 'node:fs';
import { reachInside, readInside } from '@rollcall/platforms/internal/container-root';
import { attempt } from '@rollcall/run/internal/run-files';
import { FIRST_SCRIPTS } from '../../scan/first-start.ts';

const MOST_SCRIPTS = 64;

/** Returns their text as the container of process `pid` sees it. It is empty for a stopped container. */
export function readFirstScripts(pid: number | undefined): string {
  const folder = pid ? attempt(() => reachInside(pid, FIRST_SCRIPTS)) : undefined;
  if (!pid || folder === undefined) return '';
  // Only a shell script can read a variable.
  const names = (attempt(() => readdirSync(folder)) ?? []).filter((name) => name.endsWith('.sh'));
  return names
    .slice(0, MOST_SCRIPTS)
    .map((name) => readInside(pid, `${FIRST_SCRIPTS}/${name}`) ?? '')
    .join('\n');
}
