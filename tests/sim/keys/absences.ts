/**
 * The stories of the simulator's `key-absences` scenario. In each, a host with its own encrypted data (the *guest*)
 * misses a rotation of the encryption key, or a restore makes the hub forget the rotation. `Writings` checks throughout
 * that the data stays readable.
 *
 * No program crashes, and the operator follows docs/reference/key-gate.md. The *key gate* is the check that refuses a
 * command if it would make a program lose a key that it still needs.
 */
import { isRollcallError } from '@rollcall/core/errors';
import { adoptFromHosts } from '@rollcall/hub/internal/simulator';
import {
  addPool,
  changeParticipants,
  enableVersion,
  endEnabledVersion,
  evictHost,
  expireSilentHosts,
  type Hub,
  issuePoolToken,
  rejoinHost,
  resumeHost,
  showRotation,
  suspendHost,
} from '@rollcall/hub/parts';
import { acceptingRestore, addNew, operator, perform } from '../acts/operator.ts';
import { backUp, restore } from '../acts/restores.ts';
import * as rotations from '../acts/rotations.ts';
import { Violation } from '../engine/scheduler.ts';
import { runUntil } from '../hidden-callers/scenario.ts';
import { durableFirst } from '../invariants/durable-first.ts';
import { checks } from '../invariants/index.ts';
import { noSecretInOutput } from '../invariants/no-secret-in-output.ts';
import { command, isRotating } from '../restarts/operator.ts';
import { settle } from '../restarts/scenario.ts';
import type { Site } from '../restarts/site.ts';
import { step } from '../run.ts';
import { GUEST, Guest } from './guest.ts';
import { ENCRYPTS } from './secrets.ts';
import type { Writings } from './writings.ts';

interface Story {
  readonly site: Site;
  readonly guest: Guest;
  readonly writings: Writings;
  /** The phase of the rotation in which the host leaves, or the hub is restored. */
  readonly phase: string;
}

type Absence = (story: Story) => Promise<void>;

const POOL = 'guests';
const PLANNED = { secret: ENCRYPTS, reason: 'planned', exclude: [], deadlineMs: null, auto: 'all' } as const;
const RETRY_MS = 10_000;
const ATTEMPTS = 60;

/** The seed's number selects the phase and the absence, so that any 15 consecutive seeds cover every combination. */
const PHASES = ['accept', 'switch', 'observe'] as const;
const absences: readonly Absence[] = [removeService, unassign, evict, vanishFromPool, restoreHub];

/**
 * Adds and connects the guest, plays the absence that `seed` selects, and waits until all programs use the current key.
 */
export async function rotateAroundGuest(site: Site, writings: Writings, seed: number): Promise<void> {
  const guest = new Guest(site.world, writings);
  const absence = absences[seed % absences.length] as Absence;
  await (absence === vanishFromPool ? joinPool(site, guest) : joinByName(site));
  await connect(site, guest);
  // Wait for the guest's report, because the hub cannot protect the data of a program that it does not know about.
  await runUntil(site.world, 'the hub knows the --verify of the guest', () => {
    const files = site.world.hub.hub?.reports.last(GUEST)?.report.tokenFiles ?? [];
    return files.some(({ reencrypters }) => reencrypters !== undefined);
  });
  await absence({ site, guest, writings, phase: PHASES[seed % PHASES.length] as string });
  await settle(site);
  await guest.awaitCurrent();
}

async function joinByName(site: Site): Promise<void> {
  await insist(site, 'host add', (hub) => addNew(site.world, hub, GUEST));
  await insist(site, 'secret assign', (hub) => changeParticipants(hub, ENCRYPTS, { add: [GUEST] }, operator));
}

async function joinPool(site: Site, { host: { machine } }: Guest): Promise<void> {
  const { world } = site;
  // As in the scenario `turnover`: the other general checks assume that only operators add and remove hosts.
  const general = [...durableFirst, ...noSecretInOutput];
  world.checks = world.checks.filter((check) => !checks.includes(check) || general.includes(check));
  await insist(site, 'pool add', async (hub) => {
    await addPool(hub, POOL, { hosts: 'guest-*', expireAfterMs: 90_000 }, operator);
    await changeParticipants(hub, ENCRYPTS, { add: [`pool:${POOL}`] }, operator);
    machine.tokenText = (await issuePoolToken(hub, POOL, {}, operator)).token;
  });
  machine.fleet = { host: GUEST };
  machine.start();
}

