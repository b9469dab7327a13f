/**
 * Describes a problem of a rotation in words, for the command line, the dashboard and reports. A problem is a blocker,
 * which keeps a phase from finishing, or an unverified item, which Rollcall cannot observe. `describeProblem` chooses
 * the templates, and `fillFacts` replaces their placeholders, such as `{version}`, with the problem's details.
 */

import { formatText, type Subject } from '../remedies/fill.ts';
import type { Remedy } from '../remedies/remedy.ts';
import { nameCopy } from '../units/container-places.ts';
import { formatAge, formatInstant, formatSpan } from './age.ts';
import { adviceOf } from './choose-advice.ts';
import { countOf } from './phrases.ts';
import type { Problem } from './problem.ts';
import { formatRestart, onlyHostOf, subjectOf } from './subjects.ts';

export interface Description {
  readonly remedy: Remedy;
  /** The cause, with placeholders in braces for `fillFacts`. */
  readonly cause: string;
  /** The text of the remedy, with its commands in backticks, and placeholders in braces for `fillFacts`. */
  readonly advice: string;
}

/**
 * Returns the cause and the remedy of a problem. The commands are complete, but the placeholders are not filled in yet.
 * Their values can contain backticks, so a page must find the code spans before it calls `fillFacts`. Pass `start` if
 * no rotation is running, so that the advice uses the command that starts one.
 */
export function describeProblem(problem: Problem, secret: string, start?: Subject['start']): Description {
  const [cause, remedy] = adviceOf(problem);
  return { remedy, cause, advice: formatText(remedy.text, { ...subjectOf(problem, secret), start }) };
}

/** Returns only the cause of a problem, as a finished sentence. */
export function describeCause(problem: Problem, secret: string, nowMs: number): string {
  return fillFacts(adviceOf(problem)[0], problem, secret, nowMs);
}

/**
 * Replaces the placeholders in a template with the problem's details, and leaves unknown placeholders unchanged. The
 * result contains untrusted text from hosts and callers, which may include control characters.
 */
export function fillFacts(template: string, problem: Problem, secret: string, nowMs: number): string {
  const { version, until, address, userAgent, tokenFile, problem: cause, stuckSince } = problem;
  const { place = '', pid, isProcess = pid !== undefined, more = 0 } = problem;
  // Functions, so that only the needed facts are formatted: a large fleet has many problems.
  const facts: Readonly<Record<string, () => string>> = {
    '{version}': () => (version === undefined ? 'the current version' : `version ${version}`),
    '{at}': () => describeAge(problem, nowMs),
    '{until}': () => (until === undefined ? 'an unknown time' : formatInstant(until, nowMs)),
    '{stuckFor}': () => formatSpan(nowMs - Date.parse(stuckSince ?? '')),
    '{program}': () => `${userAgent || 'a program'} at ${address}${place === '' ? '' : ` (${place})`}`,
    '{tokenFile}': () => problem.path ?? tokenFile ?? '',
    '{host}': () => onlyHostOf(problem, secret) ?? 'each host',
    '{restart}': () => formatRestart(problem),
    '{waitsFor}': () => problem.waitsFor ?? 'HOST',
    '{place}': () => `${nameCopy(place, isProcess)}${pid === undefined ? '' : ` (PID ${pid})`}`,
    '{more}': () => (more === 0 ? '' : ` and in ${countOf(more, 'more location')}`),
    '{inPlace}': () => (place === '' ? '' : ` in ${place}`),
    '{fromPlace}': () => (place === '' ? '' : ` from ${place}`),
    '{count}': () => String(problem.count ?? 'some'),
    '{problem}': () => (cause === undefined ? '' : ` (${tokenFile && place ? `${cause}: ${place}` : cause})`),
  };
  return template.replaceAll(/\{\w+\}/g, (name) => facts[name]?.() ?? name);
}

function describeAge({ at, earliestAt = at }: Problem, nowMs: number): string {
  const first = formatAge(earliestAt ?? null, nowMs);
  const last = formatAge(at ?? null, nowMs);
  return first === last ? last : `between ${first} and ${last}`;
}
