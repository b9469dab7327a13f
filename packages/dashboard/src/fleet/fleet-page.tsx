import { useQuery } from '../api/use-query.ts';
import type { Filters } from '../app/address.ts';
import { RunningRotations } from '../rotation/running-rotations.tsx';
import { Page } from '../ui/page.tsx';
import { WithCharts } from '../ui/with-charts.tsx';
import { Health } from './health.tsx';
import { Hosts } from './hosts.tsx';

export function FleetPage({ filters }: { readonly filters: Filters }) {
  const fleet = useQuery('fleet', 'hosts', { query: { attention: 'any', limit: '50' } });
  const totals = fleet.data?.totals;
  return (
    <Page title="Fleet">
      <div class="halves">
        <Health fleet={fleet} />
        <RunningRotations />
      </div>
      {totals !== undefined && totals.hosts > 0 && (
        <WithCharts>
          {({ HeartbeatChart, AuthMethodChart, CertificateExpiryChart }) => (
            <>
              <HeartbeatChart />
              <AuthMethodChart />
              <CertificateExpiryChart />
            </>
          )}
        </WithCharts>
      )}
      <Hosts filters={filters} />
    </Page>
  );
}
