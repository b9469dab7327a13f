/**
 * Restarts a unit whose wrapper (`rollcall run`) was added, changed or removed, and tests its health. It uses the same
 * restart engine as the agent, and extends the engine's observations with the unit's ports and the wrapper's own
 * report. In this file, `record` describes the unit's wrapper, and is `undefined` for a restart without one.
 */

import { RollcallError } from '@rollcall/core/errors';
import { STAY_UP_MS } from '@rollcall/core/internal/units';
import {
  type CommandResult,
  type Driver,
  type Observation,
  portOf,
  type RestartState,
  requestedOf,
  runRestart,
  type Timings,
  unitTimings,
} from '@rollcall/restarts/internal/engine';
import { type Checked, checkServices } from '../../services/check-services.ts';
import { type AgentSetup, readStatus } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { readWrapperStates } from '../find/wrapper-claims.ts';
import { checksToken, type UnitRecord } from '../records/connection.ts';
import type { MoveGuard } from './guard-move.ts';
import { prepareDriver } from './unit-driver.ts';

/** The settings for one restart and its health test. */
export interface Proof {
  readonly setup: AgentSetup;
  readonly unit: string;
  /** The ports at which the unit listens without a wrapper. */
  readonly ports: readonly number[];
  /** When a wrapper is removed: for each of `ports`, the address at which the program listened behind the wrapper. */
  readonly movedTo?: readonly string[];
  readonly startTimeoutMs: number;
  /** Detects whether moving the program behind its wrapper has admitted callers that it refused, or lost a socket. */
  readonly guard?: MoveGuard | undefined;
}

const POLL_MS = 200;
const CHECK_MS = 15_000;
/** How long the wrapper itself may take to start on a slow or busy host. */
const WRAPPER_START_MS = 60_000;

const REFUSAL =
  'The program rejects the token. Specify the file that it reads, and where requests carry the token, such as --header NAME.';

/**
 * Restarts the unit, and returns a description of the problem, or `undefined` if the unit is healthy. Throws the errors
 * of `proof.guard`, and `unit_port_moved`.
 */
export type RestartAndProve = (proof: Proof, record: UnitRecord | undefined) => Promise<string | undefined>;

/**
 * Records how the unit runs now, and returns a function that restarts it and compares the result. Call this before the
 * change, while the unit still works.
 */
export async function prepareWrappedRestart(context: Context, { setup, unit }: Proof): Promise<RestartAndProve> {
  const { driver: bySystemd, expected: before } = await prepareDriver(context, setup, unit, undefined);
  return async (proof, record) => {
    const driver: Driver = {
      async observe(state) {
        const observation = await bySystemd.observe(state);
        return typeof observation === 'string' ? observation : withWrapper(context, proof, record, state, observation);
      },
      apply: (state, request) => bySystemd.apply(state, request),
    };
    // A wrapper changes the addresses at which its program listens, so compare only the ports.
    const activity = { addresses: (record ?? proof).ports.map((port) => `:${port}`), hasProcesses: false };
    const run = { driver, clock: context.io.clock, pollMs: POLL_MS, timings: timingsOf(proof) };
    const outcome = await runRestart({ expected: { ...before, activity } }, run);
    if (typeof outcome === 'string') return `${outcome}.`;
    if (outcome.is === 'stopped') return 'The program did not stay up.';
    if (outcome.is === 'healthy') return checkService(context, proof, record);
    return (await isRefusing(context, proof, record)) ? REFUSAL : `The program ${outcome.phrase}.`;
  };
}

function timingsOf({ startTimeoutMs }: Proof): Timings {
  const limitMs = startTimeoutMs + STAY_UP_MS;
  const stay = { stayUpMs: STAY_UP_MS, stayUpUnseenMs: STAY_UP_MS };
  return { ...unitTimings(startTimeoutMs), ...stay, readyWithinMs: limitMs, startedWithinMs: limitMs };
}

/**
 * Returns how long a wrapper may take to report that its program is up, once the unit counts as ready. A unit without a
 * port is ready before its wrapper has started, and that wrapper then waits for the whole `--start-timeout`.
 */
export function findWrapperLimitMs(startTimeoutMs: number, hasPort: boolean): number {
  return startTimeoutMs + (hasPort ? STAY_UP_MS : WRAPPER_START_MS);
}

