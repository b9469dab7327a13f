/** What a search asks the host about its units and packages. */

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Account } from '@rollcall/core/internal/units';
import { attempt } from '@rollcall/run/internal/run-files';
import { hasUnit, type Package } from '../../scan/packages.ts';
import type { RunningProcess } from '../../scan/process-owners.ts';
import { readProcess, readVariables } from '../system/read-proc.ts';
import { findAccount } from '../system/user-accounts.ts';

export interface System {
  readonly hasSystemd: () => boolean;
  readonly readProcess: (pid: number) => RunningProcess;
  /** Returns the variables of a process, as NAME=VALUE. */
  readonly readVariables: (pid: number) => readonly string[];
  /** Takes the name or the id of a user. */
  readonly findAccount: (user: string) => Account | undefined;
  /** At least those with a unit or an init script. */
  readonly listPackages: () => readonly Package[];
  /** In the order of precedence. */
  readonly unitDirectories: readonly string[];
  readonly webRoots: readonly string[];
}

export const thisSystem: System = {
  hasSystemd: () => existsSync('/run/systemd/system'),
  readProcess,
  readVariables,
  findAccount,
  listPackages: () => [...listDebs(), ...listRpms()].filter(hasUnit).map((listing) => listing.split('\n')),
  unitDirectories: [
    ...['/etc', '/run', '/usr/local/lib', '/usr/lib', '/lib'].map((top) => `${top}/systemd/system`),
    '/run/systemd/generator',
    '/run/systemd/generator.late',
  ],
  webRoots: ['/var/www', '/usr/share/nginx/html'],
};

const DPKG_LISTS = '/var/lib/dpkg/info';

function listDebs(): string[] {
  const names = (attempt(() => readdirSync(DPKG_LISTS)) ?? []).filter((name) => name.endsWith('.list'));
  return names.flatMap((name) => [attempt(() => readFileSync(join(DPKG_LISTS, name), 'utf8')) ?? ''].filter(hasUnit));
}

/** An empty line ends each package. Without rpm, there is no output. */
function listRpms(): string[] {
  const { stdout } = spawnSync('/usr/bin/rpm', ['--query', '--all', '--queryformat', '[%{FILENAMES}\\n]\\n'], {
    encoding: 'utf8',
    env: {},
    timeout: 30_000,
    maxBuffer: 128 * 2 ** 20,
  });
  return stdout?.split('\n\n') ?? [];
}
