/**
 * The operator of the simulator's `key-commands` scenario, who runs commands that could lose an encryption key at
 * arbitrary times. The hub must either refuse a command or keep the data readable. A command with which the operator
 * explicitly gives up a key or a host's data first tells `Writings`, the check of readability, to allow that loss.
 */

import {
  applySetup,
  containHost,
  declareSecret,
  deleteSecret,
  exportSetup,
  planSetup,
  removeSchedule,
  scheduleRotations,
} from '@rollcall/hub/internal/simulator';
import {
  changeParticipants,
  destroyDisabledVersion,
  enableVersion,
  endEnabledVersion,
  type Hub,
  resumeHost,
  startRehearsal,
  suspendHost,
} from '@rollcall/hub/parts';
import { operator } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import type { Host } from '../restarts/host.ts';
import { command, isRotating } from '../restarts/operator.ts';
import type { Site } from '../restarts/site.ts';
import { repeat, step } from '../run.ts';
import { ENCRYPTS, LIKELY } from './secrets.ts';
import type { Writings } from './writings.ts';

/** This host has the encryption keys, but no program. */
export const SPARE = 'spare';

type Commands = Record<string, (hub: Hub) => Promise<unknown>>;

/**
 * Schedules a random command about every five seconds until the faults stop, and a regular cleanup. With `givesUp`, the
 * commands include those that deliberately give up data.
 */
export function startCommands(site: Site, writings: Writings, givesUp: boolean): void {
  const { world } = site;
  const all = Object.entries({
    ...ofRotations(site),
    ...ofSecrets(site, writings),
    ...ofHosts(site),
    ...(givesUp && givingUp(site, writings)),
  });
  repeat(
    world,
    'the operator runs a command',
    () => 5_000,
    () => command(site, ...world.dice.pick(all)),
  );
  tidyUp(site);
}

/**
 * Runs, one after another, the commands that manage an old key, such as enabling it to read a backup. Call it after the
 * rotations have finished. The commands need an old version and no running rotation, which is rare during faults.
 */
export async function readBackup(site: Site, writings: Writings): Promise<void> {
  const { world } = site;
  const all = ofSecrets(site, writings);
  for (const name of ['secret declare', 'secret enable', 'secret disable', 'secret destroy', 'secret unassign']) {
    command(site, name, all[name] as Commands[string]);
    const untilMs = world.scheduler.nowMs + 15_000;
    while (world.scheduler.nowMs < untilMs) await step(world, untilMs);
  }
}

/**
 * Every 30 seconds, undoes what would keep the rotations from finishing: suspensions, a pause and, once the faults have
 * stopped, the schedule.
 */
function tidyUp(site: Site): void {
  site.world.scheduler.after(30_000, 'the operator tidies up', () => tidyUp(site));
  for (const { id, status } of site.world.snapshot.hosts.values())
    if (status === 'suspended') command(site, 'host resume', (hub) => resumeHost(hub, id, operator));
  if (isRotating(site, ENCRYPTS)) command(site, 'rotation resume', (hub) => rotations.resume(hub, ENCRYPTS, operator));
  if (site.world.faultsStopped)
    command(site, 'rotation unschedule', (hub) => removeSchedule(hub, 'rotation', ENCRYPTS, operator));
}

const soon = ({ clock }: Hub): number => clock.now() + 120_000;

function start(hub: Hub, terms: Partial<Parameters<typeof rotations.start>[1]>): Promise<unknown> {
  return rotations.start(
    hub,
    { secret: ENCRYPTS, reason: 'planned', exclude: [], deadlineMs: null, auto: 'all', ...terms },
    operator,
  );
}

