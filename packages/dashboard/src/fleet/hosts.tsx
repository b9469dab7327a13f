import type { FleetQuery } from '@rollcall/protocol';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { useQuery } from '../api/use-query.ts';
import type { Filters } from '../app/address.ts';
import { Card, Empty } from '../ui/card.tsx';
import { counted, formatNumber } from '../ui/format.ts';
import { Loaded } from '../ui/loaded.tsx';
import { HostFilters, toFleetQuery } from './host-filters.tsx';
import { HostTable } from './host-table.tsx';
import { fetchedRows, ROW_PIXELS } from './row-window.ts';

/** The list of hosts. The browser holds only the rows around the scroll position. */
export function Hosts({ filters }: { readonly filters: Filters }) {
  const [topRow, setTopRow] = useState(0);
  const scroller = useRef<HTMLElement>(null);
  const { offset, limit } = fetchedRows(topRow);
  const query: FleetQuery = { ...toFleetQuery(filters), offset: String(offset), limit: String(limit) };
  const fleet = useQuery('fleet', 'hosts', { query });

  useLayoutEffect(() => {
    scroller.current?.scrollTo(0, 0);
    setTopRow(0);
  }, [JSON.stringify(filters)]);

  // The charts above appear with the first response too, and would push a placeholder down.
  if ((fleet.data ?? fleet.error) === undefined) return null;
  return (
    <Card
      title="Hosts"
      aside={fleet.data?.totals.hosts !== 0 && <HostFilters filters={filters} pools={fleet.data?.pools} />}
    >
      <Loaded query={fleet}>
        {({ hosts, matching, totals }) => {
          if (totals.hosts === 0) {
            return <Empty title="No hosts are registered" text="Add the first one: `rollcall host add web-1`" />;
          }
          if (matching === 0) return <Empty title="No host matches" text="Change the search or the filters." />;
          return (
            <>
              <section
                ref={scroller}
                class="host-scroller"
                aria-label="List of hosts"
                // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the list.
                tabIndex={0}
                onScroll={({ currentTarget }) => setTopRow(Math.floor(currentTarget.scrollTop / ROW_PIXELS))}
              >
                <HostTable hosts={hosts} offset={Number(fleet.input?.query?.offset)} total={matching} topRow={topRow} />
              </section>
              <p class="card-foot muted">
                {matching < totals.hosts && `${formatNumber(matching)} of `}
                {counted(totals.hosts, 'host')}
              </p>
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}
