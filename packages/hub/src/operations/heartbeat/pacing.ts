/**
 * The heartbeat interval that this replica gives its hosts. It grows while the replica is busy
 * (docs/design/replicas.md#heartbeats).
 */
import { limits } from '@rollcall/core/limits';
import {
  extendOverload,
  type Liveness,
  livenessUnderLoad,
  nextStretch,
  noStretch,
  type Overload,
  stretchedIntervalMs,
} from '@rollcall/core/liveness';
import type { Log } from '@rollcall/core/ports';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { LiveSecrets } from '../../secrets/versions/live-secrets.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';

/** The heartbeats of a smaller fleet cannot be what keeps the hub busy. */
export const STRETCH_MIN_HOSTS = 1_000;

/** Waking a large fleet uses all idle time. That counts as overload only after this many samples without a rest. */
export const WAKING_SAMPLES = 60;

/** A report that comes three intervals after the last one is a gap in a quiet window, so the window would never end. */
const STRETCH_IN_ROTATION = limits.freshIntervals - 1;

interface Deps {
  readonly wakeups: { readonly hasBacklog: boolean };
  readonly clock: HubClock;
  readonly log: Log;
  readonly registry: { readonly size: number; readonly isLoaded: boolean };
  readonly secrets: Pick<LiveSecrets, 'accepts' | 'tokens' | 'retiring'>;
  readonly settings: { readonly heartbeatMs: number; readonly leaseTimeoutMs: number };
}

export class Pacing {
  readonly #deps: Deps;
  #stretch = noStretch;
  #isRotating = false;
  #wakingSamples = 0;
  #overload: Overload | null = null;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Before jitter. */
  intervalMs(): number {
    const { secrets, settings } = this.#deps;
    const factor = Math.min(this.#stretch.factor, this.#isRotating ? STRETCH_IN_ROTATION : Infinity);
    // A master key rotation cuts off hosts at a deadline that assumes the configured interval.
    if (factor === 1 || secrets.accepts(MASTER).length > 1) return settings.heartbeatMs;
    return stretchedIntervalMs(settings.heartbeatMs, factor, settings.leaseTimeoutMs);
  }

  livenessOf(entry: HostEntry, nowMs: number): Liveness {
    return livenessUnderLoad(entry, this.#deps.clock.startedMonotonic, this.#overload, nowMs);
  }

  /** Call every `limits.loadSampleMs` with the utilization of the event loop, from 0 to 1. */
  observe(utilization: number): void {
    const { clock, log, registry, secrets, wakeups } = this.#deps;
    // Loading the hosts uses all idle time, which is no overload.
    if (!registry.isLoaded) return;
    if (wakeups.hasBacklog) this.#wakingSamples += 1;
    else if (utilization <= limits.busyUtilization) this.#wakingSamples = 0;
    if (wakeups.hasBacklog && this.#wakingSamples <= WAKING_SAMPLES && this.#stretch.factor === 1) return;
    const beforeMs = this.intervalMs();
    this.#stretch = registry.size < STRETCH_MIN_HOSTS ? noStretch : nextStretch(this.#stretch, utilization);
    this.#isRotating = secrets.tokens().some((secret) => secrets.retiring(secret) !== null);
    if (this.#stretch.factor > 1 && utilization > limits.busyUtilization)
      this.#overload = extendOverload(this.#overload, clock.monotonic());
    const intervalMs = this.intervalMs();
    if (intervalMs > beforeMs)
      log.warn('the hub is overloaded and increased the heartbeat interval; add a replica if this persists', {
        intervalMs,
      });
    if (intervalMs < beforeMs) log.info('decreased the heartbeat interval', { intervalMs });
  }
}
