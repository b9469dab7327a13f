import { expect, it } from 'vitest';
import type { ContainerStatus, Pod, Workload } from '../../kubernetes-objects.ts';
import { restartAnnotation } from './outdated-pods.ts';
import { OPT_IN, type PodFacts, type PodPlan, planPods } from './plan-pods.ts';

const CHANGE_MS = 100_000;
const at = (ms: number): string => new Date(ms).toISOString();
const history = [
  { fromMs: 0, digest: 'a' },
  { fromMs: CHANGE_MS, digest: 'b' },
];
const secret = {
  name: 'fleet',
  keys: new Map([['key', history]]),
  nowMs: 120_000,
  clockAheadMs: 0,
  mountDelayMs: 100_000,
};
const restarted = { template: { metadata: { annotations: { [restartAnnotation('fleet')]: at(CHANGE_MS) } } } };
const mounting = {
  containers: [{ name: 'app', volumeMounts: [{ name: 'v' }] }],
  volumes: [{ name: 'v', secret: { secretName: 'fleet' } }],
};

function pod(owner: string, spec: Partial<Pod['spec']> = {}, metadata: Partial<Pod['metadata']> = {}): Pod {
  const [kind = '', name = ''] = owner.split('/');
  return {
    metadata: {
      name: `${name}-0`,
      labels: { 'pod-template-hash': 'x' },
      ownerReferences: [{ kind, name, controller: kind !== '' }],
      ...metadata,
    },
    spec: { containers: [{ name: 'app', envFrom: [{ secretRef: { name: 'fleet' } }] }], ...spec },
    status: {
      conditions: [{ type: 'Ready', status: 'True', lastTransitionTime: at(0) }],
      containerStatuses: [{ name: 'app', state: { running: { startedAt: at(0) } } }],
    },
  };
}

function workload(
  name: string,
  spec: Partial<Workload['spec']> = {},
  status: Workload['status'] = {},
  optIn = 'true',
): [string, Workload] {
  return [
    name,
    {
      kind: '',
      metadata: { name, generation: 1, annotations: { [OPT_IN]: optIn } },
      spec: { selector: {}, template: {}, ...spec },
      status: { observedGeneration: 1, replicas: 1, updatedReplicas: 1, availableReplicas: 1, ...status },
    },
  ];
}

function plan(pods: Pod[], workloads: [string, Workload][] = [], more: Partial<PodFacts> = {}): PodPlan {
  const jobs = [{ metadata: { ...pod('CronJob/report').metadata }, spec: { template: { spec: mounting } } }];
  return planPods({
    namespace: 'shop',
    secret,
    pods,
    workloads: new Map(workloads),
    jobs,
    listed: [],
    progress: new Map(),
    restarts: new Map(),
    probed: { pods: new Set(), keys: [] },
    ...more,
  });
}

const A = 'deployment/a';
const B = 'deployment/b';
const a = pod('ReplicaSet/a-x');
const b = pod('ReplicaSet/b-x');
const failed = {
  replicas: 2,
  conditions: [{ type: 'Progressing', status: 'False', reason: 'ProgressDeadlineExceeded' }],
};

/** A pod from after the change. */
function replaced(owner: string, readyAtMs?: number, container: Partial<ContainerStatus> = {}): Pod {
  const ready = { type: 'Ready', status: readyAtMs ? 'True' : 'False', lastTransitionTime: at(readyAtMs ?? 101_000) };
  return {
    ...pod(owner, {}, { name: 'new-1', creationTimestamp: at(101_000), ...restarted.template.metadata }),
    status: {
      conditions: [ready],
      containerStatuses: [{ name: 'app', state: { running: { startedAt: at(102_000) } }, ...container }],
    },
  };
}

const exits = (restartCount: number) => ({
  restartCount,
  lastState: { terminated: { exitCode: 3, finishedAt: at(110_000) } },
});
const S = 'statefulset/s';
const s = pod('StatefulSet/s');
const unready = replaced('StatefulSet/s');
const crashing = replaced('ReplicaSet/a-x', 111_000, exits(2));
const CRASH = 'rollout_failed deployment/a exits with status 3; run `kubectl logs -n shop pod/new-1 -c app`';
const UNREADY = 'rollout_failed statefulset/s has a pod that is not ready; run `kubectl describe -n shop pod/new-1`';
const both = [workload(A, restarted), workload(B)];
const onDelete = [workload(S, { updateStrategy: { type: 'OnDelete' } })];
const nextWeek = { secret: { ...secret, nowMs: 7 * 86_400_000 } };
const rolledBack = {
  secret: { ...secret, nowMs: 210_000, keys: new Map([['key', [...history, { fromMs: 200_000, digest: 'a' }]]]) },
};

