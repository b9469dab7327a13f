/** Answers an admission request. No answer denies one, or has a value of a Secret that the request lacks. */
import { isDeepStrictEqual } from 'node:util';
import { isRollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import { keepKeys } from '@rollcall/platforms/internal/kept-keys';
import { isPlatformError } from '@rollcall/platforms/secret-store';
import { secretNamesOf } from './find-token.ts';
import type { Pod, Surroundings } from './objects.ts';
import { describeLoopback } from './port-sharing.ts';
import { RUN, readRunWish } from './run-annotation.ts';
import { isWrapped, type Wrapper, withEvictableVolume, wrapPod } from './wrap-pod.ts';

export interface AdmissionRequest {
  readonly uid: string;
  readonly kind: { readonly kind: string };
  readonly namespace: string;
  readonly userInfo: { readonly username: string };
  readonly object: unknown;
  readonly oldObject?: unknown;
}

export interface Reviewer extends Wrapper {
  /** The user name of the agent's service account. */
  readonly agent: string;
  readonly readSurroundings: (namespace: string, secrets: readonly string[]) => Promise<Surroundings>;
}

export interface Verdict {
  /** RFC 6902. */
  readonly patch: readonly { readonly op: 'add'; readonly path: string; readonly value: unknown }[];
  readonly warnings: readonly string[];
}

type SecretUpdate = Parameters<typeof keepKeys>[0];

const NOT_WRAPPED = 'rollcall/not-wrapped';

export async function review(request: AdmissionRequest, reviewer: Reviewer): Promise<Verdict> {
  const { kind, namespace, userInfo, object, oldObject } = request;
  if (kind.kind === 'Secret')
    return reviewSecret({ object, oldObject, isAgent: userInfo.username === reviewer.agent } as SecretUpdate);
  if (kind.kind === 'Pod') return reviewPod(object as Pod, namespace, reviewer);
  // A warning about a pod reaches only its controller. One about a workload reaches whoever deploys it.
  const { template } = (object as { spec: { template: Pod } }).spec;
  if (template.metadata.annotations?.[RUN] === undefined)
    return { patch: [], warnings: [`pod_not_wrapped: Move ${RUN} to spec.template.metadata.annotations.`] };
  return { ...(await reviewPod(template, namespace, reviewer)), patch: [] };
}

export function isNotWrapped({ warnings }: Verdict): boolean {
  return warnings.some((warning) => warning.startsWith('pod_not_wrapped:'));
}

function reviewSecret(update: SecretUpdate): Verdict {
  const { secret, warnings } = keepKeys(update);
  return { patch: patchOf(update.object, secret), warnings };
}

async function reviewPod(pod: Pod, namespace: string, reviewer: Reviewer): Promise<Verdict> {
  const { metadata, spec } = pod;
  if (isWrapped(spec) || /^false$/i.test(metadata.annotations?.[RUN] ?? 'false')) return { patch: [], warnings: [] };
  try {
    const around = await reviewer.readSurroundings(namespace, [...secretNamesOf(spec), ...reviewer.pullSecrets]);
    const wish = readRunWish(metadata.annotations?.[RUN] ?? '', reviewer.syntax);
    // Whoever has deployed the owner has read this warning, and its controller would only log it for each pod.
    const warnings = metadata.ownerReferences?.length ? [] : [describeLoopback(wish)];
    const wrapped = { spec: wrapPod(pod, wish, around, reviewer), metadata: withEvictableVolume(metadata) };
    return { patch: patchOf(pod, wrapped), warnings };
  } catch (error) {
    const advice = printable(adviceFor(error));
    const annotations = { ...metadata.annotations, [NOT_WRAPPED]: advice };
    return {
      patch: patchOf(pod, { metadata: { ...metadata, annotations } }),
      warnings: [`pod_not_wrapped: ${advice}`],
    };
  }
}

function adviceFor(error: unknown): string {
  if (isPlatformError(error)) return `Restart the workload once the webhook can read the namespace: ${error.message}`;
  if (!isRollcallError(error)) throw error;
  const { cause, reason, option, hint = error.row.hint } = error.details as Partial<Record<string, string>>;
  return cause ?? `Correct ${RUN}: ${reason ?? `${option} has an invalid value`}. ${hint}`;
}

function patchOf(before: object, after: object): Verdict['patch'] {
  return Object.entries(after)
    .filter(([field, value]) => !isDeepStrictEqual(value, Reflect.get(before, field)))
    .map(([field, value]) => ({ op: 'add', path: `/${field}`, value }));
}
