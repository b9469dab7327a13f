import type { ShowHostAnswer } from '@rollcall/protocol';
import type { JSX } from 'preact';
import { Badge } from '../ui/badge.tsx';
import { Card } from '../ui/card.tsx';
import { SecretLink } from '../ui/secret-link.tsx';
import { Table } from '../ui/table.tsx';
import { attentions } from './attention.ts';
import { nameVersions } from './host-words.ts';

type Assignment = ShowHostAnswer['assignments'][number];

/** The master key is Rollcall's own, so it comes last. */
export function HostSecrets({ answer }: { readonly answer: ShowHostAnswer }): JSX.Element | null {
  const { assignments, released = [] } = answer;
  if (assignments.length + released.length === 0) return null;
  return (
    <Card title="Secrets">
      <Table
        label="Secrets"
        rows={assignments.toSorted((a, b) => Number(a.secret === 'master') - Number(b.secret === 'master'))}
        keyOf={({ secret }) => secret}
        columns={{
          Secret: ({ secret }) => <SecretLink name={secret} />,
          'Should send': ({ send }) => nameVersions([send]),
          'Should accept': ({ accept }) => nameVersions(accept),
          Delivery: (row) => showDelivery(row, answer),
        }}
      />
      {released.map(({ secret }) => (
        <p key={secret} class="card-foot">
          <SecretLink name={secret} /> is unassigned, but the host has not confirmed that it deleted the token.
        </p>
      ))}
    </Card>
  );
}

function showDelivery(
  { secret, isApplied }: Assignment,
  { refused, tokenFileProblems = [], unconfirmed = [] }: ShowHostAnswer,
): JSX.Element {
  const reason = refused.find((refusal) => refusal.secret === secret)?.reason;
  if (reason !== undefined) return <Badge tone="bad">Rejected: {reason}</Badge>;
  if (tokenFileProblems.some((problem) => problem.secret === secret && problem.code !== 'token_file_restart_waiting'))
    return <Badge tone="warn">{attentions.token_file_problem.label}</Badge>;
  const disabled = unconfirmed.flatMap((row) => (row.secret === secret ? row.version : []));
  if (disabled.length > 0) return <Badge tone="warn">May still accept {nameVersions(disabled)}</Badge>;
  return (
    <Badge tone={isApplied ? 'good' : 'busy'} isPlain>
      {isApplied ? 'Applied' : 'Not applied yet'}
    </Badge>
  );
}
