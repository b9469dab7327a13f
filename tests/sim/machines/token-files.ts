/** Models of what an agent finds on its host: token files that follow their assignment at once, and a scan without copies. */
import type { AgentState, runLoop } from '@rollcall/agent';
import { SecretBytes } from '@rollcall/core/keys';

type Port<Name extends 'tokenFiles' | 'scan'> = ReturnType<NonNullable<Parameters<typeof runLoop>[0][Name]>>;

/** Like a real agent, reports each configured file even before it has the token. */
export function tokenFilesOf({ durable }: AgentState, secrets: readonly string[]): Port<'tokenFiles'> {
  return secrets.map((secret) => {
    const file = { name: secret, secret, path: `/run/${secret}`, checksTokens: false, gaps: [] };
    const held = durable.assignments.get(secret);
    const live = held?.accept.find(({ version }) => version === held.send)?.value;
    if (held === undefined || !(live instanceof SecretBytes))
      return { ...file, state: 'unwritten', version: null, revision: null, live: null };
    return { ...file, state: 'reloaded', version: held.send, revision: held.revision, live };
  });
}

/**
 * The hub ignores a service until its host is assigned the token, so until the next report it knows only the service's file.
 * A written file is left out, because it would block a rotation in place of the probes that are under test.
 */
export function unwrittenFilesOf(agent: AgentState, secret: string): Port<'tokenFiles'> {
  return tokenFilesOf(agent, [secret]).filter(({ state }) => state === 'unwritten');
}

/** Agents of earlier releases do not state what their scan has covered. */
export function scanOf(state: AgentState | undefined, statesCoverage: boolean): Port<'scan'> {
  const found = { id: state?.lastAnswer?.scan ?? 0, copies: [], more: 0, unread: 0, skipped: [], isComplete: true };
  const covered = { paths: ['/etc'], encodings: ['plain'], files: 1, processes: 1 };
  return statesCoverage ? { ...found, gaps: [], covered } : found;
}
