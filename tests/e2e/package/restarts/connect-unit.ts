/** Sets up connected units, and units that systemd restarts together with them. */
import { expect } from 'vitest';
import { Program } from './program.ts';
import { Secret } from './secret.ts';
import { startUnit, type UnitOptions } from './start-unit.ts';

/** Starts the program as a unit, and connects it with `flags`. Its events begin afterwards. */
export async function connectUnit(program: Program, flags = '', options: UnitOptions = {}): Promise<void> {
  await startUnit(program, options);
  await connect(program, flags);
}

/**
 * Does the same, but first starts a unit that has `dependency`, such as `Requires`, on the program. Expects that the
 * command's plan lists that unit, and returns it. Rollcall does not know its token. `tiedService` contains further
 * lines for its section `[Service]`.
 */
export async function connectGroup(
  program: Program,
  dependency: string,
  flags = '',
  options: UnitOptions & { readonly tiedService?: readonly string[] } = {},
): Promise<Program> {
  const { host, name } = program;
  const tied = new Program(host, new Secret(host, `${name}-tied`));
  await startUnit(program, options);
  const unit = [`${dependency}=${name}.service`, `After=${name}.service`];
  await startUnit(tied, { unit, service: options.tiedService ?? [] });
  expect(await connect(program, flags)).toContain(`${tied.name}.service`);
  await tied.waitUntilServing('old');
  tied.reset(tied.oldToken);
  return tied;
}

/** Returns the output of `service connect`. */
async function connect(program: Program, flags: string): Promise<string> {
  // A shorter timeout than the default lets the first rotation begin earlier.
  const output = await program.host.connect(`${program.name} ${flags} --start-timeout 11s`);
  await program.waitUntilServing('old');
  program.reset(program.oldToken);
  return output;
}