/**
 * Connects the guest's program. If the key gate refuses because the guest still needs an old version, follows the
 * refusal's advice: enables that version, connects again, re-encrypts the data, and disables the version.
 */
async function connect(site: Site, guest: Guest): Promise<void> {
  await guest.awaitAssignment();
  const version = await guest.connect();
  if (version === undefined) return;
  await insist(site, 'secret enable', (hub) => enableVersion(hub, ENCRYPTS, { version, forMs: 86_400_000 }, operator));
  await guest.awaitAssignment(version);
  if ((await guest.connect()) !== undefined) throw new Violation('liveness', 'the advice of the gate does not help');
  await runFor(site, RETRY_MS);
  await guest.reencrypt();
  await insist(site, 'secret disable', (hub) => endEnabledVersion(hub, ENCRYPTS, version, operator));
  await runFor(site, 3 * RETRY_MS);
}

async function removeService({ site, guest, phase }: Story): Promise<void> {
  await guest.remove();
  await rotateUntil(site, phase);
  await settle(site);
  await connect(site, guest);
}

async function unassign({ site, guest, writings, phase }: Story): Promise<void> {
  const change = (terms: Parameters<typeof changeParticipants>[2]) => (hub: Hub) =>
    changeParticipants(hub, ENCRYPTS, terms, operator);
  await insist(site, 'secret unassign', change({ remove: [GUEST] }));
  await rotateUntil(site, phase);
  await bringBack(site, guest, writings, () => insist(site, 'secret assign', change({ add: [GUEST] })));
}

async function evict({ site, guest, writings, phase }: Story): Promise<void> {
  const { machine } = guest.host;
  await rotateUntil(site, phase);
  await insist(site, 'host evict', (hub) => evictHost(hub, GUEST, false, operator));
  await bringBack(site, guest, writings, () =>
    insist(site, 'host rejoin', async (hub) => {
      const { token } = await rejoinHost(hub, GUEST, undefined, operator);
      site.world.ledger.tokens.push({ text: token ?? '', host: GUEST });
      machine.tokenText = token;
      machine.crash();
      machine.start();
    }),
  );
}

/**
 * Lets the rotation finish, and then readmits the guest with `admit`. The guest must keep its keys while it is away. It
 * may lose a key only if its program is still connected when it returns.
 */
async function bringBack(site: Site, guest: Guest, writings: Writings, admit: () => Promise<void>): Promise<void> {
  await settle(site);
  const staysConnected = site.world.dice.chance(0.3) || guest.host.files.get(ENCRYPTS)?.accept.length !== 1;
  if (staysConnected) writings.giveUp(ENCRYPTS, guest.host);
  else await guest.remove();
  await admit();
  if (!staysConnected) await connect(site, guest);
}

/** Cuts the guest's power during a rotation, so that it expires from its pool, and starts it again later. */
async function vanishFromPool({ site, guest, phase }: Story): Promise<void> {
  const { world } = site;
  await rotateUntil(site, phase);
  guest.cutPower();
  world.faultsStopped = true;
  let isStopped = false;
  for (let round = 0; round < ATTEMPTS && !isStopped && isRotating(site, ENCRYPTS); round += 1) {
    command(site, 'rotation status', async (hub) => {
      if (hub.pools.survey().get(POOL)?.isPaused) await expireSilentHosts(hub, POOL, operator);
      const { blockers, unverified = [] } = await showRotation(hub, ENCRYPTS);
      world.record([...blockers, ...unverified].map(({ who, code }) => `${who} ${code}`).join(', '));
      isStopped ||= blockers.length === 0 && unverified.some(({ code }) => code === 'service_vanished');
    });
    await runFor(site, RETRY_MS);
  }
  if (isStopped) world.coverage.note('a vanished pool host stopped a rotation');
  await runFor(site, 6 * RETRY_MS);
  guest.host.machine.isGone = false;
  guest.host.machine.start();
  guest.startDaemon();
}

/**
 * Restores the hub to a backup from before the rotation, and runs `secret adopt` to recover the lost key from the
 * hosts. Throws a `Violation` if the hub then lacks a key that data has needed.
 */
