/** Shows whether the fleet is healthy and, if not, which problems need an operator. `issues.ts` finds the problems. */
import type { FleetAnswer, FleetTotals } from '@rollcall/protocol';
import { Fragment, type JSX } from 'preact';
import { allOf, type Query, useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { useLostAtMs } from '../app/live.tsx';
import { Card } from '../ui/card.tsx';
import { counted, formatNumber } from '../ui/format.ts';
import { Icon, type Tone } from '../ui/icon.tsx';
import { Loaded } from '../ui/loaded.tsx';
import { Notice } from '../ui/notice.tsx';
import { Prose } from '../ui/prose.tsx';
import { findIssues, type Issue } from './issues.ts';

/**
 * The health card: an overall verdict, followed by every problem with a link to its details. The verdict is "Health is
 * unknown" while the connection to the hub is lost or an update has failed.
 */
export function Health({ fleet }: { readonly fleet: Query<FleetAnswer> }) {
  const query = allOf(fleet, useQuery('hubStatus', 'rotations'), useQuery('listSecrets', 'rotations'));
  const isCurrent = useLostAtMs() === null && query.error === undefined;
  return (
    <Card title="Health">
      <Loaded query={query}>
        {([answer, status, { secrets }]) => {
          const { totals } = answer;
          const issues = findIssues(answer, status, secrets);
          const [tone, verdict] = isCurrent
            ? summarizeHealth(totals, issues)
            : (['neutral', 'Health is unknown'] as const);
          return (
            <>
              <div class={`verdict ${tone}`}>
                <Icon name={tone} />
                <div>
                  <strong role="status">{verdict}</strong>
                  <p class="muted">
                    {formatNumber(totals.liveness['fresh'] ?? 0)} of {counted(totals.hosts, 'host')} online · hub{' '}
                    {status.version}
                  </p>
                </div>
              </div>
              <ul class="notices">
                {issues.map((issue) => (
                  <IssueItem key={issue.id} issue={issue} />
                ))}
              </ul>
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}

const SHOWN_ISSUES = 3;

/**
 * Shows the three most urgent problems of the hub and its hosts, on the page that lists the secrets. It renders nothing
 * while there are no problems, unless the query has failed for a reason other than a lost connection.
 */
export function FleetTrouble(): JSX.Element | null {
  const fleet = useQuery('fleet', 'hosts', { query: { attention: 'any', limit: '50' } });
  const query = allOf(fleet, useQuery('hubStatus', 'rotations'));
  const isLost = useLostAtMs() !== null;
  const issues = query.data === undefined ? [] : findIssues(...query.data, []);
  const hasErrorToShow = query.error !== undefined && !isLost;
  if (issues.length === 0 && !hasErrorToShow) return null;
  return (
    <section class="card" aria-label="Problems of the fleet">
      <Loaded query={query}>
        {() => (
          <ul class="notices">
            {issues.slice(0, SHOWN_ISSUES).map((issue) => (
              <IssueItem key={issue.id} issue={issue} />
            ))}
          </ul>
        )}
      </Loaded>
      {issues.length > SHOWN_ISSUES && (
        <a class="card-foot" href={links.fleet()}>
          Show {counted(issues.length - SHOWN_ISSUES, 'more problem')}
        </a>
      )}
    </section>
  );
}

/** Returns the tone and the text of the overall verdict. `issues` must have the most urgent problem first. */
function summarizeHealth({ hosts, liveness }: FleetTotals, issues: readonly Issue[]): readonly [Tone, string] {
  const [worst] = issues;
  if (worst !== undefined) {
    return [worst.tone, `${counted(issues.length, 'problem')} ${issues.length === 1 ? 'needs' : 'need'} attention`];
  }
  if (hosts === 0) return ['neutral', 'No hosts yet'];
  if (liveness['unconfirmed'] !== undefined) return ['busy', 'Hosts are reconnecting'];
  if (liveness['fresh'] === undefined) return ['neutral', 'No host is active'];
  return ['good', 'The fleet is healthy'];
}

function IssueItem({ issue: { tone, title, text, hosts = [], link } }: { readonly issue: Issue }) {
  // If the link only filters the table further down on the fleet's page, move the focus there so that it is seen.
  const reveal = () => link?.href.startsWith(`${links.fleet()}?`) && document.getElementById('host-state')?.focus();
  const action = link && (
    <a class="button" href={link.href} onClick={reveal}>
      {link.label}
    </a>
  );
  const names = hosts.map((host, at) => (
    <Fragment key={host}>
      {at > 0 ? ', ' : ' '}
      <a href={links.host(host)}>{host}</a>
    </Fragment>
  ));
  return (
    <li>
      <Notice tone={tone} title={[title, names]} action={action}>
        <Prose text={text} />
      </Notice>
    </li>
  );
}
