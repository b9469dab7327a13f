/** Restarts a unit whose wrapper has changed, through the engine. The wrapper's own report is part of the health test. */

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

export interface Proof {
  readonly setup: AgentSetup;
  readonly unit: string;
  /** Where the unit listens without Rollcall. */
  readonly ports: readonly number[];
  /** For an undo: where the program has listened behind its wrapper, for each of those ports. */
  readonly movedTo?: readonly string[];
  readonly startTimeoutMs: number;
  readonly guard?: MoveGuard | undefined;
}

const POLL_MS = 200;
const CHECK_MS = 15_000;
/** How long the wrapper itself may take to start on a slow or busy host. */
const WRAPPER_START_MS = 60_000;

const REFUSAL =
  'The program rejects the token. Specify the file that it reads, and where requests carry the token, such as --header NAME.';

/** Resolves to the problem, if there is one, and throws the errors of the guard. `record` is set for a wrapped unit. */
export type RestartAndProve = (proof: Proof, record: UnitRecord | undefined) => Promise<string | undefined>;

/** Call while the unit still works. Each call of the result restarts it. */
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
    // A wrapper moves the addresses of its program, so only the ports count.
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
 * Returns how long a wrapper may take to report that its program is up, once the unit counts as ready. A unit without a port
 * is ready before its wrapper has started, and that wrapper then waits for the whole `--start-timeout`.
 */
export function findWrapperLimitMs(startTimeoutMs: number, hasPort: boolean): number {
  return startTimeoutMs + (hasPort ? STAY_UP_MS : WRAPPER_START_MS);
}

/** Resolves to the observation with the unit's ports, whoever listens there, and with what its wrapper reports. */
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
  // Strangers may be getting in already, so this must not wait for the end of the health test.
  if (readyForMs !== undefined) await proof.guard?.checkStrangers();
  if (record === undefined && step.name === 'verifying') await assertMovedBack(context, proof);
  const addresses = (record ?? proof).ports.map((port) => `:${port}`);
  const listeners = await Promise.all(addresses.map((address) => context.io.machine.listenersAt(portOf(address))));
  const isOverdue = (readyForMs ?? 0) > findWrapperLimitMs(proof.startTimeoutMs, addresses.length > 0);
  return {
    ...observation,
    // The unit's own limit for a start may be much longer than --start-timeout.
    facts: { ...facts, hangsForMs: facts.state === 'starting' ? nowMs - step.askedAtMs : 0 },
    activity: { addresses: addresses.filter((_, at) => listeners[at]?.length !== 0), hasProcesses: true },
    front: { serving: facts.invocation, isWorse: await isRefusing(context, proof, record) },
    check: record && (await readWrapper(proof, record, isOverdue)),
  };
}

/** Throws `unit_port_moved` if the program stays at its inner port without the wrapper. Its callers fail meanwhile, so this does not wait. */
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

async function readWrapper({ setup }: Proof, { name }: UnitRecord, isOverdue: boolean): Promise<CommandResult> {
  const states = await readWrapperStates(setup, name);
  if (states.includes('up') && !states.includes('starting')) return { is: 'succeeded' };
  return isOverdue ? { is: 'failed', cause: 'it was not ready within --start-timeout' } : { is: 'running' };
}

/** Resolves to the problem that the guard or `rollcall service check` finds at a unit that has stayed up, if any. */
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

/** A program that listens beyond loopback works, and a rotation asks about that risk. */
function passes({ check }: Checked): boolean {
  const isRisk = ['run_backend_exposed', 'run_backend_unknown'].includes(check.problem?.code ?? '');
  return check.ok || (isRisk && [check.acceptsToken, check.rejectsWrongToken, check.reportsCallers].every(Boolean));
}

/** Callers fail meanwhile, so this must not wait for the final check. */
async function isRefusing(context: Context, { setup }: Proof, record: UnitRecord | undefined): Promise<boolean> {
  if (record === undefined || !checksToken(record)) return false;
  const { services = [], tokenFiles = [] } = await readStatus(context, setup.stateDir);
  return [...services, ...tokenFiles].some(
    ({ name, problem }) => name === record.name && problem === 'run_token_refused',
  );
}