/** Returns the observation, extended with the unit's ports that any process listens at, and the wrapper's report. */
async function withWrapper(
  context: Context,
  proof: Proof,
  record: UnitRecord | undefined,
  state: RestartState<unknown>,
  observation: Observation,
): Promise<Observation> {
  const step = requestedOf(state);
  if (step === undefined) return observation;
  const { facts, nowMs } = observation;
  const readyForMs = step.name === 'verifying' && step.readyAtMs !== undefined ? nowMs - step.readyAtMs : undefined;
  // The unit may already be admitting callers that it refused before, so test that before the health test ends.
  if (readyForMs !== undefined) await proof.guard?.checkStrangers();
  if (record === undefined && step.name === 'verifying') await assertMovedBack(context, proof);
  const addresses = (record ?? proof).ports.map((port) => `:${port}`);
  const listeners = await Promise.all(addresses.map((address) => context.io.machine.listenersAt(portOf(address))));
  const isOverdue = (readyForMs ?? 0) > findWrapperLimitMs(proof.startTimeoutMs, addresses.length > 0);
  return {
    ...observation,
    // Count the whole start as hanging time, because the unit's own start timeout may far exceed --start-timeout.
    facts: { ...facts, hangsForMs: facts.state === 'starting' ? nowMs - step.askedAtMs : 0 },
    activity: { addresses: addresses.filter((_, at) => listeners[at]?.length !== 0), hasProcesses: true },
    front: { serving: facts.invocation, isWorse: await isRefusing(context, proof, record) },
    check: record && (await readWrapper(proof, record, isOverdue)),
  };
}

/**
 * Throws `unit_port_moved` if the program, now without its wrapper, listens at its inner port and not at the original
 * one. Its callers fail in that state, so this check does not wait.
 */
export async function assertMovedBack(
  { io: { machine } }: Context,
  { ports, movedTo = [] }: Pick<Proof, 'ports' | 'movedTo'>,
): Promise<void> {
  const isOpen = async (port: number): Promise<boolean> => (await machine.listenersAt(port)).length > 0;
  for (const [at, port] of ports.entries()) {
    const inner = movedTo[at] ?? '';
    const innerPort = Number(/(?:^|:)(\d+)$/.exec(inner)?.[1]);
    if (innerPort > 0 && (await isOpen(innerPort)) && !(await isOpen(port)))
      throw new RollcallError('unit_port_moved', {
        hint: `Change the program's configuration from ${inner} back to port ${port}. Do not restart it. Then repeat the command.`,
      });
  }
}

/** Converts the wrapper's report to a check result, which stays `running` until the program is up or overdue. */
async function readWrapper({ setup }: Proof, { name }: UnitRecord, isOverdue: boolean): Promise<CommandResult> {
  const states = await readWrapperStates(setup, name);
  if (states.includes('up') && !states.includes('starting')) return { is: 'succeeded' };
  return isOverdue ? { is: 'failed', cause: 'it was not ready within --start-timeout' } : { is: 'running' };
}

/**
 * Runs the guard's socket check, which may throw, and the tests of `rollcall service check` if the wrapper checks
 * tokens. Returns the problem that those tests find, or `undefined`.
 */
async function checkService(
  context: Context,
  proof: Proof,
  record: UnitRecord | undefined,
): Promise<string | undefined> {
  await proof.guard?.checkSockets();
  if (record === undefined || !checksToken(record)) return undefined;
  const [checked] = await checkServices(context, proof.setup.stateDir, {
    name: record.name,
    timeoutMs: CHECK_MS,
    until: passes,
  });
  const failed = checked && !passes(checked) && checked.check.problem;
  return failed ? `${failed.text} ${failed.hint}` : undefined;
}

/**
 * Whether the service works. A program that may listen beyond loopback passes too, because a rotation asks the operator
 * about that risk.
 */
function passes({ check }: Checked): boolean {
  const isRisk = ['run_backend_exposed', 'run_backend_unknown'].includes(check.problem?.code ?? '');
  return check.ok || (isRisk && [check.acceptsToken, check.rejectsWrongToken, check.reportsCallers].every(Boolean));
}

/**
 * Whether the agent reports that the program rejects the wrapper's token. Callers fail in that state, so the health
 * test polls this instead of waiting for the final check.
 */
async function isRefusing(context: Context, { setup }: Proof, record: UnitRecord | undefined): Promise<boolean> {
  if (record === undefined || !checksToken(record)) return false;
  const { services = [], tokenFiles = [] } = await readStatus(context, setup.stateDir);
  return [...services, ...tokenFiles].some(
    ({ name, problem }) => name === record.name && problem === 'run_token_refused',
  );
}
