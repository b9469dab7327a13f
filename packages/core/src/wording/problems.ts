/** Turns a problem into sentences, for the command line and the dashboard. */

import { checkRows } from '../error-rows/checks.ts';
import { kubernetesRows } from '../error-rows/kubernetes.ts';
import { managedFileRows } from '../error-rows/managed-files.ts';
import { runRows } from '../error-rows/run.ts';
import { storeRows } from '../error-rows/stores.ts';
import { unitRows } from '../error-rows/units.ts';
import { VERIFIER_PREFIX } from '../keys/participant.ts';
import type { HostProblemCode, Reason } from '../rotation/index.ts';
import { portGaps } from '../run/port-claims.ts';
import { nameCopy } from '../units/container-places.ts';
import { formatAge, formatInstant } from './age.ts';
import { errorSteps } from './error-steps.ts';
import { blockerAdvice, serviceAdvice } from './explanations.ts';
import { type Fix, formatFix, readFix, shellWord } from './fix.ts';
import { remedyAfterLeak } from './leak.ts';
import { adviceOfPause, fillProgram } from './paused-program.ts';
import { countOf } from './phrases.ts';
import { type Advice, type Remedy, spellOut } from './steps.ts';
import { adviceOfMisplaced, formatRestart, remedyOfReaders, subjectOf } from './subjects.ts';
import { TAKE_OVER_STORE, unverifiedAdvice } from './unverified.ts';
import { fixOfClusterCopy, isWorkload, WORKLOAD_FIX } from './workloads.ts';

/** For these causes, `agent status` says no more than the hub does. */
const storeFixes = new Map<string, string>(
  Object.entries({ ...storeRows, ...managedFileRows, ...kubernetesRows }).map(([code, row]) => [code, row[3]]),
);

const awaitedCaller = [
  '{program} sent {version} {at}, and may still have it.',
  'Nothing to do yet. The hub waits for its next run until {until}.',
] as const;

const awaitedJob = [
  'Both versions came from {program}, {version} last {at}.',
  'Nothing to do if you have fixed that job. Two jobs can share an address and a name, so the hub waits until {until}.',
] as const;

/** A blocker as the hub sends it, with all affected hosts and programs. */
export interface Problem extends Omit<Reason, 'code' | 'atMs' | 'untilMs'> {
  readonly code: string;
  readonly names: readonly string[];
  readonly at?: string;
  readonly until?: string;
  readonly count?: number;
  /** `place` is the name of one or more processes. */
  readonly isProcess?: boolean;
  /** Set if the names have different times. `at` is then the latest. */
  readonly earliestAt?: string;
}

/** `api on web-1` for the service `web-1/api`. Other names stay as they are. */
export function nameOf(participant: string): string {
  if (participant === 'replica:local') return 'the hub';
  if (participant.startsWith('issuer:')) return `the issuer on ${participant.slice('issuer:'.length)}`;
  const at = participant.indexOf('/');
  return at < 0 ? participant : `${participant.slice(at + 1)} on ${participant.slice(0, at)}`;
}

/** `undefined` for a name that is no host and no service of one. */
export function hostOf(who: string, secret: string): string | undefined {
  const isOther = [secret, 'registry', 'hub'].includes(who) || /:|^\d+\.\d+\.\d+\.\d+$/.test(who);
  return isOther ? undefined : who.split('/')[0];
}

/** The sentence and the fix, with placeholders for `fillIn`. Commands are in backticks. */
export function templatesOf(problem: Problem): readonly string[] {
  const [sentence, ...remedy] = adviceOf(problem);
  return remedy[0] === '' ? [sentence] : [sentence, spellOut(...remedy)];
}

export function adviceOf(problem: Problem): Advice {
  const [sentence, ...usual] = usualAdviceOf(problem);
  const remedy = (problem.code === 'reader_unconnected' ? remedyOfReaders(problem) : remedyInCluster(problem)) ?? usual;
  const warns = problem.isLeaked === true && remedy[0] !== '';
  return [sentence, ...(warns ? remedyAfterLeak(problem.code, remedy) : remedy)];
}

