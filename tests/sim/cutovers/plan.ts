/** Chooses what happens in a run. The seed's number selects one fault, the steps that it strikes, and the story. */
import type { Dice } from '../engine/dice.ts';

const FORWARD_STEPS = ['testing', 'preparing', 'setting', 'switching', 'verifying'] as const;
const ROLLBACK_STEPS = ['rollback setting', 'rollback returning'] as const;

const STEPS = [...FORWARD_STEPS, ...ROLLBACK_STEPS] as const;

export type Step = (typeof STEPS)[number];

export type Fault =
  | { readonly kind: 'hub crash' }
  | {
      readonly kind: 'agent crash' | 'power loss' | 'link down';
      readonly on: 'the host with the set command' | 'another host';
    };

export interface PlannedFault {
  readonly step: Step;
  readonly fault: Fault;
}

/** `peers` each accept the version that their process has loaded. A `server` stores the value, and one host has its set command. */
export type Topology = 'peers' | 'server';

const ROLLBACKS = [
  'a program exits with the new version',
  'a server rejects the new version',
  'an operator rolls back',
  'an operator rolls back after done',
] as const;

export const STORIES = ['a planned rotation', 'a leak', 'a leak during a rollback', ...ROLLBACKS] as const;

export type Story = (typeof STORIES)[number];

export interface Plan {
  readonly fault: Fault;
  readonly steps: readonly Step[];
  readonly topology: Topology;
  readonly story: Story;
}

export const FAULTS: readonly Fault[] = [
  { kind: 'hub crash' },
  ...(['agent crash', 'power loss', 'link down'] as const).flatMap((kind) =>
    (['the host with the set command', 'another host'] as const).map((on) => ({ kind, on })),
  ),
];

export const PLANNED_FAULTS: readonly PlannedFault[] = FAULTS.flatMap((fault) =>
  STEPS.map((step) => ({ step, fault })),
);

/** The first three groups contain every step, so that few seeds combine each step with each fault. */
const STEP_GROUPS: readonly (readonly Step[])[] = [
  ['testing', 'setting', 'rollback setting'],
  ['preparing', 'verifying'],
  ['switching', 'rollback returning'],
  ...STEPS.map((step) => [step]),
];

/** Consecutive seeds take these in turn. */
const SCHEDULES = STEP_GROUPS.flatMap((steps) => FAULTS.map((fault) => ({ steps, fault })));

export function drawPlan(seed: string, dice: Dice): Plan {
  const { steps, fault } = SCHEDULES[Number(seed) % SCHEDULES.length] ?? dice.pick(SCHEDULES);
  const needsSetCommand =
    steps.some((step) => step.endsWith('setting')) || ('on' in fault && fault.on !== 'another host');
  const topology = needsSetCommand || dice.chance(0.25) ? 'server' : 'peers';
  const stories = STORIES.filter((story) => steps.every((step) => reachesStep(story, topology, step)));
  // Consecutive seeds also take the stories in turn, and each cycle shifts them by one.
  const due = STORIES[(Number(seed) + Math.floor(Number(seed) / SCHEDULES.length)) % STORIES.length];
  const story = stories.find((one) => one === due) ?? dice.pick(stories);
  return { steps, fault, topology, story };
}

export function isRollbackStep(step: Step): boolean {
  return ROLLBACK_STEPS.some((one) => one === step);
}

/** Returns the name of the event, such as `in setting: power loss on another host`. */
export function describeFault({ step, fault }: PlannedFault): string {
  return `in ${step}: ${fault.kind}${'on' in fault ? ` on ${fault.on}` : ''}`;
}

function reachesStep(story: Story, topology: Topology, step: Step): boolean {
  if (isRollbackStep(step)) return ROLLBACKS.some((one) => one === story);
  if (story === 'a program exits with the new version') return step !== 'verifying';
  const failsInSetting = story === 'a server rejects the new version' && topology === 'server';
  return !failsInSetting || (step !== 'switching' && step !== 'verifying');
}
