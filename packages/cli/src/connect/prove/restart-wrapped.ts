/** Restarts a unit whose wrapper has changed, and watches until it has stayed up. */

import { type Checked, checkServices } from '../../services/check-services.ts';
import { type AgentSetup, readStatus } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { readProperties } from '../find/unit-properties.ts';
import { readWrapperStates } from '../find/wrapper-claims.ts';
import { checksToken, type UnitRecord } from '../records/connection.ts';
import type { MoveGuard } from './guard-move.ts';
import { describeEnding, judgeStart } from './judge-start.ts';

export interface Proof {
  readonly setup: AgentSetup;
  readonly unit: string;
  /** Where the unit listens without Rollcall. */
  readonly ports: readonly number[];
  readonly startTimeoutMs: number;
  readonly guard?: MoveGuard | undefined;
}

const POLL_MS = 200;
const CHECK_MS = 15_000;

/** Resolves to the problem, if there is one, and throws the errors of the guard. `record` is set for a wrapped unit. */
export async function restartAndProve(
  context: Context,
  proof: Proof,
  record: UnitRecord | undefined,
): Promise<string | undefined> {
  const invocation = await restart(context, proof.unit);
  const problem = await watch(context, proof, record, invocation);
  if (problem !== undefined) return problem;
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

async function watch(
  context: Context,
  proof: Proof,
  record: UnitRecord | undefined,
  invocation: string | undefined,
): Promise<string | undefined> {
  const { machine, clock } = context.io;
  const { ports } = record ?? proof;
  const startMs = clock.monotonic();
  for (let openAtMs: number | undefined; ; await clock.sleep(POLL_MS)) {
    // Strangers may be getting in already, so this must not wait for the end of the proof.
    if (openAtMs !== undefined) await proof.guard?.checkStrangers();
    const properties = await readProperties(context, proof.unit);
    const ending = describeEnding(properties, invocation) ?? (await findRefusal(context, proof, record));
    if (ending !== undefined) return ending;
    const listeners = await Promise.all(ports.map((port) => machine.listenersAt(port)));
    const verdict = judgeStart({
      isActivating: properties['ActiveState'] === 'activating',
      closed: ports.find((_, at) => listeners[at]?.length === 0),
      states: record ? await readWrapperStates(proof.setup, record.name) : ['up'],
      ...{ startMs, openAtMs, nowMs: clock.monotonic(), startTimeoutMs: proof.startTimeoutMs },
    });
    if (verdict.is !== 'pending') return verdict.is === 'failed' ? verdict.cause : undefined;
    openAtMs = verdict.openAtMs;
  }
}

/** Callers fail meanwhile, so this must not wait for the final check. */
async function findRefusal(
  context: Context,
  { setup }: Proof,
  record: UnitRecord | undefined,
): Promise<string | undefined> {
  if (record === undefined || !checksToken(record)) return undefined;
  const { services = [], tokenFiles = [] } = await readStatus(context, setup.stateDir);
  const refuses = [...services, ...tokenFiles].some(
    ({ name, problem }) => name === record.name && problem === 'run_token_refused',
  );
  return refuses
    ? 'The program refuses the token. Name the file that it reads, and where requests have the token, such as --header NAME.'
    : undefined;
}

/** Resolves to the id of the new invocation. Does not wait for its start, for which a unit may have no time limit. */
async function restart(context: Context, unit: string): Promise<string | undefined> {
  const { machine, clock } = context.io;
  // Failed starts count against the unit's limit. systemd refuses this for a unit that it has unloaded.
  await machine.systemctl(['reset-failed'], unit).catch(() => undefined);
  const { InvocationID: former } = await readProperties(context, unit);
  await machine.systemctl(['restart', '--no-block'], unit);
  for (; ; await clock.sleep(POLL_MS)) {
    const { InvocationID = former, Job } = await readProperties(context, unit);
    if (InvocationID !== former) return InvocationID;
    if (Job === undefined) return undefined;
  }
}
