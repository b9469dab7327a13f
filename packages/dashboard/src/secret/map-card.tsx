import { citeCommand } from '@rollcall/core/internal/fixes';
import type { MapAnswer } from '@rollcall/protocol/internal/map';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Query } from '../api/use-query.ts';
import { setFilters, useAddress } from '../app/address.ts';
import { Card, Empty } from '../ui/card.tsx';
import { Loaded, Placeholder } from '../ui/loaded.tsx';
import { Prose } from '../ui/prose.tsx';

type Views = typeof import('../map/index.tsx');

/** Loads the code of the map while the hub builds its data. */
export function MapCard({ query }: { readonly query: Query<MapAnswer> }) {
  const [views, setViews] = useState<Views | 'loading' | 'failed'>('loading');
  useLayoutEffect(() => {
    import('../map/index.tsx').then(setViews, () => setViews('failed'));
  }, []);
  const isTable = useAddress().filters['view'] === 'table';
  const toggle = (
    <button type="button" class="button" onClick={() => setFilters({ view: isTable ? '' : 'table' })}>
      Show as {isTable ? 'map' : 'table'}
    </button>
  );
  return (
    <Card title="Map" aside={toggle}>
      <Loaded query={query}>
        {(map) => {
          if (views === 'loading') return <Placeholder />;
          if (views === 'failed') return <Empty title="The map did not load" text="Reload the page." />;
          const limits = describeLimits(map, isTable);
          return (
            <>
              {isTable ? <views.MapTable map={map} /> : <views.MapDrawing map={map} />}
              {limits && (
                <p class="card-foot muted">
                  <Prose text={limits} />
                </p>
              )}
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}

function describeLimits({ secret, nodes, hasMoreCallers }: MapAnswer, isTable: boolean): string {
  const lists =
    secret === 'master'
      ? '`rollcall host list`'
      : `${citeCommand('secret show', secret)} and ${citeCommand('secret scan', secret)}`;
  return [
    !isTable && nodes.some(({ state }) => state === 'unseen') && 'Dashed lines mark what Rollcall cannot see.',
    hasMoreCallers && 'The hub’s list of callers is full, so there may be others.',
    nodes.some(({ kind }) => kind === 'more') && `To see the items that did not fit, run ${lists}.`,
  ]
    .filter(Boolean)
    .join(' ');
}
