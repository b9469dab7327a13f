import { describe, expect, it } from 'vitest';
import { gaps, type KeyHistory, withValue } from '../../key-history.ts';
import type { Container, Pod } from '../../kubernetes-objects.ts';
import { lagsOf, restartAnnotation, type WrittenSecret } from './outdated-pods.ts';

const at = (seconds: number): string => new Date(seconds * 1_000).toISOString();
const first: KeyHistory = [{ fromMs: 0, digest: 'a' }];
const switched = withValue(first, 'b', 100_500);
const secretWith = (send: KeyHistory, clockAheadMs = 0): WrittenSecret => ({
  name: 'fleet',
  clockAheadMs,
  nowMs: 1_000_000,
  mountDelayMs: 100_000,
  keys: new Map(Object.entries({ send, other: first })),
});
const secret = secretWith(switched);
const variable = (key: string, name = 'fleet'): Partial<Container> => ({
  env: [{ valueFrom: { secretKeyRef: { name, key } } }],
});
const mounted = { volumeMounts: [{ name: 'plain' }] };
const repaired = (gap: string): KeyHistory => withValue(withValue(first, gap, 100_000), 'a', 200_000);
const isOutdated = (pod: Pod, of: WrittenSecret, isListed: boolean): boolean =>
  lagsOf(pod, of, isListed ? 'listed' : undefined).some(({ until }) => until === 'restart');
const waitOf = (pod: Pod, seconds: number): string | undefined =>
  lagsOf(pod, { ...secret, nowMs: seconds * 1_000 }, undefined)[0]?.until;

function podWith(container: Partial<Container>, seconds: number, created = seconds): Pod {
  const projected = { sources: [{}, { secret: { name: 'fleet', items: [{ key: 'send', path: 'a/b' }] } }] };
  const volumes = [
    { name: 'plain', secret: { secretName: 'fleet' } },
    { name: 'projected', projected },
  ];
  return {
    metadata: { name: 'web', creationTimestamp: at(created) },
    spec: { containers: [{ name: 'app', ...container }], volumes },
    status: { phase: 'Running', containerStatuses: [{ name: 'app', state: { running: { startedAt: at(seconds) } } }] },
  };
}

describe('a pod from before the change', () => {
  it.each<[string, Partial<Container>, boolean, boolean]>([
    ['the key in a variable', variable('send'), true, true],
    ['an unchanged key', variable('other'), false, false],
    ['a key of another writer', variable('foreign'), false, false],
    ['another Secret', variable('send', 'else'), false, true],
    ['envFrom', { envFrom: [{ secretRef: { name: 'fleet' } }] }, true, true],
    ['a volume', mounted, false, true],
    ['a subPath', { volumeMounts: [{ name: 'plain', subPath: 'send' }] }, true, true],
    ['the subPath of an unchanged key', { volumeMounts: [{ name: 'plain', subPath: 'other' }] }, false, false],
    ['a projected subPath', { volumeMounts: [{ name: 'projected', subPath: 'a' }] }, true, true],
  ])('with %s', (_name, container, byDefault, ifNamed) => {
    expect(isOutdated(podWith(container, 100), secret, false)).toBe(byDefault);
    expect(isOutdated(podWith(container, 100), secret, true)).toBe(ifNamed);
    expect(isOutdated(podWith(container, 101), secret, true)).toBe(false);
  });

  it.each([
    ['Pending', false],
    ['Succeeded', false],
    ['Unknown', true],
  ])('without a container status, in the phase %s', (phase, expected) => {
    expect(isOutdated({ ...podWith(variable('send'), 0), status: { phase } }, secret, false)).toBe(expected);
  });

  it('keeps what its init container has read', () => {
    const { metadata, spec, status } = podWith({}, 200, 1);
    const initContainerStatuses = [{ name: 'render', state: { terminated: { startedAt: at(2) } } }];
    const initContainers = [{ name: 'render', ...mounted }];
    expect(
      isOutdated(
        { metadata, spec: { ...spec, initContainers }, status: { ...status, initContainerStatuses } },
        secret,
        false,
      ),
    ).toBe(true);
  });

  it('is up to date again after a rollback, unlike a pod that started in between', () => {
    const back = secretWith(withValue(switched, 'a', 200_000));
    const outdated = [50, 100, 150, 200].filter((time) => isOutdated(podWith(variable('send'), time), back, false));
    expect(outdated).toEqual([100, 150]);
    const missed = secretWith(repaired(gaps.otherValue));
    expect(isOutdated(podWith(variable('send'), 150), missed, false)).toBe(true);
  });

  it('is found although the agent’s clock is behind', () => {
    expect(isOutdated(podWith(variable('send'), 150), secretWith(switched, 60_000), false)).toBe(true);
  });
});

