/**
 * Parses and validates the `rollcall/` annotations with which a team asks Rollcall to adopt a Kubernetes Secret, that
 * is, to take over and rotate its token. The parsed annotations are a `Wish`. A `Layout` says which keys of the Secret
 * contain the token that programs send, and which key contains the list of tokens that they accept.
 *
 * Error messages are shown to the team, and never contain a value from the Secret.
 */

import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { splitUri, tokenFileNameOf } from '@rollcall/core/internal/adoption';
import { limits } from '@rollcall/core/limits';
import { AGENT_KEYS } from '@rollcall/platforms/internal/kept-keys';
import type { Secret } from '@rollcall/platforms/internal/kubernetes-objects';
import { isHandOver } from '@rollcall/platforms/secret-store';
import type { ServiceConfig, TokenFileConfig } from '@rollcall/protocol';
import { JSON_LIST, splitTokens } from '../stores/spelling.ts';
import { isLoginKey } from './logins.ts';

const PREFIX = 'rollcall/';
/**
 * The format of `rollcall/probe`. Its groups are the scheme, the Service, the port name with its colon, and the path.
 */
export const PROBE = /^(?:(https?):\/\/)?([a-z0-9-]{1,63})(:(?=[\d-]*[a-z])[a-z0-9-]{1,63})?(\/[!-"$-~]{0,127})?$/;
/** For each annotation, the pattern of a valid value, and its description for error messages. */
const forms = {
  secret: [/^[a-z0-9-]{1,64}$/, 'the name of a secret in the fleet file'],
  send: [/^[\w.-]{1,200}(?:, ?[\w.-]{1,200}){0,15}$/, 'one or more keys, separated by commas'],
  accept: [
    /^[\w.-]{1,200}:(?:comma|lines|space|json)$/,
    'KEY:comma, KEY:lines, KEY:space or KEY:json, depending on how your program splits its list of tokens',
  ],
  probe: [PROBE, 'SERVICE/PATH or SERVICE:PORT_NAME/PATH for a Service in this namespace, such as api/nodes'],
  header: [/^[A-Za-z][A-Za-z0-9-]{0,63}$/, 'the name of a request header, such as Authorization'],
} as const;
/** Annotations with the same prefix that belong to the code that writes the Secret. They are ignored here. */
const storeAnnotations: readonly string[] = ['mount-delay'];
const separators: Readonly<Record<string, string>> = { comma: ',', lines: '\n', space: ' ', json: JSON_LIST };

/** The annotations, without their prefix. */
export type Wish = { readonly secret: string } & { readonly [Name in keyof typeof forms]?: string };

/** The keys that the agent writes, with the separators and trailing whitespace that it found in them. */
export type Layout = Required<Pick<NonNullable<TokenFileConfig['store']>, 'content' | 'spelling'>>;

export interface Adoption {
  readonly uri: string;
  /** The uid of the last Secret with this name that had the annotations. */
  readonly uid: string;
  /** The result of `stampOf` for that Secret. Empty once a manifest without the annotations has replaced it. */
  readonly stamp: string;
  readonly wish: Wish;
  readonly layout: Layout;
  /** A pod that no probe reaches may use the `send` key to verify its callers, and not only to send the token. */
  readonly hasServer?: boolean;
}

/** Returns the Secret's adoption annotations by name, without the `rollcall/` prefix. */
export function annotationsOf({ metadata }: Secret): ReadonlyMap<string, string> {
  const own = Object.entries(metadata.annotations ?? {}).filter(([name]) => name.startsWith(PREFIX));
  return new Map(
    own
      .map(([name, text]) => [name.slice(PREFIX.length), text] as const)
      .filter(([name]) => !storeAnnotations.includes(name)),
  );
}

/** Converts a `Wish` back to annotations with the `rollcall/` prefix. */
export function toAnnotations(wish: Wish): Record<string, string> {
  return Object.fromEntries(Object.entries(wish).map(([name, text]) => [PREFIX + name, text]));
}

/** Throws `adoption_invalid`, with `cause` as the explanation for the team. */
export function refuse(cause: string): never {
  throw new RollcallError('adoption_invalid', { cause });
}

/**
 * Returns the validated annotations, or `undefined` if the Secret lacks `rollcall/secret`. Throws `adoption_invalid`
 * for an unknown annotation or an invalid value.
 */
export function readWish(secret: Secret): Wish | undefined {
  const given = annotationsOf(secret);
  for (const [name, text] of given) {
    if (name === 'restart') refuse('Move rollcall/restart to the Deployment, StatefulSet or DaemonSet.');
    if (!Object.hasOwn(forms, name))
      refuse(`Remove the unknown annotation ${PREFIX}${name}. The valid names are: ${Object.keys(forms).join(', ')}.`);
    const [pattern, form] = forms[name as keyof typeof forms];
    if (!pattern.test(text)) refuse(`Set ${PREFIX}${name} to ${form}.`);
  }
  return given.has('secret') ? (Object.fromEntries(given) as Wish) : undefined;
}

/** Returns the name of the Service in a `rollcall/probe` value, or `undefined` if the value is absent or invalid. */
export function probedServiceOf(probe: string | undefined): string | undefined {
  return PROBE.exec(probe ?? '')?.[2];
}

/** Returns a digest that changes when a key that the agent writes changes, and when the Secret is recreated. */
export function stampOf({ metadata, data }: Secret, { content }: Layout): string {
  return hash('sha256', JSON.stringify([metadata.uid, Object.keys(content).map((key) => data?.[key])]));
}

/**
 * Determines which keys the agent writes. Without `rollcall/send`, the keys to send are those whose value is in the
 * `rollcall/accept` list, or else the Secret's only other key. Throws `adoption_invalid` if that is ambiguous, if a key
 * to send is empty or is also the list, or if the agent must not write the Secret.
 */
export function findLayout(secret: Secret, wish: Wish): Layout {
  assertWritable(secret);
  const texts = textsOf(secret);
  const [listKey, kind = ''] = wish.accept?.split(':') ?? [];
  const separator = separators[kind] ?? '\n';
  const others = [...texts.keys()].filter((key) => key !== listKey && key !== AGENT_KEYS);
  const listed = split(texts.get(listKey ?? ''), separator);
  // If there is a list of accepted tokens, a key whose value is not in it is something else, such as a password.
  const likely = listed.length > 0 ? others.filter((key) => listed.includes(texts.get(key)?.trim() ?? '')) : others;
  const choice = `Its keys are: ${others.slice(0, 20).join(', ') || 'none'}.`;
  if (wish.send === undefined && listed.length === 0 && likely.length !== 1)
    refuse(`Specify which key contains the token: annotate the Secret with rollcall/send=KEY. ${choice}`);
  const sent = wish.send?.split(/, ?/) ?? likely;
  for (const key of sent) {
    if (key === listKey) refuse('Specify different keys in rollcall/send and rollcall/accept.');
    if (!texts.get(key)?.trim())
      refuse(
        `The Secret has no value in ${key}. ${choice} Correct rollcall/send, or restore the token by deploying the key together with the annotations. If Helm removed the key, \`helm rollback\` restores it.`,
      );
  }
  const keys = listKey === undefined ? sent : [...sent, listKey];
  const spell = (key: string, text = texts.get(key) ?? ''): Layout['spelling'][string] => ({
    separator: key === listKey ? separator : '\n',
    ending: text.slice(text.trimEnd().length).slice(0, 16),
  });
  return {
    content: Object.fromEntries(keys.map((key) => [key, key === listKey ? 'accept' : 'send'])),
    spelling: Object.fromEntries(keys.map((key) => [key, spell(key)])),
  };
}

/**
 * Returns the distinct tokens in the layout's keys, without markers (placeholder values that ask for the hub's value).
 * Throws `adoption_invalid` if a key contains anything but tokens, or if there are too many.
 */
export function readTokens(secret: Secret, { content, spelling }: Layout): string[] {
  const texts = textsOf(secret);
  const tokens = Object.entries(spelling).flatMap(([key, { separator }]) => {
    const found = split(texts.get(key), separator);
    const isToken = (text: string): boolean =>
      text.length <= limits.importedTokenMaxCharacters && /^[!-~]+$/.test(text);
    const hasSeveralToSend = content[key] === 'send' && found.length > 1;
    if (!found.every(isToken) || hasSeveralToSend)
      refuse(
        `The key ${key} must contain only the token: up to ${limits.importedTokenMaxCharacters} ASCII characters without spaces. Give the token its own key.`,
      );
    return found.filter((token) => !isHandOver(token));
  });
  const distinct = [...new Set(tokens)];
  if (distinct.length > limits.acceptedVersions)
    refuse(
      'The annotated keys contain too many different tokens. ' +
        'Move the tokens that Rollcall should not replace to other keys.',
    );
  return distinct;
}

/** Returns whether one of the layout's keys looks like the password of a login, such as a database's. */
export function hasLogin(secret: Secret, { content }: Layout): boolean {
  const members = Object.fromEntries(textsOf(secret));
  return Object.keys(content).some((key) => isLoginKey(secret.metadata.name, members, key));
}

/**
 * Throws `adoption_invalid` if the Secret is immutable, has a built-in type other than basic-auth, or has a controller.
 */
function assertWritable({ immutable, type = 'Opaque', metadata }: Secret): void {
  if (immutable) refuse('The Secret is immutable. Create it again without `immutable: true`, and restart its pods.');
  if (/^(?:bootstrap\.)?kubernetes\.io\/(?!basic-auth$)/.test(type))
    refuse(`A Secret of type ${type} does not contain a shared token. Remove the annotations.`);
  const owner = metadata.ownerReferences?.find(({ controller }) => controller);
  if (owner !== undefined)
    refuse(
      `The ${owner.kind} ${owner.name} controls the Secret, and would undo each rotation. Move the token to a Secret without an owner.`,
    );
}

function textsOf({ data = {} }: Secret): ReadonlyMap<string, string> {
  return new Map(Object.entries(data).map(([key, text]) => [key, Buffer.from(text ?? '', 'base64').toString()]));
}

function split(text: string | undefined, separator: string): string[] {
  return (
    splitTokens(text, separator) ??
    refuse('The key in rollcall/accept does not contain a JSON list of strings. Correct its value or the annotation.')
  );
}

/**
 * Converts an adoption to the configuration of a token file, which is a destination that the agent writes a secret to.
 * With `rollcall/probe`, it includes the service to probe.
 */
export function toTokenFile({ uri, wish, layout, hasServer }: Adoption, socket: string): TokenFileConfig {
  const { namespace, name } = splitUri(uri);
  const mayVerify = hasServer === true && wish.probe === undefined;
  return {
    name: tokenFileNameOf(uri),
    path: uri,
    secret: wish.secret,
    mode: 0o600,
    variable: 'NODE_TOKEN',
    store: { kind: 'kubernetes', name: `${namespace}/${name}`, ...layout, ...(mayVerify && { mayVerify }) },
    ...(wish.probe !== undefined && { service: toService(namespace, wish, socket) }),
  };
}

function toService(namespace: string, { probe = '', header = 'X-Node-Token' }: Wish, socket: string): ServiceConfig {
  const [, scheme = 'http', service, port = '', path = '/'] = PROBE.exec(probe) ?? [];
  return {
    probeUrl: `${scheme}://${service}.${namespace}.svc${path}`,
    probeEndpoints: `${namespace}/${service}${port}`,
    isConfined: true,
    header,
    trustedProxies: [],
    socket,
  };
}
