/**
 * Formats and reads the configuration file that connects a unit. Without a wrapper (`rollcall run`), that file is a
 * drop-in of the agent's configuration, and the agent restarts the unit. With a wrapper, it is a systemd drop-in that
 * replaces `ExecStart`. Both contain a `# Record:` comment with the JSON that is needed to undo the connection.
 *
 * A unit depends on managed files, in which the agent replaces the secret, and with a wrapper also on grants, which let
 * its user read a secret.
 */

import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { type Command, formatCommand, wrapperDropInOf } from '@rollcall/core/internal/units';
import { generatedText, readAgentConfig } from '@rollcall/protocol';
import { type UnitConfig, unitList } from '@rollcall/protocol/internal/units';
import { dropInDirectoryOf } from '../../config/agent-config.ts';
import { toServiceName } from '../../run/read-options.ts';
import { type AgentSetup, tokenFilesOf } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';

/** The contents of the `# Record:` comment. */
export interface UnitRecord {
  /** The name of the service that the unit is an instance of. */
  readonly name: string;
  readonly secrets: readonly string[];
  /** The names of the unit's grants, and the paths of its managed files. */
  readonly needs: readonly string[];
  /** The entries of `needs` that exist independently of any unit, and stay when this unit is disconnected. */
  readonly keeps: readonly string[];
  /** The program's original ports, at which its wrapper listens. Empty without a wrapper. */
  readonly ports: readonly number[];
  /** For each entry of `ports`, the address at which the program listens behind its wrapper. */
  readonly to: readonly string[];
}

/** A unit's record, with the path and text of the drop-in that contains it. */
export interface Connection extends UnitRecord {
  readonly unit: string;
  readonly path: string;
  readonly text: string;
  readonly isWrapped: boolean;
  /** The unit was connected only through `--restart-unit` on a file, and never by its own name. */
  readonly isByFile?: boolean;
}

const UNITS = '/etc/systemd/system';
const RECORD = '# Record: ';

/**
 * Returns the systemd drop-in that starts the unit with `commands`. `settings` are additional `[Service]` lines, which
 * preserve behavior that the wrapper would otherwise change. Writes nothing.
 */
export function wrappedConnection(
  unit: string,
  record: UnitRecord,
  commands: readonly Command[],
  settings: readonly string[],
): Connection {
  const lines = [
    '# Written by `rollcall service connect`. Repeat that command after you change ExecStart in the unit.',
    `# To undo it: rollcall service remove ${unit}`,
    RECORD + JSON.stringify(record),
    '[Service]',
    'ExecStart=',
    ...commands.map((command) => `ExecStart=${formatCommand(command)}`),
    ...settings,
  ];
  return { ...record, unit, path: wrapperDropInOf(unit), text: `${lines.join('\n')}\n`, isWrapped: true };
}

/** Returns the agent drop-in for a unit without a wrapper. Writes nothing. */
export function plainConnection(
  { main }: AgentSetup,
  config: UnitConfig,
  { secrets, keeps }: Pick<UnitRecord, 'secrets' | 'keeps'>,
): Connection {
  const { unit, name = '', files, startTimeoutMs, drainTimeoutMs } = config;
  const record: UnitRecord = { name, secrets, needs: files, keeps, ports: [], to: [] };
  const values: Readonly<Record<string, unknown>> = {
    ...config,
    startTimeoutMs: startTimeoutMs && `${startTimeoutMs}ms`,
    drainTimeoutMs: drainTimeoutMs && `${drainTimeoutMs}ms`,
  };
  const lines = Object.entries(unitList.items)
    .filter(([field]) => values[field] !== undefined)
    .map(([field, { key }], at) => `  ${at === 0 ? '-' : ' '} ${key}: ${JSON.stringify(values[field])}`);
  const file = `unit-${toServiceName(unit).slice(0, 40)}-${hash('sha256', unit).slice(0, 8)}.yaml`;
  const text = generatedText(RECORD + JSON.stringify(record), 'units:', lines);
  return {
    ...record,
    unit,
    path: `${dropInDirectoryOf(main.file)}/${file}`,
    text,
    isWrapped: false,
    isByFile: name === '',
  };
}

/**
 * The settings of a unit connected by `--restart-unit`. It is watched for as long as with the setting `restart_unit`.
 */
const BY_FILE = { startTimeoutMs: 5_000 };

/**
 * Returns the unit's connection with the files that `--restart-unit` adds, or a new connection if `from` is
 * `undefined`. These files stay managed when the unit is disconnected.
 */
