import type { AuditQuery } from '@rollcall/protocol';
import { useState } from 'preact/hooks';
import { useQuery } from '../api/use-query.ts';
import { type Filters, links } from '../app/address.ts';
import { Loaded } from '../ui/loaded.tsx';
import { Page } from '../ui/page.tsx';
import { AuditExport } from './audit-export.tsx';
import { AuditFilters } from './audit-filters.tsx';
import { AuditTable } from './audit-table.tsx';

const PAGE_RECORDS = 50;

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
    <Page title="Audit" subtitle="Every change of trust, newest first." actions={<AuditExport query={selected} />}>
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

/** The hub rejects an unknown outcome in a link. */
function toAuditQuery({ action = '', target = '', actor = '', outcome = '' }: Filters): AuditQuery {
  return { action, target, actor, outcome: outcome as NonNullable<AuditQuery['outcome']> };
}
