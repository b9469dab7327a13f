/** Finds the running wrappers that must stop before a managed file may leave a copy alone. */
import { readFileSync, realpathSync } from 'node:fs';
import { fileIdOf, type SharedFile } from '@rollcall/core/internal/managed-files';
import { ignoresLeft } from '../credentials/inherited.ts';
import type { RunPlan } from '../plan.ts';
import { readClaims } from './files/claim-locks.ts';
import { attempt } from './files/usable-files.ts';
import { PLAN_VARIABLE } from './launch.ts';

type File = Pick<SharedFile, 'path' | 'places' | 'left'>;

/** Returns their process ids. `grants` are the token files of the file's secret. */
export function findStaleWrappers(grants: readonly string[], file: File): number[] {
  const wrappers = grants
    .map((path) => attempt(() => readClaims(path)) ?? [])
    .filter((claims) => claims.some(({ kind, id }) => kind === 'reads' && id === fileIdOf(file.path)))
    .flatMap((claims) => claims.flatMap(({ kind, id }) => (kind === 'restarts' ? id : [])));
  return [...new Set(wrappers)].filter((pid) => isStale(pid, file));
}

function isStale(pid: number, file: File): boolean {
  const environ = attempt(() => readFileSync(`/proc/${pid}/environ`, 'utf8')) ?? '';
  const { [PLAN_VARIABLE]: text = '', ...variables } = Object.fromEntries(
    environ.split('\0').map((entry) => entry.split(/=(.*)/s, 2)),
  );
  const plan = attempt(() => JSON.parse(text) as RunPlan);
  // In a container, the wrapper has another process id, so nothing shows what it would change.
  if (plan === undefined) return true;
  const isReader = plan.files?.some((path) => (attempt(() => realpathSync(path)) ?? path) === file.path) === true;
  return isReader && ignoresLeft(plan, variables, file);
}
