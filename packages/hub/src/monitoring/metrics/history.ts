/**
 * Recent rates and counts for the dashboard's charts, in the memory of this replica (docs/design/dashboard.md#data).
 */
import { limits } from '@rollcall/core/limits';
import type { HistoryPoint } from '@rollcall/protocol';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { Registry } from '../../fleet/registry/registry.ts';
import type { Counts } from '../../http/counts.ts';
import { toTime } from '../../http/to-time.ts';
import type { EvidenceRecorder } from '../../secrets/evidence/evidence.ts';
import { inSlices } from '../../transactions/in-slices.ts';

export const HISTORY_STEP_MS = 10_000;
const HISTORY_OLD_STEP_MS = 300_000;
const HISTORY_KEPT_MS = 604_800_000;
export const HISTORY_POINTS = 120;

interface Sources {
  readonly clock: HubClock;
  readonly counts: Counts;
  readonly registry: Registry;
  readonly evidence: EvidenceRecorder;
}

/** Holds totals instead of rates, so that any two samples give the exact average between them. */
interface Sample {
  /** Monotonic, so that setting the hub's time does not reorder samples. */
  readonly atMs: number;
  readonly accepted: number;
  readonly refused: number;
  readonly authMethods: ReadonlyMap<string, number>;
  readonly oldUses: ReadonlyMap<string, number>;
}

export class History {
  #samples: readonly Sample[] = [];

  /** Call it every second. */
  async sampleIfDue(sources: Sources): Promise<void> {
    const last = this.#samples.at(-1);
    if (last !== undefined && sources.clock.monotonic() - last.atMs < HISTORY_STEP_MS) return;
    const sample = await takeSample(sources);
    const kept = this.#samples.filter(({ atMs }) => sample.atMs - atMs <= HISTORY_KEPT_MS);
    const old = kept.filter(({ atMs }) => sample.atMs - atMs > limits.historyDetailMs);
    this.#samples = [...thin(old, HISTORY_OLD_STEP_MS), ...kept.slice(old.length), sample];
  }

  /** Returns about `HISTORY_POINTS` points at most. */
  read(clock: HubClock, spanMs: number): HistoryPoint[] {
    const { nowMs, monotonicMs } = clock.read();
    const recent = this.#samples.filter(({ atMs }) => monotonicMs - atMs <= spanMs);
    const coveredMs = (recent.at(-1)?.atMs ?? 0) - (recent[0]?.atMs ?? 0);
    const steps = Math.max(1, Math.ceil(coveredMs / HISTORY_POINTS / HISTORY_STEP_MS));
    const chosen = [...new Set([...thin(recent, steps * HISTORY_STEP_MS), ...recent.slice(-1)])];
    return chosen.slice(1).map((sample, at) => toPoint(chosen[at] as Sample, sample, nowMs - monotonicMs));
  }
}

async function takeSample({ clock, counts, registry, evidence }: Sources): Promise<Sample> {
  const authMethods = new Map<string, number>();
  await inSlices(clock, registry.entries(), ({ status, authMethod }) => {
    if (status === 'active' && authMethod !== null) add(authMethods, authMethod, 1);
  });
  const oldUses = new Map<string, number>();
  await inSlices(clock, evidence.uses(), ([secret, uses]) => add(oldUses, secret, uses));
  const heartbeats = counts.read('heartbeats');
  const accepted = heartbeats.get('ok') ?? 0;
  const refused = heartbeats.get('refused') ?? 0;
  return { atMs: clock.monotonic(), accepted, refused, authMethods, oldUses };
}

function add(totals: Map<string, number>, name: string, amount: number): void {
  totals.set(name, (totals.get(name) ?? 0) + amount);
}

/** Keeps the first sample of each step. The steps are fixed in time, so points do not move between two reads. */
function thin(samples: readonly Sample[], stepMs: number): Sample[] {
  const stepOf = (sample?: Sample) => sample && Math.floor(sample.atMs / stepMs);
  return samples.filter((sample, at) => stepOf(sample) !== stepOf(samples[at - 1]));
}

function toPoint(before: Sample, after: Sample, offsetMs: number): HistoryPoint {
  // The uses of a secret start at zero in each rotation.
  const rate = (to: number, from = 0) => (1_000 * Math.max(0, to - from)) / (after.atMs - before.atMs);
  const oldUses = [...after.oldUses].map(([secret, uses]) => [secret, rate(uses, before.oldUses.get(secret))]);
  return {
    at: toTime(Math.round(after.atMs + offsetMs)),
    accepted: rate(after.accepted, before.accepted),
    refused: rate(after.refused, before.refused),
    authMethods: Object.fromEntries(after.authMethods),
    oldUses: Object.fromEntries(oldUses),
  };
}