// biome-ignore format: one case, one line
it.each<[string, PodPlan, string[], string | undefined]>([
  ['two that opt in', plan([a, b], [workload(A), workload(B)]), [A], 'rollout_unfinished deployment/a is restarting'],
  ['a listed one', plan([a, b], [workload(A), workload(B, {}, {}, '')], { listed: [B] }), [B], 'rollout_unfinished deployment/b is restarting'],
  ['a restart in progress', plan([a, b], [workload(A, restarted), workload(B)]), [], 'rollout_unfinished deployment/a still has old pods'],
  ['new pods that fail', plan([b], [workload(A, restarted, { availableReplicas: 0 }), workload(B)]), [], 'rollout_unfinished deployment/a has 0 of 1 pods available'],
  ['a later deployment', plan([], [workload(A, restarted, failed)], { progress: new Map([[A, CHANGE_MS]]) }), [], undefined],
  ['a failed rollout', plan([a], [workload(A, restarted, failed)]), [], 'pods_outdated deployment/a cannot finish the rollout; run `kubectl describe -n shop deployment/a`'],
  ['a paused one', plan([a, b], [workload(A, { paused: true }), workload(B)]), [A, B], 'pods_outdated deployment/a, paused; run `kubectl rollout resume -n shop deployment/a`'],
  ['a stalled DaemonSet', plan([pod('DaemonSet/d')], [workload('daemonset/d', restarted)], { secret: { ...secret, nowMs: 800_000 } }), [], 'pods_outdated daemonset/d cannot finish the rollout; run `kubectl describe -n shop daemonset/d`'],
  ['a restart of last week', plan([], [workload(A, restarted, failed)], { secret: { ...secret, nowMs: 7 * 86_400_000 } }), [], undefined],
  ['a template that is reset', plan([a], [workload(A)], { restarts: new Map([[A, [CHANGE_MS, CHANGE_MS, CHANGE_MS]]]) }), [], 'pods_outdated deployment/a, one pod at a time; run `kubectl delete -n shop pod/a-x-0`'],
  ['a pod that has just become ready', plan([replaced('ReplicaSet/a-x', 118_000), b], both), [], 'rollout_unfinished deployment/a has a pod that has not been ready for long enough yet'],
  ['a pod that has stayed up', plan([replaced('ReplicaSet/a-x', 111_000), b], both), [B], 'rollout_unfinished deployment/b is restarting'],
  ['one exit', plan([replaced('ReplicaSet/a-x', 111_000, exits(1)), b], both), [], 'rollout_unfinished deployment/a has a pod that has not been ready for long enough yet'],
  ['a pod that is ready between its crashes', plan([crashing, b], both), [], CRASH],
  ['a crash after the rollout', plan([crashing, b], both, { progress: new Map([[A, CHANGE_MS]]) }), [], CRASH],
  ['a crash after Helm has removed the annotation', plan([crashing, b], [workload(A), workload(B)]), [], CRASH],
  ['a crash after the deadline', plan([crashing, b], both, { ended: ['key'] }), [B], CRASH],
  ['a crash without opt-in', plan([crashing], [workload(A, {}, {}, '')]), [], undefined],
  ['a missing image', plan([replaced('ReplicaSet/a-x', undefined, { state: { waiting: { reason: 'ImagePullBackOff' } } })], both), [], 'rollout_failed deployment/a has a pod in ImagePullBackOff; run `kubectl describe -n shop pod/new-1`'],
  ['an unhealthy rolling Deployment', plan([a, crashing], [workload(A)]), [A], 'rollout_unfinished deployment/a is restarting'],
  ['an unhealthy one with Recreate', plan([a, crashing], [workload(A, { strategy: { type: 'Recreate' } })]), [], CRASH],
  ['a healthy one with Recreate', plan([a], [workload(A, { strategy: { type: 'Recreate' } })]), [A], 'rollout_unfinished deployment/a is restarting'],
  ['an unhealthy StatefulSet', plan([s, unready], [workload(S)]), [], 'rollout_unfinished statefulset/s has a pod that is not ready'],
  ['a failure that lasts a week', plan([unready], [workload(S, restarted)], { ...nextWeek, progress: new Map([[S, 'open']]) }), [], UNREADY],
  ['the same with a new agent', plan([unready, b], [workload(S, restarted), workload(B)], nextWeek), [], UNREADY],
  ['a StatefulSet after a rollback', plan([s, unready], [workload(S, restarted)], rolledBack), [], 'rollout_failed statefulset/s does not replace its unready pod; run `kubectl delete -n shop pod/new-1`'],
  ['Recreate after a rollback', plan([replaced('ReplicaSet/a-x')], [workload(A, { ...restarted, strategy: { type: 'Recreate' } }, failed)], rolledBack), [A], 'rollout_unfinished deployment/a is restarting'],
  ['OnDelete with an unready replacement', plan([s, unready], onDelete), [], 'rollout_unfinished statefulset/s has a pod that is not ready'],
  ['OnDelete with a ready one', plan([s, replaced('StatefulSet/s', 111_000)], onDelete), [], 'pods_outdated statefulset/s, one pod at a time; run `kubectl delete -n shop pod/s-0`'],
  ['the last replacement of OnDelete', plan([unready], onDelete, { secret: { ...secret, nowMs: 800_000 } }), [], UNREADY],
  ['no replicas', plan([], [workload(A, { replicas: 0 })]), [], undefined],
  ['no opt-in', plan([a, a, b], [workload(A, {}, {}, 'false')]), [], 'pods_outdated deployment/a, deployment/b; run `kubectl rollout restart -n shop deployment/a deployment/b`'],
  ['a restart by hand', plan([a], [workload(A, {}, { replicas: 2 }, '')]), [], 'rollout_unfinished deployment/a is restarting'],
  ['OnDelete', plan([pod('DaemonSet/d')], [workload('daemonset/d', { updateStrategy: { type: 'OnDelete' } })]), [], 'pods_outdated daemonset/d, one pod at a time; run `kubectl delete -n shop pod/d-0`'],
  ['a partition', plan([pod('StatefulSet/s')], [workload('statefulset/s', { updateStrategy: { rollingUpdate: { partition: 1 } } })]), [], 'pods_outdated statefulset/s, one pod at a time; run `kubectl delete -n shop pod/s-0`'],
  ['a deleted pod', plan([pod('ReplicaSet/a-x', {}, { deletionTimestamp: at(0) })], [workload(A)]), [], 'rollout_unfinished deployment/a: old pods are stopping'],
  ['a job', plan([pod('Job/report-0', { restartPolicy: 'Never' })]), [], 'jobs_running cronjob/report'],
  ['a bare pod', plan([pod('/p')]), [], 'pods_outdated pod/p-0; run `kubectl get -n shop pod/p-0 -o yaml | kubectl replace --force -f -`'],
  ['an opt-in without the Secret', plan([pod('ReplicaSet/a-x', { containers: [{ name: 'app' }] })], [workload(A)]), [], undefined],
])('plans for %s', (_name, { restart, finding }, names, text) => {
  expect(restart.map(({ name }) => name)).toEqual(names);
  expect(finding && `${finding.problem} ${finding.cause}`).toBe(text);
});

