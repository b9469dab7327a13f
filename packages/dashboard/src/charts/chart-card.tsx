import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { Card } from '../ui/card.tsx';
import type { ChartData } from './chart-data.ts';
import { Plot, ValueTable } from './plot.tsx';

export interface ChartContent {
  /** The data, or the text of an empty state. */
  readonly body: ChartData | { readonly empty: string; readonly detail: string };
  /** What the data covers. */
  readonly caption: string;
}

interface Props extends ChartContent {
  readonly title: string;
  readonly control?: ComponentChildren;
}

export function ChartCard({ title, control, body, caption }: Props) {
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
