import { expect, it } from 'vitest';
import type { Workload } from '../../kubernetes-objects.ts';
import { describeRollout } from './rollout.ts';

const workload = (kind: string, status: Workload['status'], spec: Partial<Workload['spec']>): Workload => ({
  kind,
  metadata: { name: 'web', generation: 2 },
  spec: { replicas: 2, selector: {}, template: {}, ...spec },
  status: { observedGeneration: 2, ...status },
});
const done = { replicas: 2, updatedReplicas: 2, availableReplicas: 2 };

it.each([
  ['Deployment', done, {}, undefined],
  ['Deployment', {}, { replicas: 0 }, undefined],
  ['Deployment', { ...done, observedGeneration: 1 }, {}, 'is waiting for its controller'],
  ['Deployment', { ...done, replicas: 3 }, {}, 'still has old pods'],
  ['Deployment', { ...done, availableReplicas: 1 }, {}, 'has 1 of 2 pods available'],
  ['Deployment', {}, { paused: true }, 'is paused'],
  ['StatefulSet', {}, { updateStrategy: { type: 'OnDelete' } }, 'is waiting for you to delete its pods'],
  ['DaemonSet', { desiredNumberScheduled: 3, updatedNumberScheduled: 2 }, {}, 'has 2 of 3 new pods'],
  ['DaemonSet', { desiredNumberScheduled: 3, updatedNumberScheduled: 3, numberAvailable: 3 }, {}, undefined],
])('describes a %s with %j and %j', (kind, status, spec, expected) => {
  expect(describeRollout(workload(kind, status, spec))).toBe(expected);
});
