/** One service on one host: its unit, its file, its front, and the behavior of its fake program. */
import type { World } from '../world.ts';
import { ConfigFile } from './config-file.ts';
import type { FakeFront } from './front.ts';
import type { UnitHost } from './host.ts';
import type { Service } from './services.ts';
import { type Defect, type Process, type Program, Unit } from './unit.ts';

/** If a process starts sooner after a write, the agent may not have seen the stopped unit with the new content. */
const OBSERVED_WITHIN_MS = 3_000;

export class Instance implements Program {
  readonly name: string;
  readonly service: Service;
  readonly host: UnitHost;
  readonly unit: Unit;
  readonly file: ConfigFile;
  front: FakeFront | undefined;
  /** Of the release on disk. With `only`, it shows with that version alone. */
  defect: { readonly kind: Defect; readonly only?: { readonly secret: string; readonly version: number } } | undefined;
  /** Another file has a broken edit. The running process does not mind, but a reload fails, and a new process exits. */
  hasBrokenEdit = false;
  /** A reload succeeds, and loads nothing. */
  ignoresReload = false;
  drainFault: 'is slow' | 'fails' | 'hangs' | undefined;
  lastDrain: 'unfinished' | 'succeeded' | 'failed' | undefined;
  readonly #world: World;

  constructor(world: World, service: Service, host: UnitHost) {
    this.#world = world;
    this.name = `${service.name}@${host.name}`;
    this.service = service;
    this.host = host;
    this.unit = new Unit(service.unitFile, this);
    this.file = new ConfigFile(world, `/etc/${service.name}.conf`, () => host.noticeFile());
  }

  get frontUnit(): string {
    return `rollcall-front-${this.service.name}.service`;
  }

  execute(): Process {
    const { nowMs } = this.#world.scheduler;
    const versions = this.file.readVersions();
    const { kind, only } = this.defect ?? {};
    const isAffected = only === undefined || versions.get(only.secret) === only.version;
    return {
      startedAtMs: nowMs,
      defect: this.hasBrokenEdit ? 'exits' : isAffected ? kind : undefined,
      state: 'booting',
      versions,
      hasForeignVersion: this.file.isForeign,
      loadedAtMs: nowMs,
      hasFailedReload: false,
      wasUnseenAtRequest: false,
      mayHaveRead: nowMs - this.file.modifiedAtMs < OBSERVED_WITHIN_MS ? [this.file.previousVersions] : [],
    };
  }

  reload(process: Process): number {
    const { coverage, scheduler } = this.#world;
    const outcome = this.hasBrokenEdit ? 'failed' : this.ignoresReload ? 'had no effect' : 'worked';
    coverage.note(`a reload ${outcome}`);
    process.hasFailedReload = outcome === 'failed';
    if (outcome === 'worked') {
      process.versions = this.file.readVersions();
      process.hasForeignVersion = this.file.isForeign;
      process.loadedAtMs = scheduler.nowMs;
    }
    return outcome === 'failed' ? 1 : 0;
  }

  onStop({ versions }: Process): void {
    if (!this.service.savesAtStop) return;
    const { content } = this.file;
    this.file.overwrite(this.file.format(versions));
    if (this.file.content !== content) this.#world.coverage.note('a program overwrote its file when it stopped');
  }
}
