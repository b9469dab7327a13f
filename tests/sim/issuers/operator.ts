/** The operator of the issued credential, who follows the hub's hints. */
import { RollcallError } from '@rollcall/core/errors';
import { shortestDeadlineMs } from '@rollcall/core/rotation';
import { adoptFromHosts } from '@rollcall/hub/internal/simulator';
import { endEnabledVersion, type Hub, showSecret } from '@rollcall/hub/parts';
import { acceptingRestore, operator, perform } from '../acts/operator.ts';
import { ADOPT } from '../acts/restores.ts';
import * as rotations from '../acts/rotations.ts';
import { enabledOf, runningOf } from '../reference-phases.ts';
import type { World } from '../world.ts';
import { listCallers } from './checks.ts';
import { SECRET, type Site, textOf } from './site.ts';
import { BY_HAND } from './vendor.ts';

export function command(world: World, name: string, act: (hub: Hub) => Promise<unknown>): void {
  perform(world, { name, weight: () => 1, perform: (_world, hub) => act(hub) });
}

export function start(world: World, reason: 'planned' | 'leak'): void {
  command(world, `rotation start (${reason})`, (hub) => {
    const { heartbeatMs, choices } = world.knobs;
    const shortestMs = shortestDeadlineMs(heartbeatMs);
    const withinMs = shortestMs + (choices.deadlineSlackMs ?? shortestMs * world.dice.pick([0.1, 0.1, 1.5]));
    const deadlineMs = reason === 'leak' ? hub.clock.now() + Math.ceil(withinMs) : null;
    return rotations.start(hub, { secret: SECRET, reason, exclude: [], deadlineMs }, operator);
  });
}

/** One look at the hub, with the commands that keep things moving. */
export function attend(site: Site): void {
  const { world } = site;
  const running = runningOf(world.snapshot, SECRET);
  if (world.hub.hub?.trust.problem) perform(world, acceptingRestore);
  else if (hasHostAhead(world)) command(world, ADOPT, (hub) => adoptFromHosts(hub, SECRET, {}, operator));
  if (world.hub.hub?.secrets.rotation(SECRET)?.pausedBecause)
    command(world, 'rotation resume', (hub) => rotations.resume(hub, SECRET, operator));
  else if (running !== undefined && running.reason !== 'rehearsal')
    command(world, 'rotation advance', (hub) => rotations.advance(hub, SECRET, undefined, operator));
  if (running === undefined) disableSecondVersion(site);
  command(world, 'secret show', async (hub) => {
    await site.schedules.review(hub);
    await revokeNamedKey(site, hub);
    await revokeLostKey(site, hub);
  });
}

/** An adoption can leave one enabled. The operator first makes sure that every caller has the current one. */
function disableSecondVersion(site: Site): void {
  const { snapshot } = site.world;
  const enabled = enabledOf(snapshot, SECRET);
  const current = textOf(snapshot, snapshot.currentTokens.get(SECRET));
  const isProven = [...snapshot.tokenAssignments.values()].every((row) => row.acked_revision === row.revision);
  if (enabled === undefined || !isProven || listCallers(site).some(([, value]) => value !== current)) return;
  command(site.world, 'token disable', (hub) => endEnabledVersion(hub, SECRET, enabled.version, operator));
}

/** The hint of `tokens_unconfirmed`, if a lost version has reached at most half of the hosts. Returns whether it applies. */
export function overwriteMinority(world: World): boolean {
  const ahead = countHostsAhead(world);
  if (!world.hasLostRecords || ahead === 0 || 2 * ahead > world.agents.size) return false;
  const input = { secret: SECRET, reason: 'planned', exclude: [], deadlineMs: null, overwrite: true } as const;
  command(world, 'rotation start --overwrite', (hub) =>
    adoptFromHosts(hub, SECRET, {}, operator).catch((error: unknown) => {
      if (!(error instanceof RollcallError) || error.code !== 'tokens_unconfirmed') throw error;
      return rotations.start(hub, input, operator).catch((refusal: unknown) => {
        if (!(refusal instanceof RollcallError) || refusal.code !== 'rotation_running') throw refusal;
        return endWithoutHostsAhead(world, hub);
      });
    }),
  );
  return true;
}

/** Lets the running rotation end, and then looks again. */
async function endWithoutHostsAhead(world: World, hub: Hub): Promise<void> {
  const { ahead: exclude = [] } = await showSecret(hub, hub.db, SECRET);
  await rotations.exclude(hub, SECRET, { exclude, reason: 'a restore' }, operator);
  const look = (): void => {
    if (runningOf(world.snapshot, SECRET) === undefined) overwriteMinority(world);
    else world.scheduler.after(10_000, 'the operator waits for the rotation', look);
  };
  look();
}

export function hasHostAhead(world: World): boolean {
  return countHostsAhead(world) > 0;
}

function countHostsAhead({ agents, snapshot }: World): number {
  return [...agents.values()].filter(
    ({ host, applied }) =>
      (applied.get(SECRET)?.revision ?? 0) > (snapshot.tokenAssignments.get(`${SECRET} ${host}`)?.revision ?? 0),
  ).length;
}

/** A key that a restore has lost can have the vendor's second place. The issuer cannot know that nobody uses it. */
async function revokeLostKey(site: Site, hub: Hub): Promise<void> {
  const { world, vendor } = site;
  if (!world.faultsStopped || !world.hasLostRecords || vendor.hasRoom) return;
  if (!(await showSecret(hub, hub.db, SECRET)).issuer?.problem?.includes('the credential that no host sends')) return;
  const sent = listCallers(site).map(([, value]) => value);
  world.coverage.note('the hub named a lost key that left no room');
  vendor.set(
    vendor.working.find(({ value }) => !sent.includes(value)),
    'destroyed',
  );
}

/** Only a key that someone made by hand. Without a restore, the issuer must clean up its own. */
async function revokeNamedKey({ world, vendor }: Site, hub: Hub): Promise<void> {
  const stray = vendor.working.find(({ origin }) => origin === BY_HAND);
  if (stray === undefined || !(await showSecret(hub, hub.db, SECRET)).issuer?.problem?.includes(stray.id)) return;
  world.coverage.note('the hub named a key that was made by hand');
  vendor.set(stray, 'destroyed');
}
