/**
 * Rehearsals with restarts, outages and operators who interfere. No service may refuse a host or the forgotten job, and a
 * rehearsal that completes must name that job. A real rotation may take over at any moment.
 */
import { type Hub, showRehearsal, startRehearsal } from '@rollcall/hub/parts';
import { supervise } from '../acts/faults.ts';
import { operator, perform } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { Violation } from '../engine/scheduler.ts';
import { breakLink, scheduleFaults } from '../hidden-callers/restarts.ts';
import { callWithTokenFile, createWorld, runUntil, setUp, WINDOW_MS } from '../hidden-callers/scenario.ts';
import type { InitialHub } from '../init-hub.ts';
import { SECRET } from '../machines/service.ts';
import { type RunResult, runIn } from '../run.ts';
import type { World } from '../world.ts';

const POLL_MS = 5_000;
const TERMS = { observeMs: WINDOW_MS / 2, phaseTimeoutMs: WINDOW_MS / 2 };
const JOB = 'forgotten-job';

type Command = (hub: Hub) => Promise<unknown>;

const commands: Readonly<Record<string, Command>> = {
  nothing: async () => undefined,
  advance: (hub) => rotations.advance(hub, SECRET, undefined, operator),
  'set-deadline': (hub) =>
    rotations.setDeadline(hub, SECRET, { untilMs: 0, exclude: ['agent-1', 'agent-2'] }, operator),
  rollback: (hub) => rotations.rollBack(hub, SECRET, 'not today', operator),
  start: (hub) => rotations.start(hub, { secret: SECRET, reason: 'planned', exclude: [], deadlineMs: null }, operator),
};

export function runRehearsals(seed: string, initialHub: InitialHub): Promise<RunResult> {
  const world = createWorld(seed, initialHub);
  return runIn(world, seed, async () => {
    await setUp(world);
    await rehearse(world);
    await checkReport(world);
  });
}

async function rehearse(world: World): Promise<void> {
  const { dice, scheduler } = world;
  const newest = () => world.snapshot.tokenRotations.get(SECRET);
  const run = (name: string, command: Command) =>
    perform(world, { name, weight: () => 1, perform: (_world, hub) => command(hub) });
  const [name, command] = dice.pick(Object.entries(commands));
  const commandIn = dice.pick(['accept', 'switch', 'observe', 'observe', 'reverting', 'withdrawing']);
  let sleepIn = dice.pick(['before', 'switch', 'observe', 'observe', 'never', 'never']);
  const poll = () => {
    supervise(world);
    callWithTokenFile(world);
    callAsForgottenJob(world);
    const rotation = newest();
    if (rotation === undefined) run('rehearse', (hub) => startRehearsal(hub, { secret: SECRET, ...TERMS }, operator));
    if (rotation?.reason === 'rehearsal' && rotation.phase === commandIn) run(`${name} in a rehearsal`, command);
    if ((rotation?.phase ?? 'before') === sleepIn) {
      sleepIn = 'never';
      const sleeper = dice.pick([...world.agents.values()]);
      // Longer than all time limits together.
      breakLink(world, sleeper, 5 * WINDOW_MS);
      // Otherwise the response to its open request would still deliver the next assignment.
      world.network.cut(sleeper.name, 'in');
    }
    scheduler.after(POLL_MS, 'callers and operators act', poll);
  };
  scheduleFaults(world, WINDOW_MS);
  poll();
  await runUntil(world, 'the rehearsal is over', () => {
    const rotation = newest();
    return rotation?.phase === (rotation?.reason === 'rehearsal' ? 'rolled_back' : 'accept');
  });
}

function callAsForgottenJob(world: World): void {
  const token = world.snapshot.tokenVersions.get(`${SECRET} 1`)?.text ?? '';
  for (const { name, service } of world.agents.values()) {
    if (service?.call(token, '10.0.1.1', JOB) === 401)
      world.fail(new Violation('rehearsal', `the service on ${name} refused the old version`));
  }
}

async function checkReport(world: World): Promise<void> {
  let report: Awaited<ReturnType<typeof showRehearsal>> | undefined;
  const ask = () => {
    world.hub.act('report', async (hub) => {
      report = await showRehearsal(hub, SECRET);
    });
    world.scheduler.after(POLL_MS, 'the operator asks for the report', ask);
  };
  ask();
  await runUntil(world, 'the report arrives', () => report !== undefined);
  world.coverage.note(`a rehearsal ended: ${report?.outcome}`);
  if (report?.outcome === 'completed' && !report.findings.some(({ userAgent }) => userAgent === JOB))
    throw new Violation('rehearsal', 'the report does not name the forgotten job');
}
