/** Reads the settings of the systemd unit whose own command is this wrapper. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { type Properties, parseProperties, serviceSettingsOf } from '@rollcall/core/internal/units';
import {
  findUnit,
  propertiesFromSettings,
  settingsFrom,
  UNIT_PROPERTIES,
  type UnitSettings,
} from '../../supervisor/unit-settings.ts';
import { attempt } from '../files/usable-files.ts';
import { say } from '../system/log.ts';

const ASK_MS = 5_000;
/** The first has the highest priority. */
const UNIT_FOLDERS = [
  '/etc/systemd/system.control',
  '/run/systemd/transient',
  '/etc/systemd/system',
  '/run/systemd/system',
  '/run/systemd/generator',
  '/usr/local/lib/systemd/system',
  '/usr/lib/systemd/system',
  '/lib/systemd/system',
];

/** `undefined` outside a unit, and for a wrapper that another process of a unit has started, such as cron or sshd. */
export function readOwnUnit(): UnitSettings | undefined {
  // systemd sets the second variable since version 248.
  const { INVOCATION_ID: invocation, SYSTEMD_EXEC_PID: startedPid } = process.env;
  if (invocation === undefined || (startedPid ?? `${process.pid}`) !== `${process.pid}`) return undefined;
  const unit = findUnit(read('/proc/self/cgroup') ?? '');
  if (unit === undefined) return undefined;
  const shown = askSystemd(unit.name, unit.isOfUser);
  if (shown['InvocationID'] === invocation)
    return (startedPid ?? shown['MainPID']) === `${process.pid}` ? settingsFrom(shown) : undefined;
  if (startedPid === undefined) return undefined;
  const fromFiles = unit.isOfUser ? undefined : readUnitFiles(unit.name);
  if (fromFiles === undefined)
    say(`cannot read the settings of ${unit.name}, so its KillSignal, TimeoutStopSec and KillMode may not apply`);
  return fromFiles && settingsFrom(fromFiles);
}

function askSystemd(name: string, isOfUser: boolean): Properties {
  const args = [isOfUser ? '--user' : '--system', 'show', `--property=${UNIT_PROPERTIES.join()}`, '--', name];
  const env = { PATH: '/usr/bin:/bin', XDG_RUNTIME_DIR: process.env['XDG_RUNTIME_DIR'] };
  const { status, stdout } = spawnSync('systemctl', args, { env, encoding: 'utf8', timeout: ASK_MS });
  return parseProperties(status === 0 ? stdout : '');
}

/** For a unit that cannot reach systemd: its sandbox forbids that, or its user needs D-Bus and the host has none. */
function readUnitFiles(name: string): Properties | undefined {
  const names = [...new Set([name, name.replace(/@.*\./, '@.')])];
  const list = (folder: string): string[] => attempt(() => readdirSync(folder)) ?? [];
  const [main] = names.flatMap((one) =>
    UNIT_FOLDERS.flatMap((folder) => (list(folder).includes(one) ? `${folder}/${one}` : [])),
  );
  if (main === undefined) return undefined;
  const dropIns = new Map<string, string>();
  for (const folder of [...names, 'service'].flatMap((one) => UNIT_FOLDERS.map((parent) => `${parent}/${one}.d`)))
    for (const file of list(folder))
      if (file.endsWith('.conf') && !dropIns.has(file)) dropIns.set(file, `${folder}/${file}`);
  const texts = [main, ...[...dropIns.keys()].sort().map((file) => dropIns.get(file) ?? '')].map(read);
  if (texts.includes(undefined)) return undefined;
  return propertiesFromSettings(texts.flatMap((text = '') => serviceSettingsOf(text)));
}

function read(path: string): string | undefined {
  return attempt(() => readFileSync(path, 'utf8'));
}
