/**
 * A signing key and an encryption key rotate under the services and faults of the scenario `restarts`. Nothing may be
 * signed or encrypted with a version that some reader lacks, and the restart budget holds as well.
 */

import { createSecret } from '@rollcall/hub/parts';
import { supervise } from '../acts/faults.ts';
import { operator } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { createDice, type Dice } from '../engine/dice.ts';
import type { InitialHub } from '../init-hub.ts';
import { injectFault } from '../restarts/faults.ts';
import { command, isRotating, repair } from '../restarts/operator.ts';
import { createSite, settle, setUp } from '../restarts/scenario.ts';
import type { Site } from '../restarts/site.ts';
import { type RunResult, repeat, runIn, step } from '../run.ts';
import { playCues } from '../scripts/play.ts';
import type { Script } from '../scripts/script.ts';
import { runKeyCommand, startJob } from './jobs.ts';
import { ENCRYPTS, LIFETIME_MS, SIGNS } from './secrets.ts';
import { Writings } from './writings.ts';

/** Includes the time of a script. */
const FAULTY_MS = 600_000;

export function createKeySite(
  dice: Dice,
  initialHub: InitialHub,
  script: Script,
  isLocal: boolean,
  hubTimerLateMs?: number,
): { site: Site; writings: Writings } {
  const site = createSite(dice, initialHub, script, {
    secrets: [SIGNS, ENCRYPTS],
    hosts: 2,
    services: 1,
    hubTimerLateMs,
  });
  const { world, instances } = site;
  const writings = new Writings(site, isLocal);
  world.checks = [...world.checks, { onStep: () => writings.check() }];
  for (const instance of instances)
    instance.keyCommands = { secret: ENCRYPTS, run: (run) => runKeyCommand(world, writings, instance.host, run) };
  return { site, writings };
}

export function runKeys(seed: string, initialHub: InitialHub, script: Script<Site>): Promise<RunResult> {
  const { site, writings } = createKeySite(createDice(`${seed} keys`), initialHub, script, false);
  return runIn(site.world, seed, async () => {
    await setUp(site, (hub, name) => {
      const use =
        name === SIGNS
          ? ({ use: 'signs', lifetime: `${LIFETIME_MS / 1_000}s` } as const)
          : ({ use: 'encrypts' } as const);
      return createSecret(hub, { name, usedBy: ['all'], list: 'comma', ...use }, operator);
    });
    const untilMs = site.world.scheduler.nowMs + FAULTY_MS;
    await playCues(site.world, script, site);
    await rotateWithFaults(site, writings, untilMs - site.world.scheduler.nowMs);
    await settle(site);
  });
}

export async function rotateWithFaults(site: Site, writings: Writings, forMs: number): Promise<void> {
  const { world, secrets, hosts, instances } = site;
  const { dice, scheduler } = world;
  const every = (meanMs: number, what: string, act: () => void): void => repeat(world, what, () => meanMs, act);
  every(dice.pick([100_000, 300_000]), 'a fault', () => injectFault(site, dice.pick(instances)));
  every(60_000, 'a job starts', () => startJob(world, writings, dice.pick(hosts), dice.pick(secrets)));
  every(60_000, 'the operator acts', () => act(site, dice.pick(secrets)));
  every(60_000, 'the operator repairs programs', () => repair(site));
  every(10_000, 'supervisor', () => supervise(world));
  for (const secret of secrets) act(site, secret);
  const untilMs = scheduler.nowMs + forMs;
  while (scheduler.nowMs < untilMs) await step(world, untilMs);
}

function act(site: Site, secret: string): void {
  const hasFinished = site.world.snapshot.tokenRotations.get(secret)?.phase === 'done';
  if (hasFinished && site.world.dice.chance(0.3)) rollBack(site, secret);
  else if (!isRotating(site, secret)) rotate(site, secret);
  else if (site.world.dice.chance(0.2)) rollBack(site, secret);
}

/** The leak of a signing key is meant to end its signatures, so only the other key leaks. */
export function rotate(site: Site, secret: string, wanted?: 'planned' | 'leak'): void {
  const reason = wanted ?? (secret === ENCRYPTS && site.world.dice.chance(0.5) ? 'leak' : 'planned');
  command(site, `rotate ${secret}: ${reason}`, async (hub) => {
    const deadlineMs = reason === 'leak' ? hub.clock.now() + 120_000 : null;
    await rotations.start(hub, { secret, reason, exclude: [], deadlineMs, auto: 'all' }, operator);
    site.world.coverage.note(`${secret} began to rotate: ${reason}`);
  });
}

export function rollBack(site: Site, secret: string): void {
  const phase = site.world.snapshot.tokenRotations.get(secret)?.phase;
  command(site, `roll back ${secret}`, async (hub) => {
    await rotations.rollBack(hub, secret, 'not today', operator);
    if (phase === 'observe') site.world.coverage.note(`${secret} was rolled back after its switch`);
    if (phase === 'done') site.world.coverage.note(`${secret} was rolled back after its end`);
  });
}
