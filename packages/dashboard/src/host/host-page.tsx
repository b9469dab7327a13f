/**
 * The dashboard's page for one host: its problems, pending key changes, secrets, dependents, refused requests,
 * connection, identity and audit history.
 */
import type { RefusedRequest, ShowHostAnswer } from '@rollcall/protocol';
import { ActionButton } from '../actions/action-button.tsx';
import { allOf, useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { AuditTable } from '../audit/audit-table.tsx';
import { KeyChange } from '../keys/key-change.tsx';
import { Age } from '../ui/age.tsx';
import { Card } from '../ui/card.tsx';
import { formatNumber } from '../ui/format.ts';
import { Loaded } from '../ui/loaded.tsx';
import { Page } from '../ui/page.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { Table } from '../ui/table.tsx';
import { evictHost, resumeHost, suspendHost } from './host-actions.tsx';
import { HostDependents } from './host-dependents.tsx';
import { Connection, Identity } from './host-details.tsx';
import { HostProblems } from './host-problems.tsx';
import { HostSecrets } from './host-secrets.tsx';
import { HostStatus } from './host-status.tsx';

const reasons: Readonly<Record<RefusedRequest['reason'], string>> = {
  host_not_joined: 'The host had not joined yet.',
  host_suspended: 'The host was suspended.',
  host_evicted: 'The host was evicted.',
  auth_method_denied: 'The auth method is denied for this host.',
  certificate_expired: 'The certificate had expired.',
  certificate_revoked: 'The certificate was revoked.',
  authority_removed: 'The certificate’s authority is no longer trusted.',
  token_disabled: 'The token’s version is disabled.',
  invalid_credential: 'The credential was wrong or outdated.',
};

/** Shows the host with this id, with the buttons that its status allows: suspend or resume, and evict. */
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

/** Shows the ten newest audit records whose target is `id`, with a link to all of them. */
export function HostHistory({ id }: { readonly id: string }) {
  const query = useQuery('listAudit', 'audit', { query: { target: id, order: 'newest', limit: '10' } });
  return (
    <Card title="History" aside={<a href={links.audit({ target: id })}>All records</a>}>
      <Loaded query={query}>{({ records }) => <AuditTable records={records} />}</Loaded>
    </Card>
  );
}

/** Lists the requests in this host's name that the hub has refused. They need not have come from the host. */
function RefusedRequests({ requests }: { readonly requests: readonly RefusedRequest[] }) {
  if (requests.length === 0) return null;
  return (
    <Card title="Refused requests" aside={<span class="muted">Anyone can send a request in this host’s name</span>}>
      <Table
        label="Refused requests"
        rows={requests}
        keyOf={({ reason }) => reason}
        columns={{
          Reason: ({ reason }) => reasons[reason],
          Requests: ({ count }) => formatNumber(count),
          'Auth method': ({ authMethod }) => authMethod,
          From: ({ address }) => <Untrusted text={address} />,
          'Last refusal': ({ at }) => <Age time={at} />,
        }}
      />
    </Card>
  );
}