it.each([
  ['p-0', 'key', undefined],
  ['p-0', 'other', 'pods_updating'],
  ['other', 'key', 'pods_updating'],
])('refreshes a mount, and leaves the wait to a probe of %s for %s', (name, key, problem) => {
  const { refresh, finding } = plan([pod('/p', mounting)], [], { probed: { pods: new Set([name]), keys: [key] } });
  expect([refresh, finding?.problem]).toEqual([[{ name: 'p-0', changedAtMs: CHANGE_MS }], problem]);
});

it('names fewer workloads rather than cut the command', () => {
  const { finding } = plan(['a', 'b', 'c'].map((letter) => pod(`DaemonSet/${letter.repeat(60)}`)));
  expect(finding?.cause).toMatch(
    /^daemonset\/a{60} and 2 more; run `kubectl rollout restart -n shop daemonset\/a{60}`$/,
  );
});

it('continues once the replacement of a crashing pod has stayed up', () => {
  const { finding, progress } = plan([crashing, b], both);
  const after = (readyAtMs: number) => plan([replaced('ReplicaSet/a-x', readyAtMs), b], both, { progress }).restart;
  expect([finding?.problem, after(119_000), after(111_000)]).toMatchObject(['rollout_failed', [], [{ name: B }]]);
});

it.each([
  [{ 'rollcall/not-wrapped': 'Name the entrypoint.' }, {}, 'pod_not_wrapped', 'kubectl describe'],
  [{}, {}, 'pod_not_wrapped', 'without the webhook'],
  [{}, { replicas: 2 }, 'rollout_unfinished', 'is restarting'],
  [{ 'rollcall/run': 'false' }, {}, 'pods_outdated', 'rollout restart'],
])('for an unwrapped pod with %j and the status %j, reports %s', (more, status, problem, text) => {
  const pods = [pod('ReplicaSet/api-x', {}, { annotations: { 'rollcall/run': 'true', ...more } })];
  const { finding } = plan(pods, [workload('deployment/api', {}, status, 'false')]);
  expect(finding).toEqual({ problem, cause: expect.stringContaining(text) });
});
