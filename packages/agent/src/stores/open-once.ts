import type { TokenFileConfig } from '@rollcall/protocol';
import type { OpenedStore, StorePorts } from './store-ports.ts';

/** Gives `rollcall doctor` the same clients that write the stores, with their logins and what they know of consumers. */
export function openOnce(open: StorePorts['openStore']): StorePorts['openStore'] {
  const opened = new WeakMap<TokenFileConfig, OpenedStore>();
  return async (config) => {
    const store = opened.get(config) ?? (await open(config));
    opened.set(config, store);
    return store;
  };
}
