/**
 * Formats the problems that commands report about a secret, such as those that block a rotation. Each problem is shown
 * as the affected hosts or services, followed by its cause and its remedy.
 */
import { withPathOf } from '@rollcall/core/internal/dependents';
import type { Fix } from '@rollcall/core/internal/fixes';
import { describeProblem, fillFacts, isServiceName } from '@rollcall/core/internal/remedies';
import { type Problem as KnownProblem, nameOf } from '@rollcall/core/wording';
import { firstOf, formatNames, indented, type View } from './page.ts';

export interface Problem extends KnownProblem {
  /** The hub's own explanation, if it sent one. It replaces the cause and the remedy. */
  readonly text?: string;
  /** The command that starts the rotation, if none is running. A remedy that excludes a host then uses this command. */
  readonly start?: Fix;
  /** Text to show in parentheses after the names. */
  readonly label?: string;
}

/** Groups problems that differ only in their names, and returns each explanation once, below all affected names. */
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

/** Breaks a command that is too wide before its last flag, using a shell line continuation. */
function fold(line: string, { width }: View): string[] {
  const [, start, end] = (line.length > width && /^( *`rollcall [^`]*) (--[^`']*`\S*)$/.exec(line)) || [];
  return start === undefined ? [line] : [`${start} \\`, `      ${end}`];
}

function explain(problem: Problem, secret: string, { nowMs }: View): readonly string[] {
  if (problem.text !== undefined) return [problem.text];
  const { cause, advice } = describeProblem(problem, secret, problem.start);
  return [cause, advice].filter(Boolean).map((template) => fillFacts(template, problem, secret, nowMs));
}
