/**
 * Watches the files of each connected daemon for pending edits: changes, apart from secrets, that the running daemon
 * has not loaded, and that a restart for a rotation would put into effect. A connected daemon is a unit that the agent
 * restarts after replacing a secret in its managed files.
 *
 * `run-units.ts` polls this for each unit. It takes digests of the managed files and of the unit file with its
 * drop-ins, and `pending-edits.ts` evaluates them. The result appears as `pendingEdit` in the heartbeat.
 */
import { hash } from 'node:crypto';
import { type Properties, sourceFilesOf } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import type { ProgramReport } from '@rollcall/protocol';
import type { TokenFileState } from '../state/token-file-state.ts';
import { type KeptRecord, keepRecord } from '../token-files/keep-record.ts';
import type { RecordPorts } from '../token-files/token-file-record.ts';
import { digestUnitFiles, type ReadFile } from './digest-unit-files.ts';
import { type Noted, noteSighting, pendingSince, type Sighting } from './pending-edits.ts';
import type { Reader } from './report-units.ts';
import type { Systemd } from './unit-ports.ts';

export interface EditPorts {
  /**
   * Reads a file, and returns it with its real path. Resolves to `undefined` if the agent cannot read it as a regular
   * file, or if `unit` is a user unit whose user may not read it.
   */
  readonly read: (path: string, unit: string) => Promise<ReadFile | undefined>;
  /** Lists the files with which an operator overrides the unit. systemd lists a new one only after `daemon-reload`. */
  readonly listOverrides: (unit: string) => Promise<readonly string[]>;
  /**
   * Where the digests are stored. This directory must be in memory, because a digest would let an attacker confirm a
   * guess of any other password in the file.
   */
  readonly volatileDirectory: string;
}

interface Ports extends Pick<RecordPorts, 'files' | 'directory'> {
  readonly clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly systemd: Pick<Systemd, 'show'>;
  readonly edits: EditPorts;
}

type Unit = Pick<Reader, 'config' | 'memory' | 'facts'>;

interface Watch {
  /** The record of each file, by the path of a managed file or by `UNIT_FILE`. */
  readonly record: KeptRecord<{ readonly noted: Readonly<Record<string, Noted>> }>;
  /** The unit's properties, cached until the unit restarts or a managed file receives a new revision. */
  shown?: { readonly cacheKey: string; readonly properties: Properties };
  /** The monotonic time at which the files were last read. */
  lookedAtMs?: number;
}

const UNIT_FILE = 'its unit file';
const POLL_MS = 1_000;
/**
 * Drop-ins that never count as pending edits: those of `systemctl set-property`, which take effect immediately, and the
 * drop-in that Rollcall writes for a front.
 */
const APPLIED = /\/system\.control\/|\/rollcall-front\.conf$/;

/** Tracks the pending edits of all connected units. */
export class EditWatch {
  readonly #ports: Ports;
  readonly #watches = new Map<string, Watch>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /**
   * Loads the unit's stored record. Call this before each observation of the unit, so that an agent that has just
   * restarted never reports the unit without its pending edit.
   */
  resume({ config }: Pick<Unit, 'config'>): Promise<void> {
    return this.#watchOf(config.unit).record.refresh();
  }

  /**
   * Reads the unit's files and updates their records. Does nothing unless the unit is a running daemon, and reads at
   * most once a second unless its run or a revision has changed. Call this after each observation of the unit.
   * `managed` contains all managed files of the host.
   */
  async poll(unit: Unit, managed: readonly TokenFileState[]): Promise<void> {
    const { clock, systemd } = this.#ports;
    const { config, memory, facts } = unit;
    if (facts?.hasContainers && facts.settings === undefined) return;
    if (facts?.state !== 'running' || facts.isJob || memory.run === undefined) return;
    const watch = this.#watchOf(config.unit);
    const own = managed.filter(({ path }) => config.files.includes(path));
    const cacheKey = JSON.stringify([facts.invocation, own.map(({ revision }) => revision)]);
    if (cacheKey !== watch.shown?.cacheKey) {
      // A container has no unit file. The Compose driver separately checks the files that are read at its creation.
      const properties = facts.hasContainers ? { InvocationID: facts.invocation } : await systemd.show(config.unit);
      if (properties?.['InvocationID'] !== facts.invocation) return;
      watch.shown = { cacheKey, properties };
    } else if (clock.monotonic() - (watch.lookedAtMs ?? 0) < POLL_MS) return;
    watch.lookedAtMs = clock.monotonic();

    const { noted } = watch.record.get();
    const next = [...(await this.#digestFiles(unit, watch.shown.properties, managed))].flatMap(([name, snapshot]) => {
      const one = snapshot === undefined ? noted[name] : noteSighting(noted[name], snapshot, facts, clock.now());
      return one === undefined ? [] : [[name, one] as const];
    });
    await watch.record.update({ noted: Object.fromEntries(next) });
  }

