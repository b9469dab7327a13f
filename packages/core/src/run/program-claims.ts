/** How a wrapper describes its program in claims, on the run file of each of its secrets, and how the agent answers. */

import type { Claim } from './claims.ts';
import { BUDGET_PATTERN, type Handover, handovers, type ProgramState, programStates } from './programs.ts';
import { type Reencryption, reencryptionStates } from './reencryption.ts';

export interface WrappedProgram {
  /** Random, because wrappers in containers can have the same process id. Below `CLAIM_IDS`. */
  readonly id: number;
  /** 1 to 64 characters of a-z 0-9 - */
  readonly service: string;
  readonly budget: string;
  readonly handover: Handover;
  readonly state: ProgramState;
  /** Its holding of this run file's secret. During a restart, the previous one. */
  readonly version: number;
  /** How long the last restart took until the program was ready. Before the first one, how long its start took. */
  readonly restartMs: number | undefined;
  /** After a failure or a crash: the exit status, or `NO_ANSWER`. */
  readonly status: number | undefined;
  /** Set if it has the commands to re-encrypt. */
  readonly reencryption?: Reencryption | undefined;
}

const CHARACTERS_PER_CLAIM = 3;
const MAX_RESTART_MS = 2 ** 26 - 1;

export function toProgramClaims(program: WrappedProgram): Claim[] {
  const { id, service, budget, handover, state, version, restartMs = 0, status = 0, reencryption } = program;
  const text = `${service} ${budget} ${handover}.`;
  const pieces = Array.from({ length: Math.ceil(text.length / CHARACTERS_PER_CLAIM) }, (_, at) =>
    text.slice(at * CHARACTERS_PER_CLAIM, (at + 1) * CHARACTERS_PER_CLAIM),
  );
  return [
    ...pieces.map((piece, at): Claim => ({ kind: 'text', id, version: pack(piece), detail: at })),
    { kind: 'measured', id, version: Math.min(Math.ceil(restartMs), MAX_RESTART_MS), detail: status },
    // Before the state, which makes the program known. Otherwise it could seem to lack the commands.
    ...(reencryption ? [toReencryptionClaim(id, reencryption)] : []),
    { kind: 'state', id, version, detail: programStates.indexOf(state) },
  ];
}

function toReencryptionClaim(id: number, { order, state }: Reencryption): Claim {
  return { kind: 'reencrypts', id, version: order, detail: reencryptionStates.indexOf(state) };
}

/** By id. `undefined` for a wrapper that was just changing its claims. */
export function fromProgramClaims(claims: readonly Claim[]): Map<number, WrappedProgram | undefined> {
  const own = claims.filter(({ kind }) => ['text', 'measured', 'reencrypts', 'state'].includes(kind));
  return new Map([...Map.groupBy(own, ({ id }) => id)].map(([id, all]) => [id, readProgram(id, all)]));
}

function readProgram(id: number, claims: readonly Claim[]): WrappedProgram | undefined {
  const { text = [], measured = [], reencrypts = [], state: states = [] } = Object.groupBy(claims, ({ kind }) => kind);
  const pieces = text.toSorted((a, b) => (a.detail ?? 0) - (b.detail ?? 0));
  const whole = pieces.every(({ detail }, at) => detail === at) ? pieces.map(({ version }) => unpack(version)) : [];
  const [, service, budget = '', way] = /^([a-z0-9-]{1,64}) (\S+) (\w+)\.$/.exec(whole.join('')) ?? [];
  const handover = handovers.find((known) => known === way);
  const [numbers] = measured;
  const [now] = states;
  const state = programStates[now?.detail ?? -1];
  if ([measured, reencrypts, states].some(({ length }) => length > 1) || !BUDGET_PATTERN.test(budget)) return undefined;
  if (!service || !handover || !numbers || !now || !state) return undefined;
  const restartMs = numbers.version || undefined;
  const status = numbers.detail || undefined;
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
    version: now.version,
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

/** The `version` of an agent's `tracks` claim. Earlier agents claim 0, and grant no turns. */
export const GRANTS_TURNS = 1;

export interface AgentAnswer {
  /** `none`: no agent is running, so nothing can change. `earlier`: it grants no turns, and the hub paces the switch. */
  readonly agent: 'none' | 'earlier' | 'current';
  /** The program may restart now. */
  readonly hasTurn: boolean;
  /** The agent has seen on each run file how the program ended, so the wrapper may exit. */
  readonly isNoted: boolean;
}

/** The agent answers on each run file of a program. Pass the claims of all of them. */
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

/** The order to re-encrypt that the program `id` has on this run file, if any. */
export function readOrder(claims: readonly Claim[], id: number): number | undefined {
  return claims.find((claim) => claim.kind === 'order' && claim.id === id)?.version;
}
