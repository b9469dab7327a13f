/** What the agent reports about a paused token file. An operator may change the file at any time, so it claims no version. */
import type { TokenFileConfig } from '@rollcall/protocol';
import type { TokenFileState } from '../state/token-file-state.ts';

/** The state of a paused program. Hubs count it as unavailable, so that it cannot stand in for an instance that restarts. */
export const PAUSED_PROGRAM = 'paused';

/**
 * Returns the state of a paused token file. `rollcall service pause` returns when it sees the problem `service_paused`,
 * so the state has that problem only once no work for the file is in progress.
 */
export function pausedState(
  { name, path, secret, inPlace, secondary }: TokenFileConfig,
  pausedAs: string,
  revision: number | null,
  work: 'finishing' | 'none',
): TokenFileState {
  return {
    ...{ name, path, secret, revision, pausedAs, state: 'drifted', version: null, live: null },
    ...(inPlace && { inPlace, isStuck: true }),
    ...(secondary && { hasSecondary: true }),
    ...(work === 'none' && { problem: 'service_paused', cause: pausedAs }),
  };
}
