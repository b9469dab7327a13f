/** Reads the state of the wrappers on this host: what they claim, and whether their drop-ins are proven. */

import { type Claim, fromProgramClaims, type ProgramState } from '@rollcall/core/internal/run';
import { type AgentSetup, tokenFilesOf } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { provenPathOf } from '../records/connection.ts';

/** A wrapper says `up` once its program has become ready and has stayed up. */
export async function readWrapperStates(setup: AgentSetup, name: string): Promise<ProgramState[]> {
  const programs = [...(await readRunClaims(setup)).values()].flatMap((claims) => [
    ...fromProgramClaims(claims).values(),
  ]);
  return programs.flatMap((one) => (one?.service === name ? one.state : []));
}

/** By the name of the grant. */
export async function readRunClaims(setup: AgentSetup): Promise<Map<string, readonly Claim[]>> {
  const { attempt, readClaims } = await import('@rollcall/run/internal/run-files');
  const grants = tokenFilesOf(setup).filter(({ run }) => run !== undefined);
  return new Map(grants.map(({ name, path }) => [name, attempt(() => readClaims(path)) ?? []]));
}

/** Whether a command was killed before it had proven or undone the drop-in of a wrapper. */
export async function isUnproven({ io }: Context, unit: string): Promise<boolean> {
  return (await io.configFiles.read(provenPathOf(unit))) !== undefined;
}
