/**
 * The scripts of the simulator's `units` scenario, in which rotations restart systemd units. A script causes events
 * that are rare in random runs. It fixes some settings (`knobs`) and `choices`, and then plays its `cues` in order. A
 * cue repeats an action until an event has occurred or a condition is true.
 *
 * `app` is the service that uses the secret. `proxy` exists if the script specifies a `tie`, which is the systemd
 * dependency of `proxy` on `app`.
 */
import type { Cue, Script } from '../scripts/script.ts';
import { type FaultName, injectFault, repairPrograms } from './faults.ts';
import type { Instance } from './instance.ts';
import { acceptRevertedFiles, isRotating, repairUnits, rollBack, startRotation } from './operator.ts';
import type { UnitSite } from './site.ts';
import type { Defect } from './unit.ts';

const SECRET = 'api';
const SMALL = { knobs: { hosts: 2, lost: 0, late: 0 } } as const;

function rotate(reason: 'planned' | 'leak'): Cue<UnitSite> {
  return {
    until: (site) => isRotating(site, SECRET),
    act: (site) => startRotation(site, SECRET, reason),
    everyMs: 5_000,
  };
}

/** Returns a cue that sets these fields on every instance of the service. */
function change(service: string, changes: Partial<Instance>): Cue<UnitSite> {
  return {
    act: ({ instances }) => {
      for (const one of instances) if (one.service.name === service) Object.assign(one, changes);
    },
  };
}

function failWithNextVersion(kind: Defect): Cue<UnitSite> {
  return change('app', { defect: { kind, only: { secret: SECRET, version: 2 } } });
}

/** Returns a cue that waits until Rollcall has stopped a unit, and then injects the fault into `app` on that host. */
function duringRestart(name: FaultName): Cue<UnitSite> {
  const findTarget = ({ outages }: UnitSite): Instance | undefined => [...outages.open.values()][0]?.by;
  return {
    until: `fault: ${name}`,
    when: (site) => findTarget(site) !== undefined,
    act: (site) => injectFault(site, findTarget(site) as Instance, name),
  };
}

/** Returns a cue that injects the fault into the first instance, without waiting for a restart. */
function atOnce(name: FaultName): Cue<UnitSite> {
  return { until: `fault: ${name}`, act: (site) => injectFault(site, site.instances[0] as Instance, name) };
}

function wait(ms: number): readonly Cue<UnitSite>[] {
  const untilMs = new WeakMap<UnitSite, number>();
  return [
    { act: (site) => void untilMs.set(site, site.world.scheduler.nowMs + ms) },
    { until: (site) => site.world.scheduler.nowMs >= (untilMs.get(site) ?? 0) },
  ];
}

const repair: Cue<UnitSite> = { act: repairPrograms };
/** Waits for the rotation to finish, while the operator regularly accepts reverted files and repairs units. */
const finish: Cue<UnitSite> = {
  until: (site) => !isRotating(site, SECRET),
  act: (site) => {
    acceptRevertedFiles(site);
    repairUnits(site);
  },
  everyMs: 30_000,
};

export const unitScripts: readonly Script<UnitSite>[] = [
  {
    name: 'broken-version',
    ...SMALL,
    choices: { secrets: [SECRET], service: { type: 'notify', restartAfterMs: 5_000, front: 'hold', tie: 'Requires' } },
    cues: [
      failWithNextVersion('exits'),
      rotate('planned'),
      { until: 'a tied unit lost its start job' },
      failWithNextVersion('crashes'),
      { until: 'a unit failed: its program crashes' },
      ...wait(40_000),
      failWithNextVersion('hangs'),
      { until: 'operator: roll back', act: (site) => rollBack(site, SECRET) },
      { until: 'units, planned: rolled_back' },
    ],
    events: [
      'a unit failed: its program exits',
      'a front held the requests: hold',
      'a restart stopped a unit with Requires',
    ],
  },
  {
    name: 'hang',
    ...SMALL,
    choices: { secrets: [SECRET], service: { type: 'notify', tie: 'BindsTo' } },
    cues: [failWithNextVersion('hangs'), rotate('planned'), { until: 'a unit failed: its program hangs' }, repair],
    events: ['a restart stopped a unit with BindsTo'],
  },
  {
    name: 'broken-tied-unit',
    ...SMALL,
    choices: { secrets: [SECRET], service: { front: 'on demand', tie: 'PartOf' } },
    cues: [
      change('proxy', { hasBrokenEdit: true }),
      rotate('planned'),
      { until: 'a restart stopped a unit with PartOf' },
      ...wait(120_000),
      repair,
      finish,
    ],
    events: ['a front held the requests: on demand', 'units, planned: done'],
  },
  {
    name: 'reloads',
    ...SMALL,
    choices: { secrets: [SECRET], service: { front: 'listen' } },
    cues: [
      change('app', { hasBrokenEdit: true }),
      rotate('planned'),
      { until: 'a reload failed' },
      ...wait(30_000),
      repair,
      { until: 'a reload worked' },
      ...wait(3_000),
      change('app', { ignoresReload: true }),
      { until: 'a reload had no effect' },
      { until: 'a front held the requests: listen' },
    ],
  },
  {
    name: 'leak-past-failed-reload',
    ...SMALL,
    choices: { secrets: [SECRET], service: { front: 'listen' }, deadlineSlackMs: 10_000 },
    cues: [
      change('app', { hasBrokenEdit: true }),
      rotate('leak'),
      { until: 'check: failed reload: past a deadline' },
      ...wait(200_000),
    ],
    events: ['units, leak: done'],
  },
  {
    name: 'saves-at-stop',
    ...SMALL,
    choices: { secrets: [SECRET], service: { savesAtStop: true, tie: 'Requires' } },
    cues: [
      rotate('planned'),
      { until: 'a program overwrote its file when it stopped' },
      { until: 'the agent requested stop' },
      { act: ({ outages, instances }) => ([...outages.open.keys()][0] ?? instances[0])?.host.machine.crash() },
      { act: ({ hosts }) => hosts.map(({ machine }) => machine.start()) },
      { until: 'the agent requested start' },
    ],
  },
  {
    name: 'commands',
    ...SMALL,
    choices: { secrets: [SECRET], service: { hasDrainCommand: true, hasCheck: true } },
    cues: [
      change('app', { drainFault: 'fails' }),
      failWithNextVersion('answers with errors'),
      rotate('planned'),
      { until: 'a drain command fails' },
      change('app', { drainFault: 'is slow' }),
      { until: 'a drain command is slow' },
      { until: "a unit's check failed" },
      { until: "a unit's check passed" },
      repair,
    ],
  },
  {
    name: 'faults',
    knobs: { hosts: 3 },
    choices: { secrets: [SECRET], service: { restartAfterMs: 100, front: 'hold' } },
    cues: [
      rotate('planned'),
      ...(['an agent crashes at an await', 'a host reboots', 'an operator restarts a unit'] as const).map(
        duringRestart,
      ),
      ...(['a tool reverts a file', 'a program is killed', 'a front is killed'] as const).map(atOnce),
      ...(['the hub is down', 'a host is offline', 'an agent is down'] as const).map(atOnce),
      ...(['an operator stops a unit', 'a host loses power'] as const).map(atOnce),
    ],
  },
];
