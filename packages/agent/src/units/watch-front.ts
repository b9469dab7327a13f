/** Keeps the front of a unit in step with that unit's network filters, and finds out why a front does not work. */
import type { ErrorCode } from '@rollcall/core/errors';
import {
  deniesLoopback,
  findFrontConflict,
  formatFilterDropIn,
  isComposeUnit,
  isKeptDownByFront,
  type PresentFront,
  type Properties,
  withSliceFilters,
} from '@rollcall/core/internal/units';
import type { Clock, Log } from '@rollcall/core/ports';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { problemLine } from '../reports/problem-line.ts';
import { causeOf } from '../state/files-on-disk.ts';
import type { Systemd } from './unit-ports.ts';

export interface FrontProblem {
  readonly problem: Extract<ErrorCode, 'front_blocks_server' | 'front_outdated' | 'front_path_broken'>;
  readonly cause: string;
}

export interface FrontPorts {
  /** Resolves to a text that changes when systemd reloads its units, or sets a property of this one. Starts no process. */
  readSettingsStamp(unit: string): Promise<string>;
  /** Writes the drop-in with the front's filters, or deletes it. Resolves to whether that changed anything. */
  putFilter(front: string, text: string | undefined): Promise<boolean>;
  /** Makes systemd read its unit files. It then applies changed filters to running units. */
  reloadUnitFiles(): Promise<void>;
  /** Resolves to the addresses of this host, such as `192.0.2.1/32`. */
  readLocalRanges(): Promise<readonly string[]>;
  /** Resolves to the reason if a running front cannot connect to its server. */
  readPathFault(front: string): Promise<string | undefined>;
}

interface Ports {
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly log: Log;
  readonly systemd: Pick<Systemd, 'changeMarker' | 'show'>;
  readonly fronts: FrontPorts;
}

interface Observed {
  /** Changes when systemd reloads its units, or when the server or its front starts or stops. */
  readonly stamp: string;
  readonly shownAtMs: number;
  readonly server: Properties;
  /** What the settings and the state of the two units show. */
  readonly ofUnits: FrontProblem | undefined;
}

const ASK_EVERY_MS = 2_000;
/** A front's address filter also contains the addresses of this host, which can change at any time. */
const SHOW_EVERY_MS = { usually: 60_000, withFilterOrProblem: 10_000 } as const;

export class FrontWatch {
  /** Why the front does not work, apart from not running. */
  problem: FrontProblem | undefined;
  readonly #ports: Ports;
  #observed: Observed | undefined;
  /** The drop-in for which this agent has last reloaded systemd. */
  #reloadedFor: string | undefined;
  #asked: { readonly atMs: number; readonly fault: string | undefined } | undefined;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Updates `problem`, and the front's filters. Call this often, because the front admits denied callers until then. */
  async poll({ unit, front }: Pick<UnitConfig, 'unit' | 'front'>): Promise<void> {
    if (front === undefined) {
      this.problem = undefined;
      return;
    }
    const { clock, fronts, log } = this.#ports;
    if (!isComposeUnit(unit)) await this.#observeUnits(unit, front);
    if (this.#asked === undefined || clock.monotonic() - this.#asked.atMs >= ASK_EVERY_MS)
      this.#asked = { atMs: clock.monotonic(), fault: await fronts.readPathFault(front) };
    const { server = {}, ofUnits } = this.#observed ?? {};
    const found = ofUnits ?? describePathFault(unit, server, this.#asked.fault);
    if (found !== undefined && found.problem !== this.problem?.problem)
      log.warn(...problemLine(found.problem, { unit, cause: found.cause }));
    this.problem = found;
  }

  async #observeUnits(unit: string, front: string): Promise<void> {
    const { clock, fronts, systemd } = this.#ports;
    const stamp = [
      await fronts.readSettingsStamp(unit),
      await systemd.changeMarker(unit),
      await systemd.changeMarker(front),
    ].join();
    const last = this.#observed;
    const isSettled = last?.ofUnits === undefined && last?.server['IPAddressDeny'] === undefined;
    const pauseMs = SHOW_EVERY_MS[isSettled ? 'usually' : 'withFilterOrProblem'];
    if (stamp === last?.stamp && clock.monotonic() - last.shownAtMs < pauseMs) return;
    const own = await systemd.show(unit);
    const server = own && (await withSliceFilters(own, (slice) => systemd.show(slice)));
    // The unit's own observation reports a systemd that does not answer. A unit that failed to load shows no filters.
    if (server === undefined) return;
    const localRanges = server['IPAddressDeny'] === undefined ? [] : await fronts.readLocalRanges();
    const text = formatFilterDropIn(server, localRanges);
    const properties = server['LoadState'] === 'loaded' ? await this.#putFilter(front, text) : undefined;
    const ofFront = properties && { properties, localRanges };
    this.#observed = { stamp, shownAtMs: clock.monotonic(), server, ofUnits: evaluateUnits(unit, server, ofFront) };
  }

  /** Resolves to the properties of the front afterward, if it should have a filter. */
  async #putFilter(front: string, text: string | undefined): Promise<Properties | undefined> {
    const { fronts, log, systemd } = this.#ports;
    const show = async (): Promise<Properties | undefined> => (text === undefined ? undefined : systemd.show(front));
    try {
      if (await fronts.putFilter(front, text)) {
        log.info('copied the network filters of a server to its front', { front });
        this.#reloadedFor = undefined;
      } else {
        const shown = await show();
        // The agent may have stopped between the write and the reload.
        // But no reload satisfies systemd while a drop-in is dated in the future, as after the clock was set back.
        if (shown?.['NeedDaemonReload'] !== 'yes' || this.#reloadedFor === text) return shown;
      }
      await fronts.reloadUnitFiles();
      this.#reloadedFor = text;
    } catch (error) {
      log.warn('cannot copy the network filters of a server to its front', { front, cause: causeOf(error) });
    }
    return show();
  }
}

function evaluateUnits(unit: string, server: Properties, front: PresentFront | undefined): FrontProblem | undefined {
  if (isKeptDownByFront(server)) return { problem: 'front_blocks_server', cause: unit };
  const conflict = findFrontConflict(server, front);
  return conflict === undefined ? undefined : { problem: 'front_outdated', cause: `${unit}: ${conflict}` };
}

function describePathFault(unit: string, server: Properties, fault: string | undefined): FrontProblem | undefined {
  if (fault === undefined) return undefined;
  const cause = deniesLoopback(server) ? 'its IPAddressDeny blocks loopback, so add IPAddressAllow=localhost' : fault;
  return { problem: 'front_path_broken', cause: `${unit}: ${cause}` };
}
