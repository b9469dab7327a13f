import { isWorthListing, planningBacklog } from '@rollcall/core/internal/summary';
import type { SecretSummary } from '@rollcall/protocol/internal/summaries';
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { useQuery } from '../api/use-query.ts';
import { type Filters, setFilters } from '../app/address.ts';
import { FleetTrouble } from '../fleet/health.tsx';
import { Empty } from '../ui/card.tsx';
import { counted } from '../ui/format.ts';
import { Loaded } from '../ui/loaded.tsx';
import { Page } from '../ui/page.tsx';
import { Prose } from '../ui/prose.tsx';
import { SecretTable } from './secret-table.tsx';

const SEARCH_FROM_SECRETS = 10;
const FIRST_ROWS = 50;

export function SecretsPage({ filters: { find = '' } }: { readonly filters: Filters }): JSX.Element {
  const query = useQuery('listSummaries', ['rotations', 'hosts'], { query: { search: find.trim() } });
  const isFiltered = Boolean(query.input?.query?.search);
  const summaries = query.data?.summaries.filter((one) => isFiltered || isWorthListing(one)) ?? [];
  const [showsAll, setShowsAll] = useState(false);
  const shown = showsAll ? summaries : summaries.slice(0, FIRST_ROWS);

  // The hub plans only some secrets for each request, so ask again while that helps.
  const backlog = planningBacklog(shown) > 0 ? planningBacklog(summaries) : 0;
  const backlogBefore = useRef(Infinity);
  useEffect(() => {
    if (backlog > 0 && backlog < backlogBefore.current) query.reload();
    backlogBefore.current = backlog || Infinity;
  }, [backlog, query.reload]);

  // The field stays once it has appeared, so that emptying it keeps the focus.
  const hasSearch = useRef(false);
  hasSearch.current ||= find !== '' || summaries.length >= SEARCH_FROM_SECRETS;
  const search = hasSearch.current && (
    <input
      type="search"
      aria-label="Search secrets"
      placeholder="Name or owner"
      maxLength={200}
      value={find}
      onInput={({ currentTarget }) => setFilters({ find: currentTarget.value })}
    />
  );
  const list = (
    <>
      <SecretTable summaries={shown} />
      {summaries.length > FIRST_ROWS && (
        <p class="card-foot">
          <button type="button" class="button" onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? `Show the first ${FIRST_ROWS}` : `Show all ${counted(summaries.length, 'secret')}`}
          </button>
        </p>
      )}
    </>
  );
  const empty = isFiltered ? <Empty title="No secret matches" text="Change the search." /> : <FirstSteps />;
  return (
    <Page title="Secrets" subtitle={summaries.length > 0 && describeTotals(summaries)} actions={search}>
      <FleetTrouble />
      <div class="card">
        <Loaded query={query}>{() => (summaries.length === 0 ? empty : list)}</Loaded>
      </div>
    </Page>
  );
}

function describeTotals(summaries: readonly SecretSummary[]): string {
  const needy = summaries.filter(({ needs }) => needs.length > 0).length;
  const overdue = summaries.filter((one) => one.overdue).length;
  return [
    counted(summaries.length, 'secret'),
    ...(needy > 0 ? [`${needy} ${needy === 1 ? 'needs' : 'need'} attention`] : []),
    ...(overdue > 0 ? [`${overdue} overdue`] : []),
  ].join(' · ');
}

const firstSteps = [
  'Add a host that uses a token: `rollcall host add web-1`',
  'Import the token: `rollcall secret import NAME --file FILE --format keep --used-by web-1`',
  'Find its copies: `rollcall secret scan NAME`',
];

function FirstSteps(): JSX.Element {
  return (
    <div class="first-steps">
      <h2>No secrets yet</h2>
      <p class="muted">Start with a token that your programs already use. Importing it does not change it.</p>
      <ol>
        {firstSteps.map((text) => (
          <li key={text}>
            <Prose text={text} />
          </li>
        ))}
      </ol>
    </div>
  );
}
