import { describeDependent, type Health, isUnhealthy } from '@rollcall/core/internal/dependents';
import type { ShowHostAnswer } from '@rollcall/protocol';
import type { DependentRow } from '@rollcall/protocol/internal/dependents';
import type { JSX } from 'preact';
import { Badge } from '../ui/badge.tsx';
import { Card } from '../ui/card.tsx';
import type { Tone } from '../ui/icon.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { SecretLink } from '../ui/secret-link.tsx';
import { Table } from '../ui/table.tsx';
import { describeAccepted, nameVersions } from './host-words.ts';

const healths: Readonly<Record<Health, readonly [Tone, string]>> = {
  healthy: ['good', 'Healthy'],
  pending: ['busy', 'Pending'],
  failing: ['bad', 'Failing'],
  unknown: ['neutral', 'Unknown'],
  orphaned: ['warn', 'Orphaned'],
};

export function HostDependents({
  answer: { dependents = [], probes },
}: {
  readonly answer: ShowHostAnswer;
}): JSX.Element {
  const rows = dependents.toSorted((a, b) => Number(isUnhealthy(b)) - Number(isUnhealthy(a)));
  const services = rows.filter(({ kind }) => kind === 'service');
  const others = rows.filter(({ kind }) => kind !== 'service');
  return (
    <>
      {services.length > 0 && (
        <Card title="Services">
          <Table
            label="Services"
            rows={services}
            keyOf={keyOf}
            columns={{
              Service: ({ name }) => <Untrusted text={name} />,
              Secret: ({ secret }) => <SecretLink name={secret} />,
              Accepts: (row) => describeAccepted(row, probes),
              Health: showHealth,
            }}
          />
        </Card>
      )}
      {others.length > 0 && (
        <Card title="Programs, stores and issuers">
          <Table
            label="Programs, stores and issuers"
            rows={others}
            keyOf={keyOf}
            columns={{
              Name: ({ kind, name, uri }) => <Untrusted text={kind === 'issuer' ? kind : `${kind} ${uri ?? name}`} />,
              Secret: ({ secret }) => <SecretLink name={secret} />,
              Has: ({ version }) => (version === undefined ? '-' : nameVersions([version])),
              Health: showHealth,
            }}
          />
        </Card>
      )}
    </>
  );
}

function keyOf({ secret, kind, name }: DependentRow): string {
  return `${secret} ${kind} ${name}`;
}

/** A notice at the top of the page already explains each unhealthy dependent. */
function showHealth(row: DependentRow): JSX.Element {
  const [tone, label] = healths[row.health];
  const reason = isUnhealthy(row) ? undefined : describeDependent(row)?.sentence;
  return (
    <>
      <Badge tone={tone} isPlain>
        {label}
      </Badge>
      {reason && (
        <p class="muted">
          <Untrusted text={reason} />
        </p>
      )}
    </>
  );
}
