/** Once the faults stop, every run ends, and only the current key is left at the vendor and in the store. */
import { showRotation, showSecret } from '@rollcall/hub/parts';
import { heal } from '../acts/faults.ts';
import { Violation } from '../engine/scheduler.ts';
import { listCallers } from './checks.ts';
import { isIdle, pass } from './episodes.ts';
import { command, hasHostAhead, overwriteMinority, start } from './operator.ts';
import { offeredBy } from './secret-manager.ts';
import { newestRotation, SECRET, type Site, textOf } from './site.ts';

/** Time for the longest backoff, a running rotation and two scheduled runs. */
const LONGEST_MS = 900_000;
/** An idle issuer and a store are each checked about once a minute. */
const CLEANUP_MS = 150_000;

export async function converge(site: Site): Promise<void> {
  const { world } = site;
  world.record('faults stop');
  heal(world);
  await settle(site);
  if (world.hasLostRecords && findLeftover(site) !== undefined) {
    endWhatHubNames(site);
    await settle(site);
  }
  const leftover = findLeftover(site);
  if (leftover !== undefined) await fail(site, leftover);
  world.coverage.note('only the current key was left');
}

async function settle(site: Site): Promise<void> {
  const { world } = site;
  // Long enough for a schedule to start its run a second time.
  await pass(world, 60_000);
  const ends = (): Promise<boolean> => pass(world, LONGEST_MS, () => isIdle(site) && !hasHostAhead(world));
  let isOver = await ends();
  if (!isOver && overwriteMinority(world)) isOver = await ends();
  if (!isOver) await fail(site, 'a run does not end');
  await pass(world, CLEANUP_MS, () => findLeftover(site) === undefined);
}

/** A restore may leave a second key, but only if the hub names it. Its hint is to rotate again. */
function endWhatHubNames({ world }: Site): void {
  command(world, 'look for lost keys', async (hub) => {
    if ((await showSecret(hub, hub.db, SECRET)).issuer?.unknownCredentials) start(world, 'planned');
  });
}

function findLeftover(site: Site): string | undefined {
  const { world, vendor, store } = site;
  const current = textOf(world.snapshot, world.snapshot.currentTokens.get(SECRET));
  const behind = listCallers(site).find(([, value]) => value !== current);
  if (behind !== undefined) return `${behind[0]} does not send the current key`;
  const other = vendor.working.find(({ value }) => value !== current);
  if (other !== undefined) return `${other.id} still works`;
  const index = store.versions.findIndex((version) => (offeredBy(version) ?? current) !== current);
  return index < 0 ? undefined : `version ${index + 1} of the store still offers a disabled key`;
}

async function fail({ world }: Site, message: string): Promise<never> {
  command(world, 'secret show', async (hub) => {
    world.record(`issuer: ${JSON.stringify((await showSecret(hub, hub.db, SECRET)).issuer)}`);
    world.record(`blockers: ${JSON.stringify((await showRotation(hub, newestRotation(world)?.id ?? '')).blockers)}`);
  });
  await pass(world, 1_000);
  throw new Violation('liveness', message);
}
