/** Formats problems: the affected names, the cause, and the remedy. */
import { withPathOf } from '@rollcall/core/internal/dependents';
import type { Fix } from '@rollcall/core/internal/fixes';
import { describeProblem, fillFacts, isServiceName } from '@rollcall/core/internal/remedies';
import { type Problem as KnownProblem, nameOf } from '@rollcall/core/wording';
import { firstOf, formatNames, indented, type View } from './page.ts';

export interface Problem extends KnownProblem {
  /** Replaces the cause and the remedy, if the hub supplies the explanation. */
  readonly text?: string;
  /** The command that starts the rotation, if none is running. Only that command can then exclude a host. */
  readonly start?: Fix;
  /** Follows the names. */
  readonly label?: string;
}

/** Groups identical problems, and prints each one once below the affected names. */
export function formatProblems(problems: readonly Problem[], secret: string, view: View): string[] {
  const groups = Map.groupBy(problems, (problem) =>
    explain({ ...problem, names: anonymize(problem) }, secret, view).join('\n'),
  );
  return firstOf([...groups.values()], (same) => {
    const first = same[0] as Problem;
    const names = same.flatMap((one) => one.names);
    const label = first.label === undefined ? '' : ` (${first.label})`;
    return [
      ...indented(formatNames(names.map((name) => nameOf(withPathOf(name, view.managedFiles)))) + label, view, 2).map(
        view.style.bold,
      ),
      ...explain({ ...first, names }, secret, view).flatMap((text) =>
        indented(text, view, 4).flatMap((line) => fold(line, view)),
      ),
    ];
  });
}

/** Returns a stand-in for the names, so that the same problem has the same text on every host. */
function anonymize({ names }: Problem): string[] {
  return [names.some(isServiceName) ? 'HOST/NAME' : 'HOST'];
}

/** Continues a long command before its last flag, as a shell allows. */
function fold(line: string, { width }: View): string[] {
  const [, start, end] = (line.length > width && /^( *`rollcall [^`]*) (--[^`']*`\S*)$/.exec(line)) || [];
  return start === undefined ? [line] : [`${start} \\`, `      ${end}`];
}

function explain(problem: Problem, secret: string, { nowMs }: View): readonly string[] {
  if (problem.text !== undefined) return [problem.text];
  const { cause, advice } = describeProblem(problem, secret, problem.start);
  return [cause, advice].filter(Boolean).map((template) => fillFacts(template, problem, secret, nowMs));
}
