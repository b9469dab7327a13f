/**
 * Monitors the front of one connected unit. A front is a proxy that receives the connections for a server's port, so it
 * must enforce the same systemd network filters, such as `IPAddressDeny=`, as the server. `run-units.ts` polls this in
 * each round.
 *
 * It copies the server's filters into a drop-in of the front, and reports three problems: the front prevents the server
 * from starting (`front_blocks_server`), the front conflicts with the server's current settings (`front_outdated`), or
 * the front cannot connect to the server (`front_path_broken`).
 */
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
  /** Resolves to a text that changes when systemd reloads its units or sets a property of `unit`. Starts no process. */
  readSettingsStamp(unit: string): Promise<string>;
  /**
   * Writes the drop-in with the front's filters, or deletes it if `text` is `undefined`. Resolves to whether that
   * changed anything.
   */
  putFilter(front: string, text: string | undefined): Promise<boolean>;
  /** Makes systemd read its unit files. It then applies changed filters to running units. */
  reloadUnitFiles(): Promise<void>;
  /** Resolves to the addresses of this host, such as `192.0.2.1/32`. */
  readLocalRanges(): Promise<readonly string[]>;
  /** Resolves to the reason why a running front cannot connect to its server, or `undefined` if it reports none. */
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
  /** The problem that the settings and the state of the two units reveal, if any. */
  readonly ofUnits: FrontProblem | undefined;
}

/** How often the agent checks whether the front can connect to its server. */
const ASK_EVERY_MS = 2_000;
/**
 * How often the agent reads the units' properties if nothing indicates a change. The interval is shorter with an
 * address filter, because the front's filter also contains this host's addresses, which can change at any time.
 */
const SHOW_EVERY_MS = { usually: 60_000, withFilterOrProblem: 10_000 } as const;

/** Synchronizes the network filters of one front, and tracks its current problem. */
export class FrontWatch {
  /** Why the front does not work, if it has a problem. A front that is merely stopped is reported elsewhere. */
  problem: FrontProblem | undefined;
  readonly #ports: Ports;
  #observed: Observed | undefined;
  /** The text of the drop-in for which this agent last reloaded systemd. */
  #reloadedFor: string | undefined;
  /** The time and result of the last `readPathFault`. */
  #asked: { readonly atMs: number; readonly fault: string | undefined } | undefined;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /**
   * Updates the front's filters and `problem`, and logs a new problem. Call this often, because the front keeps
   * admitting callers that the server's new filter denies until the next call.
   */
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

  /** Reads the server's properties if they may have changed, copies its filters to the front, and evaluates both. */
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
    // If systemd does not answer, the observation of the unit itself reports that.
    if (server === undefined) return;
    const localRanges = server['IPAddressDeny'] === undefined ? [] : await fronts.readLocalRanges();
    const text = formatFilterDropIn(server, localRanges);
    // A unit that failed to load shows no filters, so the front keeps the ones that it has.
    const properties = server['LoadState'] === 'loaded' ? await this.#putFilter(front, text) : undefined;
    const presentFront = properties && { properties, localRanges };
    this.#observed = {
      stamp,
      shownAtMs: clock.monotonic(),
      server,
      ofUnits: evaluateUnits(unit, server, presentFront),
    };
  }

  /**
   * Writes or deletes the front's filter drop-in, and reloads systemd if needed. Logs a failure to do so. Resolves to
   * the front's properties afterward, or `undefined` if it should have no filter or systemd does not answer.
   */
  async #putFilter(front: string, text: string | undefined): Promise<Properties | undefined> {
    const { fronts, log, systemd } = this.#ports;
    const show = async (): Promise<Properties | undefined> => (text === undefined ? undefined : systemd.show(front));
    try {
      if (await fronts.putFilter(front, text)) {
        log.info('copied the network filters of a server to its front', { front });
        this.#reloadedFor = undefined;
      } else {
        const shown = await show();
        // An unchanged drop-in may still need a reload, because the agent may have stopped between the write and the
        // reload. Reload only once, because systemd keeps asking for a reload while a drop-in is dated in the future,
        // as it is after the clock was set back.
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
