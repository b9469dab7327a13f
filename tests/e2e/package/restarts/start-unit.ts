/** Runs a program as a systemd service. */
import type { Program } from './program.ts';

export interface UnitOptions {
  /** The program opens its file itself, and a reload makes it do so again. Otherwise the file is an `EnvironmentFile`. */
  readonly opensFile?: boolean;
  /** Further lines for the sections `[Unit]` and `[Service]`. */
  readonly unit?: readonly string[];
  readonly service?: readonly string[];
}

/** Writes the program's file and unit, starts the unit, and waits until the program answers. */
export async function startUnit(program: Program, options: UnitOptions = {}): Promise<void> {
  const { opensFile = false, unit = [], service = [] } = options;
  const { host, name, file } = program;
  const lines = [
    '[Unit]',
    ...unit,
    '[Service]',
    // With a notification, the time that Python needs to start on a busy machine does not count as time that it stays up.
    'Type=notify',
    'TimeoutSec=15min',
    ...(opensFile ? [] : [`EnvironmentFile=${file}`]),
    `ExecStart=${program.formatCommand(opensFile ? file : '')}`,
    `ExecReload=${program.formatStep('reload')}`,
    "ExecReload=/bin/sh -c 'kill -HUP $MAINPID'",
    `ExecReload=${program.formatStep('reloaded')}`,
    ...service,
  ];
  program.writeToken(program.secret.first);
  host.write(`/etc/systemd/system/${name}.service`, `${lines.join('\n')}\n`);
  await host.run(`systemctl start ${name}`);
  await program.waitUntilServing('old');
}
