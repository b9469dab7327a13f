/** Converts the hub's history and fleet totals into `ChartData`, from which the dashboard draws a chart or a table. */
import type { FleetTotals, HistoryPoint } from '@rollcall/protocol';
import { durationTicks, formatDuration, formatNumber, formatTime, type Tick, timeTicks } from './axes.ts';

export interface Series {
  readonly label: string;
  /** The summary value that is shown below the label, such as the latest value or the total. */
  readonly figure: string;
  readonly color: 'series-1' | 'series-2' | 'series-3' | 'warn' | 'bad';
  /** The fill pattern, which distinguishes the series without color. */
  readonly texture: 'solid' | 'stripes' | 'dots';
  /** One value for each column of the chart. */
  readonly values: readonly number[];
}

export interface ChartData {
  /** `lines` show rates, each from zero. `stack` and `bars` show counts, which are stacked. */
  readonly shape: 'lines' | 'stack' | 'bars';
  /** The data points, in ascending order of `x`. A bar is centered on its `x`. */
  readonly columns: readonly { readonly x: number; readonly label: string }[];
  readonly columnHeading: string;
  /** The range of `x` that the chart covers. */
  readonly domain: readonly [from: number, to: number];
  /** Returns the marks of the horizontal axis for a plot of this width in pixels. */
  readonly ticks: (width: number) => readonly Tick[];
  /** The series, from the bottom of a stack to its top. */
  readonly series: readonly Series[];
  /** A range of `x` that is shaded and labeled as a warning. */
  readonly zone?: {
    readonly from: number;
    readonly to: number;
    readonly label: string;
  };
}

type SeriesStyle = Pick<Series, 'label' | 'color' | 'texture'>;

/** Returns the rates of accepted and refused heartbeats over time. */
export function heartbeatData(points: readonly HistoryPoint[]): ChartData {
  return overTime('lines', points, [
    [{ label: 'Accepted', color: 'series-1', texture: 'solid' }, ({ accepted }) => accepted],
    [{ label: 'Refused', color: 'bad', texture: 'stripes' }, ({ refused }) => refused],
  ]);
}

/**
 * Returns the number of hosts that use each auth method over time. It omits a method that no agent has used in the
 * period, because "Shared token 0" would seem to count the hosts that have such a secret.
 */
export function authMethodData(points: readonly HistoryPoint[]): ChartData {
  const hosts = (method: string) => (point: HistoryPoint) => point.authMethods[method] ?? 0;
  const data = overTime('stack', points, [
    [{ label: 'mTLS', color: 'series-1', texture: 'solid' }, hosts('mtls')],
    [{ label: 'Host token', color: 'series-2', texture: 'dots' }, hosts('host-token')],
    [{ label: 'Shared token', color: 'series-3', texture: 'stripes' }, hosts('shared-token')],
  ]);
  return { ...data, series: data.series.filter(({ values }) => values.some(Boolean)) };
}

/**
 * Returns the requests per minute that use the old version of a secret. It omits the times for which the hub has no
 * count, because a zero there would be a guess. It never marks a period as unused, because the history does not say
 * which verifiers reported.
 *
 * `gap` is the result of `describeUsageGap`: a warning that usage data is missing, or `null`. With a warning, the whole
 * chart is shaded and the latest value is shown as a lower bound, or as "unknown" if it is zero.
 */
export function oldVersionData(points: readonly HistoryPoint[], secret: string, gap: string | null): ChartData {
  const recorded = points.filter(({ oldUses }) => Object.hasOwn(oldUses, secret));
  const data = overTime('lines', recorded, [
    [{ label: 'Old version', color: 'warn', texture: 'solid' }, ({ oldUses }) => 60 * (oldUses[secret] ?? 0)],
  ]);
  if (gap === null) return data;
  const [from, to] = data.domain;
  const series = data.series.map((one) => ({ ...one, figure: one.figure === '0' ? 'unknown' : `≥ ${one.figure}` }));
  return { ...data, series, zone: { from, to, label: gap } };
}

function overTime(
  shape: ChartData['shape'],
  points: readonly HistoryPoint[],
  series: readonly (readonly [SeriesStyle, (point: HistoryPoint) => number])[],
): ChartData {
  const times = points.map(({ at }) => Date.parse(at));
  const domain = [times[0] ?? 0, times.at(-1) ?? 0] as const;
  return {
    shape,
    columns: times.map((x) => ({ x, label: formatTime(x) })),
    columnHeading: 'Time',
    domain,
    ticks: (width) => timeTicks(...domain, width),
    series: series.map(([style, read]) => {
      const values = points.map(read);
      return { ...style, values, figure: formatNumber(values.at(-1) ?? 0) };
    }),
  };
}

/**
 * Returns a histogram of the hosts' certificates by the time left until they expire, with a first bar for expired ones.
 * A renewal is overdue in the last quarter of a certificate's lifetime.
 */
export function certificateData({ lifetimeMs, expired, expiring }: FleetTotals['certificates']): ChartData {
  const stepMs = lifetimeMs / expiring.length;
  const counts = [expired, ...expiring];
  const overdue = expiring.length / 4;
  const between = (first: number, last: number, style: SeriesStyle): Series => {
    const values = counts.map((count, at) => (at >= first && at <= last ? count : 0));
    return { ...style, values, figure: formatNumber(values.reduce((sum, count) => sum + count)) };
  };
  const labelOf = (at: number) =>
    at === 1
      ? `Under ${formatDuration(stepMs)} left`
      : `${formatDuration((at - 1) * stepMs)} to ${formatDuration(at * stepMs)} left`;
  return {
    shape: 'bars',
    columns: counts.map((_, at) => ({ x: (at - 0.5) * stepMs, label: at === 0 ? 'Expired' : labelOf(at) })),
    columnHeading: 'Time left',
    domain: [-stepMs, lifetimeMs],
    ticks: (width) => durationTicks(lifetimeMs, width),
    zone: { from: 0, to: overdue * stepMs, label: 'Overdue' },
    series: [
      between(0, 0, { label: 'Expired', color: 'bad', texture: 'stripes' }),
      between(1, overdue, { label: 'Overdue', color: 'warn', texture: 'dots' }),
      between(overdue + 1, counts.length, { label: 'On time', color: 'series-1', texture: 'solid' }),
    ],
  };
}
