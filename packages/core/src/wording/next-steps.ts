/** The one command that comes next for a finding, for scripts. None of them accepts a risk or gives up a host. */
import { type Fix, formatFix, readFix } from './fix.ts';
import { fillFix, hostOf, type Problem, templatesOf } from './problems.ts';

/** One applies if it is the first command of the advice. */
const STEPS: readonly (readonly [where: 'hub' | 'host', line: string])[] = [
  ['host', 'rollcall agent status'],
  ['host', 'rollcall agent probe'],
  ['hub', 'rollcall secret scan SECRET'],
  ['hub', 'rollcall secret show SECRET'],
  ['hub', 'rollcall host show HOST'],
  ['hub', 'rollcall pin show HOST'],
  ['hub', 'rollcall hub status'],
];

export interface FixOfFinding extends Fix {
  readonly codes: readonly string[];
}

/** Each command once. A finding that needs a person's decision or an edit has none. */
export function listFixes(
  findings: readonly (Omit<Problem, 'names'> & { readonly who: string })[],
  secret: string,
): FixOfFinding[] {
  const all = findings.flatMap(({ who, ...finding }) => {
    const fix = fixOf({ ...finding, names: [who] }, secret);
    return fix ? { fix, code: finding.code } : [];
  });
  return [...Map.groupBy(all, ({ fix }) => `${fix.host} ${formatFix(fix)}`).values()].flatMap((same) =>
    same[0] ? { ...same[0].fix, codes: [...new Set(same.map(({ code }) => code))] } : [],
  );
}

function fixOf(problem: Problem, secret: string): Fix | undefined {
  const [, first] = /`([^`]*)`/.exec(templatesOf(problem)[1] ?? '') ?? [];
  const [where, line] = STEPS.find((step) => step[1] === first) ?? [];
  const host = problem.waitsFor ?? hostOf(problem.names[0] ?? '', secret);
  if (line === undefined || (host === undefined && (where === 'host' || line.includes('HOST')))) return undefined;
  return { ...(where === 'host' && host !== undefined && { host }), ...fillFix(readFix(line), problem, secret) };
}
