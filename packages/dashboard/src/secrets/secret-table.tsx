import { describeSummary } from '@rollcall/core/internal/summary';
import type { SecretSummary } from '@rollcall/protocol/internal/summaries';
import type { ComponentChildren, JSX } from 'preact';
import { links } from '../app/address.ts';
import { useNowMs } from '../app/live.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { SecretAge, SecretNeeds, SecretReadiness, SecretVerification } from './summary-cells.tsx';

const columns = Object.entries<(summary: SecretSummary, nowMs: number) => ComponentChildren>({
  Secret: ({ name }) => <a href={links.secret(name)}>{name}</a>,
  Kind: (summary, nowMs) => (
    <>
      {describeSummary(summary, nowMs).kind}
      {summary.expires && (
        <div class="muted">
          <Untrusted text={`expires ${summary.expires}`} />
        </div>
      )}
    </>
  ),
  Owner: ({ owner }) => (owner === null ? <span class="muted">none</span> : <Untrusted text={owner} />),
  Age: (summary) => (
    <>
      <SecretAge summary={summary} />
      <SecretVerification summary={summary} />
    </>
  ),
  'Next rotation': (summary, nowMs) => (
    <span class={summary.schedule === null ? 'muted' : ''}>{describeSummary(summary, nowMs).next}</span>
  ),
  'Rotation now': (summary) => <SecretReadiness summary={summary} />,
});

/** What needs a person is in a second row, which has the width of the table. */
export function SecretTable({ summaries }: { readonly summaries: readonly SecretSummary[] }): JSX.Element {
  const nowMs = useNowMs();
  return (
    <table class="wrapping secrets" aria-label="Secrets">
      <thead>
        <tr>
          {columns.map(([title]) => (
            <th key={title}>{title}</th>
          ))}
        </tr>
      </thead>
      {summaries.map((summary) => (
        <tbody key={summary.name}>
          <tr>
            {columns.map(([title, cell]) => (
              <td key={title} data-label={title}>
                <div>{cell(summary, nowMs)}</div>
              </td>
            ))}
          </tr>
          {summary.needs.length > 0 && (
            <tr>
              <td colSpan={columns.length}>
                <SecretNeeds summary={summary} />
              </td>
            </tr>
          )}
        </tbody>
      ))}
    </table>
  );
}