it('trusts the annotation of a restart over the clock of the node', () => {
  const metadata = { name: 'web', annotations: { [restartAnnotation('fleet')]: at(100.5) } };
  expect(isOutdated({ ...podWith(variable('send'), 50), metadata }, secret, true)).toBe(false);
});

it('allows for the time between the kubelet’s read and the start of a container', () => {
  expect([102, 110].map((time) => isOutdated(podWith(variable('send'), time, 1), secret, false))).toEqual([
    true,
    false,
  ]);
  expect(isOutdated(podWith(mounted, 900, 1), secret, true)).toBe(true);
  const { metadata, spec } = podWith(variable('send'), 99);
  const starting = { metadata, spec: { ...spec, nodeName: 'node' }, status: { phase: 'Pending' } };
  expect([waitOf(starting, 102), waitOf(starting, 120)]).toEqual(['status', undefined]);
});

it('waits for a mount as long as the kubelet may take, unless the pod is newer than the change', () => {
  const old = podWith(mounted, 50);
  expect([waitOf(old, 200), waitOf(old, 201), waitOf(podWith(mounted, 101), 102)]).toEqual([
    'mount',
    undefined,
    undefined,
  ]);
});

it('expects no update of a mount in a deleted pod, or on a silent node', () => {
  const old = podWith(mounted, 50);
  const deleted = (time: number): Pod => ({
    ...old,
    metadata: { ...old.metadata, deletionTimestamp: at(time + 600), deletionGracePeriodSeconds: 600 },
  });
  const unready = (status: string): Pod => ({
    ...old,
    status: {
      conditions: [
        { type: 'Ready', status: 'False', lastTransitionTime: at(140) },
        { type: 'ContainersReady', status },
      ],
    },
  });
  expect([deleted(110), deleted(300), unready('True'), unready('False')].map((pod) => waitOf(pod, 500))).toEqual([
    'restart',
    undefined,
    'node',
    undefined,
  ]);
});

it.each<[string, Partial<Container>, number[]]>([
  [gaps.otherValue, variable('send'), [150]],
  [gaps.noKey, variable('send'), []],
  [gaps.noKey, { envFrom: [{ secretRef: { name: 'fleet' } }] }, [150]],
  [gaps.noSecret, { envFrom: [{ secretRef: { name: 'fleet' } }] }, []],
  [gaps.noSecret, { envFrom: [{ secretRef: { name: 'fleet', optional: true } }] }, [150]],
])('finds the pods that started before a repair of %s, with %j', (gap, container, expected) => {
  expect(
    [50, 150, 250].filter((time) => isOutdated(podWith(container, time), secretWith(repaired(gap)), false)),
  ).toEqual(expected);
});

it('does not trust a pod from a period that the history has dropped', () => {
  let history = first;
  for (let n = 1; n <= 300; n += 1) history = withValue(history, n % 2 ? 'b' : 'a', n * 10_000);
  expect(history).toHaveLength(200);
  expect(
    [5, 15, 2_985].filter((time) => isOutdated(podWith(variable('send'), time), secretWith(history), false)),
  ).toEqual([15]);
});

it('assumes that a listed workload sends a token from its list if no pod reads the token to send', () => {
  const pod = podWith(variable('other'), 50);
  expect([undefined, 'send'].map((unreadKey) => isOutdated(pod, { ...secret, unreadKey }, true))).toEqual([
    false,
    true,
  ]);
});
