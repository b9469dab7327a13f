/**
 * Chooses the advice to show for a problem in a rotation: one sentence about its cause, and one remedy. A problem is
 * either a blocker, which keeps a phase from finishing, or an unverified item, which Rollcall cannot observe and an
 * operator must confirm. The texts are templates with placeholders in braces, which `problems.ts` fills in.
 */

import { agentRows } from '../error-rows/agent.ts';
import { checkRows } from '../error-rows/checks.ts';
import { kubernetesRows } from '../error-rows/kubernetes.ts';
import { managedFileRows } from '../error-rows/managed-files.ts';
import { pauseRows } from '../error-rows/pauses.ts';
import { runRows } from '../error-rows/run.ts';
import { serviceRows } from '../error-rows/services.ts';
import { storeRows } from '../error-rows/stores.ts';
import { unitRows } from '../error-rows/units.ts';
import { type Advice, decide, type Remedy, type Repair, repair, text, wait } from '../remedies/remedy.ts';
import { AGENT_STATUS, onHub, option, SECRET, SERVICE_CHECK, WITH_REASON } from '../remedies/steps.ts';
import { nameLastCall } from '../rotation/evidence/last-call.ts';
import type { HostProblemCode } from '../rotation/index.ts';
import { needsFix } from '../rotation/model/verdict.ts';
import { portGaps } from '../run/port-claims.ts';
import { blockerAdvice, serviceAdvice } from './explanations.ts';
import { remedyAfterLeak } from './leak.ts';
import { isServiceName, type Problem } from './problem.ts';
import { adviceOfMisplaced, remedyOfReaders } from './subjects.ts';
import { TAKE_OVER_STORE, unverifiedAdvice } from './unverified.ts';
import { fixOfClusterCopy, isWorkload, WORKLOAD_FIX } from './workloads.ts';

type ErrorRow = readonly [status: number, exit: number, text: string, hint: string | Remedy, retry?: 'retry'];
type ErrorRows = Readonly<Record<string, ErrorRow>>;

/**
 * The tables of errors that an agent can report as the cause of a blocker. Each comes with the kind of repair that
 * applies if an error's hint is plain text without commands.
 */
const causeRows: readonly (readonly [ErrorRows, Repair])[] = [
  [agentRows, 'host'],
  [checkRows, 'program'],
  [kubernetesRows, 'program'],
  [managedFileRows, 'program'],
  [pauseRows, 'program'],
  [runRows, 'program'],
  [serviceRows, 'program'],
  [storeRows, 'external'],
  [unitRows, 'host'],
];

/** Blockers that are only a symptom if the agent also reports an error for the token file or the service. */
const SYMPTOMS: ReadonlySet<string> = new Set(['token_file_outdated', 'token_file_not_reloaded', 'service_not_probed']);

const awaitedCaller: Advice = [
  '{program} sent {version} {at}, and may still use that version.',
  wait`If the program is a job that has already switched, do nothing: the hub waits for its next run until {until}.`,
];

const awaitedJob: Advice = [
  'Both versions came from {program}, and {version} was last seen {at}.',
  wait`If you have fixed that job, do nothing. Two jobs can share an address and a name, so the hub waits until {until}.`,
];

const ACCEPT_CALL = option(
  onHub(
    'rotation accept',
    SECRET,
    { label: 'CODE', fact: 'code' },
    { label: 'CALL', fact: 'lastCall' },
    ...WITH_REASON,
  ),
);
/** Offers to accept one call. Only an operator can tell a single request from the first run of a weekly job. */
const SINGLE_REQUEST = text`If {version} came from a single request, such as a test with curl, run ${ACCEPT_CALL}.`;

/**
 * Returns the cause of a problem, with placeholders in braces, and its remedy.
 *
 * An error that the agent has reported as the root cause takes precedence over the problem's own code. An unknown code
 * from a newer hub gets general advice. The remedy is adjusted if a wait has lasted far too long, if the problem is in
 * Kubernetes, or if the version has leaked.
 */
export function adviceOf(problem: Problem): Advice {
  const [cause, ofCode] = adviceOfError(problem) ?? adviceOfCode(problem);
  const mayBeSingleRequest = problem.accepted === undefined && nameLastCall(problem) !== undefined;
  const usual = mayBeSingleRequest ? decide`${SINGLE_REQUEST} ${ofCode.text}` : ofCode;
  if (usual.kind === 'wait' && problem.stuckSince !== undefined)
    return [`Stuck for {stuckFor}, which is far longer than expected. ${cause}`, usual.ifStuck ?? usual];
  const remedy = (problem.code === 'reader_unconnected' ? remedyOfReaders(problem) : remedyInCluster(problem)) ?? usual;
  return [cause, problem.isLeaked === true ? remedyAfterLeak(problem.code, remedy) : remedy];
}

/**
 * Returns the advice for the error that the agent has reported as the root cause of a blocker, or `undefined` if there
 * is no such error.
 */
