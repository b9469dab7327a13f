/**
 * Performs one run of the soak test (see docs/contributing/soak.md). It sets up a fleet, lets two secrets rotate many
 * times under traffic, and returns what happened, which `judge.ts` then evaluates.
 *
 * Two kinds of disturbance occur during a run. An event is an everyday occurrence, such as a restart. A fault is a
 * problem that the hub must report, and that the run then fixes. A "call" in this file is a notification from the hub
 * other than the news that a rotation is done.
 */
import { appendFileSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { AuditCheckpointAnswer, AuditRecord } from '@rollcall/protocol';
import { sleep } from '../e2e/harness/wait-until.ts';
import { countRestarts, type Restarts } from '../field/harness/restarts.ts';
import { createDice } from './dice.ts';
import { type EventName, prepareEvents } from './events.ts';
import type { Fault } from './faults.ts';
import { type Secret, type Site, secrets, startSite } from './fleet/site.ts';
import type { Traffic } from './fleet/traffic.ts';
import { startWorld, type World } from './fleet/world.ts';
import { callService, logIn } from './programs/requests.ts';
import { type HubEvent, listCalls, Progress } from './progress.ts';
import { compare, type Growth, measure, type Usage } from './resources.ts';

export interface Plan {
  /** How many rotations each secret must finish. */
  readonly rotations: number;
  readonly seed: string;
  /** The events to draw from. One event occurs for each rotation. */
  readonly events: readonly EventName[];
  readonly faults: readonly Fault[];
  readonly say: (text: string) => void;
  readonly signal: AbortSignal;
  /** A directory for the log of each process. */
  readonly logs?: string;
}

/** What the run records as it goes. */
interface Story {
  readonly events: EventName[];
  /** Each fault whose rotation finished after the fix, with the notifications about its secret in the meantime. */
  readonly faults: { readonly name: string; readonly calls: readonly HubEvent[] }[];
  /** How resource usage has grown since the baseline rotation. */
  growth: readonly Growth[];
}

export interface Result extends Readonly<Story> {
  /** Why the run stopped early, or `null` if it did not. */
  readonly failure: string | null;
  readonly rotations: Readonly<Record<Secret, number>>;
  /** The operator actions in the audit log since the setup. */
  readonly commands: readonly string[];
  readonly calls: readonly HubEvent[];
  readonly requests: Traffic['counts'];
  readonly daemon: Pick<Restarts, 'restarts' | 'mostDown'>;
  /** Whether, at the end, every service and PostgreSQL refuse the values from before the first rotation. */
  readonly refusesFirstValues: boolean;
  readonly minutes: number;
}

interface Run {
  readonly plan: Plan;
  readonly world: World;
  readonly progress: Readonly<Record<Secret, Progress>>;
  readonly story: Story;
}

/** The number of rotations after which resource usage is first measured. */
export const BASELINE_ROTATION = 10;
/**
 * How long a reported fault stays unfixed. This is longer than the hub waits before it sends a notification, so that a
 * duplicate for the same fault would arrive.
 */
const UNFIXED_MS = 100_000;
const GIVE_UP_MS = 600_000;
/**
 * The longest random delay before an event. It is about as long as an undisturbed rotation, so that events hit every
 * phase.
 */
const EVENT_SPREAD_MS = 15_000;

/**
 * Performs the run, cleans up, and returns the result. A failure during the rotations is returned in `failure`, but a
 * failure of the setup is thrown.
 */
export async function soak(plan: Plan): Promise<Result> {
  const startedMs = performance.now();
  const cleanup = new AsyncDisposableStack();
  let site: Site | undefined;
  try {
    site = await startSite(cleanup, plan.say);
    const result = await observe(plan, await startWorld(site));
    return { ...result, minutes: (performance.now() - startedMs) / 60_000 };
  } finally {
    await site?.traffic.stop();
    await cleanup.disposeAsync();
    if (site !== undefined && plan.logs !== undefined) saveLogs(site, plan.logs);
  }
}

async function observe(plan: Plan, world: World): Promise<Omit<Result, 'minutes'>> {
  const { size: setUpRecords } = await world.fleet.ask<AuditCheckpointAnswer>('GET', '/v1/audit/checkpoint');
  const progress = { 'api-token': new Progress(world, 'api-token'), 'app-db': new Progress(world, 'app-db') };
  const run: Run = { plan, world, progress, story: { events: [], faults: [], growth: [] } };
  plan.say(`the fleet is set up in ${world.fleet.dir}`);
  const failure = await Promise.race([play(run), watch(run)]).then(() => null, String);
  await world.traffic.stop();
  return {
    ...run.story,
    failure,
    rotations: { 'api-token': progress['api-token'].done, 'app-db': progress['app-db'].done },
    commands: await listCommands(world, setUpRecords),
    calls: listCalls(world),
    requests: { ...world.traffic.counts },
    daemon: countRestarts(world.apps.flatMap((app) => app.daemonEvents())),
    // This comes last, because these requests rightly cause notifications.
    refusesFirstValues: await refusesFirstValues(world),
  };
}

/** Polls the rotations, and prints new notifications. Rejects if a rotation stalls for `GIVE_UP_MS`, or on an abort. */
async function watch({ plan, world, progress }: Run): Promise<void> {
  for (let shown = 0; !world.cleanup.disposed; await sleep(1_000)) {
    plan.signal.throwIfAborted();
    for (const one of Object.values(progress)) {
      await one.look();
      if (one.stalledMs > GIVE_UP_MS) throw new Error(one.explain());
    }
    const calls = listCalls(world);
    for (const { text } of calls.slice(shown)) plan.say(`call: ${text}`);
    shown = calls.length;
  }
}

/** Causes the events and the faults, waits for all rotations, and records the growth of resource usage. */
async function play(run: Run): Promise<void> {
  const [baseline] = await Promise.all([causeEvents(run), ...secrets.map((secret) => plantFaults(run, secret))]);
  await reach(run, run.plan.rotations);
  if (baseline !== undefined) run.story.growth = compare(baseline, await measure(run.world));
}

/**
 * Causes one event for each rotation. Returns the resource usage after the baseline rotation, or `undefined` if the run
 * is too short. It is measured here because no event may be in progress at that time.
 */
async function causeEvents(run: Run): Promise<Usage[] | undefined> {
  const { plan, world, progress, story } = run;
  const dice = createDice(plan.seed);
  const events = prepareEvents(world, dice);
  const nextEvent = dice.deck(plan.events);
  let baseline: Usage[] | undefined;
  for (let done = 0; done < plan.rotations; done += 1) {
    await reach(run, done);
    if (done === BASELINE_ROTATION) baseline = await measure(world);
    await sleep(dice.below(EVENT_SPREAD_MS));
    if (world.cleanup.disposed) break;
    const name = nextEvent();
    const states = secrets.map((one) => `${one}: ${progress[one].done} done, ${progress[one].status?.rotation.phase}`);
    plan.say(`${name} (${states.join('; ')})`);
    await events[name]();
    story.events.push(name);
  }
  // The last event, too, must be followed by the end of a rotation.
  await Promise.all(secrets.map((secret) => reach(run, progress[secret].done + 1, [secret])));
  return baseline;
}

/** For each fault of the secret: causes it, waits for the hub's notification, fixes it, and waits for the rotation. */
async function plantFaults(run: Run, secret: Secret): Promise<void> {
  const { plan, world, progress, story } = run;
  const calls = (): HubEvent[] => listCalls(world).filter(({ data }) => data.secret === secret);
  for (const { name, after, plant, restartsHub } of plan.faults.filter((fault) => fault.secret === secret)) {
    await reach(run, Math.max(1, Math.floor(after * plan.rotations)), [secret]);
    const earlier = calls().length;
    const fix = await plant(world);
    plan.say(`planted: ${name}`);
    await world.until(`the hub reports the ${name}`, () => calls().length > earlier, GIVE_UP_MS);
    if (restartsHub) await world.restartHub('SIGTERM');
    await sleep(UNFIXED_MS);
    if (world.cleanup.disposed) return;
    fix();
    plan.say(`fixed: ${name}`);
    await reach(run, progress[secret].done + 1, [secret]);
    story.faults.push({ name, calls: calls().slice(earlier) });
  }
}

/** Waits until each of the secrets has finished at least `done` rotations. */
async function reach({ world, progress }: Run, done: number, of: readonly Secret[] = secrets): Promise<void> {
  const isReached = (): boolean => of.every((secret) => progress[secret].done >= done);
  await world.until(`${done} rotations are done`, isReached, done * GIVE_UP_MS);
}

async function listCommands(world: World, after: number): Promise<string[]> {
  const { records } = await world.fleet.ask<{ records: AuditRecord[] }>('GET', `/v1/audit?after=${after}`);
  const last = records.at(-1);
  const own = records.filter(({ actor }) => actor.kind === 'operator').map(({ action }) => action);
  return last === undefined ? [] : [...own, ...(await listCommands(world, last.seq))];
}

async function refusesFirstValues({ edge, apps, pool, firstValues }: World): Promise<boolean> {
  const caller = { name: 'first-value', address: '127.0.5.1' };
  const outcomes = await Promise.all([
    logIn(caller, firstValues['app-db']),
    ...[edge, ...apps, ...pool].map(({ url }) => callService(caller, url, firstValues['api-token'])),
  ]);
  return outcomes.every(({ result }) => result === 'refused');
}

function saveLogs({ fleet }: Site, dir: string): void {
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  for (const { from, label, bytes } of fleet.recorder.all())
    if (from === 'stderr' && bytes.length > 0) appendFileSync(join(dir, `${label}.log`), bytes);
}
