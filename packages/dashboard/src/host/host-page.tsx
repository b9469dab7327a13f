import type { ShowHostAnswer } from '@rollcall/protocol';
import { ActionButton } from '../actions/action-button.tsx';
import { allOf } from '../api/all-of.ts';
import { useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { AuditTable } from '../audit/audit-table.tsx';
import { KeyChange } from '../keys/key-change.tsx';
import { Card } from '../ui/card.tsx';
import { Loaded } from '../ui/loaded.tsx';
import { Page } from '../ui/page.tsx';
import { evictHost, resumeHost, suspendHost } from './host-actions.tsx';
import { HostDependents } from './host-dependents.tsx';
import { Connection, Identity } from './host-details.tsx';
import { HostProblems } from './host-problems.tsx';
import { HostSecrets } from './host-secrets.tsx';
import { HostStatus } from './host-status.tsx';
import { RefusedRequests } from './refused-requests.tsx';

export function HostPage({ id }: { readonly id: string }) {
  const input = { params: { host: id } };
  const host = useQuery('showHost', 'hosts', input);
  const pins = useQuery('showPin', 'hosts', input);
  const pool = host.data?.host.pool;
  return (
    <Page
      title={id}
      badge={host.data && <HostStatus host={host.data.host} />}
      subtitle={
        pool && (
          <>
            In the pool <a href={links.pool(pool)}>{pool}</a>
          </>
        )
      }
      actions={host.data && <Actions answer={host.data} />}
    >
      <Loaded query={allOf(host, pins)}>
        {([answer, keys]) => (
          <>
            <HostProblems answer={answer} keys={keys} />
            {keys.pending.map((change) => (
              <KeyChange key={change.new} change={change} />
            ))}
            <HostSecrets answer={answer} />
            <HostDependents answer={answer} />
            <RefusedRequests requests={answer.refusedRequests ?? []} />
            <div class="halves">
              <Connection answer={answer} />
              <Identity answer={answer} keys={keys} />
            </div>
          </>
        )}
      </Loaded>
      {(host.data ?? host.error) !== undefined && <HostHistory id={id} />}
    </Page>
  );
}

function Actions({ answer }: { readonly answer: ShowHostAnswer }) {
  const { id, status } = answer.host;
  return (
    <>
      {status === 'active' && <ActionButton action={suspendHost(answer)} />}
      {status === 'suspended' && <ActionButton action={resumeHost(id)} isPrimary />}
      {(status === 'active' || status === 'suspended') && <ActionButton action={evictHost(answer)} />}
    </>
  );
}

export function HostHistory({ id }: { readonly id: string }) {
  const query = useQuery('listAudit', 'audit', { query: { target: id, order: 'newest', limit: '10' } });
  return (
    <Card title="History" aside={<a href={links.audit({ target: id })}>All records</a>}>
      <Loaded query={query}>{({ records }) => <AuditTable records={records} />}</Loaded>
    </Card>
  );
}
