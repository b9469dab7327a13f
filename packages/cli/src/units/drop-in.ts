/** The drop-in that wraps a unit. One of its comments records what the undo needs. */
import { RollcallError } from '@rollcall/core/errors';
import { type Command, formatCommand } from '@rollcall/core/internal/units';
import type { Context } from '../verb.ts';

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
  readonly text: string;
}

const UNITS = '/etc/systemd/system';
const RECORD = '# Record: ';

/** systemd applies drop-ins in the order of their names, and this one must follow override.conf. */
export function dropInPathOf(unit: string): string {
  return `${UNITS}/${unit}.d/zz-rollcall.conf`;
}

export function formatSettings(commands: readonly Command[]): string[] {
  return ['[Service]', 'ExecStart=', ...commands.map((command) => `ExecStart=${formatCommand(command)}`)];
}

export function formatDropIn(unit: string, record: UnitRecord, commands: readonly Command[]): string {
  return [
    '# Written by `rollcall service connect`. Repeat that command after you change ExecStart in the unit.',
    `# To undo it: rollcall service remove ${unit}`,
    RECORD + JSON.stringify(record),
    ...formatSettings(commands),
    '',
  ].join('\n');
}

export async function readConnections({ io }: Context): Promise<Connection[]> {
  if (io.configFiles.uid !== 0) return [];
  const connections: Connection[] = [];
  for (const entry of await io.configFiles.list(UNITS)) {
    const unit = entry.slice(0, -'.d'.length);
    const file = entry.endsWith('.service.d') ? await io.configFiles.read(dropInPathOf(unit)) : undefined;
    if (file !== undefined) connections.push({ ...parseRecord(file.path, file.text), unit, text: file.text });
  }
  return connections;
}

function parseRecord(file: string, text: string): UnitRecord {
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