export function withMoreFiles(
  setup: AgentSetup,
  unit: string,
  from: Connection | undefined,
  added: readonly { readonly path: string; readonly secrets: readonly string[] }[],
): Connection {
  const join = (old: readonly string[] = [], more: readonly string[]): string[] =>
    [...new Set([...old, ...more])].sort();
  const paths = added.map(({ path }) => path);
  const config = { ...(from ? configOf(from) : { unit, ...BY_FILE }), files: join(from?.needs, paths) };
  const secrets = join(
    from?.secrets,
    added.flatMap((file) => file.secrets),
  );
  return plainConnection(setup, config, { secrets, keeps: join(from?.keeps, paths) });
}

/** Returns the connection without this file, or `undefined` if the unit has no other file. */
export function withoutFile(setup: AgentSetup, from: Connection, path: string): Connection | undefined {
  const [files = [], keeps = []] = [from.needs, from.keeps].map((all) => all.filter((one) => one !== path));
  return files.length === 0 ? undefined : plainConnection(setup, { ...configOf(from), files }, { ...from, keeps });
}

/** Parses the agent's settings for the unit. The connection must not have a wrapper. */
export function configOf({ path: file, text }: Connection): UnitConfig {
  return readAgentConfig({ file, text }, {}).units?.[0] as UnitConfig;
}

/** Whether the unit has a front, the proxy that receives the connections for its port. */
export function hasFront(connection: Connection): boolean {
  return !connection.isWrapped && configOf(connection).front !== undefined;
}

/**
 * Returns all connected units on this host, or an empty list unless the command runs as root. Throws `malformed_file`
 * for a damaged record.
 */
export async function readConnections({ io }: Context, { dropIns }: AgentSetup): Promise<Connection[]> {
  if (io.configFiles.uid !== 0) return [];
  const connections: Connection[] = [];
  for (const entry of await io.configFiles.list(UNITS)) {
    const unit = entry.slice(0, -'.d'.length);
    const { path, text } = (entry.endsWith('.service.d') && (await io.configFiles.read(wrapperDropInOf(unit)))) || {};
    if (path && text !== undefined) connections.push({ ...parseRecord(path, text), unit, path, text, isWrapped: true });
  }
  for (const { file: path, text } of dropIns.filter((source) => source.text.includes(RECORD))) {
    const [config] = readAgentConfig({ file: path, text }, {}).units ?? [];
    const isByFile = config?.name === undefined;
    if (config)
      connections.push({ ...parseRecord(path, text), unit: config.unit, path, text, isWrapped: false, isByFile });
  }
  return connections;
}

/** Returns the grants and files in `needs` that an operator has set up independently of any unit. */
export function findKept(setup: AgentSetup, needs: readonly string[], connections: readonly Connection[]): string[] {
  return needs.filter((need) => {
    const user = connections.find((one) => one.needs.includes(need));
    return user?.keeps.includes(need) ?? tokenFilesOf(setup).some(({ name, path }) => name === need || path === need);
  });
}

/** Parses the `# Record:` comment of a drop-in. Throws `malformed_file` if it is missing or damaged. */
export function parseRecord(file: string, text: string): UnitRecord {
  try {
    const record = JSON.parse(text.split(RECORD)[1]?.split('\n')[0] ?? '') as UnitRecord;
    if ([record.secrets, record.needs, record.keeps, record.ports, record.to].every(Array.isArray)) return record;
  } catch {
    // The error below names the file.
  }
  const hint = 'Delete the file, run `systemctl daemon-reload`, and connect the unit again.';
  throw new RollcallError('malformed_file', { reason: 'its record is damaged', file, hint });
}

/** Returns the grants and files of `record` that it does not keep, and that no unit in `remaining` needs. */
export function unneeded(record: UnitRecord, remaining: readonly UnitRecord[]): string[] {
  return record.needs.filter(
    (one) => !record.keeps.includes(one) && !remaining.some(({ needs }) => needs.includes(one)),
  );
}

/** Throws `config_invalid` if the agent would reject its configuration with this drop-in. */
export function assertValid(
  { main, stateDir, dropIns }: AgentSetup,
  { path, text }: Pick<Connection, 'path' | 'text'>,
): void {
  readAgentConfig(main, {}, { state: stateDir }, [
    ...dropIns.filter(({ file }) => file !== path),
    { file: path, text },
  ]);
}

/**
 * Whether the unit's wrapper checks the token of incoming requests (`--listen`). Only then does the unit have a grant
 * with the name of its service.
 */
export function checksToken({ name, needs }: UnitRecord): boolean {
  return needs.includes(name);
}

/**
 * Returns the path of the file that stores the last working wrapper drop-in during a change, for the rollback. The file
 * is empty if the unit had no such drop-in. systemd ignores it because of its suffix.
 */
export function provenPathOf(unit: string): string {
  return `${wrapperDropInOf(unit)}.former`;
}
