/** Watches the managed files and the unit file of each connected daemon for edits that its restart would load. */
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
  /** The result has the real path. `undefined` if the agent cannot read it as a regular file, or the user of a user unit may not. */
  readonly read: (path: string, unit: string) => Promise<ReadFile | undefined>;
  /** Where an operator overrides the unit. systemd names a new file there only after `daemon-reload`. */
  readonly listOverrides: (unit: string) => Promise<readonly string[]>;
  /** A digest would confirm a guess of any other password in the file. So this directory must be in memory. */
  readonly volatileDirectory: string;
}

interface Ports extends Pick<RecordPorts, 'files' | 'directory'> {
  readonly clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly systemd: Pick<Systemd, 'show'>;
  readonly edits: EditPorts;
}

type Unit = Pick<Reader, 'config' | 'memory' | 'facts'>;

interface Watch {
  /** By the path of a managed file, or `UNIT_FILE`. */
  readonly record: KeptRecord<{ readonly noted: Readonly<Record<string, Noted>> }>;
  shown?: { readonly cacheKey: string; readonly properties: Properties };
  lookedAtMs?: number;
}

const UNIT_FILE = 'its unit file';
const POLL_MS = 1_000;
/** `systemctl set-property` applies the first kind at once. The second is the drop-in of a front, and nobody's edit. */
const APPLIED = /\/system\.control\/|\/rollcall-front\.conf$/;

export class EditWatch {
  readonly #ports: Ports;
  readonly #watches = new Map<string, Watch>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Call before each look at the unit, so that a restarted agent never reports the unit without its edit. */
  resume({ config }: Pick<Unit, 'config'>): Promise<void> {
    return this.#watchOf(config.unit).record.refresh();
  }

  /** Call often, after each look at the unit. `managed` has all managed files of the host. */
  async poll(unit: Unit, managed: readonly TokenFileState[]): Promise<void> {
    const { clock, systemd } = this.#ports;
    const { config, memory, facts } = unit;
    if (facts?.hasContainers && facts.settings === undefined) return;
    if (facts?.state !== 'running' || facts.isJob || memory.run === undefined) return;
    const watch = this.#watchOf(config.unit);
    const own = managed.filter(({ path }) => config.files.includes(path));
    const cacheKey = JSON.stringify([facts.invocation, own.map(({ revision }) => revision)]);
    if (cacheKey !== watch.shown?.cacheKey) {
      // Compose has its own check of the files that a container gets at its creation.
      const properties = facts.hasContainers ? { InvocationID: facts.invocation } : await systemd.show(config.unit);
      if (properties?.['InvocationID'] !== facts.invocation) return;
      watch.shown = { cacheKey, properties };
    } else if (clock.monotonic() - (watch.lookedAtMs ?? 0) < POLL_MS) return;
    watch.lookedAtMs = clock.monotonic();

    const { noted } = watch.record.get();
    const next = [...(await this.#digestFiles(unit, watch.shown.properties, managed))].flatMap(([name, seen]) => {
      const one = seen === undefined ? noted[name] : noteSighting(noted[name], seen, facts, clock.now());
      return one === undefined ? [] : [[name, one] as const];
    });
    await watch.record.update({ noted: Object.fromEntries(next) });
  }

  /** The oldest edit that the running daemon has not loaded. */
  pendingOf({ config, memory }: Omit<Unit, 'facts'>): ProgramReport['pendingEdit'] {
    const edits = Object.entries(this.#watches.get(config.unit)?.record.get().noted ?? {}).flatMap(([file, noted]) => {
      const sinceMs = noted.invocation === memory.run?.invocation ? pendingSince(noted) : undefined;
      return sinceMs === undefined ? [] : { file: file.slice(-limits.placeCharacters), sinceMs: Math.floor(sinceMs) };
    });
    const [oldest] = edits.sort((a, b) => a.sinceMs - b.sinceMs);
    // Only a unit that `--restart-unit` has connected lacks a name.
    return oldest && { unit: config.unit, ...oldest, ...(config.name === undefined && { onlyWarns: true }) };
  }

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
    const ofUnit = digestUnitFiles(definition, managed);
    const isUnread = properties['NeedDaemonReload'] === 'yes';
    const sightings = new Map<string, Sighting | undefined>();
    sightings.set(UNIT_FILE, ofUnit && { ...ofUnit, loads: {}, isUnread });
    for (const path of config.files.filter((one) => !byPath.has(one))) {
      const names = managed.filter((one) => one.path === path).map(({ name }) => name);
      if (names.some((name) => facts?.settings?.unmounted.includes(name))) continue;
      const file = names.length === 0 ? undefined : await read(path);
      const seen = file && digestUnitFiles([{ ...file, path }], managed);
      const loads = Object.entries(memory.run?.loaded ?? {})
        .filter(([name]) => names.includes(name))
        .map(([name, load]) => [name, JSON.stringify(load)] as const);
      sightings.set(path, seen && { ...seen, loads: Object.fromEntries(loads) });
    }
    return sightings;
  }

  #watchOf(unit: string): Watch {
    const { files, directory, edits } = this.#ports;
    // Several agents may share a machine.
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
