/**
 * Defines the settings of a token file that the agent writes to a store, such as a secret manager or a Kubernetes
 * Secret, instead of a directory. A token directory contains the secret in several files, such as `send` (the token to
 * send) and `env`. The setting `content` selects which of those files go into the store, and under which keys.
 */

import {
  type ConfigKind,
  foreignSettings,
  type ItemOf,
  joinWords,
  type SettingProblem,
} from '@rollcall/platforms/internal/settings';
import {
  parseStoreAddress,
  STORE_FORMS,
  type StoreAddress,
  type StoreCommands,
  storeProviderOf,
  storeProviders,
  storeSettings,
} from '@rollcall/platforms/internal/stores';
import { trueOrFalse } from './config-kinds.ts';

export { parseStoreAddress, STORE_FORMS, type StoreAddress, type StoreCommands };

export type StoreConfig = (StoreAddress | StoreCommands) & {
  /**
   * For each key in the store, the file of a token directory that it receives. The empty key is the store's whole
   * value. If absent, the store receives all files.
   */
  readonly content?: Readonly<Record<string, string>>;
  /** For an adopted Kubernetes Secret, by key: the text between the tokens in a list, and after the last token. */
  readonly spelling?: Readonly<Record<string, { readonly separator: string; readonly ending: string }>>;
  /**
   * Set if the store's readers may verify the token: one of them serves requests, and nobody has declared that they
   * only send it.
   */
  readonly mayVerify?: true;
  /** Set if the agent must not disable or destroy the store's earlier versions. */
  readonly keepsVersions?: true;
};

/** Returns whether the `path` of a token file is the URI of a store, rather than a path in the file system. */
export function isStoreUri(path: string): boolean {
  return !path.startsWith('/');
}

const withoutAddress = storeProviders.filter((one) => one.address === undefined).map(({ kind }) => kind);
const FORMS = [...withoutAddress, STORE_FORMS].join(', ');

const address: ConfigKind<{ readonly kind: string; readonly name?: string }> = {
  parse: (value) => {
    const kind = withoutAddress.find((one) => one === value);
    return kind === undefined ? parseStoreAddress(value) : { kind };
  },
  accepts: `must be ${FORMS}`,
};

const MAX_KEYS = 32;
const isName = (text: unknown): text is string => typeof text === 'string' && /^[\w.-]{1,200}$/.test(text);

const content: ConfigKind<Readonly<Record<string, string>>> = {
  parse: (value) => {
    if (isName(value)) return { '': value };
    const pairs = typeof value === 'object' && value !== null && !Array.isArray(value) ? Object.entries(value) : [];
    return pairs.length > 0 && pairs.length <= MAX_KEYS && pairs.flat().every(isName)
      ? Object.fromEntries(pairs)
      : undefined;
  },
  accepts: `must be a file name such as env, or map up to ${MAX_KEYS} keys to file names: {API_TOKEN: send}`,
  isAbsentIfEmpty: true,
};

export const storeTable = {
  store: {
    key: 'store',
    kind: address,
    about: `Instead of path: ${FORMS}. See docs/guides/secret-stores.md.`,
    example: 'vault://secret/ci/fleet-token',
    isAlternative: true,
  },
  content: {
    key: 'content',
    kind: content,
    about:
      'With `store`: what the agent writes to the store. Either the name of one file of a token directory, such as send or env, which becomes the whole value, or a map from keys in the store to such file names.',
    example: '{API_TOKEN: send}',
    isAlternative: true,
  },
  retireVersions: {
    key: 'retire_versions',
    kind: trueOrFalse,
    about:
      'By default, the agent disables and destroys earlier versions in the store when the token in them is disabled and destroyed. Set this to false to leave them unchanged, for consumers that pin a version.',
    example: 'false',
    isAlternative: true,
  },
  ...storeSettings,
} as const;

const directoryOnly = ['path', 'mode', 'reloadHaproxySocket'] as const;
/** The settings that need a store with `servesVerifiers`. Other stores receive only the shared token to send. */
const forVerifiers = ['identity', 'purpose', 'probeUrl', 'probeCommand'] as const;

type StoreItem = ItemOf<typeof storeTable> & {
  readonly [Name in (typeof directoryOnly | typeof forVerifiers)[number]]?: unknown;
} & { readonly name: string; readonly template?: string };

/** Returns the settings of a token file that do not fit its store, or that require a store when it has none. */
export function problemsOfStore(item: StoreItem): SettingProblem<keyof StoreItem>[] {
  const refuse = (refused: readonly (keyof StoreItem)[], problem: string) =>
    refused.filter((name) => item[name] !== undefined).map((name) => ({ name, problem }));
  const provider = item.store && storeProviderOf(item.store);
  const { servesVerifiers = true, wholeValue = true, earlierVersions = 'none' } = provider?.capabilities ?? {};
  const likeDirectories = storeProviders.filter((one) => one.capabilities.servesVerifiers).map(({ title }) => title);
  return [
    ...(provider ? refuse(directoryOnly, 'cannot be combined with store') : refuse(['content'], 'requires store')),
    ...foreignSettings(item, provider, storeProviders, ({ title }) => title),
    ...(provider?.problemsOf?.(item) ?? []),
    ...(earlierVersions === 'none' ? refuse(['retireVersions'], 'requires a store that keeps earlier versions') : []),
    ...(servesVerifiers ? [] : refuse(forVerifiers, `requires ${joinWords(['path', ...likeDirectories], 'or')}`)),
    ...(wholeValue || item.content?.[''] === undefined
      ? []
      : refuse(['content'], 'must name a key for this store, such as {token: send}')),
  ] as SettingProblem<keyof StoreItem>[];
}

/**
 * Returns the fields of a `TokenFileConfig` for its store, with the store's URI as `path`, or `undefined` if the item
 * has no store. A store that cannot serve verifiers is marked `sendOnly`, and by default receives the rendered template
 * if there is one, and otherwise the file `send`.
 */
export function storeOf(item: StoreItem): { path: string; store: StoreConfig; sendOnly?: true } | undefined {
  const { name, store: given, content, template } = item;
  if (given === undefined) return undefined;
  const provider = storeProviderOf(given);
  const store = {
    ...given,
    ...provider.placeOf?.(item),
    ...(item.retireVersions === false && { keepsVersions: true }),
  } as StoreConfig;
  const path = `${given.kind}://${given.name ?? name}`;
  if (provider.capabilities.servesVerifiers) return { path, store: { ...store, ...(content && { content }) } };
  const file = template?.slice(template.lastIndexOf('/') + 1, -'.tmpl'.length) ?? 'send';
  const key = provider.capabilities.wholeValue ? '' : 'token';
  return { path, store: { ...store, content: content ?? { [key]: file } }, sendOnly: true };
}
