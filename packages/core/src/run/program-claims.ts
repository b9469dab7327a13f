/**
 * Encodes how a wrapper (the `rollcall run` process) describes its program to the agent, and how the agent answers.
 * Both use "claims", which are file locks whose offsets carry small messages (see `claims.ts`). The wrapper makes its
 * claims on the "run file" of each of its secrets, the file that exists for these locks.
 */

import type { Claim } from './claims.ts';
import { BUDGET_PATTERN, type Handover, handovers, type ProgramState, programStates } from './programs.ts';
import { type Reencryption, reencryptionStates } from './reencryption.ts';

export interface WrappedProgram {
  /** A random id below `CLAIM_IDS`. It is not the process id, because wrappers in containers can share a process id. */
  readonly id: number;
  /** The name of the service: 1 to 64 lowercase letters, digits and hyphens. */
  readonly service: string;
  readonly budget: string;
  readonly handover: Handover;
  readonly state: ProgramState;
  /**
   * The program's versions of this file's secret, encoded by `holdingOf`. During a restart, these are the previous
   * ones.
   */
  readonly version: number;
  /** How long the last restart took until the program was ready. Before the first one, how long its start took. */
  readonly restartMs: number | undefined;
  /** After a failure or a crash: the exit status, or `NO_ANSWER`. */
  readonly status: number | undefined;
  /** Set if the program has the commands to re-encrypt its data. */
  readonly reencryption?: Reencryption | undefined;
}

const CHARACTERS_PER_CLAIM = 3;
const MAX_RESTART_MS = 2 ** 26 - 1;

/**
 * Returns the claims that describe a program, in the order in which to make them. The service, budget and handover are
 * sent as text, three characters per claim.
 */
export function toProgramClaims(program: WrappedProgram): Claim[] {
  const { id, service, budget, handover, state, version, restartMs = 0, status = 0, reencryption } = program;
  const text = `${service} ${budget} ${handover}.`;
  const pieces = Array.from({ length: Math.ceil(text.length / CHARACTERS_PER_CLAIM) }, (_, at) =>
    text.slice(at * CHARACTERS_PER_CLAIM, (at + 1) * CHARACTERS_PER_CLAIM),
  );
  return [
    ...pieces.map((piece, at): Claim => ({ kind: 'text', id, version: pack(piece), detail: at })),
    { kind: 'measured', id, version: Math.min(Math.ceil(restartMs), MAX_RESTART_MS), detail: status },
    // This must precede `state`, which makes the program known. Otherwise it could briefly seem to lack the commands.
    ...(reencryption ? [toReencryptionClaim(id, reencryption)] : []),
    { kind: 'state', id, version, detail: programStates.indexOf(state) },
  ];
}

function toReencryptionClaim(id: number, { order, state }: Reencryption): Claim {
  return { kind: 'reencrypts', id, version: order, detail: reencryptionStates.indexOf(state) };
}

/**
 * Returns the programs that the claims describe, by id. The value is `undefined` if a program's claims are incomplete
 * or contradictory, as happens while its wrapper is changing them.
 */
export function fromProgramClaims(claims: readonly Claim[]): Map<number, WrappedProgram | undefined> {
  const own = claims.filter(({ kind }) => ['text', 'measured', 'reencrypts', 'state'].includes(kind));
  return new Map([...Map.groupBy(own, ({ id }) => id)].map(([id, all]) => [id, readProgram(id, all)]));
}

function readProgram(id: number, claims: readonly Claim[]): WrappedProgram | undefined {
  const { text = [], measured = [], reencrypts = [], state: states = [] } = Object.groupBy(claims, ({ kind }) => kind);
  const pieces = text.toSorted((a, b) => (a.detail ?? 0) - (b.detail ?? 0));
  const whole = pieces.every(({ detail }, at) => detail === at) ? pieces.map(({ version }) => unpack(version)) : [];
  const [, service, budget = '', handoverName] = /^([a-z0-9-]{1,64}) (\S+) (\w+)\.$/.exec(whole.join('')) ?? [];
  const handover = handovers.find((known) => known === handoverName);
  const [measuredClaim] = measured;
  const [stateClaim] = states;
  const state = programStates[stateClaim?.detail ?? -1];
  if ([measured, reencrypts, states].some(({ length }) => length > 1) || !BUDGET_PATTERN.test(budget)) return undefined;
  if (!service || !handover || !measuredClaim || !stateClaim || !state) return undefined;
  const restartMs = measuredClaim.version || undefined;
  const status = measuredClaim.detail || undefined;
  const [reencryption] = reencrypts.map(({ version: order, detail = 0 }) => ({
    order,
    state: reencryptionStates[detail] ?? 'idle',
  }));
  return {
    id,
    service,
    budget,
    handover,
    state,
    version: stateClaim.version,
    restartMs,
    status,
    ...(reencryption && { reencryption }),
  };
}

function pack(piece: string): number {
  return piece.split('').reduce((packed, character) => packed * 256 + character.charCodeAt(0), 0);
}

function unpack(packed: number): string {
  return packed === 0 ? '' : unpack(Math.floor(packed / 256)) + String.fromCharCode(packed % 256);
}

/**
 * The `version` of the `tracks` claim of an agent that grants restart slots. Earlier agents claim 0, and grant none.
 */
export const GRANTS_TURNS = 1;

export interface AgentAnswer {
  /**
   * `none`: no agent is running, so nothing can change. `earlier`: the agent is too old to grant restart slots, and the
   * hub paces the switch instead. `current`: the agent grants restart slots.
   */
  readonly agent: 'none' | 'earlier' | 'current';
  /** Whether the program has a restart slot, and may restart now. */
  readonly hasTurn: boolean;
  /** Whether the agent has seen on each run file how the program exited, so that the wrapper may exit too. */
  readonly isNoted: boolean;
}

/** Returns the agent's answer to the program `id`. Pass the claims of all the program's run files together. */
export function readAgentAnswer(claims: readonly Claim[], id: number): AgentAnswer {
  const tracked = claims.filter(({ kind }) => kind === 'tracks');
  const [tracks] = tracked;
  const count = (kind: Claim['kind']): number =>
    claims.filter((claim) => claim.kind === kind && claim.id === id).length;
  return {
    agent: tracks === undefined ? 'none' : tracks.version === GRANTS_TURNS ? 'current' : 'earlier',
    hasTurn: count('turn') > 0,
    isNoted: count('noted') >= Math.max(1, tracked.length),
  };
}

/**
 * Returns the number of the agent's instruction to re-encrypt for the program `id`, or `undefined` if there is none.
 */
export function readOrder(claims: readonly Claim[], id: number): number | undefined {
  return claims.find((claim) => claim.kind === 'order' && claim.id === id)?.version;
}
