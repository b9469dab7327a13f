/** Renders remedies as data, for JSON and notifications. */
import { fillStep, type Subject } from '../remedies/fill.ts';
import { type Fix, formatFix } from '../remedies/fix.ts';
import { type Remedy, type Repair, type Step, stepsOf } from '../remedies/remedy.ts';
import { adviceOf } from './choose-advice.ts';
import type { Problem } from './problem.ts';
import { subjectOf } from './subjects.ts';

/** A blocker or an unverified item, as the hub lists it. */
export type Finding = Omit<Problem, 'names'> & { readonly who: string };

export interface RemedyRow {
  readonly kind: Remedy['kind'];
  /** What the operator must repair by hand, in addition to the commands. */
  readonly repair?: Repair;
  /** When the finding clears by itself, if that is known. */
  readonly until?: string;
  /** To run in this order. None accepts a risk or gives up a host. */
  readonly commands: readonly Fix[];
  /** The operator may choose one of these. */
  readonly options: readonly Fix[];
}

export interface FixOfFinding extends Fix {
  readonly codes: readonly string[];
}

/** Returns the remedy of a finding, with its commands filled in. `start` is set if no rotation is running. */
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
 * Returns the commands of all findings that time does not clear, each once. A command for an unknown host is left out,
 * because a script would run it on its own machine.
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

/** Returns the commands in the hint of an error that need no names, because an error does not supply any. */
export function listFixesOfError(code: string, remedy: Remedy | undefined): FixOfFinding[] {
  return (remedy === undefined ? [] : stepsOf(remedy)).flatMap(({ command, args, isOption }) =>
    isOption !== true && args.length === 0 ? { command, args: [], codes: [code] } : [],
  );
}
