/** A vendor's API key. One host issues it, another writes it to a store, and both call the vendor, as do the store's readers. */

import { setIssuer } from '@rollcall/hub/internal/simulator';
import { showSecret } from '@rollcall/hub/parts';
import { supervise } from '../acts/faults.ts';
import { operator } from '../acts/operator.ts';
import { createDice } from '../engine/dice.ts';
import { runUntil } from '../hidden-callers/scenario.ts';
import type { InitialHub } from '../init-hub.ts';
import { drawKnobs } from '../knobs.ts';
import { begin, type RunResult, runIn } from '../run.ts';
import { type Script, withScript } from '../scripts/script.ts';
import { World } from '../world.ts';
import { issuerChecks, listCallers } from './checks.ts';
import { converge } from './convergence.ts';
import { episodes, pass, play } from './episodes.ts';
import { issuerOf, writerOf } from './integrations.ts';
import { attend, command } from './operator.ts';
import { Schedules } from './schedules.ts';
import { SecretManager } from './secret-manager.ts';
import { ISSUER_HOST, QUIET_MS, SECRET, type Site, STORE_HOST } from './site.ts';
import { Vendor } from './vendor.ts';

const POLL_MS = 10_000;

export function runIssued(seed: string, initialHub: InitialHub, script: Script): Promise<RunResult> {
  const world = createWorld(seed, initialHub, script);
  const site = { world, vendor: new Vendor(world), store: new SecretManager(world), schedules: new Schedules(world) };
  return runIn(world, seed, async () => {
    await setUp(site);
    keepBusy(site);
    const [first, second] = world.knobs.choices.episodes ?? [];
    // Consecutive seeds take the first episode in turn, so that a short batch has them all.
    await play(site, first ?? episodes[Number(seed) % episodes.length] ?? world.dice.pick(episodes));
    presentKeyToHub(site);
    await play(site, second ?? world.dice.pick(episodes));
    await converge(site);
  });
}

function createWorld(seed: string, initialHub: InitialHub, script: Script): World {
  const dice = createDice(`${seed} issuers`);
  const faults = {
    lost: dice.pick([0, 0.03]),
    late: dice.pick([0, 0.03]),
    faultPerStep: dice.pick([0, 0.0003, 0.001]),
  };
  const timing = { heartbeatMs: 10_000, hubTimerLateMs: 20_000, quietWindowMs: QUIET_MS, slowMs: 100 };
  const fleet = { hosts: 2, existingFleet: false, attackerEveryMs: 0, certificateLifetimeMs: 24 * 3_600_000 };
  return new World(dice, withScript({ ...drawKnobs(dice), ...faults, ...timing, ...fleet }, script), initialHub);
}

async function setUp(site: Site): Promise<void> {
  const { world, vendor, store, schedules } = site;
  world.addMachine(ISSUER_HOST, ISSUER_HOST).integration = issuerOf(vendor);
  world.addMachine(STORE_HOST, STORE_HOST).integration = writerOf(store);
  await begin(world);
  const { value } = vendor.add('the import');
  command(world, 'secret import', (hub) => setIssuer(hub, SECRET, { host: ISSUER_HOST, value }, operator));
  await runUntil(world, 'all callers have the key', () => listCallers(site).every(([, sent]) => sent === value));
  // The routes wait for the issuer's first report, and the operations behind them do not.
  let hasReported = false;
  for (let tries = 0; tries < 20 && !hasReported; tries += 1) {
    command(world, 'secret show', async (hub) => {
      hasReported = (await showSecret(hub, hub.db, SECRET)).issuer?.reportedAt !== undefined;
    });
    await pass(world, POLL_MS, () => hasReported);
  }
  world.checks = [...world.checks, ...issuerChecks(site), schedules.check];
}

/** In half of the runs nobody calls, so that the vendor's usage data cannot make up for a false proof. */
function keepBusy(site: Site): void {
  const { world, vendor } = site;
  const hasCalls = world.dice.chance(0.5);
  const poll = (): void => {
    supervise(world);
    if (hasCalls) for (const [caller, value = ''] of listCallers(site)) vendor.use(value, caller);
    attend(site);
    world.scheduler.after(POLL_MS, 'callers and the operator act', poll);
  };
  poll();
}

/** The vendor knows the key too, so it must open nothing at the hub. */
function presentKeyToHub({ world, store }: Site): void {
  const request = {
    from: 'vendor',
    path: '/v1/whoami',
    headers: {},
    tokens: [store.latest ?? ''],
    body: new Uint8Array(),
  };
  world.receive(request, () => undefined);
}
