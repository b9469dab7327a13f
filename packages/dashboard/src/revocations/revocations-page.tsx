/**
 * The dashboard's page for revoked certificates. It also lists the hosts that lack the current revocation list, and so
 * may still accept those certificates.
 */
import {
  describeLacking,
  describeListGaps,
  describeReach,
  nameCertificateUse,
} from '@rollcall/core/internal/revocation-wording';
import type { RevocationsAnswer } from '@rollcall/protocol';
import type { JSX } from 'preact';
import { useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { Age } from '../ui/age.tsx';
import { Card, Empty } from '../ui/card.tsx';
import { formatNumber } from '../ui/format.ts';
import { Loaded } from '../ui/loaded.tsx';
import { Notice } from '../ui/notice.tsx';
import { Page } from '../ui/page.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { Table } from '../ui/table.tsx';

interface Props {
  readonly list: RevocationsAnswer;
}

const LISTED_ROWS = 50;

/** Shows the revoked certificates that have not expired, and the hosts without the list, up to 50 rows each. */
export function RevocationsPage(): JSX.Element {
  // The hub reads every certificate to answer this, so reload on audit events and not on the frequent host changes.
  const query = useQuery('showRevocations', 'audit');
  return (
    <Page title="Revocations" subtitle="Revoked certificates, and the hosts that may still accept them.">
      <Loaded query={query}>{(list) => <Revocations list={list} />}</Loaded>
    </Page>
  );
}

function Revocations({ list }: Props): JSX.Element {
  const { certificates, lacking } = list;
  const gaps = describeListGaps(list);
  return (
    <>
      {gaps.map(([fact, fix]) => (
        <Notice key={fact} tone="warn" title={fact}>
          <Prose text={fix} />
        </Notice>
      ))}
      {certificates.length === 0 ? (
        <div class="card">
          <Empty
            title="No unexpired certificate is revoked"
            text="A certificate appears here when its host is evicted or loses a service identity."
          />
        </div>
      ) : (
        <>
          <Notice tone={lacking.length + gaps.length === 0 ? 'good' : 'warn'} title={describeReach(list)} />
          {lacking.length > 0 && <LackingHosts list={list} />}
          <Certificates list={list} />
        </>
      )}
    </>
  );
}

function LackingHosts({ list: { lacking } }: Props): JSX.Element {
  return (
    <Card title="Hosts without the revocation list">
      <Table
        label="Hosts without the revocation list"
        rows={lacking.slice(0, LISTED_ROWS)}
        keyOf={({ host }) => host}
        columns={{
          Host: ({ host }) => <a href={links.host(host)}>{host}</a>,
          Reason: ({ state }) => describeLacking(state),
        }}
      />
      <More total={lacking.length} />
    </Card>
  );
}

function Certificates({ list: { certificates } }: Props): JSX.Element {
  return (
    <Card title="Revoked certificates">
      <Table
        label="Revoked certificates"
        rows={certificates.toSorted((a, b) => b.expiresAt.localeCompare(a.expiresAt)).slice(0, LISTED_ROWS)}
        keyOf={({ serial }) => serial}
        columns={{
          Host: ({ host }) => <a href={links.host(host)}>{host}</a>,
          Identity: ({ use }) => <Untrusted text={nameCertificateUse(use)} />,
          Reason: ({ reason }) => reason,
          Expires: ({ expiresAt }) => <Age time={expiresAt} />,
          Serial: ({ serial }) => <span class="mono">{serial}</span>,
        }}
      />
      <More total={certificates.length} />
    </Card>
  );
}

function More({ total }: { readonly total: number }): JSX.Element | null {
  if (total <= LISTED_ROWS) return null;
  return (
    <p class="card-foot muted">
      <Prose text={`${formatNumber(total - LISTED_ROWS)} more: \`rollcall identity revocations\``} />
    </p>
  );
}
