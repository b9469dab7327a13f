/** The daemons of one run file: what their wrappers claim goes to the hub, and the hub's turns go back as claims. */
import {
  type Claim,
  fromProgramClaims,
  GRANTS_TURNS,
  hasEnded,
  holdsOnly,
  NO_ANSWER,
  type WrappedProgram,
} from '@rollcall/core/internal/run';
import { limits } from '@rollcall/core/limits';
import type { ProgramReport } from '@rollcall/protocol';

/** What the hub's last response allows. */
export interface Grants {
  /** Ids of programs. `ungranted`: an earlier hub grants no turns, and switches one host at a time instead. */
  readonly turns: readonly string[] | 'ungranted';
  /** Set after a deadline: the versions that are still accepted. A program with another one needs no turn. */
  readonly onlyAccepts?: readonly number[] | undefined;
}

/** The first heartbeat that the hub accepts after an end may have been sent before it. */
const REPORTS_OF_AN_END = 2;

export class WrappedPrograms {
  grants: Grants = { turns: [] };
  /** The program that may re-encrypt now. */
  ordered: { readonly program: string; readonly order: number } | undefined;
  readonly #programs = new Map<number, WrappedProgram>();
  /** For each program whose wrapper has exited after a last claim: how many heartbeats must still report it. */
  readonly #ended = new Map<number, number>();
  #present: ReadonlySet<number> = new Set();
  #skipsTurns = false;

  read(claims: readonly Claim[]): void {
    const claimed = fromProgramClaims(claims);
    for (const [id, program] of claimed) if (program !== undefined) this.#programs.set(id, program);
    for (const [id, { state }] of this.#programs) {
      if (claimed.has(id) || this.#ended.has(id)) continue;
      if (hasEnded(state) && this.#ended.size < limits.programsPerTokenFile) this.#ended.set(id, REPORTS_OF_AN_END);
      else this.#programs.delete(id);
    }
    this.#present = new Set(claimed.keys());
    const wrappers = new Set(claims.filter(({ kind }) => kind === 'restarts').map(({ id }) => id));
    this.#skipsTurns = wrappers.size > claimed.size;
  }

  /** The claims of the agent. */
  answer(): Claim[] {
    const answers = [...this.#programs.values()].flatMap((program): Claim[] => {
      const kind = hasEnded(program.state) ? 'noted' : this.#hasTurn(program) ? 'turn' : undefined;
      return kind !== undefined && this.#present.has(program.id) ? [{ kind, version: 0, id: program.id }] : [];
    });
    const orders = [...this.#programs.values()].flatMap((program): Claim[] =>
      this.ordered?.program === idOf(program) ? [{ kind: 'order', version: this.ordered.order, id: program.id }] : [],
    );
    return [{ kind: 'tracks', version: GRANTS_TURNS, id: 0 }, ...answers, ...orders];
  }

  /** `wanted` is the holding that a new process would get. */
  report(wanted: number | null): { programs: ProgramReport[]; skipsTurns?: true; isWaiting: boolean } {
    const programs = [...this.#programs.values()]
      .slice(0, limits.programsPerTokenFile)
      .map((program): ProgramReport => {
        const { service, state, handover, budget, restartMs, status, reencryption } = program;
        const isBehind = program.version !== wanted && !hasEnded(state);
        // From here on, the wrapper may begin at any moment.
        const begins = isBehind && state !== 'failed' && this.#hasTurn(program);
        return {
          ...{ id: idOf(program), service, state: begins ? 'restarting' : state, isBehind, handover, budget },
          ...(restartMs !== undefined && { restartMs }),
          ...(reencryption && { reencryption }),
          ...(status !== undefined && {
            cause: status === NO_ANSWER ? 'did not answer in time' : `exited with status ${status}`,
          }),
        };
      });
    const isWaiting = programs.some(({ isBehind, state }) => isBehind && (state === 'up' || state === 'starting'));
    return { programs, isWaiting, ...(this.#skipsTurns && { skipsTurns: true }) };
  }

  isEmpty(): boolean {
    return this.#programs.size === 0;
  }

  hasUnreportedEnd(): boolean {
    return this.#ended.size > 0;
  }

  /** The hub has accepted a heartbeat that named these programs. */
  reported(): void {
    for (const [id, left] of this.#ended) {
      if (left > 1) this.#ended.set(id, left - 1);
      else for (const all of [this.#ended, this.#programs]) all.delete(id);
    }
  }

  #hasTurn(program: WrappedProgram): boolean {
    const { turns, onlyAccepts } = this.grants;
    const isOverdue = onlyAccepts !== undefined && !holdsOnly(program.version, onlyAccepts);
    return turns === 'ungranted' || turns.includes(idOf(program)) || isOverdue;
  }
}

function idOf({ id }: WrappedProgram): string {
  return `run-${id}`;
}
