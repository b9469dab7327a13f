/** The drop-in that connects a unit: for the agent, or for systemd if it has a wrapper. One of its comments records what the undo needs. */

import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { type Command, formatCommand, wrapperDropInOf } from '@rollcall/core/internal/units';
import { generatedText, readAgentConfig } from '@rollcall/protocol';
import { type UnitConfig, unitList } from '@rollcall/protocol/internal/units';
import { dropInDirectoryOf } from '../../config/agent-config.ts';
import { toServiceName } from '../../run/read-options.ts';
import { type AgentSetup, tokenFilesOf } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';

export interface UnitRecord {
  /** Of the service. */
  readonly name: string;
  readonly secrets: readonly string[];
  /** The names of its grants, and the paths of its managed files. */
  readonly needs: readonly string[];
  /** Those of them that existed without any unit, and outlast it. */
  readonly keeps: readonly string[];
  readonly ports: readonly number[];
  /** For each port, where the program has moved. */
  readonly to: readonly string[];
}

export interface Connection extends UnitRecord {
  readonly unit: string;
  readonly path: string;
  readonly text: string;
  readonly isWrapped: boolean;
  /** `--restart-unit` has connected it, and no command has named it since. */
  readonly isByFile?: boolean;
}

const UNITS = '/etc/systemd/system';
const RECORD = '# Record: ';

/** `settings` keep what a wrapper would otherwise change. */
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

/** As long as `restart_unit` watches a unit. */
const BY_FILE = { startTimeoutMs: 5_000 };

/** The connection after `--restart-unit` has given these files to the unit. They outlast it. */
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

/** `undefined` if the unit has no other file. */
export function withoutFile(setup: AgentSetup, from: Connection, path: string): Connection | undefined {
  const [files = [], keeps = []] = [from.needs, from.keeps].map((all) => all.filter((one) => one !== path));
  return files.length === 0 ? undefined : plainConnection(setup, { ...configOf(from), files }, { ...from, keeps });
}

export function configOf({ path: file, text }: Connection): UnitConfig {
  return readAgentConfig({ file, text }, {}).units?.[0] as UnitConfig;
}

export function hasFront(connection: Connection): boolean {
  return !connection.isWrapped && configOf(connection).front !== undefined;
}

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

/** Those of these grants and files that a person has set up apart from any unit. */
export function findKept(setup: AgentSetup, needs: readonly string[], connections: readonly Connection[]): string[] {
  return needs.filter((need) => {
    const user = connections.find((one) => one.needs.includes(need));
    return user?.keeps.includes(need) ?? tokenFilesOf(setup).some(({ name, path }) => name === need || path === need);
  });
}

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

/** The grants and files that end with `record`. */
export function unneeded(record: UnitRecord, remaining: readonly UnitRecord[]): string[] {
  return record.needs.filter(
    (one) => !record.keeps.includes(one) && !remaining.some(({ needs }) => needs.includes(one)),
  );
}

/** Throws `config_invalid`, as the agent would. */
export function assertValid(
  { main, stateDir, dropIns }: AgentSetup,
  { path, text }: Pick<Connection, 'path' | 'text'>,
): void {
  readAgentConfig(main, {}, { state: stateDir }, [
    ...dropIns.filter(({ file }) => file !== path),
    { file: path, text },
  ]);
}

/** Only with `--listen` does a grant have the name of the service. */
export function checksToken({ name, needs }: UnitRecord): boolean {
  return needs.includes(name);
}

/** During a change, it has the drop-in to return to. It is empty for none, and systemd ignores it. */
export function provenPathOf(unit: string): string {
  return `${wrapperDropInOf(unit)}.former`;
}
