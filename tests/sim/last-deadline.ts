/**
 * The end of some runs: the deadline of a replaced master passes, and an attacker still sends that master. The invariants judge the
 * answers. Without this step most runs end before any deadline.
 */
import { setDeadline } from '@rollcall/hub/parts';
import { sendMasterBearer } from './acts/attacker.ts';
import { operator, perform, unproven } from './acts/operator.ts';
import type { World } from './world.ts';

/** The share of eligible runs that get this ending. A larger one would slow the simulator down noticeably. */
const SHARE = 1 / 3;
/** Time for the transaction that sets the deadline. */
const SETTING_MS = 1_000;
/** The hub's clock may run a little slow. */
const SLOW_CLOCK_MS = 50;
const ANSWERS_MS = 500;

/** `stepUntil` lets virtual time pass. */
export async function passLastDeadline(world: World, stepUntil: (untilMs: number) => Promise<void>): Promise<void> {
  const { hub, snapshot, agents, dice, scheduler, cacheAgeMs } = world;
  const replaced = [...snapshot.masterVersions.values()].find(({ state }) => state === 'previous');
  if (replaced?.master === undefined || hub.time === undefined) return;
  if (!(world.knobs.choices.passesLastDeadline ?? dice.chance(SHARE))) return;
  const old = { version: replaced.version, bytes: replaced.master };
  // Stop all agents. This saves events, and the rotation cannot finish and destroy the old value.
  for (const machine of agents.values()) machine.crash();
  // Until the hub has read the new deadline again, it may accept the old master by the previous one.
  const inMs = SETTING_MS + cacheAgeMs;
  const untilMs = hub.time.now() + inMs;
  perform(world, {
    name: 'rotation set-deadline',
    weight: () => 1,
    perform: (_world, asked) => setDeadline(asked, 'master', { untilMs, exclude: unproven(world) }, operator),
  });
  // Right after the deadline: seconds later the trust record rejects the old value as well, and would hide a wrong answer.
  scheduler.after(inMs + SLOW_CLOCK_MS, 'the last deadline has passed', () => {
    for (const host of world.snapshot.hosts.values()) sendMasterBearer(world, host, old);
  });
  await stepUntil(scheduler.nowMs + inMs + SLOW_CLOCK_MS + ANSWERS_MS);
}
