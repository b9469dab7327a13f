/** Lists what blocks a rotation or keeps a fleet from being ready. */
import { fillIn, type Problem as KnownProblem, nameOf, templatesOf } from '@rollcall/core/wording';
import { firstOf, formatNames, indented, type View } from './page.ts';

/** `text` is set if the hub supplies the explanation. */
export interface Problem extends KnownProblem {
  readonly text?: string;
  /** The command that starts the rotation, if none is running. Only that command can then exclude a host. */
  readonly start?: string;
  /** Follows the names. */
  readonly label?: string;
}

/** Groups identical problems, and prints each one once below the affected names. */
export function formatProblems(problems: readonly Problem[], secret: string, view: View): string[] {
  const groups = Map.groupBy(problems, (problem) => explain(problem, [], secret, view.nowMs).join('\n'));
  return firstOf([...groups.values()], (same) => {
    const [first, names] = [same[0] as Problem, same.flatMap((one) => one.names)];
    const label = first.label === undefined ? '' : ` (${first.label})`;
    return [
      ...indented(formatNames(names.map(nameOf)) + label, view, 2).map(view.style.bold),
      ...explain(first, names, secret, view.nowMs).flatMap((text) =>
        indented(text, view, 4).flatMap((line) => fold(line, view)),
      ),
    ];
  });
}

/** Continues a long command before its last flag, as a shell allows. */
function fold(line: string, { width }: View): string[] {
  const [, start, end] = (line.length > width && /^( *`rollcall [^`]*) (--[^`']*`\S*)$/.exec(line)) || [];
  return start === undefined ? [line] : [`${start} \\`, `      ${end}`];
}

const EXCLUDE = /rollcall rotation exclude SECRET (\S+) --reason TEXT/;

/** `names` go into the commands. */
function explain(problem: Problem, names: readonly string[], secret: string, nowMs: number): readonly string[] {
  if (problem.text !== undefined) return [problem.text];
  const { start } = problem;
  return templatesOf(problem)
    .map((template) => (start === undefined ? template : template.replace(EXCLUDE, `${start} --exclude $1`)))
    .map((template) => fillIn(template, { ...problem, names }, secret, nowMs));
}