async function restoreHub({ site, writings, phase }: Story): Promise<void> {
  const { world } = site;
  await runFor(site, 1);
  backUp(world);
  await rotateUntil(site, phase);
  restore(world);
  const lost = writings.noteRestore();
  await runUntil(world, 'the restored hub starts', () => world.hub.hub !== undefined);
  perform(world, acceptingRestore);
  await runFor(site, 6 * RETRY_MS);
  command(site, 'rotation start --overwrite', (hub) => rotations.start(hub, { ...PLANNED, overwrite: true }, operator));
  await runFor(site, RETRY_MS);
  await insist(site, 'secret adopt', (hub) =>
    adoptKeys(site, hub).then(
      () => world.coverage.note('a restored hub adopted keys'),
      (error: unknown) => (isRollcallError(error, 'no_host_ahead') ? undefined : Promise.reject(error as Error)),
    ),
  );
  world.faultsStopped = true;
  // The resumed rotation leaves its last step to the operator.
  while (isRotating(site, ENCRYPTS)) {
    command(site, 'rotation advance', (hub) => rotations.advance(hub, ENCRYPTS, undefined, operator));
    await runFor(site, RETRY_MS);
  }
  const kept = [...world.snapshot.tokenVersions.values()].map(({ text }) => text);
  if (lost.some((key) => !kept.includes(key)))
    throw new Violation('readable keys', 'the restored hub lacks a key that data has needed');
}

/**
 * Runs `secret adopt`. If the hub refuses with `tokens_unconfirmed`, follows its hint: suspends the hosts that it
 * lists, adopts again, and resumes them. All hosts are online, and have had time to report.
 */
async function adoptKeys({ world }: Site, hub: Hub): Promise<void> {
  try {
    await adoptFromHosts(hub, ENCRYPTS, {}, operator);
  } catch (error) {
    if (!isRollcallError(error, 'tokens_unconfirmed') || !String(error.details['hint']).includes('host suspend'))
      throw error;
    const unconfirmed = error.details['unconfirmed'] as string[];
    for (const host of unconfirmed) await suspendHost(hub, host, operator);
    await adoptFromHosts(hub, ENCRYPTS, {}, operator);
    for (const host of unconfirmed) await resumeHost(hub, host, operator);
    world.coverage.note('a restored hub adopted a key that few hosts had');
  }
}

/** Starts a rotation, and returns within `RETRY_MS` after it has reached this phase or has finished. */
async function rotateUntil(site: Site, phase: string): Promise<void> {
  const { dice, snapshot: before } = site.world;
  const former = before.tokenRotations.get(ENCRYPTS)?.id;
  await insist(site, 'rotation start', (hub) => rotations.start(hub, PLANNED, operator));
  await runUntil(site.world, `the rotation is in ${phase}`, () => {
    const rotation = site.world.snapshot.tokenRotations.get(ENCRYPTS);
    return rotation?.id !== former && (rotation?.phase === phase || !isRotating(site, ENCRYPTS));
  });
  await runFor(site, dice.below(RETRY_MS));
}

/** Repeats a command until it succeeds. Throws a `Violation` (`liveness`) after `ATTEMPTS` attempts. */
async function insist(site: Site, name: string, act: (hub: Hub) => Promise<unknown>): Promise<void> {
  const { scheduler } = site.world;
  let isDone = false;
  let refusal = '';
  for (let round = 0; round < ATTEMPTS; round += 1) {
    command(site, name, async (hub) => {
      await act(hub).catch((error: unknown) => {
        refusal = String(error);
        throw error;
      });
      isDone = true;
    });
    const untilMs = scheduler.nowMs + RETRY_MS;
    while (scheduler.nowMs < untilMs) {
      await step(site.world, untilMs);
      if (isDone) return;
    }
  }
  throw new Violation('liveness', `the hub keeps refusing ${name}: ${refusal}`);
}

/** Runs the simulation for `ms`, and then until no transaction is open, so that the database can be copied. */
async function runFor({ world }: Site, ms: number): Promise<void> {
  const untilMs = world.scheduler.nowMs + ms;
  while (world.scheduler.nowMs < untilMs) await step(world, untilMs);
  while (world.hub.sqlite.isTransaction) await step(world, world.scheduler.nowMs + 1_000);
}