function ofRotations({ world: { dice } }: Site): Commands {
  return {
    'rotation start --reason leak': (hub) => start(hub, { reason: 'leak', deadlineMs: soon(hub) }),
    'rotation start --overwrite': (hub) => start(hub, { secret: dice.pick([ENCRYPTS, LIKELY]), overwrite: true }),
    'rotation set-deadline': (hub) =>
      rotations.setDeadline(hub, ENCRYPTS, { untilMs: soon(hub), exclude: [] }, operator),
    'rotation advance': (hub) => rotations.advance(hub, ENCRYPTS, undefined, operator),
    'rotation pause': (hub) => rotations.pause(hub, ENCRYPTS, 'the database is busy', operator),
    'rotation rehearse': (hub) =>
      startRehearsal(hub, { secret: ENCRYPTS, observeMs: 10_000, phaseTimeoutMs: 60_000 }, operator),
    'rotation schedule': (hub) =>
      scheduleRotations(hub, { secret: ENCRYPTS, cron: '*/5 * * * *', auto: 'all' }, operator),
  };
}

function ofSecrets({ world }: Site, writings: Writings): Commands {
  const { dice } = world;
  const anyKey = (): string => dice.pick([ENCRYPTS, LIKELY]);
  const anyVersion = (hub: Hub): number =>
    hub.secrets.disabled(ENCRYPTS)[0] ?? dice.pick(hub.secrets.accepts(ENCRYPTS).concat(1));
  return {
    'secret enable': (hub) => enableVersion(hub, ENCRYPTS, { version: anyVersion(hub), forMs: 90_000 }, operator),
    'secret disable': (hub) => endEnabledVersion(hub, ENCRYPTS, anyVersion(hub), operator),
    'secret destroy': (hub) => {
      const version = anyVersion(hub);
      writings.condemned.add(`${ENCRYPTS} ${version}`);
      return destroyDisabledVersion(hub, ENCRYPTS, version, operator);
    },
    'secret delete': (hub) => deleteSecret(hub, anyKey(), operator),
    // Declare another use only if an old version or a rotation exists, because the hub asks for a confirmation only
    // then.
    'secret declare': async (hub) => {
      const kept = hub.secrets
        .versions(ENCRYPTS)
        .filter(({ version }) => !writings.condemned.has(`${ENCRYPTS} ${version}`));
      if (kept.length > 1) await declareSecret(hub, ENCRYPTS, { use: 'sent' }, operator);
    },
    'secret assign': (hub) => changeParticipants(hub, anyKey(), { add: [SPARE] }, operator),
    'secret unassign': (hub) => changeParticipants(hub, anyKey(), { remove: [SPARE] }, operator),
    'apply --prune': async (hub) => {
      const admin = { ...operator, role: 'admin' } as const;
      const { [anyKey()]: _forgotten, ...secrets } = (await exportSetup(hub, undefined)).secrets ?? {};
      const body = { file: { version: 1, secrets }, prune: true } as const;
      const { removals } = await planSetup(hub, body, admin);
      return applySetup(hub, { ...body, ...(removals && { removals }) }, admin);
    },
  };
}

function ofHosts({ world: { dice }, hosts }: Site): Commands {
  return {
    'host suspend': (hub) => suspendHost(hub, dice.pick(hosts).name, operator),
    'host compromised': (hub) => containHost(hub, SPARE, { windowMs: 120_000 }, operator),
  };
}

/** Returns the commands with which the operator accepts that hosts may lose data. */
function givingUp({ hosts }: Site, writings: Writings): Commands {
  const last = hosts.at(-1) as Host;
  return {
    'rotate a likely key after a leak': (hub) => {
      for (const host of hosts) writings.giveUp(LIKELY, host);
      return start(hub, { secret: LIKELY, reason: 'leak', deadlineMs: soon(hub) });
    },
    ...(writings.isLocal && {
      'rotation exclude': (hub: Hub) => {
        writings.giveUp(ENCRYPTS, last);
        return rotations.exclude(hub, ENCRYPTS, { exclude: [last.name], reason: 'its data is gone' }, operator);
      },
    }),
  };
}
