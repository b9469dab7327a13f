import type { RotationRow, SecretRow } from '@rollcall/protocol';
import { allOf, useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { Age } from '../ui/age.tsx';
import { Badge } from '../ui/badge.tsx';
import { Card } from '../ui/card.tsx';
import { Loaded } from '../ui/loaded.tsx';
import { Page } from '../ui/page.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { Table } from '../ui/table.tsx';
import { isRunning, resultOf, titleOf } from './describe-rotation.ts';
import { Issuers } from './issuers.tsx';
import { RefusedCallers } from './refused-callers.tsx';
import { RunningRotations } from './running-rotations.tsx';

export function RotationsPage() {
  const query = allOf(useQuery('listSecrets', 'rotations'), useQuery('listRotations', 'rotations'));
  return (
    <Page title="Rotations">
      <RunningRotations />
      <Loaded query={query}>
        {([{ secrets }, { rotations }]) => (
          <>
            {secrets.map((secret) => (
              <RefusedCallers key={secret.name} secret={secret} />
            ))}
            {secrets.map((secret) => (
              <Stores key={secret.name} secret={secret} />
            ))}
            <Issuers secrets={secrets} />
            <EndedRotations rotations={rotations.filter((rotation) => !isRunning(rotation))} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function EndedRotations({ rotations }: { readonly rotations: readonly RotationRow[] }) {
  if (rotations.length === 0) return null;
  return (
    <Card title="Earlier rotations">
      <Table
        label="Earlier rotations"
        rows={rotations}
        keyOf={({ id }) => id}
        columns={{
          Rotation: (rotation) => <a href={links.rotation(rotation.id)}>{titleOf(rotation)}</a>,
          Result: (rotation) => {
            const [tone, result] = resultOf(rotation);
            return (
              <Badge tone={tone} isPlain>
                {result}
              </Badge>
            );
          },
          Reason: ({ reason }) => reason,
          Excluded: ({ excluded }) => excluded.length,
          Started: ({ startedAt }) => <Age time={startedAt} />,
        }}
      />
    </Card>
  );
}

/** The stores in which agents keep a shared token, with the version that consumers can pin. */
function Stores({ secret: { name, stores } }: { readonly secret: SecretRow }) {
  if (stores === undefined) return null;
  return (
    <Card title={`Stores of ${name}`}>
      <Table
        label={`Stores of ${name}`}
        rows={stores}
        keyOf={(store) => `${store.host}/${store.name}`}
        columns={{
          Store: ({ uri }) => <Untrusted text={uri} />,
          'Written by': ({ host }) => <a href={links.host(host)}>{host}</a>,
          Version: ({ version }) => version ?? '-',
          'Store version': ({ storeVersion = '-' }) => <Untrusted text={storeVersion} />,
          Problem: ({ problem, cause }) => <Untrusted text={[problem ?? 'none', cause ?? []].flat().join(': ')} />,
        }}
      />
    </Card>
  );
}
