/** Finds the container and the variable with the token that a pod checks. */
import { type Secret, usesOf } from '@rollcall/platforms/internal/kubernetes-objects';
import { annotationsOf, findLayout, readWish } from '../adoption/annotations.ts';
import { findPort, type ServedPort } from './find-port.ts';
import type { Container, Pod, PodSpec, Surroundings } from './objects.ts';
import { RUN, refuse } from './run-annotation.ts';

export interface TokenUse extends ServedPort {
  readonly secret: string;
  readonly variable: string;
  readonly sendKey: string;
  readonly acceptKey: string;
  readonly header: string | undefined;
  /** The variables that the kubelet must no longer fill, because they would keep an earlier token. */
  readonly replaced: readonly string[];
}

/** The list that the guide adds for the wrapper. `envFrom` makes it a variable, which no program reads. */
const OWN_LIST = 'accept';

export function secretNamesOf({ containers }: PodSpec): string[] {
  const sources = containers.flatMap(({ env = [], envFrom = [] }) => [
    ...env.map(({ valueFrom }) => valueFrom?.secretKeyRef),
    ...envFrom.map(({ secretRef }) => secretRef),
  ]);
  return [...new Set(sources.flatMap((source) => source?.name ?? []))];
}

/** `chosen` is the variable of `--secret`. Throws `pod_not_wrapped` or `adoption_invalid`. */
export function findToken(pod: Pod, { secrets, services }: Surroundings, chosen: string | undefined): TokenUse {
  const names = secretNamesOf(pod.spec);
  if (names.length === 0) refuse('Give the container its token in a variable, with secretKeyRef or envFrom.');
  const probed = secrets.filter((one) => ['secret', 'accept', 'probe'].every((name) => annotationsOf(one).has(name)));
  if (probed.length === 0)
    refuse(
      `List the Secret ${names.join(' or ')} in adopt_from, and annotate it with rollcall/secret=NAME rollcall/accept=${OWN_LIST}:lines rollcall/probe=SERVICE/PATH.`,
    );
  const uses = probed.flatMap((secret) => usesIn(secret, pod, services));
  if (uses.length === 0)
    refuse(
      `Set rollcall/probe on secret/${probed[0]?.metadata.name} to a Service that routes to the container with the token.`,
    );
  const [use, another] = uses.filter(({ variable }) => variable === (chosen ?? variable));
  if (use !== undefined && another === undefined) return use;
  const choices = uses.map(({ variable }) => `--secret=${variable}`).join(' or ');
  return refuse(`Specify which variable contains the token that the program checks: add ${choices} to ${RUN}.`);
}

function usesIn(secret: Secret, pod: Pod, services: Surroundings['services']): TokenUse[] {
  const { name } = secret.metadata;
  const wish = readWish(secret);
  const served = wish?.probe === undefined ? undefined : findPort(pod, wish.probe, services);
  if (wish === undefined || served === undefined) return [];
  const { content } = findLayout(secret, wish);
  const keys = Object.keys(content);
  const keyWith = (role: string): string =>
    keys.find((key) => content[key] === role) ??
    refuse(`Give secret/${name} a key that contains only the token, and list that key in rollcall/send.`);
  const common = {
    ...served,
    secret: name,
    sendKey: keyWith('send'),
    acceptKey: keyWith('accept'),
    header: wish.header,
  };
  const unread = variablesOf(served.container, name, common.acceptKey === OWN_LIST ? [OWN_LIST] : []);
  // One token also passes for a list, except in JSON.
  const plain = keys.filter((key) => wish.accept !== `${key}:json`);
  return variablesOf(served.container, name, plain)
    .filter((variable) => !unread.includes(variable))
    .map((variable) => ({ ...common, variable, replaced: [variable, ...unread] }));
}

function variablesOf(container: Container, secret: string, keys: readonly string[]): string[] {
  const uses = usesOf({ containers: [container] }, secret, keys).filter(({ key }) => keys.includes(key));
  return [...new Set(uses.flatMap(({ variable }) => variable ?? []))];
}
