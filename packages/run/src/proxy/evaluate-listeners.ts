/** Decides what the listeners on the port of `--to` say about the program. */
export interface PortListener {
  readonly address: string;
  /** The socket belongs to root, or to the user of the wrapper or the program. */
  readonly isOwn: boolean;
}

/** `foreign`: another user has taken the port, and must not get the token. `unknown`: the kernel's list is hidden. */
export type ListenerVerdict = 'foreign' | 'exposed' | 'unknown' | 'loopback';

/** A connection to `host` has just succeeded. `listeners` excludes that of the wrapper. */
export function evaluateListeners(listeners: readonly PortListener[], host: string): ListenerVerdict {
  const covering = listeners.filter(({ address }) => ['::', '0.0.0.0', host].includes(address));
  if (covering.some(({ isOwn }) => !isOwn)) return 'foreign';
  if (listeners.some(({ address, isOwn }) => isOwn && address !== '::1' && !address.startsWith('127.')))
    return 'exposed';
  return covering.length === 0 ? 'unknown' : 'loopback';
}
