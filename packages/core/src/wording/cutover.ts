/** A cutover in words, for the plan and the status of a rotation. */
import type { CutoverStep } from '../rotation/cutover/cutover.ts';
import type { Blocker } from '../rotation/model/blocker.ts';
import { formatSpan } from './age.ts';
import { printable } from './printable.ts';

/** `planAnswer` in protocol describes the fields. */
export interface PlannedCutover {
  readonly interruptionMs: number;
  readonly isTimed: boolean;
  readonly trials: readonly string[];
  readonly setCommands: readonly string[];
}

/** Completes the sentence "The cutover ...". */
export const cutoverActivities: Readonly<Record<CutoverStep['name'], string>> = {
  testing: 'first tests that each service can still start',
  preparing: 'waits until every host has confirmed that it is ready',
  setting: 'runs the set command, and then switches all hosts',
  switching: 'has switched all hosts, and waits until their programs have stayed up',
  verifying: 'runs the checks with the new version',
  verified: 'has switched all hosts',
  returning: 'has switched all hosts back to the old version, and waits for their programs',
  returned: 'has switched all hosts back to the old version',
};

const MAX_REASON_CHARACTERS = 200;

/** Returns why the hub has rolled a cutover back, as one sentence that is short enough for the reason of a rollback. */
export function describeCutoverFailure({ who, code, version, problem, place }: Blocker): string {
  const detail = place ?? problem ?? code;
  const causes: Partial<Record<Blocker['code'], string>> = {
    version_rejected: `its server rejects version ${version}`,
    service_not_probed: 'its check fails with both versions',
    set_command_failed: `the server did not receive the new version (${detail})`,
    token_file_not_reloaded: `a program did not load the new version (${detail})`,
    host_offline: 'the host went offline before it had switched',
  };
  return `The cutover failed at ${who}: ${causes[code] ?? detail}.`.slice(0, MAX_REASON_CHARACTERS);
}

/** Returns the lines of a plan about a cutover, without periods. */
export function describePlannedCutover(
  { interruptionMs, isTimed, trials, setCommands }: PlannedCutover,
  formatNames: (names: readonly string[]) => string,
): string[] {
  const untimed = isTimed ? '' : ', plus a restart that has not been timed yet';
  return [
    `all hosts switch together. Expect an interruption of about ${formatInterruption(interruptionMs)}${untimed}`,
    ...trials.map(
      (service) => `Before that, one instance of ${printable(service)} restarts with the old version, as a test`,
    ),
    ...(setCommands.length === 0 ? [] : [`The set command of ${formatNames(setCommands)} runs first`]),
  ];
}

/** Rounds up to whole seconds. */
export function formatInterruption(ms: number): string {
  return formatSpan(Math.max(1, Math.ceil(ms / 1_000)) * 1_000);
}
