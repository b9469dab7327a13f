import { formatSkew } from '@rollcall/core/wording';
import type { ShowHostAnswer, ShowPinAnswer, TrustSource } from '@rollcall/protocol';
import { Age } from '../ui/age.tsx';
import { Card, Facts } from '../ui/card.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { attentions } from './attention.ts';

interface Props {
  readonly answer: ShowHostAnswer;
}

const trustSources: Readonly<Record<TrustSource, string>> = {
  'join-token': 'The host joined with a join token',
  'first-use': 'Trusted on first use, not confirmed yet',
  operator: 'An operator verified the fingerprint',
};

export function Connection({ answer: { host, seenFrom, agentVersion, addedAt } }: Props) {
  const { lease, inventory, skewMs } = host;
  return (
    <Card title="Connection">
      <Facts
        facts={{
          'Last seen': <Age time={host.lastSeenAt} />,
          'Seen from': seenFrom && <Untrusted text={seenFrom} />,
          Address: <Untrusted text={host.address ?? 'None (outbound-only)'} />,
          Agent: agentVersion,
          'Clock skew': skewMs !== null && formatSkew(skewMs),
          Lease: lease && `${lease.state}, fencing number ${lease.fencingNumber}`,
          Capacity: pairs(inventory?.capacity),
          Ceilings: pairs(host.ceilings),
          Attributes: pairs(inventory?.attributes),
          Added: addedAt && <Age time={addedAt} />,
          Flags: list(host.flags.filter((flag) => flag !== 'service_problem' && !Object.hasOwn(attentions, flag))),
        }}
      />
    </Card>
  );
}

export function Identity({ answer, keys: { pin, approved, rotatesAt } }: Props & { readonly keys: ShowPinAnswer }) {
  const { host, authMethods, identities = [], tokens } = answer;
  return (
    <Card title="Identity">
      <Facts
        facts={{
          'Auth method': host.authMethod ?? 'None seen',
          'Denied methods': list(authMethods.filter(({ accepted }) => !accepted).map(({ authMethod }) => authMethod)),
          'Certificate expires': host.certificateExpiresAt && <Age time={host.certificateExpiresAt} />,
          'Pinned key': pin === null ? 'None' : <span class="mono fingerprint">{pin.fingerprint}</span>,
          'Key suite': pin?.suite === 'x25519' ? 'X25519 (not post-quantum)' : pin && 'X-Wing',
          Trust: pin && trustSources[pin.trustSource],
          'Key rotates': rotatesAt && <Age time={rotatesAt} />,
          'Approved key': approved && <span class="mono fingerprint">{approved}</span>,
          'Host tokens': list(tokens.map(({ id, seenAt }) => (seenAt === null ? `${id} (unused)` : id))),
          'Service identities': list(identities),
        }}
      />
    </Card>
  );
}

function list(items: readonly string[]) {
  return items.length > 0 && <Untrusted text={items.join(', ')} />;
}

function pairs(values: Readonly<Record<string, string | number>> = {}) {
  return list(Object.entries(values).map(([name, value]) => `${name}=${value}`));
}
