/**
 * The scenario `keys` with data on each host, managed files and a key without a declared use. All data must stay readable
 * through the commands of `commands.ts`, and in `key-absences` through those of `absences.ts`.
 */

import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { createSecret, type Hub } from '@rollcall/hub/parts';
import { addNew, operator } from '../acts/operator.ts';
import { createDice } from '../engine/dice.ts';
import type { InitialHub } from '../init-hub.ts';
import { settle, setUp } from '../restarts/scenario.ts';
import type { Site } from '../restarts/site.ts';
import { type RunResult, runIn } from '../run.ts';
import { NO_SCRIPT, type Script } from '../scripts/script.ts';
import { rotateAroundGuest } from './absences.ts';
import { readBackup, SPARE, startCommands } from './commands.ts';
import { createKeySite, rotateWithFaults } from './scenario.ts';
import { createFile, ENCRYPTS, imported, LIFETIME_MS, LIKELY, SIGNS } from './secrets.ts';

const FAULTY_MS = 300_000;
const LONG_STORY_MS = 900_000;
/**
 * With punctual timers, the hub's jobs take about 60 steps per second of a rotation. This limit covers the time that `settle`
 * allows, so that a stalled rotation fails there, with its blockers.
 */
const MOST_STEPS_OF_ABSENCES = 200_000;

export function runKeyCommands(seed: string, initialHub: InitialHub): Promise<RunResult> {
  const dice = createDice(`${seed} key commands`);
  // By the seed's number, so that any three seeds in a row have each variant.
  const variant = (['local', 'given up', 'shared'] as const)[Number(seed) % 3];
  const { site, writings } = createKeySite(dice, initialHub, NO_SCRIPT, variant !== 'shared');
  const { world, hosts } = site;
  world.coverage.note(`data is ${writings.isLocal ? 'on each host' : 'shared'}`);
  world.tokens?.kinds.set(SPARE, 'neither');
  for (const { managed } of hosts) managed.push(...[ENCRYPTS, LIKELY].map((secret) => createFile(secret)));
  return runIn(world, seed, async () => {
    await setUp(site, (hub, name) => (name === SIGNS ? createSigningKey : importEncryptionKeys)(site, hub));
    startCommands(site, writings, variant === 'given up');
    await rotateWithFaults(site, writings, FAULTY_MS);
    await settle(site);
    await readBackup(site, writings);
  });
}

export function runKeyAbsences(seed: string, initialHub: InitialHub, script: Script<Site>): Promise<RunResult> {
  const dice = createDice(`${seed} key absences`);
  // Late timers would look like outages of the hub, during which no pool host expires.
  const { site, writings } = createKeySite(dice, initialHub, script, dice.chance(0.7), 1_000);
  site.world.mostSteps = MOST_STEPS_OF_ABSENCES;
  site.world.tokens?.kinds.set(SPARE, 'neither');
  for (const { managed } of site.hosts) managed.push(createFile(ENCRYPTS));
  return runIn(site.world, seed, async () => {
    await setUp(site, (hub, name) => (name === SIGNS ? createSigningKey : importEncryptionKeys)(site, hub));
    await rotateAroundGuest(site, writings, Number(seed));
    if (site.world.scheduler.nowMs > LONG_STORY_MS) site.world.coverage.note('a story took over 15 minutes');
  });
}

async function createSigningKey({ hosts }: Site, hub: Hub): Promise<void> {
  const use = { use: 'signs', lifetime: `${LIFETIME_MS / 1_000}s`, list: 'comma' } as const;
  await createSecret(hub, { name: SIGNS, usedBy: hosts.map(({ name }) => name), ...use }, operator);
}

async function importEncryptionKeys({ world, hosts }: Site, hub: Hub): Promise<void> {
  await addNew(world, hub, SPARE);
  const usedBy = [...hosts.map(({ name }) => name), SPARE];
  for (const [name, text] of Object.entries(imported)) {
    const use = name === ENCRYPTS && ({ use: 'encrypts', list: 'comma' } as const);
    await createSecret(hub, { name, usedBy, value: encodeBase64url(utf8(text)), ...use }, operator);
  }
}
