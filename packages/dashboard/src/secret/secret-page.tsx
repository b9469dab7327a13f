import { describeDeclaration } from '@rollcall/core/internal/summary';
import type { SecretSummary } from '@rollcall/protocol/internal/summaries';
import { useQuery } from '../api/use-query.ts';
import { CurrentRotation } from '../secret-actions/current-rotation.tsx';
import { Fields } from '../secret-actions/fields.tsx';
import { SecretActions } from '../secret-actions/secret-actions.tsx';
import { SecretPolicy } from '../secret-actions/secret-policy.tsx';
import { SecretAge } from '../secrets/summary-cells.tsx';
import { Card } from '../ui/card.tsx';
import { Page } from '../ui/page.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { MapCard } from './map-card.tsx';

interface Props {
  readonly name: string;
}

/** These would be the answer to every part of the page. After any other failure of the map, the actions may still work. */
const REFUSALS: ReadonlySet<string> = new Set(['secret_unknown', 'out_of_scope']);

export function SecretPage({ name }: Props) {
  const query = useQuery('showMap', ['rotations', 'hosts'], { params: { name } });
  const isKnown = query.error === undefined ? query.data !== undefined : !REFUSALS.has(query.error.code);
  const summary = useQuery('listSummaries', 'audit', { query: { name } }).data?.summaries[0];
  const declared = describeDeclaration(summary ?? {});
  return (
    <Page
      title={name}
      subtitle={isKnown && <Summary summary={summary} />}
      actions={isKnown && <SecretActions name={name} kind={summary?.kind} />}
    >
      {isKnown && <CurrentRotation id={name} />}
      <MapCard query={query} />
      {declared.length > 0 && (
        <Card title="Declaration">
          <Fields fields={declared} />
        </Card>
      )}
      {isKnown && <SecretPolicy name={name} canSchedule={summary?.use !== 'fixed' && summary?.expires === undefined} />}
    </Page>
  );
}

function Summary({ summary }: { readonly summary: SecretSummary | undefined }) {
  if (summary === undefined) return <>&nbsp;</>;
  return (
    <>
      {summary.owner && (
        <>
          Owner: <Untrusted text={summary.owner} /> ·{' '}
        </>
      )}
      Age: <SecretAge summary={summary} />
    </>
  );
}
