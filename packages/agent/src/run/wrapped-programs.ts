/**
 * Relays between the hub and the daemons that `rollcall run` (the wrapper) has started with one token file.
 * `watch-runs.ts` keeps one instance for each such file.
 *
 * Wrappers describe their programs in claims, which are locks on a run file that encode a message. This class turns
 * those claims into reports for the hub, and turns the hub's restart slots (permissions to restart, called `turns` in
 * the protocol) into the agent's own claims.
 */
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
  /**
   * The ids of the programs that have a restart slot. `ungranted` means that the hub is an older release, which grants
   * no slots and switches one host at a time instead. Every program may then restart.
   */
  readonly turns: readonly string[] | 'ungranted';
  /**
   * Set after a deadline has passed: the versions that are still accepted. A program that uses another version may
   * restart without a slot.
   */
  readonly onlyAccepts?: readonly number[] | undefined;
}

/**
 * How many accepted heartbeats must pass before an exited program is forgotten. The first one that the hub accepts
 * after the exit may have been sent before it.
 */
const REPORTS_OF_AN_END = 2;

/** The last known state of each wrapped daemon of one token file. */
export class WrappedPrograms {
  grants: Grants = { turns: [] };
  /** The program that may re-encrypt its data now, and the number of the hub's instruction to do so. */
  ordered: { readonly program: string; readonly order: number } | undefined;
  readonly #programs = new Map<number, WrappedProgram>();
  /** For each program whose wrapper has claimed a final state and exited: how many heartbeats must still report it. */
  readonly #ended = new Map<number, number>();
  /** The ids of the programs in the latest claims. */
  #present: ReadonlySet<number> = new Set();
  /** Whether some wrapper restarts its program without waiting for a restart slot. */
  #skipsTurns = false;

  /**
   * Updates the programs from the current claims. A program that has disappeared is forgotten, unless its exit must
   * still be reported.
   */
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

  /**
   * Returns the claims with which the agent answers: that it tracks this file, which programs may restart (`turn`),
   * whose exit it has seen (`noted`), and which program may re-encrypt (`order`).
   */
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

  /**
   * Returns the reports for the hub. `wanted` is the version that a new process would receive, as encoded by
   * `holdingOf`. `isWaiting` means that a running or starting program uses another version and has no restart slot yet.
   */
  report(wanted: number | null): { programs: ProgramReport[]; skipsTurns?: true; isWaiting: boolean } {
    const programs = [...this.#programs.values()]
      .slice(0, limits.programsPerTokenFile)
      .map((program): ProgramReport => {
        const { service, state, handover, budget, restartMs, status, reencryption } = program;
        const isBehind = program.version !== wanted && !hasEnded(state);
        // Once it has a slot, the wrapper may begin the restart at any moment, so report it as restarting.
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

  /** Returns whether no program is known, running or exited. */
  isEmpty(): boolean {
    return this.#programs.size === 0;
  }

  /** Returns whether the hub may not yet know of some program's exit. */
  hasUnreportedEnd(): boolean {
    return this.#ended.size > 0;
  }

  /**
   * Records that the hub has accepted a heartbeat that listed these programs, and forgets exits that were reported
   * often enough.
   */
  reported(): void {
    for (const [id, left] of this.#ended) {
      if (left > 1) this.#ended.set(id, left - 1);
      else for (const all of [this.#ended, this.#programs]) all.delete(id);
    }
  }

  /** Returns whether the program may restart now. */
  #hasTurn(program: WrappedProgram): boolean {
    const { turns, onlyAccepts } = this.grants;
    const isOverdue = onlyAccepts !== undefined && !holdsOnly(program.version, onlyAccepts);
    return turns === 'ungranted' || turns.includes(idOf(program)) || isOverdue;
  }
}

function idOf({ id }: WrappedProgram): string {
  return `run-${id}`;
}
