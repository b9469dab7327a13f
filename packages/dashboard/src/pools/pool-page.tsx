import { describeExpiry, describeJoining, describeVanishing } from '@rollcall/core/internal/pool-wording';
import type { PoolRow } from '@rollcall/protocol';
import type { JSX } from 'preact';
import { useQuery } from '../api/use-query.ts';
import { Age } from '../ui/age.tsx';
import { Card, Facts } from '../ui/card.tsx';
import { counted, formatNumber, listed } from '../ui/format.ts';
import { Loaded } from '../ui/loaded.tsx';
import { Page } from '../ui/page.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { Table } from '../ui/table.tsx';
import { PausedExpiry, PoolHosts, PoolSecrets } from './pool-parts.tsx';

interface Props {
  readonly pool: PoolRow;
}

export function PoolPage({ name }: { readonly name: string }): JSX.Element {
  const query = useQuery('showPool', 'hosts', { params: { name } });
  return (
    <Page title={`Pool ${name}`}>
      <Loaded query={query}>
        {(pool) => (
          <>
            <PausedExpiry pool={pool} />
            <div class="halves">
              <Members pool={pool} />
              <Joining pool={pool} />
            </div>
            {pool.refusedJoins.length > 0 && <RefusedJoins pool={pool} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Members({ pool }: Props): JSX.Element {
  return (
    <Card title="Members">
      <Facts
        facts={{
          Hosts: <PoolHosts pool={pool} />,
          Secrets: <PoolSecrets pool={pool} />,
          'Service identities': pool.identities.length > 0 && listed(pool.identities),
          'Host expiry': describeExpiry(pool),
          'Vanished hosts': describeVanishing(pool),
        }}
      />
    </Card>
  );
}

function Joining({ pool }: Props): JSX.Element {
  const { hosts, maxHosts, tokens, jwt } = pool;
  return (
    <Card title="Joining">
      <Facts
        facts={{
          Method: describeJoining(pool),
          'Host ids': <code>{hosts}</code>,
          Limit: counted(maxHosts, 'host'),
          Tokens:
            tokens.length > 0 &&
            tokens.map(({ issuedBy, expiresAt }) => (
              <p key={expiresAt}>
                by <Untrusted text={issuedBy} />, expires <Age time={expiresAt} />
              </p>
            )),
          'JWT issuer': jwt && <Untrusted text={jwt.issuer} />,
          'Required claims': jwt?.claims.map(({ claim, values }) => (
            <p key={claim}>
              <Untrusted text={`${claim} = ${values.join(' or ')}`} />
            </p>
          )),
        }}
      />
    </Card>
  );
}

function RefusedJoins({ pool }: Props): JSX.Element {
  return (
    <Card title="Refused joins" aside={<span class="muted">Since this replica started</span>}>
      <Table
        label="Refused joins"
        rows={pool.refusedJoins}
        keyOf={({ cause }) => cause}
        columns={{
          Reason: ({ cause }) => <Untrusted text={cause} />,
          Requests: ({ count }) => formatNumber(count),
          From: ({ address }) => <Untrusted text={address} />,
          'Last refusal': ({ at }) => <Age time={at} />,
        }}
      />
    </Card>
  );
}
