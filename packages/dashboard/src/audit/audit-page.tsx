/** The dashboard's page for the audit log, in which the hub records every change to credentials and access. */
import type { AuditQuery } from '@rollcall/protocol';
import { useLayoutEffect, useState } from 'preact/hooks';
import { useQuery } from '../api/use-query.ts';
import { type Filters, links, setFilters } from '../app/address.ts';
import { Loaded } from '../ui/loaded.tsx';
import { Page } from '../ui/page.tsx';
import { Select } from '../ui/select.tsx';
import { AuditExport } from './audit-export.tsx';
import { AuditTable } from './audit-table.tsx';

const textFields = [
  ['action', 'Action', 'Action, such as pin'],
  ['target', 'Target', 'Host or secret'],
  ['actor', 'Actor', 'Actor'],
] as const;

const outcomes = { '': 'Any outcome', done: 'Done', refused: 'Refused' };

const PAGE_RECORDS = 50;

/**
 * Shows the audit records that match the filters in the address, newest first and 50 per page. The filter `before` is
 * the sequence number at which an older page begins. While "Follow" is checked, new records appear automatically.
 */
export function AuditPage({ filters }: { readonly filters: Filters }) {
  const [isFollowing, setIsFollowing] = useState(true);
  const { before = '', ...selection } = filters;
  const selected = toAuditQuery(selection);
  const query = useQuery('listAudit', isFollowing ? 'audit' : null, {
    query: { ...selected, before, order: 'newest', limit: String(PAGE_RECORDS) },
  });
  const last = query.data?.records[PAGE_RECORDS - 1];

  const toggleFollowing = () => {
    setIsFollowing(!isFollowing);
    if (!isFollowing) query.reload();
  };

  return (
    <Page
      title="Audit"
      subtitle="Every change to credentials and access, newest first."
      actions={<AuditExport query={selected} />}
    >
      <div class="card">
        <div class="card-head">
          <AuditFilters filters={selection} />
          <label class="row">
            <input type="checkbox" checked={isFollowing} onChange={toggleFollowing} />
            Follow
          </label>
        </div>
        <Loaded query={query}>{({ records }) => <AuditTable records={records} />}</Loaded>
        {(before !== '' || last !== undefined) && (
          <nav class="card-foot row end" aria-label="More records">
            {before !== '' && (
              <a class="button" href={links.audit(selection)}>
                Newest
              </a>
            )}
            {last !== undefined && (
              <a class="button" href={links.audit({ ...selection, before: String(last.seq) })}>
                Older
              </a>
            )}
          </nav>
        )}
      </div>
    </Page>
  );
}

/**
 * Converts the filters in the address to a query. `outcome` is not validated, because the hub rejects unknown values.
 */
function toAuditQuery({ action = '', target = '', actor = '', outcome = '' }: Filters): AuditQuery {
  return { action, target, actor, outcome: outcome as NonNullable<AuditQuery['outcome']> };
}

/** The form for the filters. The hub matches whole values, so text filters apply on Enter and not while typing. */
function AuditFilters({ filters }: { readonly filters: Filters }) {
  const [draft, setDraft] = useState(filters);
  useLayoutEffect(() => setDraft(filters), [JSON.stringify(filters)]);
  return (
    <form
      class="row"
      aria-label="Filters"
      onSubmit={(event) => {
        event.preventDefault();
        setFilters(draft);
      }}
    >
      {textFields.map(([name, label, placeholder]) => (
        <input
          key={name}
          type="search"
          aria-label={label}
          placeholder={placeholder}
          value={draft[name] ?? ''}
          onInput={({ currentTarget }) => setDraft({ ...draft, [name]: currentTarget.value })}
        />
      ))}
      <Select
        label="Outcome"
        value={draft['outcome']}
        options={outcomes}
        onChange={(outcome) => setFilters({ ...draft, outcome })}
      />
      <button type="submit" class="button">
        Filter
      </button>
    </form>
  );
}
