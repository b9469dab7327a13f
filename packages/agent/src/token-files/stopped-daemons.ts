/**
 * Records on disk which `restart_unit` units were running a daemon when the agent restarted them. `run-reload.ts` reads
 * and updates these records.
 *
 * After a failed restart, the unit is not running, and so looks like a job. Without the record, the next attempt would
 * accept an exit with status 0 as a finished job. The record also survives a restart of the agent.
 */
import { hash } from 'node:crypto';
import { type KeptRecord, keepRecord } from './keep-record.ts';
import type { RecordPorts } from './token-file-record.ts';

interface Daemon {
  /** The agent has stopped what may be a daemon, and no restart has succeeded since, so any exit is a failure. */
  readonly mustStayUp: boolean;
  /** The agent has seen the unit stay up, so the unit is not a job. */
  readonly isDaemon?: boolean;
  /**
   * For a restart that has not succeeded yet: the units that systemd restarts together with this unit, and a digest of
   * the token file versions for that restart.
   */
  readonly group?: { readonly units: readonly string[]; readonly versions: string } | undefined;
}

export type DaemonRecord = KeptRecord<Daemon>;

/**
 * Returns a function that returns the record of a unit. Call the record's `refresh` before reading it. Each unit has
 * its own file in the state directory, because units restart concurrently.
 */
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
