/** Feeds the pods of namespaces into a list of their addresses. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from '@rollcall/core/ports';
import type { Job, Pod } from '@rollcall/platforms/internal/kubernetes-objects';
import { viewOf } from '@rollcall/platforms/internal/kubernetes-view';
import { isPlatformError } from '@rollcall/platforms/secret-store';
import { PodAddresses } from '../../kubernetes/pod-addresses.ts';

const LIST_MS = 10_000;
const SETTLE_MS = 500;
const RETRY_MS = 30_000;

/** Resolves after the first attempt to list each namespace, and watches until `signal` aborts. */
export async function watchPods(
  namespaces: readonly string[],
  clock: Clock,
  signal: AbortSignal,
): Promise<PodAddresses> {
  const addresses = new PodAddresses(randomBytes(9).toString('base64url'));
  await Promise.allSettled(namespaces.map((namespace) => watch(namespace, addresses, clock, signal)));
  return addresses;
}

async function watch(namespace: string, addresses: PodAddresses, clock: Clock, signal: AbortSignal): Promise<void> {
  const view = viewOf(namespace, process.env);
  const limited = (): AbortSignal => AbortSignal.any([signal, AbortSignal.timeout(LIST_MS)]);
  const pause = (ms: number): Promise<void> => sleep(ms, undefined, { signal }).catch(() => undefined);
  let jobs: readonly Job[] | 'denied' = [];
  /** A watch of Jobs could be behind that of the pods. A list that begins after the pod was seen cannot. */
  const findJob = async ({ metadata }: Pod, seenAtMs: number): Promise<Job | undefined> => {
    const name = metadata.ownerReferences?.find(({ kind }) => kind === 'Job')?.name;
    const find = (): Job | undefined =>
      jobs === 'denied' ? undefined : jobs.find((one) => one.metadata.name === name);
    if (name !== undefined && jobs !== 'denied' && find() === undefined)
      jobs = await view
        .list('jobs', limited(), performance.now() - seenAtMs)
        .catch((error: unknown) => (isPlatformError(error, 'denied') ? 'denied' : jobs));
    return find();
  };

  let announced: Set<string | undefined> | undefined = new Set();
  let inOrder = Promise.resolve();
  view.follow(
    'pods',
    ({ object: pod, isDeleted }) => {
      const nowMs = clock.now();
      const seenAtMs = performance.now();
      inOrder = inOrder.then(async () => {
        const job = await findJob(pod, seenAtMs);
        addresses.see({ namespace, pod, isDeleted, job, nowMs, clockAheadMs: view.cluster.clockAheadMs() });
        announced?.add(pod.metadata.uid);
      });
    },
    signal,
  );

  // The watch does not say when it has announced every pod.
  const check = async (): Promise<void> => {
    const pods = await view.list('pods', limited(), SETTLE_MS).catch(() => undefined);
    await pause(SETTLE_MS);
    await inOrder;
    if (pods?.every(({ metadata }) => announced?.has(metadata.uid))) {
      announced = undefined;
      addresses.complete(namespace);
    } else if (!signal.aborted) void pause(RETRY_MS).then(() => (signal.aborted ? undefined : check()));
  };
  await check();
}
