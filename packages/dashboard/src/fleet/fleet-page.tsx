import { useQuery } from '../api/use-query.ts';
import type { Filters } from '../app/address.ts';
import { RunningRotations } from '../rotation/running-rotations.tsx';
import { Page } from '../ui/page.tsx';
import { Health } from './health.tsx';
import { Hosts } from './hosts.tsx';

export function FleetPage({ filters }: { readonly filters: Filters }) {
  const fleet = useQuery('fleet', 'hosts', { query: { limit: '0' } });
  const totals = fleet.data?.totals;
  return (
    <Page title="Fleet">
      <div class="halves">
        <Health fleet={fleet} />
        <RunningRotations />
      </div>
      {(totals ?? fleet.error) !== undefined && <Hosts filters={filters} />}
    </Page>
  );
}
