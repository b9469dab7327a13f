/** The token files of a host that need an operator. */
import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import type { TokenFileProblem } from '@rollcall/protocol';
import type { HubMemory } from '../hub.ts';
import type { HostEntry } from '../registry/registry.ts';
import type { TokenFileReport } from '../secrets/host-reports.ts';

/** Healthy token files pass through these states at a start or during a rotation. */
const normalStates: ReadonlySet<string> = new Set(['unwritten', 'unreloaded', 'token_file_restart_waiting']);

/** For codes of an agent that is newer than the hub. */
const unknownProblem = {
  text: 'The agent reports a problem with a token file.',
  hint: 'Run `rollcall agent status` on the host.',
};

export function hasTokenFileProblem({ reports }: HubMemory, { id, incarnation }: HostEntry): boolean {
  return reports.of(id, incarnation).tokenFiles.some(needsOperator);
}

export function listTokenFileProblems({ reports }: HubMemory, { id, incarnation }: HostEntry): TokenFileProblem[] {
  const { tokenFiles } = reports.of(id, incarnation);
  return tokenFiles.filter(needsOperator).map(({ name, secret, problem: code }) => {
    const { text, hint } = Object.hasOwn(errorTable, code) ? errorTable[code as ErrorCode] : unknownProblem;
    return { name, secret, code, message: text, hint };
  });
}

function needsOperator(file: TokenFileReport): file is TokenFileReport & { readonly problem: string } {
  return file.problem !== null && !normalStates.has(file.problem);
}
