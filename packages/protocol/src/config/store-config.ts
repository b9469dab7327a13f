/** Settings of a token file that the agent keeps in a store instead of a directory. */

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
  /** Files of a token directory, by their key in the store. The empty key is the whole value. Absent: all files. */
  readonly content?: Readonly<Record<string, string>>;
  /** For an adopted Secret, by key: what stands between its tokens, and after the last one. */
  readonly spelling?: Readonly<Record<string, { readonly separator: string; readonly ending: string }>>;
  /** No one has said that its readers only send the token, and one of them serves requests. */
  readonly mayVerify?: true;
  /** The agent leaves the store's earlier versions as they are. */
  readonly keepsVersions?: true;
};

/** Whether the `path` of a token file names a store. */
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
/** A secret manager gets only the shared token to send. */
const forVerifiers = ['identity', 'purpose', 'probeUrl', 'probeCommand'] as const;

type StoreItem = ItemOf<typeof storeTable> & {
  readonly [Name in (typeof directoryOnly | typeof forVerifiers)[number]]?: unknown;
} & { readonly name: string; readonly template?: string };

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
