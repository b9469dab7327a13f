/** Says which pods hold a rotation, with the command for those that need a person. */
import type { ErrorCode } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';

export interface Hold {
  readonly reason: keyof typeof reasons;
  /** The workload. */
  readonly name: string;
  /** What the command takes, if not the workload. */
  readonly target?: string;
}

/** The most urgent first. `%` stands for the namespace and the targets. */
const reasons = {
  crashing: ['rollout_failed', '; run `kubectl logs %`'],
  kept: ['rollout_failed', ' does not replace its unready pod; run `kubectl delete %`'],
  unready: ['rollout_failed', '; run `kubectl describe %`'],
  failed: ['pods_outdated', ' cannot finish the rollout; run `kubectl describe %`'],
  declined: ['pod_not_wrapped', '; see the annotation rollcall/not-wrapped in `kubectl describe %`'],
  unreviewed: [
    'pod_not_wrapped',
    ' started without the webhook; once the webhook is up, run `kubectl rollout restart %`',
  ],
  paused: ['pods_outdated', ', paused; run `kubectl rollout resume %`'],
  restart: ['pods_outdated', '; run `kubectl rollout restart %`'],
  bare: ['pods_outdated', '; run `kubectl get % -o yaml | kubectl replace --force -f -`'],
  delete: ['pods_outdated', ', one pod at a time; run `kubectl delete %`'],
  stuck: ['pods_outdated', ', with a stuck pod or node; run `kubectl describe %`'],
  rollout: ['rollout_unfinished', ''],
  stopping: ['rollout_unfinished', ': old pods are stopping'],
  mount: ['pods_updating', ': the kubelet is updating the mounted Secret'],
  starting: ['pods_updating', ': containers are starting'],
  job: ['jobs_running', ''],
} as const satisfies Record<string, readonly [ErrorCode, string]>;

const NAMED = 5;

/** Whether it stops the restarts of other workloads. */
export function isFailure(hold: Hold | undefined): boolean {
  return hold !== undefined && (hold.reason === 'failed' || reasons[hold.reason][0] === 'rollout_failed');
}

export function describeHolds(
  holds: readonly Hold[],
  namespace: string,
): { readonly problem: ErrorCode; readonly cause: string } | undefined {
  const urgent = Object.entries(reasons).find(([key]) => holds.some(({ reason }) => reason === key));
  if (urgent === undefined) return undefined;
  const [key, [problem, text]] = urgent;
  // One target for each workload, because deleting all of its pods at once would be an outage.
  const all = [...new Map(holds.filter(({ reason }) => reason === key).map((hold) => [hold.name, hold])).values()];
  // `kubectl logs` takes one pod.
  const most = key === 'crashing' ? 1 : NAMED;
  // The report cuts a longer text, and a cut command could name another workload.
  for (let count = Math.min(most, all.length); count > 0; count -= 1) {
    const named = all.slice(0, count);
    const more = all.length > count ? ` and ${all.length - count} more` : '';
    const targets = named.map(({ name, target = name }) => target).join(' ');
    const cause = named.map(({ name }) => name).join(', ') + more + text.replace('%', `-n ${namespace} ${targets}`);
    if (cause.length <= limits.placeCharacters) return { problem, cause };
  }
  return { problem, cause: all[0]?.name ?? '' };
}
