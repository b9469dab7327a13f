/** Turns the refusal of a single command into a problem at a place in the fleet file. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { FileProblem } from '@rollcall/core/internal/fleet-file';
import { namedHint } from '../../http/named-hint.ts';

/** Returns no problem if `check` passes. A failure of the hub is thrown again. */
export async function problemsOf(path: string[], check: () => unknown): Promise<FileProblem[]> {
  try {
    await check();
    return [];
  } catch (error) {
    if (!isRollcallError(error) || error.row.status >= 500 || error.code === 'unauthenticated') throw error;
    const { hint = namedHint(error), ...details } = error.details;
    const facts = Object.entries(details)
      .filter(([, value]) => String(value) !== '')
      .map(([name, value]) => `${name}: ${String(value).slice(0, 300)}`);
    return [
      { path, text: `${error.row.text.replace(/\.$/, '')} (${[error.code, ...facts].join('; ')}). ${String(hint)}` },
    ];
  }
}

/** `paths` lets the command line add the lines. No part of a path contains a tab. */
export function assertNone(code: 'fleet_file_invalid' | 'apply_refused', problems: readonly FileProblem[]): void {
  if (problems.length === 0) return;
  throw new RollcallError(code, {
    problems: problems.map(({ text }) => text),
    paths: problems.map(({ path }) => path.join('\t')),
  });
}
