/**
 * Converts remedies into structured commands for JSON output and notifications, so that a script can run them. A remedy
 * is the advice for one finding, which is a blocker of a rotation or an item that Rollcall cannot verify.
 */
import { fillStep, type Subject } from '../remedies/fill.ts';
import { type Fix, formatFix } from '../remedies/fix.ts';
import { type Remedy, type Repair, type Step, stepsOf } from '../remedies/remedy.ts';
import { adviceOf } from './choose-advice.ts';
import type { Problem } from './problem.ts';
import { subjectOf } from './subjects.ts';

/** A blocker or an unverified item, as the hub lists it. */
export type Finding = Omit<Problem, 'names'> & { readonly who: string };

/** The remedy of one finding, as it appears in JSON. */
export interface RemedyRow {
  readonly kind: Remedy['kind'];
  /** What the operator must repair by hand, in addition to the commands. */
  readonly repair?: Repair;
  /** When the finding clears by itself, if that is known. */
  readonly until?: string;
  /** The commands to run, in this order. None of them accepts a risk or excludes a host. */
  readonly commands: readonly Fix[];
  /** Optional commands, from which the operator may choose one. */
  readonly options: readonly Fix[];
}

/** A command, with the codes of the findings that it fixes. */
export interface FixOfFinding extends Fix {
  readonly codes: readonly string[];
}

/**
 * Returns the remedy of a finding, with the arguments of its commands filled in. Pass `start` if no rotation is
 * running, so that the advice uses the command that starts one.
 */
export function toRemedyRow({ who, ...finding }: Finding, secret: string, start?: Subject['start']): RemedyRow {
  const problem = { ...finding, names: [who] };
  const [, remedy] = adviceOf(problem);
  const subject = { ...subjectOf(problem, secret), start };
  const fill = (isWanted: (step: Step) => boolean): Fix[] =>
    stepsOf(remedy)
      .filter(isWanted)
      .map((step) => fillStep(step, subject));
  return {
    kind: remedy.kind,
    ...(remedy.kind === 'run' && remedy.repair !== undefined && { repair: remedy.repair }),
    ...(finding.until !== undefined && { until: finding.until }),
    commands: fill(({ isOption }) => isOption !== true),
    options: fill(({ isOption }) => isOption === true),
  };
}

/**
 * Returns the commands that fix the findings, without duplicates. It omits optional commands, and findings that clear
 * by themselves. It also omits a command whose host is unknown, because a script would run it on its own machine.
 */
export function listFixes(findings: readonly Finding[], secret: string): FixOfFinding[] {
  const all = findings.flatMap(({ who, ...finding }) => {
    const problem = { ...finding, names: [who] };
    const [, remedy] = adviceOf(problem);
    const subject = subjectOf(problem, secret);
    return (remedy.kind === 'wait' ? [] : stepsOf(remedy))
      .filter(({ isOption, on }) => isOption !== true && (on === 'hub' || subject[on] !== undefined))
      .map((step) => ({ fix: fillStep(step, subject), code: finding.code }));
  });
  return [...Map.groupBy(all, ({ fix }) => `${fix.host} ${formatFix(fix)}`).values()].flatMap((same) =>
    same[0] ? { ...same[0].fix, codes: [...new Set(same.map(({ code }) => code))] } : [],
  );
}

/**
 * Returns the commands in an error's hint that are not optional and take no arguments. An error supplies no names with
 * which arguments could be filled in.
 */
export function listFixesOfError(code: string, remedy: Remedy | undefined): FixOfFinding[] {
  return (remedy === undefined ? [] : stepsOf(remedy)).flatMap(({ command, args, isOption }) =>
    isOption !== true && args.length === 0 ? { command, args: [], codes: [code] } : [],
  );
}
