/**
 * The charts of the dashboard. Each one is a card that fetches its own data from the hub. Import this module
 * dynamically, as `WithCharts` does, so that pages without charts do not load it.
 */
import { describeUsageGap } from '@rollcall/core/wording';
import type { HistoryAnswer, RotationStatus } from '@rollcall/protocol';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { type Query, useQuery } from '../api/use-query.ts';
import { useNowMs } from '../app/live.tsx';
import { Card } from '../ui/card.tsx';
import { Select } from '../ui/select.tsx';
import { formatDuration, formatTime } from './axes.ts';
import { authMethodData, type ChartData, certificateData, heartbeatData, oldVersionData } from './chart-data.ts';
import { Plot, ValueTable } from './plot.tsx';

import './charts.css';

/** Shows the accepted and refused heartbeats per second. With several hub replicas, it covers only one of them. */
export function HeartbeatChart() {
  const [seconds, control] = useRange('Time range of heartbeats');
  const content = contentOf(useHistory(seconds), (history) => ({
    body: history.points.length < 2 ? collecting : heartbeatData(history.points),
    caption: `${history.replica === null ? '' : `Only replica ${history.replica}. `}${coverage(history, seconds)}`,
  }));
  return <ChartCard title="Heartbeats per second" control={control} {...content} />;
}

/** Shows how many hosts authenticate with each method over time. */
export function AuthMethodChart() {
  const [seconds, control] = useRange('Time range of auth methods');
  const content = contentOf(useHistory(seconds), (history) => {
    const data = authMethodData(history.points);
    const body = data.series.length === 0 ? noAgents : data;
    return { body: history.points.length < 2 ? collecting : body, caption: coverage(history, seconds) };
  });
  return <ChartCard title="How agents authenticate" control={control} {...content} />;
}

/** Shows the requests per minute that still use the old version, from the start of this rotation. */
export function OldVersionChart({ status }: { readonly status: RotationStatus }) {
  const { secret, startedAt: since } = status.rotation;
  const sinceMs = Date.parse(since);
  // The history counts uses per secret and not per rotation, so the chart must end where the next rotation begins.
  const later = useQuery('listRotations', 'audit').data?.rotations.findLast(
    (one) => one.secret === secret && one.startedAt > since,
  );
  const isDuring = (at: string) => at > since && (later === undefined || at <= later.startedAt);
  // The range grows in powers of two, because each new value causes a request.
  const seconds = 2 ** Math.ceil(Math.log2(Math.max(0, useNowMs() - sinceMs) / 1_000 + 60));
  const content = contentOf(useHistory(seconds), ({ points, startedAt }) => {
    const data = oldVersionData(
      points.filter(({ at }) => isDuring(at)),
      secret,
      describeUsageGap(status),
    );
    const from = Date.parse(startedAt) > sinceMs ? 'the hub' : 'the rotation';
    return {
      body: data.columns.length < 2 ? noUses : data,
      caption: `Counted by all verifiers that report usage, since ${from} started. Times are UTC.`,
    };
  });
  return <ChartCard title="Requests per minute with the old version" {...content} />;
}

/** Shows a histogram of the time left on the client certificates of active hosts. */
export function CertificateExpiryChart() {
  const content = contentOf(useQuery('fleet', 'hosts', { query: { limit: '0' } }), ({ totals: { certificates } }) => ({
    body:
      certificates.expired > 0 || certificates.expiring.some(Boolean) ? certificateData(certificates) : noCertificates,
    caption: `Active hosts only. A renewal is overdue when the time left is less than ${formatDuration(certificates.lifetimeMs / 4)}.`,
  }));
  return <ChartCard title="Time until certificates expire" {...content} />;
}

const collecting = { empty: 'Collecting data', detail: 'The chart appears 30 seconds after the hub has started.' };
const noAgents = { empty: 'No agent has connected', detail: 'Hosts appear here after their first heartbeat.' };
const noUses = {
  empty: 'No data for this rotation',
  detail: 'While a rotation runs, the hub adds a point every 10 seconds.',
};
const noCertificates = { empty: 'No client certificates', detail: 'Hosts appear here once they use mTLS.' };

/** Returns the selected time range in seconds, and the menu that selects it. */
function useRange(label: string) {
  const [seconds, setSeconds] = useState('3600');
  const options = { 3600: '1 hour', 86400: '24 hours', 604800: '7 days' };
  const control = <Select label={label} value={seconds} options={options} onChange={setSeconds} />;
  return [Number(seconds), control] as const;
}

/**
 * Fetches the hub's history for the last `seconds`. The hub announces every topic at least as often as it adds a point,
 * so any topic would keep the query current. `audit` causes the fewest additional reloads.
 */
function useHistory(seconds: number) {
  return useQuery('history', 'audit', { query: { seconds: String(seconds) } });
}

/** Returns the caption that says when the chart's data begins. */
function coverage({ time, startedAt }: HistoryAnswer, seconds: number): string {
  const startedMs = Date.parse(startedAt);
  if (Date.parse(time) - startedMs < 1_000 * seconds) return `Since the hub started: ${formatTime(startedMs)}.`;
  return `Since ${formatTime(Date.parse(time) - 1_000 * seconds)}.`;
}

/** Returns what a card shows for a query: its data, a loading text or an error. Data stays if an update fails. */
function contentOf<Data>({ data, error }: Query<Data>, describe: (data: Data) => ChartContent): ChartContent {
  if (data !== undefined) return describe(data);
  if (error === undefined) return { body: { empty: '', detail: 'Loading…' }, caption: '' };
  return { body: { empty: 'Cannot load this chart', detail: error.message }, caption: '' };
}

interface ChartContent {
  /** The data, or the text of an empty state. */
  readonly body: ChartData | { readonly empty: string; readonly detail: string };
  /** What the data covers. */
  readonly caption: string;
}

interface Props extends ChartContent {
  readonly title: string;
  readonly control?: ComponentChildren;
}

function ChartCard({ title, control, body, caption }: Props) {
  const [isTable, setIsTable] = useState(false);
  const View = isTable ? ValueTable : Plot;
  return (
    <Card title={title} aside={control && <div class="chart-range">{control}</div>}>
      <div class="chart">
        {'empty' in body ? (
          <div class="chart-empty">
            <strong>{body.empty}</strong>
            <p>{body.detail}</p>
          </div>
        ) : (
          <View title={title} data={body} />
        )}
        <div class="chart-foot">
          <p>{caption}</p>
          {'series' in body && (
            <button
              type="button"
              aria-label={`${title}: show ${isTable ? 'chart' : 'table'}`}
              onClick={() => setIsTable(!isTable)}
            >
              Show {isTable ? 'chart' : 'table'}
            </button>
          )}
        </div>
      </div>
    </Card>
  );
}
