/** What this package exported and accepted in releases e74c039 and 0.1.0. */
import type { TokenFileConfig } from '@rollcall/protocol';
import * as control from '../control/main.ts';
import { describeAgent as describe } from '../doctor/agent-status.ts';
import type { tick } from '../loop/tick.ts';
import { runAgent as run } from '../main.ts';
import { readGiven as read } from '../startup/read-given.ts';
import { runAgentProcess as runProcess } from '../upgrade/main.ts';
import { withOldFields } from './answers.ts';

export { resetHostKey as resetWrapKey } from '../control/main.ts';
export type { LoopPorts } from '../loop/loop.ts';
export { tick } from '../loop/tick.ts';
export type { ReadInput } from '../startup/read-given.ts';
export type { Actions, AgentEvent, Effect, Moment } from '../state/agent-state.ts';
export { parseDurableState } from '../state/durable-state.ts';
export type { Loaded, StateDirectory } from '../state/load.ts';
export type { InForce, Persist } from '../state/persist.ts';
export { type FileVerifier, openTokenFiles, type TokenFile, type TokenFiles } from './adapters/file-verifier.ts';

export type Ticked = ReturnType<typeof tick>;
export type LogLevel = NonNullable<Parameters<typeof run>[0]['logLevel']>;
export type AgentFlags = Parameters<typeof readGiven>[0];

/** Today's options, or those of an earlier release. */
export type AnyOptions<Options> = Omit<Options, 'hub' | 'reload'> & {
  readonly hub?: string | readonly string[] | undefined;
  readonly enrol?: string;
  readonly life?: number;
  readonly sinks?: readonly Omit<TokenFileConfig, 'variable'>[] | undefined;
  readonly reload?: () => Promise<AnyOptions<Options>>;
};

export const runAgent = acceptingOldOptions(run);
export const runAgentProcess = acceptingOldOptions(runProcess);
export const examineAgent = acceptingOldOptions(control.examineAgent);
export const readGiven = acceptingOldOptions(read);

export const describeAgent = (...args: Parameters<typeof describe>) => withOldFields.agentStatus(describe(...args));
export const readAgentStatus = async (...args: Parameters<typeof control.readAgentStatus>) =>
  withOldFields.agentStatus(await control.readAgentStatus(...args));
export const probeAgent = async (...args: Parameters<typeof control.probeAgent>) =>
  withOldFields.probe(await control.probeAgent(...args));

function acceptingOldOptions<Options, Rest extends unknown[], Result>(
  current: (options: Options, ...rest: Rest) => Result,
): (options: AnyOptions<Options>, ...rest: Rest) => Result {
  return (options, ...rest) => current(translate(options), ...rest);
}

function translate<Options>({ hub, enrol, life, sinks, reload, ...rest }: AnyOptions<Options>): Options {
  const translated = {
    hub: typeof hub === 'string' ? [hub] : hub,
    join: enrol,
    incarnation: life,
    tokenFiles: sinks?.map((sink) => ({ variable: 'NODE_TOKEN', ...sink })),
    reload: reload && (async () => translate(await reload())),
  };
  return {
    ...Object.fromEntries(Object.entries(translated).filter(([, value]) => value !== undefined)),
    ...rest,
  } as Options;
}
