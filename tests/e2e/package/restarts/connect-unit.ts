/** Sets up connected units, and units that systemd restarts together with them. */
import { Program } from './program.ts';
import { Secret } from './secret.ts';
import { startUnit, type UnitOptions } from './start-unit.ts';

/** Starts the program as a unit, and connects it with `flags`. Its events begin afterwards. */
export async function connectUnit(program: Program, flags = '', options: UnitOptions = {}): Promise<void> {
  await startUnit(program, options);
  // A shorter timeout than the default lets the first rotation begin earlier.
  await program.host.run(`rollcall service connect ${program.name} ${flags} --start-timeout 11s --yes`);
  await program.waitUntilServing('old');
  program.reset(program.oldToken);
}

/** Starts a unit that has `dependency`, such as `Requires`, on the program. Rollcall knows neither that unit nor its token. */
export async function startTiedUnit({ host, name }: Program, dependency: string): Promise<Program> {
  const tied = new Program(host, new Secret(host, `${name}-tied`));
  await startUnit(tied, { unit: [`${dependency}=${name}.service`, `After=${name}.service`] });
  tied.reset(tied.oldToken);
  return tied;
}