function remedyInCluster({ code, place = '', until, address = '' }: Problem): Remedy | undefined {
  if (code === 'copy_found') {
    const [fix, [, text, ...next]] = [fixOfClusterCopy(place), blockerAdvice[code]] as const;
    return fix === undefined ? undefined : [`${fix} ${text}`, ...next];
  }
  if (!isWorkload(address)) return undefined;
  if (code === 'old_version_used') return [`${WORKLOAD_FIX} If {version} stays unused, the phase can end at {until}.`];
  if (code !== 'caller_not_switched') return undefined;
  // The search or the store may already know why the workload is behind.
  return until === undefined
    ? [`${WORKLOAD_FIX} Its next call clears this.`]
    : ['If a copy or an old pod of this workload is listed, fix that. The hub waits for its next call until {until}.'];
}

const OF_SERVICE = /^(compose:[\w-]+\/([\w.-]+)): /;

/** Names the Compose service in a hint, if the cause begins with one, or the paused program that the cause is. */
export function fillUnit(hint: string, cause = ''): string {
  const [, unit = 'UNIT', service = 'SERVICE'] = OF_SERVICE.exec(cause) ?? [];
  return fillProgram(hint.replace('SERVICE`', `${service}\``).replace('UNIT', unit), cause);
}

function usualAdviceOf({ code, names, problem = '', place, until }: Problem): Advice {
  if (code === 'caller_not_switched' && until !== undefined) return awaitedCaller;
  if (code === 'caller_ambiguous' && until !== undefined) return awaitedJob;
  if (problem === 'service_paused') return adviceOfPause(place);
  const step = errorSteps.get(problem);
  const ofCause = (sentence: string, hint: string): Advice => (step ? [sentence, hint, step] : [sentence, hint]);
  if (Object.hasOwn(checkRows, problem)) return ofCause(...adviceOfCheck(code, problem as keyof typeof checkRows));
  if (Object.hasOwn(runRows, problem)) {
    const [, , text, hint] = runRows[problem as keyof typeof runRows];
    return ofCause(place === undefined ? text : `${text.slice(0, -1)} ({tokenFile}: {place}).`, hint);
  }
  if (OF_SERVICE.test(place ?? '') && Object.hasOwn(unitRows, problem)) {
    const [, , text, hint] = unitRows[problem as keyof typeof unitRows];
    return ofCause(`${text.slice(0, -1)} ({place}).`, fillUnit(hint, place));
  }
  const misplaced = code === 'token_misplaced' ? adviceOfMisplaced({ code, place }) : undefined;
  if (misplaced !== undefined) return misplaced;
  const [, ofPort] = portGaps.find(([, gap]) => gap === code) ?? [];
  if (ofPort !== undefined) return [runRows[`run_${ofPort}`][2], runRows[`run_${ofPort}`][3]];
  if (Object.hasOwn(unverifiedAdvice, code)) return unverifiedAdvice[code] as Advice;
  // A newer hub may know more codes.
  if (!Object.hasOwn(blockerAdvice, code))
    return [`${code.replaceAll('_', ' ')}: see the documentation of the hub.`, ''];
  const known = code as HostProblemCode;
  const [sentence, text, ...next] = blockerAdvice[known];
  if ((code === 'host_offline' || code === 'host_suspended') && place !== undefined)
    return [`${sentence} It writes the store {place}.`, `${text} ${TAKE_OVER_STORE}`, ...next];
  const storeFix = code.startsWith('token_file_') ? storeFixes.get(problem) : undefined;
  if (storeFix !== undefined) return ofCause(sentence, storeFix);
  return (names.some(isServiceName) ? serviceAdvice[known] : undefined) ?? blockerAdvice[known];
}

const REVOKE_OR_RELOAD =
  'If you supplied the new version, revoke {version} in the system that issued it. Otherwise, make the server load its files. Then run `rollcall service check` on the host of the check.';

