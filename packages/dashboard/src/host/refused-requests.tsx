import type { RefusedRequest } from '@rollcall/protocol';
import { Age } from '../ui/age.tsx';
import { Card } from '../ui/card.tsx';
import { formatNumber } from '../ui/format.ts';
import { Untrusted } from '../ui/prose.tsx';
import { Table } from '../ui/table.tsx';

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

export function RefusedRequests({ requests }: { readonly requests: readonly RefusedRequest[] }) {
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
