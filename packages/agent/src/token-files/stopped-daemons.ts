/**
 * Remembers the units whose daemon the agent has stopped, until a restart succeeds. Such a unit is not running before a
 * retry, so its exit with status 0 would otherwise pass for a finished job, also after a restart of the agent.
 */
import { hash } from 'node:crypto';
import { type KeptRecord, keepRecord } from './keep-record.ts';
import type { RecordPorts } from './token-file-record.ts';

interface Daemon {
  readonly mustStayUp: boolean;
  /** The agent has seen it stay up, so it is no job. */
  readonly isDaemon?: boolean;
  /** The units that were tied to it in a restart that has not succeeded yet, and a digest of the versions of that restart. */
  readonly group?: { readonly units: readonly string[]; readonly versions: string } | undefined;
}

export type DaemonRecord = KeptRecord<Daemon>;

/** Each unit has its own file, because units restart side by side. */
export function keepStoppedDaemons(ports: RecordPorts): (unit: string) => DaemonRecord {
  const records = new Map<string, DaemonRecord>();
  return (unit) => {
    const name = `unit-${hash('sha256', unit.replace(/\.service$/, '')).slice(0, 16)}.json`;
    const record =
      records.get(name) ?? keepRecord<Daemon>(ports, name, { mustStayUp: false }, (_stored, changed) => changed);
    records.set(name, record);
    return record;
  };
}
