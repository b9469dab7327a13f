/** Refuses a pause that the agent could not honor. */
import { RollcallError } from '@rollcall/core/errors';
import { citeCommand } from '@rollcall/core/internal/fixes';
import type { Connection } from '../connect/records/connection.ts';
import { unitIdOf } from '../connect/records/unit-names.ts';
import type { Program } from './find-program.ts';

export interface Wrappers {
  readonly connections: readonly Pick<Connection, 'unit' | 'needs' | 'isWrapped'>[];
  /** The paths of the managed files that a running `rollcall run` reads. */
  readonly readFiles: readonly string[];
}

const BY_WRAPPER = 'the program runs under `rollcall run`, which restarts it independently of the agent';

/** Returns the program if a pause stops every write, reload and restart of it. Throws `pause_unsupported` or `pause_unknown`. */
export function requirePausable(name: string, program: Program | undefined, wrappers: Wrappers): Program {
  const { tokenFiles = [], units = [] } = program ?? {};
  const wrapped = wrappers.connections.find(
    ({ unit, needs, isWrapped }) =>
      isWrapped &&
      ((program === undefined ? unit === unitIdOf(name) : units.includes(unit)) ||
        tokenFiles.some((file) => needs.includes(file.path) || needs.includes(file.name))),
  );
  if (wrapped !== undefined)
    throw unsupported(
      `${wrapped.unit} runs under the \`rollcall run\` wrapper, which restarts the program independently of the agent`,
      `To manage the program yourself, run ${citeCommand('service remove', wrapped.unit)}. The unit then restarts without its wrapper.`,
    );
  if (program === undefined) throw new RollcallError('pause_unknown');
  if (tokenFiles.some(({ run, path }) => run !== undefined || wrappers.readFiles.includes(path)))
    throw unsupported(
      BY_WRAPPER,
      'To manage the program yourself, stop `rollcall run`, and start the program without it.',
    );
  const store = tokenFiles.find((one) => one.store !== undefined);
  if (store !== undefined)
    throw unsupported(
      `${store.name} is a secret store, whose readers are not on this host`,
      `To stop its updates, run ${citeCommand('service remove', store.name)}, or delete its entry from the agent's configuration.`,
    );
  return program;
}

function unsupported(cause: string, hint: string): RollcallError {
  return new RollcallError('pause_unsupported', { cause, hint });
}