function adviceOfError({ code, problem = '', place, tokenFile, path }: Problem): Advice | undefined {
  const error = findError(problem);
  if (error === undefined) return undefined;
  if (Object.hasOwn(checkRows, problem)) return adviceOfCheck(code, problem, error);
  if (!SYMPTOMS.has(code)) return undefined;
  const [cause, remedy] = error;
  const isFileNamed = path !== undefined && place?.startsWith(path) === true;
  const details = [
    problem,
    tokenFile !== undefined && !isFileNamed && '{tokenFile}',
    place !== undefined && '{place}',
  ].filter(Boolean);
  return [`${cause.slice(0, -1)} (${details.join(': ')}).`, remedy];
}

/** Returns the text and the remedy of an error code, or `undefined` if no agent reports that code. */
function findError(code: string): Advice | undefined {
  for (const [rows, reason] of causeRows) {
    const row = Object.hasOwn(rows, code) ? rows[code] : undefined;
    if (row === undefined) continue;
    const [, , cause, hint] = row;
    if (typeof hint !== 'string') return [cause, hint.kind === 'wait' ? { ...hint, ifStuck: toRepair(hint) } : hint];
    return [cause, repair(reason)`${hint} Then check with ${AGENT_STATUS} on {host}.`];
  }
  return undefined;
}

/** Turns the hint of an error that normally clears by itself into the remedy for when it does not. */
function toRepair(hint: Remedy): Remedy {
  return repair('program')`${hint.text} For details, run ${AGENT_STATUS} on {host}.`;
}

const REVOKE_OR_RELOAD = repair(
  'external',
)`If you supplied the new version, revoke {version} in the system that issued it. Otherwise, make the server reload its files. Then run ${SERVICE_CHECK} on the host that runs the check.`;

/** Returns the advice for a failed check command. If a version was wrongly accepted or rejected, the cause says so. */
function adviceOfCheck(code: string, problem: string, [cause, remedy]: Advice): Advice {
  const answer = code === 'version_rejected' || code === 'version_accepted' ? serviceAdvice[code]?.[0] : undefined;
  return [answer ?? cause, code === 'version_accepted' && problem === 'check_failed' ? REVOKE_OR_RELOAD : remedy];
}

function adviceOfCode(problem: Problem): Advice {
  const { code, until, place } = problem;
  if (code === 'caller_not_switched' && until !== undefined) return awaitedCaller;
  if (code === 'caller_ambiguous' && until !== undefined) return awaitedJob;
  const misplaced = code === 'token_misplaced' ? adviceOfMisplaced(place) : undefined;
  const [, portGap] = portGaps.find(([, gap]) => gap === code) ?? [];
  const ofPort = portGap === undefined ? undefined : findError(`run_${portGap}`);
  const ofItem = Object.hasOwn(unverifiedAdvice, code) ? unverifiedAdvice[code] : undefined;
  return misplaced ?? ofPort ?? ofItem ?? adviceOfBlocker(problem);
}

function adviceOfBlocker(problem: Problem): Advice {
  const { names, place } = problem;
  if (!Object.hasOwn(blockerAdvice, problem.code)) {
    const remedy = needsFix(problem) ? decide`` : wait``;
    return [`${problem.code.replaceAll('_', ' ')}: see the documentation of the hub.`, remedy];
  }
  const code = problem.code as HostProblemCode;
  const [cause, remedy] = (names.some(isServiceName) ? serviceAdvice[code] : undefined) ?? blockerAdvice[code];
  if ((code === 'host_offline' || code === 'host_suspended') && place !== undefined)
    return [
      `${cause} This host writes the store {place}.`,
      { ...remedy, text: text`${remedy.text} ${TAKE_OVER_STORE}` },
    ];
  // Waiting does not clear an error, even one that this release does not know.
  return [cause, remedy.kind === 'wait' && needsFix(problem) ? (remedy.ifStuck ?? remedy) : remedy];
}

/**
 * Returns the remedy for a copy or a caller in Kubernetes, where the commands for a host do not apply. Returns
 * `undefined` for any other problem.
 */
function remedyInCluster({ code, place = '', until, address = '' }: Problem): Remedy | undefined {
  const inManifest = repair('program');
  if (code === 'copy_found') {
    const fix = fixOfClusterCopy(place);
    return fix === undefined ? undefined : inManifest`${fix} ${blockerAdvice[code][1].text}`;
  }
  if (!isWorkload(address)) return undefined;
  if (code === 'old_version_used')
    return inManifest`${WORKLOAD_FIX} If {version} stays unused, this stops blocking the rotation at {until}.`;
  if (code !== 'caller_not_switched') return undefined;
  // The scan or the store may already show why the workload still sends the old version.
  return until === undefined
    ? inManifest`${WORKLOAD_FIX} This item clears when the workload next calls with the new version.`
    : wait`If a copy or an old pod of this workload is listed, fix that. The hub waits for the workload’s next call until {until}.`;
}
