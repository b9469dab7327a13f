/**
 * The scripts of the simulator's `restarts` scenario, in which rotations restart programs under `rollcall run`. A
 * script causes events that are rare in random runs. It fixes some settings (`knobs`) and `choices`, and then plays its
 * `cues` in order. A cue repeats an action until an event has occurred or a condition is true.
 */
import type { Cue, Script } from '../scripts/script.ts';
import { faultNames, injectFault } from './faults.ts';
import { exclude, isRotating, repair, rollBack, type StartKind, start } from './operator.ts';
import { type Defect, type Instance, isAlive } from './services.ts';
import type { Site } from './site.ts';

const DEFECTS: readonly Defect[] = ['exits', 'crashes', 'hangs'];

/** Returns a cue that starts a rotation of this kind for each of the secrets, and waits until all are running. */
function begin(kind: StartKind, ...secrets: readonly string[]): Cue<Site> {
  return {
    until: (site) => secrets.every((secret) => isRotating(site, secret)),
    act: (site) => {
      for (const secret of secrets) if (!isRotating(site, secret)) start(site, secret, kind);
    },
  };
}

/** Gives each service a different defect, which appears only with version 2 of `db`. */
const breakReleases: Cue<Site> = {
  act: ({ services }) => {
    for (const [index, { instances }] of services.entries())
      for (const one of instances) one.defect = { kind: DEFECTS[index] as Defect, only: { secret: 'db', version: 2 } };
  },
};

const repairReleases: Cue<Site> = {
  act: ({ instances }) => {
    for (const one of instances) one.defect = undefined;
  },
};

/** Makes every start fail. A restart then cannot fall back to the previous versions, so its wrapper exits. */
const breakEveryStart: Cue<Site> = {
  act: ({ instances }) => {
    for (const one of instances) one.defect = { kind: 'exits' };
  },
};

/** The operator restarts the wrong instance: the healthy one that shares its host with a dead one. */
const restartSiblingOfDead: Cue<Site> = {
  act: (site) => {
    const host = site.instances.find((one) => !isAlive(one))?.host;
    for (const one of site.instances) if (one.host === host && isAlive(one)) site.bounce(one);
  },
};

function hasFailed({ wrapper }: Instance): boolean {
  return wrapper?.state.failure !== undefined;
}

const excludeFailedHost: Cue<Site> = {
  until: 'operator: exclude a host',
  act: (site) => exclude(site, 'db', site.instances.find(hasFailed)?.host.name ?? 'agent-1'),
};

/** Returns a cue that injects the named fault into the next instance that restarts. */
function duringRestart(name: string): Cue<Site> {
  const restarting = ({ instances }: Site): Site['instances'] =>
    instances.filter(({ wrapper }) => wrapper?.state.step.name !== 'running');
  return {
    until: `fault: ${name}`,
    when: (site) => restarting(site).length > 0,
    act: (site) => injectFault(site, site.world.dice.pick(restarting(site)), name),
  };
}

export const restartScripts: readonly Script<Site>[] = [
  {
    name: 'batch',
    choices: { handovers: ['holds', 'overlaps'], budget: '1', instances: 3 },
    cues: [
      begin('batch', 'db', 'queue'),
      { until: 'instances restarted together by --batch' },
      { until: 'a restart served two secrets' },
    ],
    events: ['restarts, planned: done'],
  },
  {
    name: 'broken-releases',
    // With two hosts, every service has an instance on the first host that switches.
    knobs: { hosts: 2 },
    choices: { handovers: ['closes', 'holds', 'overlaps'], instances: 2 },
    cues: [
      breakReleases,
      begin('batch', 'db'),
      ...DEFECTS.map((defect) => ({ until: `a restart failed: the program ${defect}` })),
      { until: 'a program went back to its previous versions' },
      { until: 'a failed restart was tried again' },
      { until: 'operator: roll back', act: (site) => rollBack(site, 'db') },
      repairReleases,
      { until: 'restarts, planned: rolled_back', act: repair, everyMs: 30_000 },
    ],
  },
  {
    name: 'sibling',
    knobs: { hosts: 2 },
    choices: { handovers: ['closes'], budget: '1', instances: 4, hasInit: false },
    cues: [
      breakEveryStart,
      begin('plain', 'db'),
      { until: 'no init system started a program again' },
      repairReleases,
      restartSiblingOfDead,
      { until: 'check: restarts after a failure: a sibling counts as the repair' },
      { until: 'a restart began while an instance was dead' },
    ],
  },
  {
    name: 'retry-after-exclusion',
    knobs: { hosts: 2 },
    choices: { handovers: ['holds'], budget: '1', instances: 2 },
    cues: [
      breakReleases,
      begin('batch', 'db'),
      { until: 'a program went back to its previous versions' },
      excludeFailedHost,
      { until: ({ instances }) => instances.every(hasFailed) },
      { until: 'a failed restart was tried again after an exclusion' },
    ],
  },
  {
    name: 'faults',
    choices: { handovers: ['closes', 'holds'], budget: '2', instances: 4 },
    cues: [
      begin('rehearsal', 'db'),
      { until: 'instances restarted together by their budget' },
      ...faultNames.map(duringRestart),
    ],
    events: ['restarts, rehearsal: rolled_back'],
  },
  {
    name: 'deadline',
    choices: {
      handovers: ['holds', 'closes'],
      secrets: ['db', 'queue', 'cache'],
      budget: '1',
      instances: 2,
      hasInit: false,
      deadlineSlackMs: 10_000,
    },
    cues: [
      begin('plain', 'queue', 'cache'),
      { until: (site) => !site.secrets.some((secret) => isRotating(site, secret)) },
      // The dead instance uses the budget, so only the deadline lets its peer restart.
      {
        until: 'no init system started a program again',
        act: (site) => injectFault(site, site.instances[0] as Instance, 'a wrapper is killed'),
      },
      begin('deadline', 'db'),
      { until: 'check: restart budget: near a deadline' },
      { until: 'operator: exclude a host', act: (site) => exclude(site, 'db', 'agent-1') },
    ],
  },
];
