import { describeOutcome, fingerprintStart } from '@rollcall/core/wording';
import type { AuditRecord } from '@rollcall/protocol';
import { Badge } from '../ui/badge.tsx';
import { Empty } from '../ui/card.tsx';
import { formatUtc, listed } from '../ui/format.ts';
import { Untrusted } from '../ui/prose.tsx';
import { Table } from '../ui/table.tsx';

export function AuditTable({ records }: { readonly records: readonly AuditRecord[] }) {
  if (records.length === 0) return <Empty title="No records" text="Nothing in the audit log matches." />;
  return (
    <div class="audit">
      <Table
        label="Audit records"
        rows={records}
        keyOf={({ seq }) => seq}
        columns={{
          'Time (UTC)': ({ at }) => <time dateTime={at}>{formatUtc(Date.parse(at))}</time>,
          Action: ({ action, outcome }) => (
            <>
              <strong>{action}</strong>{' '}
              {outcome !== 'done' && <Badge tone="bad">{describeOutcome({ action, outcome })}</Badge>}
            </>
          ),
          Target: ({ target }) => <Untrusted text={target} />,
          Actor: ({ actor }) => (
            <>
              <Untrusted text={actor.id} /> {!actor.verified && <span class="muted">(unverified)</span>}
            </>
          ),
          Details: ({ details }) => <Details details={details} />,
        }}
      />
    </div>
  );
}

/** Omits the evidence of a phase, which can fill pages. `rotation report` and the export have it. */
function Details({ details }: Pick<AuditRecord, 'details'>) {
  return (
    <ul class="pairs">
      {Object.entries(details)
        .filter(([name, value]) => value !== null && name !== 'evidence')
        .map(([name, value]) => (
          <li key={name}>
            <span class="muted">{name}</span> <Untrusted text={shorten(value)} />
          </li>
        ))}
    </ul>
  );
}

/** Fingerprints are cut, or an operator could copy a pending one from here instead of reading it on the host. */
function shorten(value: unknown): string {
  if (Array.isArray(value)) return value.length === 0 ? 'none' : listed(value.map(shorten), 5);
  return (typeof value === 'string' ? value : JSON.stringify(value)).replaceAll(/\b[0-9a-f]{64}\b/g, fingerprintStart);
}
