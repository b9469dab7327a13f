/** How the agent reaches a store. */

import type { ChecksAccess, Consumers } from '@rollcall/platforms/internal/stores';
import type { SecretStore } from '@rollcall/platforms/secret-store';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { AskHub } from './ask-hub.ts';

export interface OpenedStore {
  readonly store: SecretStore & Partial<ChecksAccess>;
  /** Where the platform knows them. */
  readonly consumers?: Consumers;
}

export interface StorePorts {
  readonly openStore: (config: TokenFileConfig) => Promise<OpenedStore>;
  readonly askHub: AskHub;
}

/** Gives `rollcall doctor` the same clients that write the stores, with their logins and what they know of consumers. */
export function openOnce(open: StorePorts['openStore']): StorePorts['openStore'] {
  const opened = new WeakMap<TokenFileConfig, OpenedStore>();
  return async (config) => {
    const store = opened.get(config) ?? (await open(config));
    opened.set(config, store);
    return store;
  };
}
