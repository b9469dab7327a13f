/** The next steps of findings and errors, for JSON and notifications. */
import { errorSteps } from './error-steps.ts';
import { type Fix, formatFix } from './fix.ts';
import { adviceOf, fillFix, hostOf, type Problem } from './problems.ts';
import { hasPlaceholder } from './steps.ts';

export interface FixOfFinding extends Fix {
  readonly codes: readonly string[];
}

/** Each command once. */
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

/** An error has no names to fill in. */
export function listFixesOfError(code: string): FixOfFinding[] {
  const step = errorSteps.get(code);
  return step === undefined || hasPlaceholder(step) ? [] : [{ command: step.command, args: step.args, codes: [code] }];
}

function fixOf(problem: Problem, secret: string): Fix | undefined {
  const [, , step] = adviceOf(problem);
  const host = problem.waitsFor ?? hostOf(problem.names[0] ?? '', secret);
  if (step === undefined || (host === undefined && (step.on === 'host' || step.args.includes('HOST'))))
    return undefined;
  const fix = fillFix(step, problem, secret);
  return {
    ...(step.on === 'host' && host !== undefined && { host }),
    ...fix,
    ...((step.needsPerson || hasPlaceholder(fix)) && { needsPerson: true }),
  };
}
