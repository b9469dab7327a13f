import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Empty } from './card.tsx';
import { Placeholder } from './loaded.tsx';

type Charts = typeof import('../charts/index.tsx');

/** Loads the code of the charts after the page has appeared, and keeps their space free until then. */
export function WithCharts({ children }: { readonly children: (charts: Charts) => ComponentChildren }) {
  const [charts, setCharts] = useState<Charts | 'loading' | 'failed'>('loading');
  useEffect(() => {
    import('../charts/index.tsx').then(setCharts, () => setCharts('failed'));
  }, []);
  if (typeof charts === 'object') return <div class="charts">{children(charts)}</div>;
  return (
    <div class="card charts-pending">
      {charts === 'loading' ? <Placeholder /> : <Empty title="The charts did not load" text="Reload the page." />}
    </div>
  );
}
