/** Fixes for copies and callers in Kubernetes, where the advice for a program on a host does not apply. */

export const WORKLOAD_FIX: string =
  'Make the workload read the token through a secretKeyRef to the Secret that Rollcall manages, and replace its running pods.';

export const DEPLOYED_FIX: string =
  'Each upgrade of this Helm release would deploy this token again. Remove the token from the chart, and upgrade the release. The token can stay in an adopted Secret, if that Secret is not a Helm hook and Rollcall runs with webhook.enabled.';

/** Whether a caller is named as `namespace/kind/name`. */
export function isWorkload(address: string): boolean {
  return /^[a-z0-9-]+\/[a-z]+\//.test(address);
}

export function isHelmHistory(place: string): boolean {
  return /^kubernetes:\/\/[^/]+\/\w+\/sh\.helm\.release\./.test(place);
}

/** `undefined` for a place outside Kubernetes. */
export function fixOfClusterCopy(place: string): string | undefined {
  if (!place.startsWith('kubernetes://')) return undefined;
  if (isHelmHistory(place) && place.endsWith('#deployed')) return DEPLOYED_FIX;
  return isHelmHistory(place)
    ? 'A Helm rollback would deploy the token outside the Secret that Rollcall manages. Make the chart refer to that Secret, upgrade the release, dismiss the copy in the release history, and never roll back to those revisions.'
    : 'Give workloads a secretKeyRef to the Secret that Rollcall manages, and remove the copy.';
}