/** Returns the sentence and the hint for a failed check. The sentence of a wrong answer also names the version. */
function adviceOfCheck(code: string, problem: keyof typeof checkRows): [sentence: string, hint: string] {
  const [, , text, hint] = checkRows[problem];
  const answer = code === 'version_rejected' || code === 'version_accepted' ? serviceAdvice[code]?.[0] : undefined;
  return [answer ?? text, code === 'version_accepted' && problem === 'check_failed' ? REVOKE_OR_RELOAD : hint];
}

export function isServiceName(name: string): boolean {
  return name.includes('/') || name.startsWith(VERIFIER_PREFIX);
}

function describeAge({ at, earliestAt = at }: Problem, nowMs: number): string {
  const [first, last] = [formatAge(earliestAt ?? null, nowMs), formatAge(at ?? null, nowMs)];
  return first === last ? last : `between ${first} and ${last}`;
}

function onlyHostOf({ names }: Problem, secret: string): string | undefined {
  const [host, ...others] = new Set(names.map((who) => hostOf(who, secret)));
  return others.length === 0 ? host : undefined;
}

/** Puts in the names that the problem has. HOST stays if it is about several. */
export function fillFix({ command, args }: Fix, problem: Problem, secret: string): Fix {
  const { names, place, waitsFor } = problem;
  const only = onlyHostOf(problem, secret);
  // In other commands, FILE is a join token or a configuration.
  const { unit, file } = command.startsWith('service ') ? subjectOf(problem) : {};
  const known: Readonly<Record<string, string | undefined>> = {
    SECRET: secret,
    HOST: only,
    UNIT: unit,
    FILE: file,
    UNIT_OR_FILE: unit ?? file,
    'HOST/NAME': names.length === 1 ? names[0] : undefined,
    // The host chooses its paths, and a backtick in one would end the command that the reader sees.
    'HOST:PLACE': only && `${only}:${place && shellWord(place) === place ? place : 'PLACE'}`,
    '{waitsFor}': waitsFor ?? 'HOST',
    '{place}': place ?? 'NAME',
  };
  return { command, args: args.map((word) => known[word] || word) };
}

/** A command is between backticks, or is the whole text. */
const FILLED = /(?<=^|`)rollcall [a-z][^`]*(?=`|$)|\{\w+\}|\bSECRET\b/g;

/** The result contains text from hosts and callers, which may include backticks and control characters. */
export function fillIn(template: string, problem: Problem, secret: string, nowMs: number): string {
  const { version, until, address, userAgent, tokenFile, problem: cause } = problem;
  const { place = '', pid, isProcess = pid !== undefined, more = 0 } = problem;
  // Functions, so that only the needed facts are formatted: a large fleet has many problems.
  const facts: Readonly<Record<string, () => string>> = {
    SECRET: () => secret,
    '{version}': () => (version === undefined ? 'the current version' : `version ${version}`),
    '{at}': () => describeAge(problem, nowMs),
    '{until}': () => (until === undefined ? 'an unknown time' : formatInstant(until, nowMs)),
    '{program}': () => `${userAgent || 'a program'} at ${address}${place === '' ? '' : ` (${place})`}`,
    '{tokenFile}': () => problem.path ?? tokenFile ?? '',
    '{host}': () => onlyHostOf(problem, secret) ?? 'each host',
    '{restart}': () => formatRestart(problem),
    '{waitsFor}': () => problem.waitsFor ?? 'HOST',
    '{place}': () => `${nameCopy(place, isProcess)}${pid === undefined ? '' : ` (PID ${pid})`}`,
    '{more}': () => (more === 0 ? '' : ` and in ${countOf(more, 'more place')}`),
    '{inPlace}': () => (place === '' ? '' : ` in ${place}`),
    '{fromPlace}': () => (place === '' ? '' : ` from ${place}`),
    '{count}': () => String(problem.count ?? 'some'),
    '{problem}': () => (cause === undefined ? '' : ` (${tokenFile && place ? `${cause}: ${place}` : cause})`),
  };
  return template.replaceAll(FILLED, (found) =>
    found.startsWith('rollcall ') ? formatFix(fillFix(readFix(found), problem, secret)) : (facts[found]?.() ?? found),
  );
}
