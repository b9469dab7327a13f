import { describeDamagedPool, describeExpiry, describeJoining } from '@rollcall/core/internal/pool-wording';
import type { JSX } from 'preact';
import { useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { Empty } from '../ui/card.tsx';
import { Loaded } from '../ui/loaded.tsx';
import { Notice } from '../ui/notice.tsx';
import { Page } from '../ui/page.tsx';
import { Prose } from '../ui/prose.tsx';
import { Table } from '../ui/table.tsx';
import { PausedExpiry, PoolHosts, PoolSecrets } from './pool-parts.tsx';

const LISTED_SECRETS = 4;

export function PoolsPage(): JSX.Element {
  const query = useQuery('listPools', 'hosts');
  return (
    <Page
      title="Pools"
      subtitle="A pool is a group of hosts that join with a pool token or a platform JWT, and receive the pool’s secrets."
    >
      <Loaded query={query}>
        {({ pools, unreadable }) => (
          <>
            {unreadable.map(describeDamagedPool).map(([fact, fix]) => (
              <Notice key={fact} tone="bad" title={fact}>
                <Prose text={fix} />
              </Notice>
            ))}
            {pools.map((pool) => (
              <PausedExpiry key={pool.name} pool={pool} />
            ))}
            {pools.length > 0 && (
              <div class="card">
                <Table
                  label="Pools"
                  rows={pools}
                  keyOf={({ name }) => name}
                  columns={{
                    Pool: ({ name }) => <a href={links.pool(name)}>{name}</a>,
                    Hosts: (pool) => <PoolHosts pool={pool} />,
                    Secrets: (pool) => <PoolSecrets pool={pool} most={LISTED_SECRETS} />,
                    Joining: describeJoining,
                    'Host expiry': describeExpiry,
                  }}
                />
              </div>
            )}
            {pools.length + unreadable.length === 0 && (
              <div class="card">
                <Empty title="No pools yet" text="Add one: `rollcall pool add web --hosts 'web-*'`" />
              </div>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
