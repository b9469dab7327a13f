/** Reads what a team asks for with the annotations of a Secret. No problem repeats a value of the Secret. */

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
export const PROBE = /^(?:(https?):\/\/)?([a-z0-9-]{1,63})(:(?=[\d-]*[a-z])[a-z0-9-]{1,63})?(\/[!-"$-~]{0,127})?$/;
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
/** The store reads or writes these. */
const ofStore: readonly string[] = ['mount-delay'];
const separators: Readonly<Record<string, string>> = { comma: ',', lines: '\n', space: ' ', json: JSON_LIST };

/** The annotations, without their prefix. */
export type Wish = { readonly secret: string } & { readonly [Name in keyof typeof forms]?: string };

/** The keys that the agent writes, in the form in which it found them. */
export type Layout = Required<Pick<NonNullable<TokenFileConfig['store']>, 'content' | 'spelling'>>;

export interface Adoption {
  readonly uri: string;
  /** The uid of the last Secret with this name that had the annotations. */
  readonly uid: string;
  /** `stampOf` that Secret. Empty once a manifest without the annotations has replaced it. */
  readonly stamp: string;
  readonly wish: Wish;
  readonly layout: Layout;
  /** A pod that no probe reaches may check the token to send. */
  readonly hasServer?: boolean;
}

export function annotationsOf({ metadata }: Secret): ReadonlyMap<string, string> {
  const own = Object.entries(metadata.annotations ?? {}).filter(([name]) => name.startsWith(PREFIX));
  return new Map(
    own.map(([name, text]) => [name.slice(PREFIX.length), text] as const).filter(([name]) => !ofStore.includes(name)),
  );
}

export function toAnnotations(wish: Wish): Record<string, string> {
  return Object.fromEntries(Object.entries(wish).map(([name, text]) => [PREFIX + name, text]));
}

export function refuse(cause: string): never {
  throw new RollcallError('adoption_invalid', { cause });
}

/** `undefined` without `rollcall/secret`. Throws `adoption_invalid`. */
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

export function probedServiceOf(probe: string | undefined): string | undefined {
  return PROBE.exec(probe ?? '')?.[2];
}

/** Changes with the agent's keys, and when the Secret is created again. */
export function stampOf({ metadata, data }: Secret, { content }: Layout): string {
  return hash('sha256', JSON.stringify([metadata.uid, Object.keys(content).map((key) => data?.[key])]));
}

/** Throws `adoption_invalid`. */
export function findLayout(secret: Secret, wish: Wish): Layout {
  assertWritable(secret);
  const texts = textsOf(secret);
  const [listKey, kind = ''] = wish.accept?.split(':') ?? [];
  const separator = separators[kind] ?? '\n';
  const others = [...texts.keys()].filter((key) => key !== listKey && key !== AGENT_KEYS);
  const listed = split(texts.get(listKey ?? ''), separator);
  // Beside a list, a key without one of its tokens is something else, such as a password.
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

/** Without the markers that ask for the hub's value. Throws `adoption_invalid`. */
export function readTokens(secret: Secret, { content, spelling }: Layout): string[] {
  const texts = textsOf(secret);
  const tokens = Object.entries(spelling).flatMap(([key, { separator }]) => {
    const found = split(texts.get(key), separator);
    const isToken = (text: string): boolean =>
      text.length <= limits.importedTokenMaxCharacters && /^[!-~]+$/.test(text);
    if (!found.every(isToken) || (content[key] === 'send' && found.length > 1))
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

export function hasLogin(secret: Secret, { content }: Layout): boolean {
  const members = Object.fromEntries(textsOf(secret));
  return Object.keys(content).some((key) => isLoginKey(secret.metadata.name, members, key));
}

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
