/** Describes the containers of a Compose service as one unit. */
import { type Container, invocationOf, isRunning } from '@rollcall/core/internal/units';
import type { Ending } from '@rollcall/restarts/internal/engine';
import type { UnitFacts } from '@rollcall/restarts/internal/units';

export interface ObservationContext {
  readonly nowMs: number;
  /** A replacement, or a command of the team, has yet to end. */
  readonly isQueued: boolean;
  /** Of the run that the agent knows. */
  readonly invocation: string | undefined;
}

/** Docker's default. */
const STOP_SECONDS = 10;
/** Success, and the two signals of `docker stop`. */
const ORDERLY = [0, 137, 143];

export function containerFacts(
  containers: readonly Container[],
  { nowMs, isQueued, invocation }: ObservationContext,
): UnitFacts {
  const running = containers.filter(isRunning);
  const startsMs = running.map(({ State }) => Date.parse(State.StartedAt));
  const healths = running.map(({ State }) => State.Health?.Status);
  const health = (['unhealthy', 'starting', 'healthy'] as const).find((one) => healths.includes(one));
  const hasFailed = containers.some(isFailed);
  const state =
    running.length > 0 ? (health === 'starting' ? 'starting' : 'running') : hasFailed ? 'failed' : 'inactive';
  const runs = running.map(invocationOf).sort();
  const stopSeconds = Math.max(0, ...containers.map(({ Config }) => Config.StopTimeout ?? STOP_SECONDS));
  return {
    state,
    // A run of several replicas lasts as long as any of them.
    invocation: runs.some((one) => invocation?.includes(one)) ? (invocation ?? '') : runs.join('+'),
    isJob: false,
    isOnDemand: false,
    isQueued,
    hasCrashed: hasFailed || containers.some(({ RestartCount }) => RestartCount > 0),
    startedAtMs: running.length > 0 ? Math.min(...startsMs) : 0,
    runningForMs: state === 'running' ? nowMs - Math.max(...startsMs) : 0,
    hangsForMs: 0,
    stopMs: 1_000 * stopSeconds,
    hasContainers: containers.length > 0,
    ...(health && health !== 'starting' && { isHealthy: health === 'healthy' }),
  };
}

/** Returns how long these containers may take to stop, one after another. */
export function sumStopMs(containers: readonly Container[]): number {
  return containers.reduce((sum, { Config }) => sum + 1_000 * Math.max(0, Config.StopTimeout ?? STOP_SECONDS), 0);
}

/** `stopped` has the ids of those that the engine has been asked to stop since their start. */
export function containerEnding(containers: readonly Container[], stopped: ReadonlySet<string>): Ending {
  const ended = containers.filter((one) => !isRunning(one));
  const isStopped = (one: Container): boolean =>
    one.State.Status === 'exited' && one.State.Error === '' && (stopped.has(one.Id) || isKeptUp(one));
  const { State } = ended.find((one) => one.State.Status !== 'created' && !isStopped(one)) ?? {};
  return {
    wasStopped: ended.every(isStopped) && ended.length === containers.length,
    exit: State && State.Error === '' ? `exited with status ${State.ExitCode}` : undefined,
  };
}

function isFailed(container: Container): boolean {
  const { Status, ExitCode, Error: error } = container.State;
  if (isRunning(container)) return false;
  return Status === 'restarting' || error !== '' || !(ORDERLY.includes(ExitCode) || isKeptUp(container));
}

/** The engine starts such a container again, unless someone has stopped it. */
function isKeptUp({ HostConfig }: Container): boolean {
  return ['always', 'unless-stopped'].includes(HostConfig.RestartPolicy.Name);
}
