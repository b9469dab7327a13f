/**
 * Counters for metrics. They are plain numbers, because counting every request with a metrics library would cost a
 * tenth of the heartbeat throughput.
 */
import { createHistogram, durationBounds, type Histogram } from './histogram.ts';

export interface Counts {
  /** Adds one. Labels must come from a fixed list, never from a host, a fingerprint or a token. */
  add(name: CountName, label: string): void;
  /** The number that `add` increases, for a caller that would repeat the same lookup. */
  counter(name: CountName, label: string): { count: number };
  read(name: CountName): ReadonlyMap<string, number>;
  /** The processing time of each answered heartbeat. */
  readonly heartbeatSeconds: Histogram;
  /** The absolute clock skew between host and hub. Unsigned, because Prometheus expects the sum never to decrease. */
  readonly skewSeconds: Histogram;
}

const countNames = [
  'heartbeats',
  'auth',
  'shared_token_auth',
  'mtls_auth',
  'delivery_refusals',
  'publications',
  'recoveries',
  'key_rotations',
  'secret_uses',
  'instances',
] as const;
export type CountName = (typeof countNames)[number];

export const authCounts = { 'shared-token': 'shared_token_auth', 'host-token': 'auth', mtls: 'mtls_auth' } as const;

export function createCounts(): Counts {
  // Each count is an object, so that adding one needs only one lookup.
  const counts = new Map<CountName, Map<string, { count: number }>>(countNames.map((name) => [name, new Map()]));
  const of = (name: CountName) => counts.get(name) as Map<string, { count: number }>;
  const counter: Counts['counter'] = (name, label) => {
    let counted = of(name).get(label);
    if (counted === undefined) {
      counted = { count: 0 };
      of(name).set(label, counted);
    }
    return counted;
  };
  return {
    add: (name, label) => {
      counter(name, label).count += 1;
    },
    counter,
    read: (name) => new Map([...of(name)].map(([label, { count }]) => [label, count])),
    heartbeatSeconds: createHistogram(durationBounds),
    skewSeconds: createHistogram(skewBounds),
  };
}

/** Seconds, from typical network latency up to one day. */
const skewBounds: readonly number[] = [0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 3_600, 86_400];
