/** Finds the agent on this host by its state directory. */
import { resolve } from 'node:path';
import type { Io } from '../ports.ts';
import type { VerbOptions } from '../verb.ts';

export const DEFAULT_STATE_DIR = '/var/lib/rollcall-agent';
export const DEFAULT_AGENT_CONFIG = '/etc/rollcall/agent.yaml';

export interface StateOptions {
  readonly state?: string;
}

export const stateOption: VerbOptions = {
  flags: '--state <dir>',
  description: `state directory of the agent (default: $ROLLCALL_STATE or ${DEFAULT_STATE_DIR})`,
};

/** The directory from the flag or the environment, if the user named one. */
export function namedStateDir({ env }: Io, { state }: StateOptions): string | undefined {
  return state || env['ROLLCALL_STATE'] || undefined;
}

export function stateDirOf(io: Io, options: StateOptions): string {
  return namedStateDir(io, options) ?? DEFAULT_STATE_DIR;
}

/** The configuration file that `agent join` writes. It is outside the state directory, which only the agent can enter. */
export function agentConfigFileOf(io: Io, options: StateOptions & { readonly config?: string }): string {
  const stateDir = resolve(stateDirOf(io, options));
  return resolve(options.config ?? (stateDir === DEFAULT_STATE_DIR ? DEFAULT_AGENT_CONFIG : `${stateDir}.yaml`));
}
