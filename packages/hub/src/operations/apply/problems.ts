/**
 * Error handling for `rollcall apply`, which reuses the code of the individual commands. Converts their errors to
 * problems, each with a location in the fleet file, and reports all problems in one error.
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { FileProblem } from '@rollcall/core/internal/fleet-file';
import { namedHint } from '../../http/named-hint.ts';

/**
 * Runs `check`, and returns its refusal as a problem at `path`, or an empty list if it passes. Rethrows errors that the
 * file did not cause: server errors, `unauthenticated`, and anything that is not a `RollcallError`.
 */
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

/**
 * Throws `code` if there are any problems. The CLI uses the error's `paths` to add line numbers. The parts of a path
 * are joined with tabs, which no part contains.
 */
export function assertNone(code: 'fleet_file_invalid' | 'apply_refused', problems: readonly FileProblem[]): void {
  if (problems.length === 0) return;
  throw new RollcallError(code, {
    problems: problems.map(({ text }) => text),
    paths: problems.map(({ path }) => path.join('\t')),
  });
}