  /** Returns the oldest edit that the running daemon has not loaded, or `undefined` if there is none. */
  pendingOf({ config, memory }: Omit<Unit, 'facts'>): ProgramReport['pendingEdit'] {
    const edits = Object.entries(this.#watches.get(config.unit)?.record.get().noted ?? {}).flatMap(([file, noted]) => {
      const sinceMs = noted.invocation === memory.run?.invocation ? pendingSince(noted) : undefined;
      return sinceMs === undefined ? [] : { file: file.slice(-limits.placeCharacters), sinceMs: Math.floor(sinceMs) };
    });
    const [oldest] = edits.sort((a, b) => a.sinceMs - b.sinceMs);
    // Only a unit that was connected with `--restart-unit` has no `name`. Its edits cause only a warning.
    return oldest && { unit: config.unit, ...oldest, ...(config.name === undefined && { onlyWarns: true }) };
  }

  /** Returns a snapshot of the unit file and of each managed file, or `undefined` where none could be taken. */
  async #digestFiles(
    { config, memory, facts }: Unit,
    properties: Properties,
    managed: readonly TokenFileState[],
  ): Promise<Map<string, Sighting | undefined>> {
    const { listOverrides } = this.#ports.edits;
    const read = (path: string): Promise<ReadFile | undefined> => this.#ports.edits.read(path, config.unit);
    const named = [...sourceFilesOf(properties), ...(facts?.hasContainers ? [] : await listOverrides(config.unit))];
    const found = await Promise.all([...new Set(named)].filter((path) => path && !APPLIED.test(path)).map(read));
    const byPath = new Map(found.flatMap((file) => (file ? [[file.path, file] as const] : [])));
    const definition = [...byPath.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
    const unitDigest = digestUnitFiles(definition, managed);
    const isUnread = properties['NeedDaemonReload'] === 'yes';
    const sightings = new Map<string, Sighting | undefined>();
    sightings.set(UNIT_FILE, unitDigest && { ...unitDigest, loads: {}, isUnread });
    for (const path of config.files.filter((one) => !byPath.has(one))) {
      const names = managed.filter((one) => one.path === path).map(({ name }) => name);
      if (names.some((name) => facts?.settings?.unmounted.includes(name))) continue;
      const file = names.length === 0 ? undefined : await read(path);
      const snapshot = file && digestUnitFiles([{ ...file, path }], managed);
      const loads = Object.entries(memory.run?.loaded ?? {})
        .filter(([name]) => names.includes(name))
        .map(([name, load]) => [name, JSON.stringify(load)] as const);
      sightings.set(path, snapshot && { ...snapshot, loads: Object.fromEntries(loads) });
    }
    return sightings;
  }

  #watchOf(unit: string): Watch {
    const { files, directory, edits } = this.#ports;
    // The name includes the state directory, because several agents may share a machine.
    const name = `edits-${hash('sha256', `${directory} ${unit}`).slice(0, 16)}.json`;
    const watch: Watch = this.#watches.get(unit) ?? {
      record: keepRecord(
        { files, directory: edits.volatileDirectory },
        name,
        { noted: {} },
        (_old, changed) => changed,
      ),
    };
    this.#watches.set(unit, watch);
    return watch;
  }
}
