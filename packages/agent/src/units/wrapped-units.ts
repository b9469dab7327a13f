/** Adds to each wrapped program the settings of its unit that the wrapper's restart leaves out, for the plan of a rotation. */
import type { ProgramReport } from '@rollcall/protocol';
import type { TokenFileState } from '../state/token-file-state.ts';

/** By the name of the service. Only units that have such settings. */
export type ListUnhonored = () => Promise<ReadonlyMap<string, NonNullable<ProgramReport['unhonored']>>>;

/** A unit's settings apply from its start, which gives it a new wrapper. So they are read only when the wrappers change. */
export function withUnhonored(list: ListUnhonored): (states: readonly TokenFileState[]) => readonly TokenFileState[] {
  let known: Awaited<ReturnType<ListUnhonored>> = new Map();
  let wrappers = '';
  const add = (program: ProgramReport): ProgramReport => {
    const unhonored = known.get(program.service);
    return unhonored === undefined ? program : { ...program, unhonored };
  };
  return (states) => {
    const ids = states.flatMap(({ isRun, programs = [] }) => (isRun ? programs.map(({ id }) => id) : [])).join();
    if (ids !== '' && ids !== wrappers) {
      wrappers = ids;
      list().then(
        (found) => {
          known = found;
        },
        () => undefined,
      );
    }
    if (known.size === 0) return states;
    return states.map((state) =>
      state.isRun && state.programs ? { ...state, programs: state.programs.map(add) } : state,
    );
  };
}
